"""Controls a real Chromium over its debugging pipe, without a driver or another package."""
import base64
import fcntl
import json
import os
import select
import shutil
import subprocess
import tempfile
import time

from .box import die_with_parent
from .clock import machine_time
from .wait import wait_until

FLAGS = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-background-networking", "--no-first-run", "--disable-sync",
         "--disable-component-update", "--disable-dev-shm-usage", "--remote-debugging-pipe"]
# Pages have the time of the daemons.
SHIFTED_DATE = """Date = class extends Date {
    constructor(...given) { super(...(given.length ? given : [Date.now()])); }
    static now() { return super.now() + %d; }
}"""


def chromium():
    return shutil.which("chromium")


class Browser:
    def __init__(self, token=None):
        """token: pages begin signed in with it."""
        from_us, to_browser = os.pipe()
        from_browser, to_us = os.pipe()
        self.dir = tempfile.mkdtemp(prefix="pr-browser-", dir=os.environ.get("POSTRIDER_TMP", "/var/tmp"))

        def descriptors():  # the pipe is 3 and 4; by way of free ones, because an end of it may be there
            ends = [fcntl.fcntl(fd, fcntl.F_DUPFD, 10) for fd in (from_us, to_us)]
            os.dup2(ends[0], 3)
            os.dup2(ends[1], 4)
            die_with_parent()

        self.popen = subprocess.Popen([chromium(), *FLAGS, f"--user-data-dir={self.dir}", "about:blank"], close_fds=False,
                                      preexec_fn=descriptors, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(from_us)
        os.close(to_us)
        self.pipe = (from_browser, to_browser)
        self.rest = b""
        self.last = 0
        self.session = None
        self.said = []  # what the console complained of
        self.asked = []  # every URL that was fetched
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)["sessionId"]
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.call(domain + ".enable")
        self.call("Page.addScriptToEvaluateOnNewDocument", source=SHIFTED_DATE % ((time.time() - machine_time()) * 1000))
        if token:
            self.call("Page.addScriptToEvaluateOnNewDocument", source=f"if (location.host) sessionStorage.token ??= {json.dumps(token)}")

    def _read(self, deadline):
        while b"\0" not in self.rest:
            ready, _, _ = select.select([self.pipe[0]], [], [], max(0, deadline - time.monotonic()))
            assert ready, "the browser does not answer"
            piece = os.read(self.pipe[0], 1 << 20)
            assert piece, "the browser has ended"
            self.rest += piece
        message, self.rest = self.rest.split(b"\0", 1)
        return json.loads(message)

    def _note(self, event):
        p, method = event.get("params", {}), event.get("method")
        if method == "Log.entryAdded":
            self.said.append(f"{p['entry']['text']} {p['entry'].get('url', '')}")
        elif method == "Runtime.exceptionThrown":
            self.said.append(str(p["exceptionDetails"].get("exception", p["exceptionDetails"])))
        elif method == "Runtime.consoleAPICalled" and p["type"] == "error":
            self.said.append(str(p["args"]))
        elif method == "Network.requestWillBeSent":
            self.asked.append(p["request"]["url"])

    def call(self, method, timeout=110, **params):
        self.last += 1
        message = {"id": self.last, "method": method, "params": params}
        if self.session:
            message["sessionId"] = self.session
        os.write(self.pipe[1], json.dumps(message).encode() + b"\0")
        deadline = time.monotonic() + timeout
        while True:
            answer = self._read(deadline)
            if answer.get("id") == message["id"]:
                assert "error" not in answer, answer
                return answer["result"]
            self._note(answer)

    def js(self, expression):
        """The value of an expression, awaited."""
        r = self.call("Runtime.evaluate", expression=expression, awaitPromise=True, returnByValue=True)
        assert "exceptionDetails" not in r, r
        return r["result"].get("value")

    def text(self, selector="body"):
        return self.js(f"(document.querySelector({json.dumps(selector)}) || {{}}).innerText || ''")

    def wait(self, expression, what=None, timeout=60):
        return wait_until(lambda: self.js(f"!!({expression})"), timeout, lambda: f"{what or expression}; the page says: {self.text()[:2000]}")

    def key(self, key, text=None):
        codes = {"Tab": 9, "Enter": 13, "Escape": 27, "ArrowLeft": 37}
        p = {"key": key, "code": key, "windowsVirtualKeyCode": codes.get(key, ord(key[0].upper()))}
        if text or len(key) == 1:
            p["text"] = text or key
        self.call("Input.dispatchKeyEvent", type="keyDown", **p)
        self.call("Input.dispatchKeyEvent", type="keyUp", **p)

    def click(self, selector):
        """With the mouse, so it fails on what is covered."""
        box = self.js(f"(e => (e.scrollIntoView({{block: 'center'}}), e.getBoundingClientRect().toJSON()))(document.querySelector({json.dumps(selector)}))")
        for kind in ("mousePressed", "mouseReleased"):
            self.call("Input.dispatchMouseEvent", type=kind, x=box["x"] + box["width"] / 2, y=box["y"] + box["height"] / 2, button="left", clickCount=1)

    def type(self, text):
        self.call("Input.insertText", text=text)

    def size(self, width, height, dark=False):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 500)
        self.call("Emulation.setScrollbarsHidden", hidden=True)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def go(self, url):
        self.call("Page.navigate", url=url)
        self.wait("document.readyState === 'complete'")

    def shot(self, path):
        self.js("Promise.all(document.getAnimations().map(a => a.finished)).then(() => 1)")
        with open(path, "wb") as f:
            f.write(base64.b64decode(self.call("Page.captureScreenshot", format="png")["data"]))

    def close(self):
        self.popen.terminate()
        try:
            self.popen.wait(20)
        except subprocess.TimeoutExpired:
            self.popen.kill()
            self.popen.wait()
        for fd in self.pipe:
            os.close(fd)
        shutil.rmtree(self.dir, ignore_errors=True)
