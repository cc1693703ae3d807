"""Kept mail is whole until its time, or is reported as dropped, whatever happens meanwhile."""

import contextlib
import http.client
import random
import re
import shutil
import time

import pytest
from harness import clock, power
from harness.admin import TOKENS
from harness.backups import in_directory
from harness.box import SEED
from harness.cli import Cli
from harness.cluster import Cluster
from harness.contents import (
    Mailing,
    attachment,
    dictionaries,
    newsletter,
    noise,
    wait_compressed,
)
from harness.customers import Customers
from harness.feedback import events, web
from harness.hosted import Hosted, body_of, parsed
from harness.reload import reload
from harness.remains import files_with
from harness.wait import wait_until

pytestmark = pytest.mark.deadline(400)
SHORT_S, BULK = 40, b"X-Class: bulk\r\n"
KEEP = {
    "mail": [{"tenants": ["brief"], "classes": ["bulk"], "for": f"{SHORT_S}s"}, {"classes": ["bulk"], "for": "45d"}]
}


def kept(box, queue_id):
    """Its content, or None."""

    def answer():
        status, content, _ = box.api.request("GET", f"/api/v2/messages/{queue_id}/content")
        assert status in (200, 404), content
        return [content if status == 200 else None]

    return wait_until(answer, 60)[0]


def totals(box):
    return box.api.get("/api/v2/status")["queue"]


def erase(box, address):
    order = Customers(box).do("POST", "erasures", {"address": address})
    return lambda: Customers(box).do("GET", f"erasures/{order['id']}")["state"]


def assert_whole(box, mailing, but=()):
    for to, queue_id in mailing.ids.items():
        content = kept(box, queue_id)
        assert content is None if to in but else content.endswith(mailing.contents[to]), to


def test_it_outlives_its_dictionarys_reader_and_the_disk(box):
    config, mailing, cli = {"backup": in_directory(box.dir)}, Mailing("quixotic"), Cli(box)
    box.start(config={"keep": KEEP})
    dictionary = mailing.send(box, 12, field=BULK)[1]
    wait_compressed(box)
    box.queue_empty()
    assert totals(box)["kept_bytes"] < 3 * len(mailing.contents[dictionary])
    state = erase(box, dictionary)
    wait_until(lambda: state() == "done", 200, poll=1, advance=True)
    assert not files_with(dictionary, box.config["data_dir"])
    assert_whole(box, mailing, but=[dictionary])

    reload(box, config)
    cli.ok("backup", "now")
    box.stop()
    shutil.rmtree(box.config["data_dir"])
    cli.ok("restore", "--new-cluster")
    box.start(config=config)
    assert_whole(box, mailing, but=[dictionary])


def test_nothing_is_left_of_a_tenant_or_after_its_time(box):
    box.start(config={"keep": KEEP})
    Customers(box).add_tenant("shop")
    Customers(box).verified_domain("shop", "src.example")
    for n in range(4):
        for tenant, sender in (("shop", "a@src.example"), ("brief", "a@brief.example")):
            text = f"X-Tenant: {tenant}\r\nFrom: {sender}\r\n\r\n{newsletter(tenant, n)}{attachment(tenant)}"
            box.submit(content=BULK + text.encode(), sender=sender)
    box.queue_empty()
    assert totals(box)["kept_messages"] == 8
    Customers(box).delete("tenants", "shop", cascade="true")
    wait_until(lambda: totals(box)["kept_messages"] == 0 == dictionaries(box), 300, lambda: totals(box), advance=True)
    assert (totals(box)["kept_bytes"], totals(box)["kept_dropped"]) == (0, 0)


@pytest.mark.skipif(bool(power.why_not()), reason=power.why_not() or "-")
def test_it_gives_way_on_a_filling_disk(box):
    queue = {"shards": 1, "snapshot": "2MiB", "trailing": "1MiB", "free_space": {"low": "64MiB", "floor": "16MiB"}}
    with contextlib.closing(power.Disk(box.dir, megabytes=300)) as disk:
        try:
            routes = [{"domain": "*", "via": "discard"}]
            box.start(config={"data_dir": disk.path, "queue": queue, "keep": KEEP, "routes": routes})
            ids = []
            for _ in range(80):
                ids += [box.submit(content=BULK + b"\r\n" + noise(len(ids) + n, 1 << 20).encode()) for n in range(5)]
                box.queue_empty()
                clock.advance(3)
            assert kept(box, ids[-1])
            assert "lack of room" in Cli(box).run("msg", "cat", ids[0]).stderr
            assert "kept_mail_dropped" in [p["kind"] for p in box.api.get("/api/v2/status")["problems"]]
        finally:
            for process in box.processes.values():
                process.kill()


def resent(admin, queue_id):
    """False while the shard is handed over, as to a machine that has come back."""
    path = f"/api/v2/messages/{queue_id}/resend"
    status, text, _ = admin.request("POST", path, "{}", {"Content-Type": "application/json"})
    if status // 100 != 2 and b'"no_leader"' not in text:
        pytest.fail(f"{status} {text!r}")
    return status // 100 == 2


def test_readers_and_support_are_served_while_any_machine_is_down():
    with contextlib.closing(Cluster("kept-any", {"keep": KEEP, "queue": {"shards": 2}})) as c:
        site = Hosted(c)
        c.start(config=site.config())
        fields = b"X-Postrider-Options: view-link, track\r\nContent-Type: text/html\r\n\r\n"
        queue_id = c.submit("ann@dest.example", BULK + fields + b'<a href="{{view_url}}">Hi</a>\r\n')
        html = body_of(parsed(c.sink.one("ann@dest.example")), "html")
        view, picture = (re.search(rf"/leave/{kind}\.[\w-]+", html)[0] for kind in ("view", "o"))
        for n, name in enumerate(c.nodes, 1):
            c.queue_empty()
            c.kill(name)
            c.wait_leaders()
            wait_until(lambda: ">Hi</a>" in web(site.web, "GET", view)[1], 60)
            for other in c.running():
                wait_until(lambda o=other: c.admin(o).status_of(f"/api/v2/messages/{queue_id}") == 404, 60)
                wait_until(lambda o=other: resent(c.admin(o), queue_id), 60)
            c.sink.wait("ann@dest.example", n=1 + 2 * n)
            clock.advance(11)
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.web, timeout=60)) as browser:
                browser.request("GET", picture, headers={"User-Agent": "Firefox"})
                assert browser.getresponse().status == 200
            wait_until(lambda n=n: len(events(c, "opened")) == n, 60, advance=True)
            c.run(name)
            c.wait_ready([name])
        assert [e["first"] for e in events(c, "opened")] == [True, False, False]


class Life:
    def __init__(self, c, rng):
        self.c, self.rng, self.mail, self.erased, self.count = c, rng, {}, set(), 0

    def send(self):
        for _ in range(self.rng.randrange(1, 9)):
            self.count += 1
            to, tenant = f"r{self.count}@dest.example", self.rng.choice(["brief", "shop"])
            texts = [newsletter("life", self.count), "Hi\r\n", noise(self.count, self.rng.choice([90_000, 400_000]))]
            content = f"To: {to}\r\n\r\n{self.rng.choice(texts)}".encode()
            until = time.monotonic() + SHORT_S if tenant == "brief" else float("inf")
            head = BULK + f"X-Tenant: {tenant}\r\n".encode()
            self.mail[self.c.submit(to, head + content)] = (to, content, until)

    def erase(self):
        to = self.rng.choice(list(self.mail.values()))[0]
        state = erase(self.c, to)
        wait_until(lambda: state() != "erasing", 200, poll=1, advance=True)
        self.erased.add(to)

    def kill(self, wipe=False):
        name = self.rng.choice(list(self.c.nodes))
        self.c.wait_equal()
        self.c.kill(name)
        if wipe:
            self.c.wipe(name)
        self.c.run(name)
        if wipe:
            wait_until(lambda: self.c.edit("replace", name), 60, "it is replaced", advance=True)
        self.c.wait_ready([name])
        self.c.wait_leaders()

    def lose_machine(self):
        self.kill(wipe=True)

    def wait(self):
        clock.advance(self.rng.randrange(20))

    def check(self):
        early = 0
        for queue_id, (to, content, until) in self.mail.items():
            found = kept(self.c, queue_id)
            assert found is None or (found.endswith(content) and to not in self.erased), to
            early += found is None and to not in self.erased and time.monotonic() < until
        wait_until(lambda: early <= totals(self.c)["kept_dropped"], 30, f"{early} are reported as dropped")


def test_a_seeded_life():
    config = {"keep": {**KEEP, "size": "2MiB"}, "queue": {"shards": 2}, "ingress": {"threads": 1}}
    config["admin"] = {"tokens": [{**TOKENS[0], "content": True}]}
    with contextlib.closing(Cluster("kept", config)) as c:
        c.start()
        life = Life(c, random.Random(SEED))
        steps = [life.send] * 9 + [life.erase, life.kill, life.wait] * 2 + [life.lose_machine]
        life.rng.shuffle(steps)
        for step in (life.send, *steps):
            step()
            life.check()
        c.queue_empty()
        clock.advance(SHORT_S + 10)
        brief = [queue_id for queue_id, (_, _, until) in life.mail.items() if until < float("inf")]
        wait_until(lambda: not any(kept(c, queue_id) for queue_id in brief), 60, advance=True)
        assert 0 < totals(c)["kept_bytes"] <= 2 << 20
        c.wait_equal()
