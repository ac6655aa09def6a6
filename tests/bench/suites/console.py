"""Measures how long people wait for chronikctl console in Chromium, and how much memory it takes.
The exit code is 77 if Chromium or its driver is missing."""
import shutil
import statistics
import sys
import time

from broker import ROOT, Failed, wait_until
from comparison.bench import finish
from comparison.declarations import Suite, Workload
from instruments import memory_mb

sys.path.append(f"{ROOT}/tests/system/console")

from browser import Browser  # noqa: E402
from page import Page  # noqa: E402

TEAMS, TOPICS, VISITS = 10, 1000, 5  # Each team has so many topics.
NEEDLE = "needle-42"
# This script runs before the page's own, and notes when an element first appears, in ms.
WATCH = """new MutationObserver(() => {
    if (!window.shown && document.querySelector('%s')) { window.shown = performance.now(); }
}).observe(document, { childList: true, subtree: true });"""


def open_console(bench, node):
    page = Page(str(bench.tools.path("chronikctl")), node)
    bench.callback(page.close)
    return page


def visit_ms(browser, url):
    browser.driver.get("about:blank")
    browser.driver.get(url)
    browser.shows("Topics")
    return wait_until(lambda: browser.run("window.shown"), 60, f"{url} is shown", 0.05)


def first_pages(bench):
    page, figures = open_console(bench, bench.node()), {}
    for team in range(TEAMS):
        page.ask("topic", "create", "-p", "10", "--",
                 *(f"team-{team}.topic-{i:04}" for i in range(TOPICS)))
    for name, place, sign in ("first", "", ".tiles"), ("topics", "topics", "[data-row]"):
        browser = Browser(page, str(bench.work / name), records=False)
        try:
            browser.driver.execute_cdp_cmd("Page.addScriptToEvaluateOnNewDocument",
                                           {"source": WATCH % sign})
            times = [visit_ms(browser, f"http://{page.host}/#/{place}") for _ in range(VISITS)]
        finally:
            browser.driver.quit()
        figures.update({f"{name}_ms": statistics.median(times), f"{name}_max_ms": max(times)})
    return {**figures, "mib": memory_mb(page.process.pid, "VmHWM")}


def searches(bench):
    node, half = bench.node(), f"bench produce big -n {bench.o.records // 2} --size 200"
    finish(bench.ctl(node, "topic create -p 6 big"))
    finish(bench.ctl(node, half))
    middle_ms = int(time.time() * 1000)
    finish(bench.ctl(node, "produce big"), NEEDLE)
    finish(bench.ctl(node, half))
    page, began = open_console(bench, node), time.monotonic()
    at, ends = (row[1] for row in page.ask("times", "big", str(middle_ms), "-1"))
    page.read("big", *(f"{i}:{offset}-{min(offset + 50, end)}"
                       for i, (offset, end) in enumerate(zip(at, ends)) if offset >= 0))
    sought = time.monotonic()
    rows = page.read("big", *(f"{i}:0-{end}" for i, end in enumerate(ends)), find=NEEDLE)
    if sum("o" in row for row in rows) != 1:
        raise Failed("the text was not found")
    return {"time_ms": 1000 * (sought - began), "text_s": time.monotonic() - sought,
            "mib": memory_mb(page.process.pid, "VmHWM")}


def prepare(parser, _):
    if not shutil.which("chromium") or not shutil.which("chromedriver"):
        parser.exit(77, "skipped: Chromium or its driver is not installed\n")


MEMORY = ("mib", "memory of the console", "MiB")
SUITE = Suite(__doc__, {
    "searches": Workload("searches among records of 200 bytes in six partitions", searches, [
        ("text_s", "a text, in all records", "s"),
        ("time_ms", "up to 300 records from a time in the middle", "ms"), MEMORY]),
    "pages": Workload("five visits to a cluster with 10,000 topics", first_pages, [
        ("first_ms", "first page, median", "ms"), ("first_max_ms", "first page, slowest", "ms"),
        ("topics_ms", "topics, median", "ms"), ("topics_max_ms", "topics, slowest", "ms"), MEMORY]),
}, ("chronikctl",), runs=1, parameters={"records": (10_000_000, "to search")}, prepare=prepare)
