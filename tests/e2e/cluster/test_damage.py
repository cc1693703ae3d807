"""Damaged queue files: a replica is rebuilt from the others, a single node sends what it can read, and no backup hides
the damage."""
import glob
import os
import shutil

import pytest

from harness.cli import Cli
from harness.cluster import Cluster
from harness.contents import Mailing, noise, wait_compressed
from harness.smtp import mail
from harness.wait import wait_until

SOAK = bool(os.environ.get("POSTRIDER_SOAK"))
SMALL, LARGE, CHUNKED = 2000, 20000, 300000  # in a table, in a blob file, in several chunks that deliverers fetch
# Each thread of an ingress would make a dictionary of its own.
ONE_SHARD = {"queue": {"shards": 1, "scrub_rate": 0}, "ingress": {"threads": 1}, "log": {"level": "info"}}


def cut(path):
    os.truncate(path, os.path.getsize(path) // 2)


def flip(path):
    with open(path, "r+b") as f:
        f.seek(os.path.getsize(path) // 2)
        octet = f.read(1)[0]
        f.seek(-1, os.SEEK_CUR)
        f.write(bytes([octet ^ 4]))


def largest(data_dir, pattern, shard=0):
    return max(
        glob.glob(os.path.join(data_dir, "queue", f"shard-{shard:02}", "db", "db-*", pattern)), key=os.path.getsize
    )


def table_of(data_dir, family):
    """A table names its column family among its properties."""
    def matches(path):
        with open(path, "rb") as f:
            return b"name" + family.encode() in f.read()
    return max(
        filter(matches, glob.glob(os.path.join(data_dir, "queue", "shard-00", "db", "db-*", "*.sst"))),
        key=os.path.getsize,
    )


def submit(box, name, count, size):
    """Recipient -> queue id."""
    with box.smtp() as c:
        return {
            r: c.message("sender@src.example", r, mail(body=noise(r, size)))
            for r in (f"{name}{i}@dest.example" for i in range(count))
        }


def problems(admin):
    return {p["kind"] for p in admin.get("/api/v1/status")["problems"]}


def suspend(box, verb="suspend"):
    wait_until(lambda: Cli(box).run("dest", verb, "dest.example").returncode == 0, 30, verb)


def arrived(box):
    return {rcpt for t in box.sink.all() for rcpt in t.rcpts}


@pytest.fixture(scope="module")
def cluster():
    c = Cluster("damage", {**ONE_SHARD, "queue": {**ONE_SHARD["queue"], "shards": 2}})
    try:
        c.start()
        yield c
        c.stop()
    finally:
        c.close()


def repairs(c, name):
    return c.admin(name).metrics().sum("postrider_replica_repairs_total")


@pytest.mark.parametrize("harm", [flip] + [cut, os.remove] * SOAK)
def test_leader_with_a_damaged_body(cluster, harm):
    """The leader finds the damage when it builds a job."""
    c = cluster
    suspend(c)
    sent = submit(c, f"leader-{harm.__name__}", 30, LARGE)
    c.wait_spread()
    bad = c.leaders()[0]
    assert c.nodes[bad].stop() == 0  # writes the bodies to files
    c.run(bad)
    c.wait_spread()
    pid = c.nodes[bad].pid
    harm(largest(c.data_of(bad), "*.blob"))
    suspend(c, "resume")
    wait_until(lambda: arrived(c) >= set(sent), 60)
    wait_until(lambda: repairs(c, bad) == 1 and not problems(c.admin(bad)), 60)
    c.wait_equal()
    assert c.log(bad).wait("problem", kind="replica_damaged") and c.nodes[bad].pid == pid
    assert not any(c.log(name).events("message_quarantined") for name in c.nodes)


def waiting_mailing(box, name):
    """Returns it with the recipients who wait. Its first messages, which may be stored whole, have left."""
    mailing = Mailing(name, LARGE)
    mailing.assert_arrives(box.sink, mailing.send(box, 4))
    box.queue_empty()
    suspend(box)
    waiting = mailing.send(box, 10)
    wait_compressed(box)
    return mailing, waiting


def flip_dictionary(data_dir, copies):
    """One copy is the newest blob, the other fills most of a table. Returns the files as they were."""
    blob = max(glob.glob(os.path.join(data_dir, "queue", "shard-00", "db", "db-*", "*.blob")))
    whole = {}
    for path in [blob, table_of(data_dir, "rcpt")][:copies]:
        with open(path, "rb") as f:
            whole[path] = f.read()
        flip(path)
    return whole


def test_leader_with_a_damaged_dictionary(cluster):
    c = cluster
    c.wait_spread()
    mailing, _ = waiting_mailing(c, "replicated")
    bad = c.leaders()[0]
    assert c.nodes[bad].stop() == 0
    flip_dictionary(c.data_of(bad), 2)
    c.run(bad)
    c.restart("deliverer")  # it has the dictionary
    c.wait_spread()
    suspend(c, "resume")
    mailing.assert_arrives(c.sink)
    wait_until(lambda: repairs(c, bad) == 1 and not problems(c.admin(bad)), 60)
    c.wait_equal()
    assert not any(c.log(name).events("message_quarantined") for name in c.nodes)


AT_START = [("*.sst", cut), ("MANIFEST-*", os.remove)]
AT_START += [
    ("*.sst", os.remove),
    ("MANIFEST-*", flip),
    ("MANIFEST-*", cut),
    ("CURRENT", os.remove),
    ("../current", cut),
] * SOAK


@pytest.mark.parametrize("pattern, harm", AT_START)
def test_damage_found_at_start(cluster, pattern, harm):
    c = cluster
    suspend(c)
    sent = submit(c, f"start{AT_START.index((pattern, harm))}-", 20, SMALL)
    bad = c.wait_leaders()[0]
    assert c.nodes[bad].stop() == 0
    harm(largest(c.data_of(bad), pattern))
    told = len(c.log(bad).events("problem", kind="replica_damaged"))
    c.run(bad)
    wait_until(lambda: repairs(c, bad) == 1, 60, c.log(bad).tail)
    c.log(bad).wait("problem", told + 1, kind="replica_damaged")
    c.wait_equal()
    suspend(c, "resume")
    wait_until(lambda: arrived(c) >= set(sent), 60)


def lose_replica(c, name, shard):
    """Returns the file that prevents the rebuild: it stands where the copy would be put."""
    obstacle = os.path.join(c.data_of(name), "queue", f"shard-{shard:02}", "flush")
    assert c.nodes[name].stop() == 0
    os.remove(largest(c.data_of(name), "MANIFEST-*", shard))
    shutil.rmtree(obstacle)
    with open(obstacle, "w", encoding="utf-8"):
        pass
    c.run(name)
    c.wait_ready([name])
    return obstacle


def allow_rebuild(obstacle):
    os.remove(obstacle)
    os.mkdir(obstacle)


@pytest.mark.deadline(300)
def test_suspension_holds_while_its_shard_is_rebuilt(mx):
    """The domains share a site. Shard 0 has the rows about `stopped` and `neighbour`, shard 1 those about `other`."""
    stopped, neighbour, other = "a.example", "c.example", "b.example"
    c = Cluster(
        "rebuild",
        {"queue": {"shards": 2}, "limits": [{"destination": "mx:*", "connections": 3}], "log": {"level": "info"}},
    )

    def send(domain):
        with c.smtp() as client:
            for i in range(20):
                client.message("sender@src.example", f"u{i}@{domain}", mail())

    def count(domain):
        return len({r for t in site.all() for r in t.rcpts if r.endswith("@" + domain)})

    try:
        c.start()
        site = mx(c)
        for domain in (stopped, neighbour, other):
            c.dns.mx(domain, (10, "mx.big.example", site.host))
        wait_until(lambda: Cli(c).run("dest", "suspend", stopped).returncode == 0, 30, "suspend")
        c.wait_equal()
        # Each node lacks one shard, so whoever leads shard 1 cannot read the suspension.
        obstacles = [lose_replica(c, name, shard) for name, shard in (("queue-1", 0), ("queue-2", 0), ("queue-3", 1))]
        c.wait_leaders(60)
        for domain in (stopped, neighbour, other):
            send(domain)
        wait_until(lambda: count(other) + count(neighbour) > 0, 60, "a leader sends the mail that it knows to be free")

        allow_rebuild(obstacles.pop())
        wait_until(lambda: count(other) == count(neighbour) == 20, 90, "the intact node takes over")
        assert count(stopped) == 0
        wait_until(lambda: Cli(c).run("dest", "resume", stopped).returncode == 0, 30, "resume")
        wait_until(lambda: count(stopped) == 20, 60)
        assert c.leaders() == {0: "queue-3", 1: "queue-3"}

        for obstacle in obstacles:
            allow_rebuild(obstacle)
        c.wait_spread(90)
        c.stop()
    finally:
        c.close()


ALONE = [(LARGE, "*.blob", cut), (CHUNKED, "*.blob", flip), (SMALL, "*.sst", flip)]
ALONE += [
    (LARGE, "*.blob", flip),
    (LARGE, "*.blob", os.remove),
    (SMALL, "*.sst", cut),
    (SMALL, "*.sst", os.remove),
] * SOAK


@pytest.mark.parametrize("size, pattern, harm", ALONE)
def test_single_node_sends_the_rest(box, size, pattern, harm):
    box.start(config=ONE_SHARD)
    suspend(box)
    old = submit(box, "old", 3 if size == CHUNKED else 20, size)
    assert box.processes["scheduler"].stop() == 0
    path = largest(box.config["data_dir"], pattern)
    with open(path, "rb") as f:
        whole = f.read()
    harm(path)
    box.processes["scheduler"].start()
    box.wait_ready()
    new = submit(box, "new", 3, size)
    suspend(box, "resume")

    def held():
        return {m["id"] for m in box.messages() if m["state"] == "held"}

    wait_until(
        lambda: arrived(box) >= set(new) and {id_ for r, id_ in old.items() if r not in arrived(box)} == held(),
        60,
        box.messages,
    )
    assert len(held()) in (range(1, 4) if harm is flip else [len(old)])
    wait_until(lambda: problems(box.api) == {"replica_damaged", "message_damaged"})
    assert "damaged" in box.api.get(f"/api/v1/messages/{held().pop()}")["quarantine"]
    if pattern == "*.blob" and harm is cut:
        check_backups(box, os.path.basename(path))
        with open(path, "wb") as f:
            f.write(whole)
        wait_until(
            lambda: arrived(box) >= set(old) and not problems(box.api), 60, "the held mail leaves once it can be read"
        )


def check_backups(box, file):
    cli, series, forced = Cli(box), os.path.join(box.dir, "series"), os.path.join(box.dir, "forced")
    good = os.path.join(series, "20200101T000000Z")
    os.makedirs(good)
    with open(os.path.join(good, "manifest"), "w", encoding="utf-8"):
        pass
    r = cli.run("snapshot", "save", series, "--rotate", "1")
    assert r.returncode == 1 and file in r.stderr and os.path.exists(good), r
    assert "damaged" in cli.ok("snapshot", "save", forced, "--allow-damage")
    for words in (("snapshot", "check", forced), ("restore", "--new-cluster", forced)):
        r = cli.run(*words)
        assert r.returncode == 1 and file in r.stderr, r


@pytest.mark.parametrize("copies", [1, 2])
def test_single_node_with_a_damaged_dictionary(box, copies):
    """One copy is enough. Without any, waiting mail stays, and the rest of the mailing still leaves."""
    box.start(config=ONE_SHARD)
    mailing, waiting = waiting_mailing(box, "alone")
    assert box.processes["scheduler"].stop() == 0
    whole = flip_dictionary(box.config["data_dir"], copies)
    box.processes["scheduler"].start()
    box.restart("deliverer")  # it has the dictionary
    suspend(box, "resume")
    if copies == 1:
        mailing.assert_arrives(box.sink)
    wait_until(lambda: problems(box.api) == {"replica_damaged"} | ({"message_damaged"} if copies == 2 else set()), 60)
    mailing.assert_arrives(box.sink, mailing.send(box, 3))
    # the second one shares its block with records of recipients, which are read again at the next start
    if copies == 2:
        assert box.processes["scheduler"].stop() == 0
        for path, octets in whole.items():
            with open(path, "wb") as f:
                f.write(octets)
        box.processes["scheduler"].start()
        mailing.assert_arrives(box.sink, waiting)


def test_single_node_with_damaged_records(box):
    """Such messages cannot even be held."""
    box.start(config=ONE_SHARD)
    suspend(box)
    old = submit(box, "old", 150, 100)
    assert box.processes["scheduler"].stop() == 0
    flip(table_of(box.config["data_dir"], "msg"))
    box.processes["scheduler"].start()
    box.wait_ready()
    new = submit(box, "new", 3, SMALL)
    suspend(box, "resume")
    wait_until(lambda: arrived(box) >= set(new) and problems(box.api) == {"replica_damaged", "message_damaged"}, 60)
    assert len(old) // 2 < len(arrived(box) & set(old)) < len(old)


def test_scrub_finds_damage_that_no_mail_needs_yet(box):
    box.start(config={**ONE_SHARD, "queue": {"shards": 1, "scrub_interval": "1s"}})
    suspend(box)
    submit(box, "waits", 10, LARGE)
    box.api.post("/api/v1/backup", {"shard": 0})
    wait_until(lambda: box.api.metrics().sum("postrider_scrub_bytes_total") > 10 * LARGE)
    assert box.api.metrics().sum("postrider_scrub_passes_total") > 0 and not problems(box.api)
    flip(largest(box.config["data_dir"], "*.blob"))
    wait_until(lambda: problems(box.api) == {"replica_damaged"})
