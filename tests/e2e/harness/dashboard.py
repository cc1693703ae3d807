"""The dashboard as an operator uses it: with mouse and keyboard. POSTRIDER_SHOTS names a folder for pictures."""

import csv
import itertools
import json
import os
import pathlib

from .browser import Browser
from .wait import wait_until

DESK, PHONE = (1280, 900), (390, 844)
loads = itertools.count()


class Dashboard(Browser):
    def visit(self, address, place, token):
        """Loads the page anew. token None: nobody is signed in."""
        self.size(*DESK)
        self.go(f"http://{address}/icon.svg")
        self.wait("location.pathname === '/icon.svg'")
        self.js(f"sessionStorage.token = {json.dumps(token)}" if token else "sessionStorage.clear()")
        query = f"?{next(loads)}"
        self.go(f"http://{address}/{query}#/{place}")
        self.wait(f"location.search === '{query}' && document.readyState === 'complete'")

    def shows(self, selector, *texts):
        for text in texts:
            self.wait(f"document.querySelector({json.dumps(selector)})?.innerText.includes({json.dumps(text)})")

    def count(self, selector):
        return self.js(f"document.querySelectorAll({json.dumps(selector)}).length")

    def has_rows(self, selector, n):
        self.wait(f"document.querySelector({json.dumps(selector)} + ' tbody')?.rows.length === {n}")

    def buttons(self, selector):
        found = f"[...document.querySelectorAll({json.dumps(selector + ' button')})]"
        return self.js(f"{found}.filter(b => b.offsetParent && !b.matches('.link, .csv')).map(b => b.innerText)")

    def settle(self):
        self.wait("document.getAnimations().length === 0")

    def press(self, selector):
        self.wait(f"document.querySelector({json.dumps(selector)})?.offsetParent", selector)
        self.settle()
        self.click(selector)

    def choose(self, key):
        self.press(f"[data-dest={json.dumps(key)}]")

    def fill(self, selector, text):
        self.press(selector)
        self.js("document.activeElement.select()")
        self.type(text)

    def enter(self, selector, text):
        self.fill(selector, text)
        self.key("Enter", "\r")

    def confirm(self, reason="a test"):
        """Confirms the action in the drawer, and returns its result."""
        self.fill("#confirm [name=reason]", reason)
        self.press("#confirm [value=confirm]")
        self.wait("document.querySelector('#result')")
        return self.text("#result")

    def close_drawer(self):
        self.press("#drawer-close")
        self.wait_closed()

    def wait_closed(self):
        self.wait("!document.querySelector('#drawer').open")

    def download(self, selector, folder):
        """The name and rows of the file that a button gives."""
        self.call("Page.setDownloadBehavior", behavior="allow", downloadPath=folder)
        self.press(selector)
        [file] = wait_until(lambda: list(pathlib.Path(folder).glob("*.csv")))
        rows = list(csv.DictReader(file.read_text("utf-8-sig").splitlines()))
        file.unlink()
        return file.name, rows

    def fits(self, name):
        for size in (PHONE, DESK):
            self.size(*size)
            widths = "document.documentElement.scrollWidth, document.querySelector('#drawer').scrollWidth"
            # The page gets its new size a moment after the browser has answered.
            self.wait(f"innerWidth === {size[0]} && Math.max({widths}) <= {size[0]}", name)
            if folder := os.environ.get("POSTRIDER_SHOTS"):
                self.settle()
                self.shot(f"{folder}/{name}-{size[0]}.png")

    def script_errors(self):
        """What the console has said since the last call, except the browser's lines about refused requests."""
        said, self.said = self.said, []
        return [line for line in said if "Failed to load resource" not in line]
