"""Walks the table of operations: version 2 has the same result and effect on one node and through each of five, or says
what is missing."""

import itertools
import json
import re
import subprocess
import time

import jsonschema
import pytest
import yaml

from harness.backoffs import KINDS, REPLIES, backoffs, block
from harness.box import Box, save_yaml
from harness.browser import Browser, chromium
from harness.cli import Cli
from harness.cluster import Cluster
from harness.ports import free_port
from harness.queue_ids import shard_of
from harness.wait import holds, wait_until

pytestmark = pytest.mark.deadline(900)
TURNS = range(5)
CONFIG = {
    "queue": {"shards": 4, "copies": 3, "retry": ["1h"]},
    "admin": {
        "tokens": [{"name": "operator", "role": "admin", "token": "the-token-of-an-operator", "content": True}],
    },
    "events": {"enabled": True, "consumers": [{"name": "all", "type": "file"}]},
    "statistics": {"enabled": True, "sample_data": True},
    "suppression": {"enabled": True},
    "customers": {"webhooks": {"allowed_networks": ["127.0.0.0/8"]}},
    "replies": REPLIES,
    "sources": [{"name": "out", "ipv4": "127.0.9.1"}],
    "delivery": {"tls_reports": {"from": "tls@src.example"}},
    "ingress": {"rates": [{"limit": "messages", "by": "sender", "rate": "10/d burst 1000"}]},
}
# Times, random values, and where things are.
VARIES = re.compile(
    r".*_(ms|us)|.*bytes|id|size|next|node|nodes|shards?|cluster_shards|of|number|position|before|revision|sample|"
    r"secret|by|time|received|from|to"
    r"|first|last|message_id|remote|why|peers|selector|records|target|used|taken|not_on|dictionaries|rates|samples|"
    r"per_hour|sent|client"
)
HOOK = {"url": f"https://127.0.0.1:{free_port()}/", "paused": True}
# The query of each read. {name} and {id} in a path are a destination and a message that waits.
READS = {
    "searchHistory": "campaign=c1",
    "searchLog": "campaign=c1",
    "findMail": "recipient=u0@d1.example",
    "pollEvents": "after=0",
    "listMessages": "campaign=c1",
    "listDestinations": "top=3",
    "getShape": "top=3",
    "getWait": "campaign=c1",
    "getStats": "group=campaign",
}
# What stands for the answer, if all of it cannot be compared.
VIEWS = {
    "awaitRevision": lambda a: a["revision"] > 0,
    "createErasure": lambda a: a["state"],
    "getCluster": lambda a: ([(s["leader"], s["leads"]) for s in a["shards"]], [n["node"] for n in a["nodes"]]),
    "listRates": lambda a: sorted(r["who"] for r in a["rates"]),
    "getFlow": lambda a: a["samples"][-1][-1],
    "getMessageContent": lambda a: a.partition("\r\n\r\n")[2],
    "getLetter": lambda a: a["text"],
    "getConfig": lambda a: {len(n["restart"]) for n in a["nodes"]},
    "reloadConfig": lambda a: {n["ok"] for n in a["nodes"]},
    "listAudit": lambda a: {e["act"] for e in a["audit"]},
    "moveConsumer": lambda a: a["skipped"],
    "listScrapeTargets": lambda a: isinstance(a, list),
    "getOpenApi": lambda a: json.dumps(a),
}
# The lists that show the state, each with the operations that may change it.
STATE = {
    "messages": "actOnMessages|flushQueue|changeSuspension",
    "silences": "actOnMessages|flushQueue|clearBackoffs",
    "suspensions": "changeSuspension",
    "overrides": "changeOverride",
    "campaigns": "actOnMessages|flushQueue|changeSuspension|changeCampaign",
    "rates": "resetRate",
    "suppressions": "changeSuppressions",
    "tenants": ".*Tenant",
    "domains": ".*Domain.*",
    "credentials": ".*Credential",
    "webhooks": ".*Webhook",
    "templates": ".*Template",
    "lists": ".*List",
}
CLUSTER_ONLY = {
    "getCluster": None,
    "changeCluster": {"op": "rebalance", "dry_run": True},
    "recoverShard": {"shard": 0, "dry_run": True},
    "changeJoinTokens": {"op": "revoke_token", "name": "none"},
}
OF_KEPT_MAIL = {"getCopy", "resendMessage"}  # test_kept_lives.py asks each node


def creations(i):
    key = subprocess.run(
        ["openssl", "genpkey", "-algorithm", "ed25519"], capture_output=True, text=True, check=True
    ).stdout
    tenant = f"t{i}"
    return {
        "createTenant": {"name": tenant},
        "replaceTenant": {"rate": "9/s"},
        "updateTenant": {"connections": 3},
        "createDomain": {"tenant": tenant, "name": f"{tenant}.example", "selector": "own", "private_key": key},
        "replaceDomain": {"tenant": tenant},
        "updateDomain": {},
        "verifyDomain": {},
        "createCredential": {"tenant": tenant},
        "replaceCredential": {"may_send": False},
        "updateCredential": {"class": "bulk"},
        "createWebhook": {"tenant": tenant, **HOOK},
        "replaceWebhook": HOOK,
        "updateWebhook": {"kinds": ["bounced"]},
        "createTemplate": {"tenant": tenant, "text": "Hi"},
        "replaceTemplate": {"text": "Hi {{name}}"},
        "updateTemplate": {"subject": "News"},
        "createList": {"tenant": tenant, "title": "News"},
        "replaceList": {"title": "Offers"},
        "updateList": {"public": True},
        "changeSuppressions": {"action": "add", "addresses": [f"{tenant}@gone.example"]},
        "createErasure": {"address": "nobody@gone.example", "tenant": tenant, "dry_run": True},
        "changeSuspension": {"action": "suspend", "destination": f"d{i}.example", "for_s": 3600},
        "changeOverride": {"action": "set", "destination": f"d{i}.example", "limits": {"connections": 2}},
        "addSampleStats": {
            "samples": [{"time": int(time.time()), "provider": "big", "deferred": 1, "reply": "450 later"}]
        },
    }


def changes(i):
    return {
        "flushQueue": {"destination": f"d{i}.example"},
        "actOnMessages": {"action": "delete", "filter": {"campaign": f"c{i}"}},
        "changeCampaign": {"action": "cancel", "campaign": f"never{i}", "tenant": "default", "new_name": True},
        "clearBackoffs": {"action": "forget", "destination": f"d{i}.example"},
        "resetRate": {"reset": f"messages sender s{i}@src.example"},
        "deleteCacheEntry": {"forget": f"screen/192.0.2.{i}"},
        "sendTlsReports": {},
        "moveConsumer": {"name": "all", "to": "oldest", "dry_run": True},
        "reloadConfig": {},
        "changeMasterKeys": {"action": "remove", "id": "0123456789abcdef"},
        "rotateDomainKey": {},
        "startBackup": {},
        **dict.fromkeys(("deleteWebhook", "deleteTemplate", "deleteList", "deleteCredential")),
        **dict.fromkeys(("deleteDomain", "deleteTenant")),
    }


def unblockings(i):
    """By a blocked recipient: the change for it, whether that ends its back-off, and who gets the message."""
    rows, kind = {}, KINDS[i % len(KINDS)]
    for verb in ("retry", "requeue", "flush", "forget", "redirect", "hold"):
        domain = f"{verb}-{kind}{i}.example"
        rcpt, other = f"{kind}@{domain}", f"new-{kind}{i}@dest.example"
        action = {"action": verb, "filter": {"domain": domain}}
        rows[rcpt] = {
            "flush": ("flushQueue", {"destination": domain}, True, [rcpt]),
            "forget": ("clearBackoffs", {"action": verb, "destination": domain}, True, []),
            "redirect": ("actOnMessages", {**action, "to": [other]}, False, [other]),
            "hold": ("actOnMessages", action, False, []),
        }.get(verb, ("actOnMessages", action, True, [rcpt]))
    return rows


def comparable(value):
    if isinstance(value, str):
        return re.sub(r"master key \w{16}", "master key", value)
    if isinstance(value, dict):
        return {k: comparable(v) for k, v in value.items() if not VARIES.fullmatch(k)}
    return (
        sorted(map(comparable, value), key=lambda v: json.dumps(v, sort_keys=True))
        if isinstance(value, list)
        else value
    )


def closed(schema):
    if isinstance(schema, dict):
        return {
            **({"additionalProperties": False} if "properties" in schema else {}),
            **{k: closed(v) for k, v in schema.items()},
        }
    return [closed(v) for v in schema] if isinstance(schema, list) else schema


class Site:
    def __init__(self, box, admins):
        self.box, self.admins, self.ids = box, admins, []
        document = admins[0].get("/api/v2/openapi.json")
        self.components = closed(document["components"])
        # it describes only the most useful fields
        self.components["schemas"]["Cluster"] = document["components"]["schemas"]["Cluster"]
        self.table = {
            o["operationId"]: (m.upper(), p, o) for p, item in document["paths"].items() for m, o in item.items()
        }

    def call(self, turn, name, body=None):
        method, path, operation = self.table[name]
        t = "t4" if name == "rotateDomainKey" else f"t{turn}"  # so only one key is generated
        if name == "getErasure":
            path = path.format(erasure=self.admins[turn].get("/api/v2/erasures", tenant=t)["erasures"][-1]["id"])
        path = path.format(
            id=self.ids and self.ids[-1],
            name="d4.example",
            tenant=t,
            label="default",
            domain=f"{t}.example",
            credential=f"{t}/default",
        )
        admin = self.admins[turn % 5]
        admin.timeout = 90  # keys are generated at low priority
        text = None if body is None else json.dumps(body)
        status, said, headers = admin.request(
            method, f"{path}?{READS.get(name, '')}", text, {"Content-Type": "application/json"}
        )
        if not said or headers["Content-Type"] != "application/json":
            return status, said.decode()
        answer = json.loads(said)
        response = operation["responses"].get(str(status), self.components["responses"]["Error"])
        jsonschema.Draft202012Validator(
            {**response["content"]["application/json"]["schema"], "components": self.components}
        ).validate(answer)
        return status, answer

    def result(self, turn, name, body=None):
        def answered():
            status, answer = self.call(turn, name, body)
            assert status != 503, answer
            return status, VIEWS.get(name, comparable)(answer) if status < 300 else answer

        return wait_until(answered, 30, name, poll=0.2)

    def state(self, turn):
        lists = {
            what: self.admins[turn % 5].get(f"/api/v2/{what}", limit=1000 if what == "messages" else None)[what]
            for what in STATE
        }
        lists["rates"] = [r["who"] for r in lists["rates"]]
        for c in lists["campaigns"]:  # the wait for more mail ends by itself, at any moment
            if c.pop("submitting", False) and c["state"] == "sending" and not c["recipients"]:
                c["state"] = "done"
        return {what: comparable(rows) for what, rows in lists.items()}

    def arrived(self):
        return sorted(rcpt for t in self.box.sink.all() for rcpt in t.rcpts)

    def send(self):
        """A campaign goes to several destinations, and each destination gets another amount."""
        with self.box.smtp() as client:
            for d in TURNS:
                for k in range(5 + d):
                    content = f"X-Campaign: c{k % 5}\r\n\r\nHello {d} {k}\r\n".encode()
                    self.ids.append(client.message(f"s{d}@src.example", f"u{k}@d{d}.example", content))


@pytest.fixture(scope="module")
def sites():
    box, cluster = Box("one_answer", CONFIG), Cluster("one_answer_of_five", CONFIG, size=5)
    try:
        box.start()
        cluster.start()
        Cli(cluster).ok("wait", "quorum-plus-one")
        wait_until(lambda: not any(s["moving"] for s in cluster.newest()["shards"]), 60, "the replicas are in place")
        cluster.elections.prevent()
        cluster.wait_spread()
        one, five = Site(box, [box.api] * 5), Site(cluster, [cluster.admin(name) for name in cluster.nodes])
        for turn in TURNS:
            for name, body in creations(turn).items():
                expected = one.result(turn, name, body)
                assert expected[0] < 300 and five.result(turn, name, body) == expected, name
        one.send()
        five.send()
        assert len({cluster.leaders()[shard_of(i)] for i in five.ids}) > 2
        yield one, five
    finally:
        cluster.close()
        box.close()


def reads(site):
    apart = {*CLUSTER_ONLY, *OF_KEPT_MAIL, "streamEvents"}  # test_owners.py follows the stream
    return [
        name
        for name, (method, _, o) in site.table.items()
        if method == "GET" and o["x-scope"] != "node" and name not in apart
    ]


def test_no_operation_is_left_out(sites):
    one, _ = sites
    of_one_node = {name for name, (_, _, o) in one.table.items() if o["x-scope"] == "node"}
    others = {*CLUSTER_ONLY, *OF_KEPT_MAIL, *of_one_node, "streamEvents"}
    assert {*reads(one), *creations(0), *changes(0), *others} == set(one.table)
    by_nature = {"changeBackup", "readBackup", "listInbox", "getInboxMessage"}
    assert {name for name in of_one_node if one.table[name][1].startswith("/api/")} == by_nature


def test_reads(sites):
    one, five = sites
    for name, turn in itertools.product(reads(one), TURNS):

        @holds
        def same(name=name, turn=turn):
            expected = one.result(turn, name)
            assert expected[0] == 200 and five.result(turn, name) == expected, name

    for turn in TURNS:
        status = five.call(turn, "getStatus")[1]
        assert status["queue"]["messages"] == len(five.ids) and status["queue"]["due_ms"] == max(
            n["queue"]["due_ms"] for n in status["nodes"]
        )


def pages(admins, what, **query):
    """Each from another node."""
    cursor = ""
    for admin in itertools.cycle(admins):
        page = admin.get(f"/api/v2/{what}", cursor=cursor, **query)
        yield page
        if not (cursor := page["next"]):
            return


def test_pages(sites):
    for site, size in itertools.product(sites, (1, 2, 7, 35, 36)):
        found = [[m["id"] for m in page["messages"]] for page in pages(site.admins, "messages", limit=size)]
        assert [i for page in found for i in page] == sorted(site.ids) and all(len(page) == size for page in found[:-1])
        found = [
            (d["destination"], d["ready"])
            for page in pages(site.admins, "destinations", top=size)
            for d in page["destinations"]
        ]
        assert sorted(found) == [(f"d{d}.example", 5 + d) for d in TURNS]


@pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all")
def test_the_dashboard_misses_nothing(sites):
    page = Browser()
    try:
        admin = sites[1].admins[0]
        page.call("Page.addScriptToEvaluateOnNewDocument", source=f"sessionStorage.setItem('token', '{admin.token}')")
        page.go(f"http://{admin.address}/")
        page.wait("document.querySelectorAll('#destinations tbody tr').length === 5")
        after_learning = """Promise.all([import('/base.js'), import('/app.js')]).then(async ([{state}, {tick}]) => {
            state.learnt = 0;
            await tick();
            return [...state.missing, ...state.missingShards];
        })"""
        assert page.js(after_learning) == []
    finally:
        page.close()


def test_all_history(sites):
    for site in sites:
        found = site.admins[1].get("/api/v2/history", domain="d4.example", all=1, limit=1)["messages"]
        assert sorted(m["id"] for m in found) == sorted(site.ids[-9:])


def test_schedulers_that_do_not_reach_each_other():
    """As behind a firewall. The command says what its answer lacks."""
    c = Cluster("unreachable_admin", {"queue": {"shards": 3}})
    try:
        c.write_config()
        for name in c.nodes:
            with open(c.config_of(name)) as f:
                own = yaml.safe_load(f)
            for node in own["cluster"]["nodes"]:
                if node["name"] != name:
                    node["admin"] = f"unix:{c.dir}/closed"
            save_yaml(c.config_of(name), own)
        c.write_config = lambda: None
        cli = Cli(c.start())
        c.admin().post("/api/v1/suspensions", {"action": "suspend", "destination": "*"})
        ids = sorted(c.submit(f"u{i}@dest.example") for i in range(12))
        assert len(c.admin().get("/api/v2/status")["missing_nodes"]) == 2
        listed = cli.run("queue", "list")
        assert listed.returncode != 0 and listed.stderr.count("does not answer") == 2
        assert sum(i in listed.stdout for i in ids) < len(ids)
    finally:
        c.close()


def test_bad_queries(sites):
    for target in (
        "messages?limit=0",
        "messages?state=",
        "messages?cursor=x",
        "messages?cursor=255.0",
        "messages?node=*",
        "status?x",
        "events?after=x",
        "log?explain=1",
        "log?shards=1",
        "shape?top=1e3",
        "history",
    ):
        status, said, _ = sites[1].admins[0].request("GET", f"/api/v2/{target}")
        assert status == 400, (target, said)


def test_version_1_still_adds_up(sites):
    five = sites[1]
    parts = [a.post("/api/v1/actions", {"action": "delete", "all": True, "dry_run": True}) for a in five.admins]
    assert sum(p["matched"] for p in parts) == len(five.ids) and all(p["missing_shards"] for p in parts)
    for action in ("suspend", "resume"):
        parts = [a.post("/api/v1/suspensions", {"action": action, "destination": "all.example"}) for a in five.admins]
        assert sum(p["changed"] for p in parts) == sum(p["shards"] for p in parts) == 1
    for admin, action in itertools.product(five.admins, ("suspend", "resume")):
        admin.post("/api/v1/suspensions", {"action": action, "destination": "one.example"})
        assert ("one.example" in str(admin.get("/api/v2/suspensions"))) == (action == "suspend")


def test_a_node_that_is_asked_later_does_not_know_the_previous_limits(sites):
    first, later = sites[1].admins[:2]
    wish = {"action": "set", "destination": "later.example", "limits": {"connections": 2}}
    assert "repeated" not in first.post("/api/v1/overrides", wish)
    wait_until(lambda: "later.example" in str(later.get("/api/v1/overrides")))
    assert later.post("/api/v1/overrides", wish)["repeated"]
    again = later.post("/api/v2/overrides", wish)
    assert again["limits"] == {"connections": 2} and "repeated" not in again
    later.post("/api/v2/overrides", {"action": "unset", "destination": "later.example"})


class Walk:
    """Makes each change at both sites, and reads its effects through another node."""

    def __init__(self, sites):
        self.sites, self.arrived = sites, []
        self.state, self.backoffs = sites[0].state(0), backoffs(sites[0].admins[0])

    def change(self, turn, name, body, ends=(), arrives=()):
        one, five = self.sites
        expected = one.result(turn, name, body)
        assert (expected[0] < 300 or name in ("changeMasterKeys", "startBackup")) and five.result(
            turn, name, body
        ) == expected, name
        self.backoffs -= set(ends)
        self.arrived = sorted([*self.arrived, *arrives])
        for site in self.sites:
            assert backoffs(site.admins[(turn + 1) % 5]) == self.backoffs, (name, body)
            for rcpt in arrives:
                site.box.sink.one(rcpt)
                wait_until(lambda box=site.box, rcpt=rcpt: not box.messages(recipient=rcpt))
            assert site.arrived() == self.arrived, (name, body)
        before, self.state = self.state, one.state(turn)
        for what, found in five.state(turn + 1).items():
            assert found == self.state[what], (name, body, what)
            assert found == before[what] or re.fullmatch(STATE[what], name), (name, body, what)


def test_changes(sites):
    five = sites[1]
    for site in sites:
        block(site.box, {rcpt: "blocked" for turn in TURNS for rcpt in unblockings(turn)})
    walk, position = Walk(sites), five.admins[0].get("/api/v2/events")["next"]
    for turn in TURNS:
        for name, body in creations(turn + 5).items():
            walk.change(turn + 5, name, body)
        for rcpt, (name, body, ends, arrives) in unblockings(turn).items():
            walk.change(turn, name, body, ["mx:mx." + rcpt.partition("@")[2]] if ends else [], arrives)
        for name, body in CLUSTER_ONLY.items():
            assert five.result(turn, name, body) == five.result(0, name, body), name
        for name, body in changes(turn).items():
            walk.change(turn, name, body)
    page = five.admins[1].get("/api/v2/events", after=position)
    assert sorted(e["id"] for e in page["events"] if e["event"] == "gone") == sorted(five.ids)
    assert five.admins[2].get("/api/v2/events", after=page["next"])["events"] == []
    walk.change(0, "actOnMessages", {"action": "delete", "filter": {"campaign": "blocked"}})
    walk.change(1, "flushQueue", {}, [name for name in walk.backoffs if "-source" in name])
    assert not five.box.messages()


def test_the_largest_destination_is_small_on_most_nodes(sites):
    cluster, admin = sites[1].box, sites[1].admins[0]
    admin.post("/api/v2/suspensions", {"action": "suspend", "destination": "*"})
    with cluster.smtp() as client:
        for _ in range(6):
            client.message("s@src.example", [*(f"u@a{i}.example" for i in range(110)), "u@z.example"], b"\r\nx\r\n")
        more = [client.message("s@src.example", "u@z.example", b"\r\nx\r\n") for _ in range(40)]
    leaders = cluster.leaders()
    kept = max(([i for i in more if leaders[shard_of(i)] == name] for name in cluster.nodes), key=len)
    admin.post("/api/v2/actions", {"action": "delete", "ids": [i for i in more if i not in kept]})

    @holds
    def counted_everywhere():
        answer = admin.get("/api/v2/destinations", top=1)
        assert answer["more"] and [(d["destination"], d["ready"]) for d in answer["destinations"]] == [
            ("z.example", 6 + len(kept))
        ]

    admin.post("/api/v2/actions", {"action": "delete", "all": True})


def test_a_shard_is_gone(sites):
    five = sites[1]
    cluster, five.ids = five.box, []
    five.send()
    shard, holders = next(
        (s, names) for s, names in cluster.places().items() if len(names) == 3 and s in map(shard_of, five.ids)
    )
    five.ids.sort(key=lambda i: shard_of(i) == shard)
    for name in holders:
        cluster.kill(name)
    turn = list(cluster.nodes).index(cluster.running()[0])
    bodies = {**creations(turn), **changes(turn), "actOnMessages": {"action": "delete", "all": True, "dry_run": True}}
    of_log = ("readLog", "searchLog", "findMail", "getBalance")
    for name, (_, _, operation) in five.table.items():

        @holds
        def says_so(name=name, scope=operation["x-scope"]):
            if scope in ("shards", "nodes") or name in of_log:
                answer = five.call(turn, name, bodies.get(name))[1]
                assert name in of_log or set(answer["missing_nodes"]) == set(answer["node_errors"]) == holders, name
                assert scope == "nodes" or shard in answer["missing_shards"], name

    assert five.call(turn, "getMessage")[0] == 503
    assert five.call(turn, "getStatus")[1]["health"]["state"] == "degraded"

    @holds
    def the_rest_is_listed():
        found = list(pages([five.admins[turn]], "messages", limit=2))
        lacking = {s for page in found for s in page["missing_shards"]}
        assert [m["id"] for page in found for m in page["messages"]] == sorted(
            i for i in five.ids if shard_of(i) not in lacking
        )
