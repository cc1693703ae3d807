"""events.md, consumers.md, suppression.md and feedback.md at work together, as a newsletter's sender sets them up."""
import base64
import csv
import hmac
import re
import time

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.manual import block
from harness.ports import free_port
from harness.receivers import SECRET, Webhook
from harness.smtp import mail
from harness.wait import wait_until
from harness.feedback import CLICK, STRANGER, complaint, events, web

NEWS = "X-Class: bulk\r\nList-Id: The news <news.src.example>\r\n"
SOON = {"batch": {"wait": "20ms"}}


@pytest.fixture(scope="module")
def b():
    b = Box("event-pages")
    b.hook, b.web = Webhook(), free_port()
    for domain in ("xn--bcher-kva.example", "xn--bro-hoa.example"):
        b.dns.mx(domain, (10, "mx.dest.example"))
    try:
        b.start(config={
            "suppression": {"enabled": True},
            "events": {"consumers": [{"name": "shop", "type": "webhook", **SOON, "webhook": {"url": b.hook.url, "secret": SECRET}},
                                     {"name": "accounting", "type": "file", **SOON, "file": {"format": "csv", "directory": b.dir}}]},
            "feedback": {"keys": [{"secret": "what nobody can guess"}], "complaint_addresses": ["fbl@Bücher.example"],
                         "forward": "all", "forward_to": "desk@Büro.example",
                         "unsubscribe": {"url": "https://unsubscribe.example.com", "address": f"127.0.0.1:{b.web}"}}})
        yield b
    finally:
        b.hook.close()
        b.close()


def sent(b, to):
    b.submit(to, mail(extra=NEWS))
    return b.sink.one(to)


def test_the_check_of_a_webhook(b, fresh):
    names = {"base64": base64, "hmac": hmac, "time": time}
    exec(block("consumers.md", "def is_genuine"), names)
    sent(b, fresh)
    post = wait_until(lambda: b.hook.posts)[-1]
    assert names["is_genuine"](post.headers, post.body, SECRET) and not names["is_genuine"](post.headers, post.body + b" ", SECRET)


def test_config_diff(b):
    assert Cli(b).run("config", "diff").returncode == 0


def test_the_balance(b):
    since, heads = block("events.md", "DIFFERENCE").splitlines()[:2]
    shown = Cli(b).ok("audit", "balance").splitlines()
    assert re.sub(r"\d", "0", shown[0]) == re.sub(r"\d", "0", since) and shown[1].split() == heads.split()


def test_a_queue_has_one_name_in_csv(b):
    b.submit(["a@Bücher.example", "b@XN--BCHER-KVA.example"], params=" SMTPUTF8")

    def queues():
        with open(f"{b.dir}/accounting.csv", encoding="utf-8", newline="") as f:
            found = [row["queue"] for row in csv.DictReader(f) if row["type"] == "r" and row["rcpt"][:2] in ("a@", "b@")]
        return len(found) == 2 and found
    assert wait_until(queues) == ["xn--bcher-kva.example/default"] * 2


def test_a_list_by_the_value_of_its_field(b, fresh):
    cli = Cli(b)
    cli.ok("suppress", "add", fresh, "--list", "The news <News.src.example>")
    b.submit(fresh, mail(extra=NEWS))
    wait_until(lambda: events(b, "deleted", recipient=fresh))
    assert fresh in cli.ok("suppress", "list", "--list", "<news.src.example>")
    cli.ok("suppress", "rm", fresh, "--list", "<news.src.example>")


def test_addresses_of_feedback_in_either_spelling(b, fresh):
    b.submit("fbl@xn--bcher-kva.example", complaint(sent(b, fresh).content), source=STRANGER)
    assert events(b, "complained", recipient=fresh) and b.sink.one("desk@xn--bro-hoa.example")


def test_links_outlive_their_url(b, fresh):
    def link(to, url):
        printed = re.escape(block("feedback.md", "/TOKEN>").replace("\n", "\r\n").replace("https://unsubscribe.example.com", url))
        return re.search(printed.replace("TOKEN", r"([\w-]+)"), sent(b, to).header.decode())[1]

    links = {"0." + fresh: "/" + link("0." + fresh, "https://unsubscribe.example.com")}
    for n, path in enumerate(("/leave", "/news/stop"), 1):
        b.write_config({"feedback": {"unsubscribe": {"url": f"https://example.com{path}"}}})
        assert "restart" not in Cli(b).ok("config", "apply")
        links[f"{n}.{fresh}"] = f"{path}/" + link(f"{n}.{fresh}", f"https://example.com{path}")
    for to, path in links.items():
        assert web(b.web, "POST", path, CLICK)[0] == 200 and events(b, "unsubscribed", recipient=to)
        assert web(b.web, "GET", path + "/")[0] == web(b.web, "GET", path + "/x")[0] == 404
