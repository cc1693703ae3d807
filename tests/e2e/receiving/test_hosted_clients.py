"""The unmodified clients of Mailgun and SendGrid (clients/), on three nodes. The test lives in a network of its own, so
that a client which ignores our address reaches nobody."""

import base64
import contextlib
import importlib.util
import json
import os
import pathlib
import shutil
import signal
import ssl
import subprocess
import sys
import time

import pytest
from harness import netns, tls
from harness.box import Background
from harness.cluster import Cluster
from harness.hosted import SENDER, Hosted, body_of, parsed
from harness.inject import Api
from harness.receivers import SECRET, Webhook
from harness.wait import wait_until

pytestmark = [
    pytest.mark.deadline(600),
    pytest.mark.machine_time,
    pytest.mark.skipif(bool(netns.why_not()), reason=netns.why_not()),
    pytest.mark.skipif(
        not shutil.which("php") or not importlib.util.find_spec("anymail"), reason="needs php and Anymail"
    ),
]
HERE = pathlib.Path(__file__).parent / "clients"
NODE, DJANGO, SYMFONY = (
    ["node", HERE / "node.cjs"],
    [sys.executable, "-B", HERE / "django_app.py"],
    ["php", HERE / "symfony.php"],
)
PACKAGES = "mailgun.js@14.0.1 form-data@4 @sendgrid/mail@8.1.6 @sendgrid/eventwebhook@8.0.0"
GHOST, GHOST_NEEDS = "ghost@6.65.0", "mailgun.js@10.4.0 form-data@4 lodash@4"
GHOST_OWN = "@tryghost/debug@2.3.14 @tryghost/errors@3.3.14 @tryghost/logging@5.4.5 @tryghost/metrics@3.6.0"
AUTHOR, FILENAME, FILE = "Dr. Jörg Müller", "Übersicht 2027.pdf", bytes(range(256)) * 8


@pytest.fixture(scope="module")
def site(npm):
    folders = {
        "node": npm("install", *PACKAGES.split()),
        "ghost": npm("install", *GHOST_NEEDS.split(), *GHOST_OWN.split()),
    }
    (archive,) = pathlib.Path(npm("pack", GHOST)).glob("*.tgz")
    subprocess.run(["tar", "-xf", archive, "-C", folders["ghost"], "package/core/server/services"], check=True)
    with contextlib.closing(netns.Network([])), contextlib.closing(Cluster("clients", {"log": {"level": "warn"}})) as c:
        site = Hosted(c)
        site.folders, (site.ca, key) = folders, tls.make(c.dir, "localhost")
        c.start(config=site.config({"ingress": {"http": {"certificate": site.ca, "key": key}}}))
        app = Api(site.port, site.sign_up().secret, ssl._create_unverified_context())
        wait_until(
            lambda: app.ok({"from": SENDER, "to": "first@dest.example", "text": "x"}),
            30,
            "the ingress knows the domain",
            poll=0.2,
        )
        yield site


def run(site, argv, **more):
    order = {
        "url": f"https://localhost:{site.port}",
        "secret": site.secret,
        "ca": site.ca,
        "ghost": site.folders["ghost"] + "/package",
    }
    order.update(author=AUTHOR, filename=FILENAME, file=base64.b64encode(FILE).decode(), **more)
    env = {"PATH": os.environ["PATH"], "NODE_PATH": site.folders["node"] + "/node_modules"}
    env.update(NODE_EXTRA_CA_CERTS=site.ca, REQUESTS_CA_BUNDLE=site.ca)
    r = subprocess.run(
        argv,
        input=json.dumps(order),
        capture_output=True,
        text=True,
        env=env,
        cwd=site.box.dir,
        timeout=300,
        check=False,
    )
    assert r.returncode == 0, (r.stdout + r.stderr)[-3000:]
    return json.loads(r.stdout.splitlines()[-1])


def people(fresh, n):
    return [{"address": f"r{i}.{fresh}", "name": f"Zoë 李, No. {i}", "code": f"<{i}&>"} for i in range(n)]


def mail_of(site, fresh):
    return [t for t in site.box.sink.all() if t.rcpts[0].endswith(fresh)]


def all_mail(site, fresh, n):
    """By recipient, once the queue is empty."""
    wait_until(
        lambda: len(mail_of(site, fresh)) >= n and not site.box.messages(),
        240,
        lambda: len(mail_of(site, fresh)),
        poll=0.5,
    )
    found = mail_of(site, fresh)
    assert len(found) == n and all(len(t.rcpts) == 1 for t in found)
    assert all(t.content.startswith(b"DKIM-Signature:") for t in found) and all(map(site.is_signed, found[::50]))
    return {t.rcpts[0]: t for t in found}


@pytest.mark.parametrize(
    "client",
    [
        [*NODE, "mailgun"],
        [*NODE, "sendgrid"],
        [*DJANGO, "send", "mailgun"],
        [*DJANGO, "send", "sendgrid"],
        *([*SYMFONY, scheme] for scheme in ("mailgun+api", "mailgun+https", "sendgrid+api")),
    ],
    ids=lambda argv: f"{pathlib.Path(argv[-3 if argv[0] == sys.executable else 1]).stem}-{argv[-1]}",
)
def test_sends_while_a_leader_is_killed(site, fresh, client):
    c, wanted = site.box, people(fresh, 30 if client[0] == "php" else 1000)  # Symfony has no batches
    c.wait_spread()
    leader = c.leaders()[0]
    c.processes[leader].signal(signal.SIGSTOP)  # so the request is under way when it dies
    sending = Background(run, site, client, people=wanted)
    wait_until(lambda: mail_of(site, fresh) or not sending.thread.is_alive(), 120, "the client has begun")
    c.kill(leader)
    try:
        assert sending.result(300)
    finally:
        c.run(leader)
    arrived = all_mail(site, fresh, len(wanted))
    for person in wanted[:: len(wanted) // 30]:
        m = parsed(arrived[person["address"]])
        assert [[a.display_name for a in m[field].addresses] for field in ("From", "To")] == [
            [AUTHOR],
            [person["name"]],
        ]
        assert (m["Subject"], body_of(m)) == ("Für " + person["name"], "Code " + person["code"])
        assert [(p.get_filename(), p.get_content()) for p in m.walk() if p.is_attachment()] == [(FILENAME, FILE)]
        if client[0] == "php":
            (logo,) = (p["Content-ID"].strip("<>") for p in m.walk() if p["Content-ID"])
            assert body_of(m, "html") == f'<img src="cid:{logo}">'
    assert set(arrived) == {person["address"] for person in wanted}


@pytest.mark.parametrize("service", ["mailgun", "sendgrid"])
def test_anymail_classifies_the_events(site, fresh, service, request):
    hook = Webhook()
    request.addfinalizer(hook.close)
    made = site.api.add_webhook("shop", hook.url, secret=SECRET, format=service, basic_auth="django:password")
    request.addfinalizer(lambda: site.api.delete("webhooks", made["name"]))
    wanted = [
        {"address": f"{kind}.{fresh}", "name": kind, "code": kind} for kind in ("gone", "angry", "tired", "blocked")
    ]
    gone, angry, tired, blocked = (p["address"] for p in wanted)
    bulk = site.api.add_credential("shop", service, **{"class": "bulk"})["secret"]
    ids = run(site, [*DJANGO, "send", service], people=wanted, secret=bulk)
    site.complain(site.box.sink.one(angry))
    site.unsubscribe(site.box.sink.one(tired))
    wait_until(
        lambda: len(site.api.do("GET", "suppressions", contains=fresh)["suppressions"]) == 3, 60, "three are suppressed"
    )
    run(site, [*DJANGO, "send", service], people=wanted[:3], secret=bulk)

    def posts():
        return [{"body": p.body.decode(), "authorization": p.headers["Authorization"]} for p in list(hook.posts)]

    def classified():
        once = {}  # a shard that goes back to the restarted leader repeats its last events
        for event_id, *event in run(site, [*DJANGO, "receive", service], posts=posts(), key=SECRET):
            assert once.setdefault(event_id, event) == event
        events = [e for e in once.values() if e[0].endswith(fresh) and e[1] not in ("queued", "delivered")]
        return len(events) == 7 and events

    events = wait_until(classified, 90, posts, poll=1)
    dropped = "bounced" if service == "mailgun" else "rejected"
    assert {(e[0], e[1]) for e in events} == {
        *(
            (gone, "bounced"),
            (angry, "complained"),
            (tired, "unsubscribed"),
            (blocked, "deferred" if service == "mailgun" else "bounced"),
        ),
        *((one, dropped) for one in (gone, angry, tired)),
    }
    for to, kind in ((gone, "bounced"), (angry, "complained"), (tired, "unsubscribed")):
        assert [to, kind, ids[to], ["welcome"], to.split(".")[0]] in [
            [*e[:2], *e[3:5], e[5].get("user")] for e in events
        ], events
    if service == "sendgrid":
        names = {word: "X-Twilio-Email-Event-Webhook-" + word for word in ("signature", "timestamp")}
        fields = [{word: p.headers[name] for word, name in names.items()} for p in hook.posts]
        signed = [{**post, **more} for post, more in zip(posts(), fields)]
        forged = {**signed[0], "body": signed[0]["body"] + " "}
        assert run(site, [*NODE, "verify"], key=made["public_key"], posts=[*signed, forged]) == [True] * len(signed) + [
            False
        ]


def test_ghost_sends_a_newsletter_and_reads_its_events(site, fresh):
    members = [{"address": f"r{i}.{fresh}", "code": f"c{i}"} for i in range(699)] + [
        {"address": "gone." + fresh, "code": "x"}
    ]
    gone, begin, first, second = members[-1], time.time() * 1000, "65a1" * 6, "65a2" * 6
    # As from `app add`. A protected credential's list mail would get Postrider's link instead of Ghost's.
    secret = site.api.do("POST", "credentials", {"tenant": "shop", "label": "ghost", "protections": []})["secret"]
    for _ in range(2):  # as after a lost answer
        assert run(site, [*NODE, "newsletter"], id=first, people=members, secret=secret)["id"]
    m = parsed(all_mail(site, fresh, 699)[members[7]["address"]])
    html, picture = body_of(m, "html").split("<img ")
    assert "/leave/o." in picture
    assert (m["To"], m["Sender"], html) == (
        members[7]["address"],
        m["From"],
        '<p style="width:100%">c7</p>',
    )
    assert m.get_all("List-Unsubscribe") == ["<https://shop.example/u/c7>"]
    wait_until(
        lambda: site.api.do("GET", "suppressions", address=gone["address"])["suppressions"], 60, "it is suppressed"
    )
    run(site, [*NODE, "newsletter"], id=second, people=[gone, members[0]], own_ids=True)
    assert parsed(site.box.sink.wait(members[0]["address"], n=2)[1])["Message-ID"].startswith(f"<{second}.")

    def events():
        found = run(site, [*NODE, "events"], begin=begin)
        return len(found) == 702 and found

    found = wait_until(events, 90, "all events", poll=1)
    assert sum(e["type"] == "delivered" and e["emailId"] == first for e in found) == 699
    assert [(e["emailId"], e["severity"], e["error"]["code"]) for e in found if e["type"] == "failed"] == [
        (first, "permanent", 550),
        (second, "permanent", 605),
    ]
    trusted = site.api.add_credential("shop", "trusted", protections=[])["secret"]
    assert run(site, [*NODE, "unsuppress"], address=gone["address"], secret=trusted)
    assert not site.api.do("GET", "suppressions", address=gone["address"])["suppressions"]


@pytest.mark.parametrize(("client", "label"), [("mailgun", "receipt"), ("sendgrid", "d-" + "0123abcd" * 4)])
def test_a_stored_template(site, fresh, client, label):
    html = "{{#each items}}<li>{{title}}{{#if isGift}} (gift){{/if}}{{/each}}"
    site.api.do("PUT", f"templates/shop/{label}", {"subject": "Für {{user.name}}", "html": html})
    values = {"user": {"name": "Zoë"}, "items": [{"title": "<A>", "isGift": True}, {"title": "B", "isGift": False}]}
    run(site, [*NODE, client + "Template"], to=fresh, template=label, values=values)
    message = parsed(site.box.sink.one(fresh))
    assert (message["Subject"], body_of(message, "html")) == ("Für Zoë", "<li>&lt;A&gt; (gift)<li>B")


def test_sendgrids_calls_for_groups_and_suppressions(site, fresh):
    def calls(*given):
        return run(site, [*NODE, "sendgridCalls"], calls=given)

    [[status, group]] = calls(["POST", "asm/groups", {"name": "Tips", "description": "Weekly"}])
    path, people = f"asm/groups/{group['id']}", {"recipient_emails": [fresh]}
    assert (status, group["name"]) == (201, "Tips")
    group["name"] = "Tricks"
    script = [
        (["PATCH", path, {"name": "Tricks"}], [201, group]),
        (["GET", "asm/groups"], [200, [group]]),
        (["POST", f"{path}/suppressions", people], [201, people]),
        (["POST", f"{path}/suppressions/search", {"recipient_emails": ["x" + fresh, fresh]}], [200, [fresh]]),
        (["GET", f"asm/suppressions/global/{fresh}"], [200, {}]),
        (["POST", "asm/suppressions/global", people], [201, people]),
        (["GET", f"asm/suppressions/global/{fresh}"], [200, {"recipient_email": fresh}]),
        (["DELETE", f"asm/suppressions/global/{fresh}"], [204, None]),
        (["GET", f"asm/suppressions/{fresh}"], [200, {"suppressions": [{**group, "suppressed": True}]}]),
        (["DELETE", f"{path}/suppressions/{fresh}"], [204, None]),
        (["GET", f"{path}/suppressions"], [200, []]),
        (["DELETE", path], [204, None]),
        (["GET", "asm/groups"], [200, []]),
    ]
    assert calls(*(call for call, _ in script)) == [answer for _, answer in script]

    for name, cause in (("bounces", "bounce"), ("spam_reports", "complaint")):
        entry = {"action": "add", "addresses": [fresh], "cause": cause}
        assert site.api.call("POST", "suppressions", entry, {"Authorization": "Bearer " + site.secret})[0] == 200
        one, lifted, none = calls(
            ["GET", f"suppression/{name}/{fresh}"],
            ["DELETE", f"suppression/{name}", {"emails": [fresh]}],
            ["GET", f"suppression/{name}/{fresh}"],
        )
        assert ([e["email"] for e in one[1]], lifted[0], none[1]) == ([fresh], 204, [])


@pytest.mark.parametrize("by_default", [True, False])
@pytest.mark.parametrize("opens", [True, False])
def test_the_clients_switch_tracking_on_and_off(site, fresh, by_default, opens):
    site.api.change("tenants", "shop", track=by_default)
    run(site, [*NODE, "tracking"], to=fresh, opens=opens, clicks=not opens)
    for client in ("mailgun", "sendgrid"):
        html = body_of(parsed(site.box.sink.one(f"{client}.{fresh}")), "html")
        assert ("/leave/o." in html, "/leave/c." in html) == (opens, not opens)
