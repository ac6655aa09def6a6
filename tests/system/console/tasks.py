"""Ten everyday tasks, done by keyboard alone, each from the first page on."""

from __future__ import annotations

import time
from typing import Any

from page import Page
from broker import Failed

# What is pressed, and what is read before the next step. A text of one character is a key; a longer
# one is typed into a field. ENTER and the like are names of keys; SUBMIT is Ctrl and Enter.
Step = tuple[str, ...]
TASKS: list[tuple[str, list[Step]]] = [
    ("find a topic", [("2", "Create topic"), ("/", ""), ("orders", "1 topic")]),
    ("read its latest message",
     [("2", "Create topic"), ("/", ""), ("orders", "1 topic"), ("ENTER", "messages read"),
      ("j", ""), ("ENTER", "Copy value")]),
    ("search a text in it",
     [("2", "Create topic"), ("/", ""), ("orders", "1 topic"), ("ENTER", "messages read"),
      ("/", ""), ("order-42", ""), ("ENTER", "1 found")]),
    ("go to a time",
     [("2", "Create topic"), ("/", ""), ("orders", "1 topic"), ("ENTER", "messages read"),
      ("t", ""), ("-10m", ""), ("ENTER", "order-0")]),
    ("write a message",
     [("2", "Create topic"), ("/", ""), ("orders", "1 topic"), ("ENTER", "messages read"),
      ("w", "Write a message to"), ("typed by hand", ""), ("SUBMIT", "chronikctl produce"),
      ("ENTER", "typed by hand")]),
    ("create a topic",
     [("2", "Create topic"), ("c", "Create a topic"), ("by-keyboard", ""),
      ("ENTER", "chronikctl topic create by-keyboard"),
      ("ENTER", "There are no messages here")]),
    ("change a setting",
     [("2", "Create topic"), ("/", ""), ("orders", "1 topic"), ("ENTER", "messages read"),
      ("[", "Also those at their default"), ("/", ""), ("retention.ms", "4 settings"),
      ("ENTER", "Change retention.ms"), ("3d", ""), ("ENTER", "chronikctl topic alter"),
      ("ENTER", "3d\ntopic")]),
    ("see the lag of a group",
     [("3", "2 groups"), ("/", ""), ("billing", "1 group"), ("ENTER", "Lag: ")]),
    ("reset its offsets",
     [("3", "2 groups"), ("/", ""), ("billing", "1 group"), ("ENTER", "Lag: "),
      ("m", "Resume at"), ("earliest", ""), ("ENTER", "chronikctl group seek"),
      ("ENTER", "lag 2")]),
]
SICK = ("see why the cluster is not well", [("1", "Not healthy"), ("", "Next: ")])


def do(browser: Any, steps: list[Step]) -> tuple[int, int]:
    """Keys that were pressed, and characters that were typed."""
    keys = typed = 0
    for press, shown in steps:
        if press == "SUBMIT":
            browser.submit()
        elif press:
            browser.press(getattr(browser.keys, press) if press.isupper() else press)
        is_text = len(press) > 1 and not press.isupper()
        keys += bool(press) and not is_text
        typed += len(press) if is_text else 0
        if shown:
            browser.shows(shown)
    return keys, typed


def try_one(browser: Any, page: Page, task: tuple[str, list[Step]]) -> None:
    """From the address that was printed, as a new tab would have it."""
    name, steps = task
    browser.driver.get("about:blank")
    browser.driver.get(page.address)
    browser.shows("Topics")
    begun = time.monotonic()
    try:
        keys, typed = do(browser, steps)
    except Failed as reason:
        raise Failed("%s: %s" % (name, reason)) from reason
    print("%-34s %5d %6d %8.1f" % (name, keys, typed, time.monotonic() - begun))


def by_keyboard(browser: Any, page: Page) -> None:
    print("%-34s %5s %6s %8s" % ("task", "keys", "typed", "seconds"))
    for task in TASKS:
        try_one(browser, page, task)
