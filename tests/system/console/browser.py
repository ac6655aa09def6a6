"""Chromium with the console's page in it. Needs its driver and selenium (Debian: chromium-driver
python3-selenium)."""

from __future__ import annotations

import json
import os
import shutil
from typing import Any

from page import Page
from broker import Failed, wait_until

FLAGS = ["--headless=new", "--disable-gpu", "--disable-quic", "--no-first-run",
         "--disable-background-networking", "--disable-component-update", "--disable-sync",
         "--no-proxy-server",
         ("--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE localhost, "
          "EXCLUDE 127.0.0.1")]
# The usual start page loads slowly, and competes with the first navigation of a test.
BLANK_START = {"session": {"restore_on_startup": 4, "startup_urls": ["about:blank"]}}


class Browser:
    """hosts() needs `records`, which slows down every page."""

    def __init__(self, page: Page, work: str, records: bool = True) -> None:
        from selenium import webdriver
        from selenium.webdriver.chrome.service import Service
        from selenium.webdriver.common.keys import Keys
        self.keys: Any = Keys
        options = webdriver.ChromeOptions()
        options.accept_insecure_certs = page.tls is not None  # of the test's own authority
        options.binary_location = str(shutil.which("chromium"))
        for flag in FLAGS + ["--user-data-dir=" + work + "/profile"] + \
                (["--no-sandbox"] if os.geteuid() == 0 else []):
            options.add_argument(flag)
        options.add_experimental_option("prefs", BLANK_START)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL",
                                                     "performance": "ALL" if records else "OFF"})
        self.driver: Any = webdriver.Chrome(service=Service(str(shutil.which("chromedriver"))),
                                            options=options)
        self.page = page
        self.driver.get(page.address)

    def run(self, script: str) -> Any:
        return self.driver.execute_script("return " + script)

    def text(self) -> str:
        return str(self.run("document.body.innerText"))

    def shows(self, text: str, seconds: int = 10) -> None:
        try:
            wait_until(lambda: text in self.text(), seconds, text)
        except Failed as reason:
            raise Failed("the page does not show '%s' but:\n%s" % (text, self.text())) from reason

    def press(self, *keys: str) -> None:
        """To whatever has the focus."""
        from selenium.webdriver import ActionChains
        for key in keys:
            ActionChains(self.driver).send_keys(key).perform()

    def submit(self) -> None:
        """Ctrl and Enter."""
        from selenium.webdriver import ActionChains
        control = self.keys.CONTROL
        ActionChains(self.driver).key_down(control).send_keys(self.keys.ENTER).key_up(
            control).perform()

    def go(self, place: str) -> None:
        self.run("void (location.hash = %s)" % json.dumps(place))

    def resize(self, width: int, height: int, dark: bool) -> None:
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 700})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}]})

    def complaints(self) -> list[str]:
        """What the browser has refused, or what a script has thrown; an answer that the cluster's
        absence explains is none."""
        return [entry["message"] for entry in self.driver.get_log("browser")
                if entry["level"] == "SEVERE"]

    def hosts(self) -> set[str]:
        """Whom it has asked for anything."""
        found = set()
        for entry in self.driver.get_log("performance"):
            message = json.loads(entry["message"])["message"]
            if message["method"] == "Network.requestWillBeSent":
                url = message["params"]["request"]["url"]
                found |= {url.split("/")[2]} if url.startswith("http") else set()
        return found
