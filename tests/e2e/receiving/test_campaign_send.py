"""`postrider campaign send`, repeated requests, and input as people save it."""

import gzip
import json
import os
import pty
import select
import time
from collections import Counter
from email.header import Header

import pytest

from harness.backups import in_directory
from harness.box import Box
from harness.campaigns import Campaign
from harness.cli import Cli
from harness.hosted import SENDER, Hosted, body_of, parsed
from harness.inject import Api, simple
from harness.sendmail import Family
from harness.wait import wait_until


@pytest.fixture(scope="module")
def site():
    box = Box("campaigns")
    try:
        hosted = Hosted(box)
        box.start(config=hosted.config())
        yield hosted.sign_up()
    finally:
        box.close()


@pytest.fixture
def campaign(site, fresh):
    return Campaign(site.box, fresh.partition("@")[0].lower() + "c")


def found(site, address):
    def search():
        return Cli(site.box).run("msg", "find", address, "-o", "jsonl").stdout.splitlines()

    return [json.loads(line) for line in wait_until(search, 30, f"{address} in the search", poll=0.2)]


@pytest.mark.parametrize(("encoding", "separator"), [("utf-8-sig", ","), ("cp1252", ";"), ("utf-16", "\t")])
def test_rows_are_counted_and_columns_become_values(campaign, encoding, separator):
    zoe, bob, listed, left, shifted = campaign.people(5)
    rows = [
        ["Readers in March"],
        ["First Name", "E-Mail", "Paid", "Cause", "Status"],
        ['"Zoë & <€>"', zoe + "\xa0", "TRUE", "whales", "subscribed"],
        ["Bob", bob, "FALSE"],
        [],
        ["Robert", bob.upper()],
        ["Nobody", "nobody.example"],
        ["Lis", listed],
        ["Lee", left, "", "", "Unsubscribed"],
        ["Sam", shifted, "1", "a", "b", "subscribed"],
    ]
    campaign.list.write_bytes("".join(separator.join(row) + "\r\n" for row in rows).encode(encoding))
    campaign.letter.write_bytes("<p>¡{{first_name}}! {{#if Paid}}{{cause}}{{else}}Pay{{/if}}</p>".encode(encoding))
    campaign.cli.ok("suppress", "add", listed, "--cause", "unsubscribe")
    options = ["--encoding", encoding] if encoding == "cp1252" else []
    dry = campaign.run("--dry-run", *options)
    assert f"{campaign.list}:7: there is no address" in dry.stderr and "expected" in dry.stdout
    assert campaign.send(*options, code=7) == {"good": 2, "repeated": 1, "invalid": 2, "suppressed": 2, "queued": 2}
    assert campaign.copies() == Counter([zoe, bob])
    letters = [body_of(parsed(campaign.box.sink.one(to)), "html").strip() for to in (zoe, bob)]
    assert letters == ["<p>¡Zoë &amp; &lt;€&gt;! whales</p>", "<p>¡Bob! Pay</p>"]


@pytest.mark.parametrize(
    ("letter", "options", "said"),
    [
        ("{{nmae}}", [], '"nmae" is not'),
        ("{{#if piad}}a{{/if}}", [], '"piad" is not'),
        ("a\n{{#if email}}", [], "line 2"),
        ("", [], "is empty"),
        ("a", ["--at", "2020-01-01 09:00"], "has passed"),
        ("a", ["--at", "2090-02-30 09:00"], "--at takes"),
        ("a", ["--test", "nobody"], "not an address"),
        ("a", ["--reply-to", "nobody"], "not an address"),
    ],
)
def test_a_mistake_reaches_nobody(campaign, letter, options, said):
    campaign.save(campaign.people(2))
    campaign.letter.write_text(letter)
    r = campaign.run(*options)
    assert r.returncode != 0 and said in r.stderr
    assert not campaign.copies()


def test_an_undo_and_a_repeat_send_one_copy_together(box):
    box.start(config={"backup": in_directory(box.dir)})
    campaign = Campaign(box, "undone")
    people = campaign.people(4)
    campaign.save(people)
    campaign.cli.ok("campaign", "suspend", campaign.name, "--reason", "so that the backup has it")
    campaign.send()
    campaign.cli.ok("backup", "now")
    campaign.cli.ok("msg", "delete", "--campaign", campaign.name, "--yes")
    campaign.save(people[:1])
    assert campaign.send() == {"good": 1, "queued": 1}
    assert "brought back: 3 messages" in campaign.cli.run("backup", "undo", "--since", "10m").stdout
    campaign.save(people)
    assert campaign.send() == {"already": 4}
    campaign.cli.ok("msg", "release", "--state", "held", "--yes")
    campaign.cli.ok("campaign", "resume", campaign.name)
    assert campaign.copies() == Counter(people)


@pytest.mark.parametrize("actions", [["delete"], ["bounce"], ["requeue", "delete"]], ids="-".join)
def test_a_corrected_letter_goes_to_those_whose_copy_was_withdrawn(campaign, actions):
    people = campaign.people(6)
    campaign.save(people[:2])
    campaign.send()
    campaign.box.queue_empty()
    campaign.save(people[:4])
    assert campaign.send("--at", "2h") == {"good": 2, "already": 2, "queued": 2}
    assert all(7000 < m["due_ms"] / 1000 - time.time() < 7300 for m in campaign.box.messages())
    campaign.letter.write_text("<p>Corrected</p>")
    assert campaign.send() == {"already": 4}
    for action in actions:
        campaign.cli.ok("msg", action, "--campaign", campaign.name, "--yes")
    campaign.save([*reversed(people[1:]), people[0].upper()])
    assert campaign.send() == {"good": 4, "already": 2, "queued": 4}
    assert campaign.copies() == Counter(people)
    assert [b"Corrected" in campaign.box.sink.one(to).body for to in people] == [False] * 2 + [True] * 4


def test_a_test_copy_has_the_first_values_and_does_not_count(campaign):
    ann, me = campaign.people(2)
    campaign.list.write_text(json.dumps([{"email": ann, "cart": ["tea", "jam"]}, {"email": me, "cart": []}]))
    campaign.letter.write_text("<p>{{#each cart}}[{{this}}]{{/each}}</p>")
    assert campaign.run("--test", me, "--at", "2h").returncode == 0
    assert b"[tea][jam]" in campaign.box.sink.one(me).body
    campaign.send()
    assert campaign.copies() == {ann: 1, me: 2}


def test_a_stored_template(campaign):
    template = {"tenant": "shop", "label": "news", "subject": "s", "html": "<p>For {{email}}</p>"}
    campaign.box.api.post("/api/v2/templates", template)
    [ann] = campaign.people(1)
    campaign.save([ann])
    campaign.letter, campaign.sender = "template:news", SENDER
    campaign.send("--tenant", "shop")
    assert f"For {ann}" in body_of(parsed(campaign.box.sink.one(ann)), "html")


def test_a_terminal_is_asked_and_sees_progress(campaign):
    campaign.save(campaign.people(4))
    for answer, code, copies in ((b"n\n", 4, 0), (b"y\n", 0, 4)):
        ours, theirs = pty.openpty()
        os.write(ours, answer)
        assert campaign.start(stdin=theirs, stderr=theirs).wait(60) == code
        assert (b"] 50%" in os.read(ours, 65536).partition(b"Send it?")[2]) == bool(copies)
        os.close(ours)
        os.close(theirs)
        assert len(campaign.copies()) == copies


def test_a_customer_runs_into_its_plan_and_goes_on_with_another_credential(site, campaign):
    first = site.api.add_tenant("small", [{"name": "small.example"}], monthly_quota=10)["credentials"][0]["secret"]
    site.api.verified_domain("small", "small.example")
    people, url = campaign.people(20), ("--url", f"http://127.0.0.1:{site.port}/")
    campaign.save(people)
    assert campaign.send()["queued"] == 20  # the same name and readers, but not this tenant's campaign
    assert campaign.run(*url).returncode == 6
    campaign.sender = "news@small.example"
    queued = campaign.send(*url, code=5, env={"POSTRIDER_SEND_TOKEN": first})["queued"]
    site.api.change("tenants", "small", monthly_quota=25)
    second = site.api.add_credential("small", "second")["secret"]
    assert campaign.send(*url, "--dry-run", env={"POSTRIDER_SEND_TOKEN": second})["already"] == queued <= 10
    wait_until(lambda: campaign.run(*url, env={"POSTRIDER_SEND_TOKEN": second}).returncode == 0, 30, poll=1)
    assert campaign.copies() == Counter(people * 2)


def test_the_operator_and_the_customer_share_the_readers_under_a_reused_name(site, campaign):
    people, url = campaign.people(6), ("--url", f"http://127.0.0.1:{site.port}/")
    campaign.sender = "news@reused.example"
    campaign.save(people)
    for _ in range(2):
        wait_until(lambda: not site.api.list("tenants", state="deleted"), 120, "the removal", advance=True)
        secret = site.api.add_tenant("reused", [{"name": "reused.example"}])["credentials"][0]["secret"]
        site.api.verified_domain("reused", "reused.example")
        assert campaign.send("--tenant", "reused") == {"good": 6, "queued": 6}
        assert campaign.send(*url, env={"POSTRIDER_SEND_TOKEN": secret}) == {"already": 6}
        site.box.queue_empty()
        site.api.delete("tenants", "reused", cascade="true")


def test_a_low_intake_rate_is_used_without_long_pauses(site, campaign):
    secret = site.api.add_tenant("slow", [{"name": "slow.example"}], intake_rate="20/s")["credentials"][0]["secret"]
    site.api.verified_domain("slow", "slow.example")
    campaign.sender = "news@slow.example"
    campaign.save(campaign.people(70))
    url = f"http://127.0.0.1:{site.port}/"
    r = campaign.run("--url", url, "--timeout", "20s", env={"POSTRIDER_SEND_TOKEN": secret})
    assert r.returncode == 0 and "70 of 70" in r.stderr and r.stderr.count("trying again") <= 1, r.stderr


def test_dead_readers_are_suppressed_without_a_bounce(site, campaign):
    dead, alive = campaign.people(2)
    site.box.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 No such user" if to == dead else None
    campaign.sender = f"{campaign.name}.sender@src.example"
    campaign.save([dead, alive])
    campaign.send()
    assert campaign.copies() == {alive: 1}
    wait_until(lambda: site.api.list("suppressions", address=dead), 30, "the suppression")
    del site.box.sink.rules["rcpt"]


@pytest.mark.parametrize("when", ["before the check", "at the question"])
def test_the_command_waits_for_an_ingress_that_restarts(box, when):
    campaign, ingress = Campaign(box.start(), "restart"), box.processes["ingress"]
    campaign.save(campaign.people(5))
    ours, theirs = pty.openpty()

    def read_until(text):
        said = b""
        while text not in said:
            assert select.select([ours], [], [], 60)[0], said
            said += os.read(ours, 4096)

    if when == "before the check":
        ingress.kill()
    run = campaign.start(stdin=theirs, stderr=theirs)
    if when == "at the question":
        read_until(b"Send it?")
        ingress.kill()
    os.write(ours, b"y\n")
    read_until(b"trying again")
    ingress.start()
    read_until(b"5 of 5 messages queued")
    assert run.wait(60) == 0 and len(campaign.copies()) == 5
    os.close(ours)
    os.close(theirs)


@pytest.mark.parametrize("way", ["single", "batch", "stream", "mailgun"])
def test_a_repeat_needs_no_room_in_the_plan(site, campaign, way):
    secret = site.api.add_tenant(way, [{"name": f"{way}.example"}], monthly_quota=10)["credentials"][0]["secret"]
    site.api.verified_domain(way, f"{way}.example")
    people, api, head = campaign.people(7), Api(site.port, secret), {"from": f"a@{way}.example", "text": "a"}
    fields = [*head.items(), ("recipient-variables", "{}")]
    post = {
        "single": lambda **key: api.post({**head, "to": people}, **key),
        "batch": lambda **key: api.post({**head, "recipients": people}, **key),
        "stream": lambda **key: api.stream([head, *people], **key),
        "mailgun": lambda **key: site.mailgun(people, *fields, secret=secret, **key),
    }[way]
    first = post(Idempotency_Key="k")[:2]
    assert first[0] == 200 and post(Idempotency_Key="k")[:2] == first
    assert campaign.copies() == Counter(people)
    assert post(Idempotency_Key="other")[0] == 429


@pytest.mark.parametrize("form", ["{}\r", "\xa0{}", "{}\xa0", "\ufeff{}\u200b"], ids=ascii)
def test_every_way_in_cleans_an_address(site, campaign, form):
    api, head = Api(site.port, site.secret), {"from": SENDER, "text": "a"}
    ways = [
        lambda to: api.ok({**head, "to": to}),
        lambda to: api.ok({**head, "to": {"address": to, "name": "Ann\r"}}),
        lambda to: api.stream([head, {"to": to}]),
        site.mailgun,
        lambda to: site.mailgun(to, ("recipient-variables", json.dumps({to: {}}))),
        site.sendgrid,
        lambda to: Family(site.box).ok("sendmail", "-f", "a@src.example", to, text="Subject: a\n\na\n"),
        lambda to: site.box.submit(to.strip("\r"), params=" SMTPUTF8"),
    ]
    people = campaign.people(len(ways))
    for way, to in zip(ways, people, strict=True):
        way(form.format(to))
    assert campaign.copies() == Counter(people)


def test_compressed_requests(site, campaign):
    api, head, people = Api(site.port, site.secret), {"from": SENDER, "text": "a"}, campaign.people(3)
    lines = gzip.compress(("\n" * 100000).join(map(json.dumps, [head, *people[1:]])).encode())
    api.ok(gzip.compress(json.dumps({**head, "to": people[0]}).encode()), Content_Encoding="gzip")
    status, answer, _ = api.stream([lines[:-12]], Content_Encoding="gzip", Idempotency_Key="z")
    assert status == 400 and "gzip" in answer["error"]["message"]
    assert api.stream([lines], Content_Encoding="gzip", Idempotency_Key="z")[1]["accepted"] == 2
    assert api.post(b"x", Content_Encoding="br")[0] == api.stream([b"x"], Content_Encoding="zstd")[0] == 400
    assert campaign.copies() == Counter(people)


def test_the_search_finds_mail_whose_request_was_invalid(site, campaign):
    api, head = Api(site.port, site.secret), {"from": SENDER, "txet": "a"}
    ways = [
        lambda to: api.post({**head, "to": f"Ann <{to}>"}),
        lambda to: api.post(simple(["nobody", to])),
        lambda to: api.post({**head, "recipients": [{"to": {"address": to}}]}),
        lambda to: api.stream([head, {"to": to}]),
        lambda to: api.post(b"Subject: a\n\na", "message/rfc822", f"?from={SENDER}&class=none&to={to}"),
        lambda to: site.mailgun(to, ("o:unheard-of", "1")),
        lambda to: site.sendgrid(to, unheard_of=1),
    ]
    people = campaign.people(len(ways))
    assert {way(to)[0] for way, to in zip(ways, people, strict=True)} == {400, 422}
    assert [[m["outcome"] for m in found(site, to)] for to in people] == [["refused"]] * len(ways)


def test_the_search_decodes_subjects(site, campaign):
    texts = {"windows-1252": "5 € „ä“", "iso-8859-2": "Łódź", "koi8-r": "Привет", "iso-2022-jp": "こんにちは"}
    written = {text: Header(text, charset).encode().encode() for charset, text in texts.items()}
    written["Gr??e"] = "Grüße".encode("cp1252")
    people = campaign.people(len(written))
    for to, subject in zip(people, written.values(), strict=True):
        site.box.submit(to, b"From: a@src.example\r\nSubject: " + subject + b"\r\n\r\na\r\n")
    site.box.queue_empty()
    assert [found(site, to)[0]["subject"] for to in people] == list(written)
