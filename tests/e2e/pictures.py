#!/usr/bin/python3
"""pictures.py [DIR]: makes the pictures of the dashboard anew (default docs/images), from five minutes of mail in a cluster of three
whose destinations are of all kinds. Look at them before they are committed. POSTRIDER_BIN chooses the programs."""
import os
import random
import sys
import threading
import time

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
# pylint: disable=wrong-import-position
from harness.admin import TOKEN  # noqa: E402
from harness.box import ROOT  # noqa: E402
from harness.browser import Browser  # noqa: E402
from harness.cluster import Cluster  # noqa: E402
from harness.smtp import mail  # noqa: E402
from harness.sink import Slow  # noqa: E402
from harness.wait import wait_until  # noqa: E402

MINUTES = float(os.environ.get("POSTRIDER_MINUTES", "5.3"))
NAMES = ("anna", "ben", "chloe", "dmitri", "eva", "farid", "grace", "hugo")
CONFIG = {
    "hostname": "mail.example.com",
    "queue": {"shards": 3, "retry": ["40s", "3m", "10m", "1h"]},
    "limits": [{"destination": "bigmail.example", "connections": 4}, {"destination": "metered.example", "connections": 5, "rate": "60/min"}],
}


def sometimes(part, reply):
    return lambda session, argument: reply if random.random() < part else None


HOSTS = {  # weight, rules
    "bigmail.example": (9, {"eod": Slow(1.1)}),
    "shop.example": (4, {"rcpt": sometimes(0.12, "550 5.1.1 no such mailbox")}),
    "campus.example": (3, {"rcpt": sometimes(0.85, "450 4.2.0 greylisted, try again in 5 minutes")}),
    "metered.example": (3, {}),
    "partner.example": (1, {}),
    "news.example": (2, {"eod": Slow(0.3)}),
}


class Own(Cluster):
    """Each node names its file postrider.yaml, as a reader would."""

    def write_config(self, extra=None):
        config = super().write_config(extra)
        for name, p in self.nodes.items():
            p.directory = os.path.join(self.dir, name)
            link = os.path.join(p.directory, "postrider.yaml")
            if not os.path.islink(link):
                os.symlink(self.config_of(name), link)
            p.argv[p.argv.index("-c") + 1] = "postrider.yaml"
        return config


def send(c, until):
    domains, weights = list(HOSTS), [w for w, _ in HOSTS.values()]
    while time.monotonic() < until:
        with c.smtp() as client:
            for _ in range(random.randint(4, 16)):
                to = f"{random.choice(NAMES)}{random.randint(1, 400)}@{random.choices(domains, weights)[0]}"
                client.message("orders@src.example", to, mail("Your order"))
        if random.random() < 0.12:
            c.submit(f"{random.choice(NAMES)}@down.example", sender="orders@src.example")
        threading.Event().wait(random.uniform(0.9, 2.2))


def main():
    out = sys.argv[1] if len(sys.argv) > 1 else f"{ROOT}/docs/images"
    c = Own("pictures", CONFIG)
    browser = Browser(TOKEN)
    try:
        for domain, (_, rules) in HOSTS.items():
            sink = c.new_sink(host=c.host(), rules=rules, name=f"mx.{domain}")
            c.dns.mx(domain, (10, f"mx.{domain}", sink.host))
        c.dns.mx("down.example", (10, "mx.down.example", "127.0.0.5"))
        c.start()
        c.wait_spread()
        for name in c.nodes:
            c.admin(name).post("/api/v1/suspensions", {"action": "suspend", "destination": "partner.example", "for_s": 7200,
                                                       "reason": "their mail server moves until noon"})
        send(c, time.monotonic() + 60 * MINUTES)
        web = "http://" + c.nodes["queue-1"].node["admin"]
        late = wait_until(lambda: [m for m in c.messages() if "campus" in str(m) and m["attempts"] >= 2], 60, "one tried twice")[0]["id"]
        for name, path, size, ready in (
                ("dashboard", "#/", (1280, 1000, False), "document.querySelectorAll('#destinations tbody tr').length > 5"),
                ("dashboard-dark", "#/", (1280, 1000, True), "document.querySelectorAll('#destinations tbody tr').length > 5"),
                ("dashboard-phone", "#/", (390, 844, False), "document.querySelectorAll('#destinations tbody tr').length > 5"),
                ("dashboard-message", "#/messages?domain=campus.example", (1280, 860, False), f"document.body.innerText.includes('{late}')"),
                ("dashboard-cluster", "#/cluster", (1280, 700, False), "document.querySelectorAll('main table tbody tr').length > 3")):
            browser.size(*size)
            browser.go("about:blank")
            browser.go(f"{web}/{path}")
            browser.wait(ready)
            if path == "#/":
                browser.js("document.querySelector('[data-span=fine]').click()")
                browser.wait("Chart.getChart('chart').data.datasets.flatMap(d => d.data).filter(Boolean).length > 60 * MINUTES / 6".replace("MINUTES", str(MINUTES)))
            if name == "dashboard-message":
                browser.js(f"[...document.querySelectorAll('main button')].find(b => b.innerText.includes('{late}')).click()")
                browser.wait("document.querySelector('#drawer[open] li')")
            browser.js("document.activeElement.blur()")
            browser.shot(os.path.join(out, name + ".png"))
            print(os.path.join(out, name + ".png"))
    finally:
        browser.close()
        c.close()


if __name__ == "__main__":
    main()
