"""DKIM: outgoing mail is signed, and others can verify it: python3-dkim, mailauth (npm), and our own `dkim check`."""
import base64
import json
import os
import re
import shutil
import subprocess
import time

import dnslib
import pytest
import yaml

from harness.box import program, sanitizer_env
from harness.cli import Cli
from harness.init_settings import NO_RETURN_PATHS, UNSIGNED
from harness.smtp import mail
from harness.wait import wait_until
from harness.dkim_keys import DOMAIN, Keys, signatures, verified_by_dkimpy


def check(box, content, *options):
    """`dkim check` with keys from the DNS; the list of results."""
    path = os.path.join(box.dir, "check.eml")
    with open(path, "wb") as f:
        f.write(content)
    r = Cli(box).run("dkim", "check", path, "-o", "json", *options)
    return r.returncode, json.loads(r.stdout) if r.stdout else []


def as_sent(box):
    """Settings of ingress with which no missing field is added."""
    return {"listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "complete_headers": "never"}]}


@pytest.fixture(scope="module")
def signing():
    """A box with an RSA and an Ed25519 key for src.example."""
    from harness.box import Box
    box = Box("dkim")
    keys = Keys(box)
    keys.new("r1")
    keys.new("e1", type_="ed25519", algorithm="ed25519")
    keys.new("u1", domain="xn--bcher-kva.example", type_="ed25519")
    try:
        box.start(config={**keys.config(), "ingress": {**as_sent(box), "limits": {"message_size": "40MiB"}}, "log": {"level": "info"}})
        box.keys = keys
        yield box
    finally:
        box.close()


HEAD = (b"From: =?utf-8?q?J=C3=B6rg?= <joerg@src.example>\r\nTo: r@dest.example\r\nSubject: odd\r\n"
        b"Date: Sat, 21 Nov 2026 10:00:00 +0000\r\nMessage-ID: <odd@src.example>\r\n")
LONG = b"x" * 990

# name -> (content, how it is sent, parameters of MAIL)
ODD = {
    "plain": (HEAD + b"\r\nhello\r\n", "data", ""),
    "empty_body": (HEAD + b"\r\n", "data", ""),
    "no_empty_line": (HEAD, "data", ""),
    "only_crlf": (HEAD + b"\r\n\r\n\r\n\r\n", "data", ""),
    "only_blanks": (HEAD + b"\r\n   \r\n\t\r\n \t \r\n", "data", ""),
    "trailing_lines": (HEAD + b"\r\nhello  \t\r\n  world\t \r\n\r\n\r\n\r\n", "data", ""),
    "leading_lines": (HEAD + b"\r\n\r\n\r\nhello\r\n", "data", ""),
    "dots": (HEAD + b"\r\n.\r\n..\r\n.hidden\r\n...\r\n", "data", ""),
    "long_lines": (HEAD + b"\r\n" + LONG + b" " + b"\r\n" + LONG + b"\r\n", "data", ""),
    "long_header": (HEAD + b"References: " + b"\r\n ".join(b"<%d.aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa@src.example>" % i
                                                            for i in range(900)) + b"\r\n\r\nhello\r\n", "data", ""),
    "long_line_header": (HEAD + b"Content-Type: text/plain; x=" + b"y" * 900 + b"\r\n\r\nhello\r\n", "data", ""),
    "folded": (HEAD.replace(b"Subject: odd", b"Subject:\r\n\t odd \t fold\r\n  and\r\n\t\tmore  ") + b"\r\nhello\r\n", "data", ""),
    "folded_from": (HEAD.replace(b"From: =?utf-8?q?J=C3=B6rg?= <", b"From:\r\n \"Quoted @evil.example\"\r\n\t(a (nested) comment)\r\n <")
                    + b"\r\nhello\r\n", "data", ""),
    "many_fields": (HEAD + b"".join(b"X-Field-%d: value\r\n" % i for i in range(3000)) + b"\r\nhello\r\n", "data", ""),
    "duplicates": (HEAD + b"Subject: again\r\nTo: other@dest.example\r\nSubject:\r\nDate: Sat, 21 Nov 2026 10:00:01 +0000\r\n"
                   b"Message-ID: <second@src.example>\r\n\r\nhello\r\n", "data", ""),
    "case_of_names": (HEAD.replace(b"From:", b"FROM:").replace(b"To:", b"tO:").replace(b"Subject:", b"SUBJECT:") + b"\r\nhello\r\n",
                      "data", ""),
    "missing_fields": (b"From: joerg@src.example\r\n\r\nhello\r\n", "data", ""),
    "list": (HEAD + b"List-Unsubscribe: <https://src.example/u?x=1>,\r\n <mailto:u@src.example>\r\n"
             b"List-Unsubscribe-Post: List-Unsubscribe=One-Click\r\nList-Id: <l.src.example>\r\n\r\nhello\r\n", "data", ""),
    "eight_bit": (HEAD + b"Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n\r\n"
                  + "größe € \U0001f600\r\n".encode() + bytes(range(128, 256)) + b"\r\n", "data", " BODY=8BITMIME"),
    "utf8_header": (HEAD.replace(b"odd", "ünicode €".encode()) + b"\r\nhello\r\n", "data", " BODY=8BITMIME SMTPUTF8"),
    "chunked": (HEAD + b"\r\nhello\r\nworld\r\n", "bdat", ""),
    "chunked_no_crlf": (HEAD + b"\r\nhello\r\nno end of line", "bdat", ""),
    "chunked_blanks": (HEAD + b"\r\nhello \r\n \r\n\r\n ", "bdat", ""),
    "chunked_eight_bit": (HEAD + b"\r\n\xff\xfe\r\n\x80", "bdat", " BODY=8BITMIME"),
    "binary_declared": (HEAD + b"\r\nhello\r\n\xff text after all", "bdat", " BODY=BINARYMIME"),
    "sixty_kib": (HEAD + b"\r\n" + (b"a line of sixty kibibytes \t\r\n" * 2200), "data", ""),
    "hundred_kib": (HEAD + b"\r\n" + (b"a line  of a hundred kibibytes \r\n" * 3200) + b"\r\n\r\n", "data", ""),
    "two_mib": (HEAD + b"\r\n" + (b"a line \t of two mebibytes \r\n\r\n" * 70000) + b"\r\n\r\n", "data", ""),
    "two_mib_chunked": (HEAD + b"\r\n" + (b"a line of two mebibytes \r\n" * 80000) + b" no end of line \t", "bdat", " BODY=8BITMIME"),
    "two_mib_header": (HEAD + b"".join(b"X-Field-%d: %s\r\n" % (i, b"v" * 900) for i in range(700)) + b"Reply-To: z@src.example\r\n\r\n"
                       + b"body after a header of several chunks\r\n" * 20000, "data", ""),
}


def send(c, rcpt, content, way, params):
    c.envelope("sender@src.example", rcpt, params)
    if way == "data":
        r = c.data(content)
    else:
        cuts = [0, 7, len(content) // 2, len(content)]
        for a, b in zip(cuts, cuts[1:]):
            c.send(b"BDAT %d%s\r\n" % (b - a, b" LAST" if b == len(content) else b"") + content[a:b])
            r = c.reply()
            assert r == 250, str(r)
    assert r == 250, str(r)


@pytest.fixture(scope="module")
def corpus(signing):
    """name -> transaction at the sink, for every odd message."""
    with signing.smtp(timeout=60) as c:
        for name, (content, way, params) in ODD.items():
            send(c, f"{name}@dest.example", content, way, params)
    return {name: signing.sink.one(f"{name}@dest.example", timeout=60) for name in ODD}


@pytest.mark.deadline(300)
@pytest.mark.parametrize("name", ODD)
def test_odd(signing, corpus, name):
    """Each odd message is signed twice and otherwise unchanged; both signatures can be verified."""
    got, (content, way, _) = corpus[name].content, ODD[name]
    s = signatures(got)
    assert [(x["a"], x["s"], x["d"]) for x in s] == [("rsa-sha256", "r1", DOMAIN), ("ed25519-sha256", "e1", DOMAIN)]
    assert all("l" not in x and x["c"] == "relaxed/relaxed" and abs(int(x["t"]) - time.time()) < 600 for x in s)
    assert got.endswith(content) or (way == "bdat" and got.endswith(content + b"\r\n"))
    top = got[:got.index(b"Received:")]
    assert max(len(line) for line in top.split(b"\r\n")) <= 78
    if name != "missing_fields":
        assert got.count(b"\r\nReceived:") == 1
    verified_by_dkimpy(signing.keys, got, 2)
    code, results = check(signing, got)
    assert code == 0 and [r["result"] for r in results] == ["pass", "pass"], results


def test_covered(corpus):
    """Oversigned names are listed once more than there are fields; List-Unsubscribe and List-Unsubscribe-Post are signed (RFC 8058
    4)."""
    for name in ("list", "plain", "missing_fields", "duplicates"):
        h = [x.strip().lower() for x in re.sub(r"\s", "", signatures(corpus[name].content)[0]["h"]).split(":")]
        count = {n: h.count(n) for n in h}
        fields = [line.split(b":")[0].strip().lower().decode() for line in ODD[name][0].split(b"\r\n\r\n")[0].split(b"\r\n")
                  if line[:1] not in b" \t"]
        for n in ("from", "to", "cc", "subject", "date", "reply-to"):
            assert count.get(n, 0) == fields.count(n) + 1, (name, n, h)
        for n in ("list-unsubscribe", "list-unsubscribe-post", "list-id", "message-id"):
            assert count.get(n, 0) == fields.count(n), (name, n, h)
    assert "received" not in h and "return-path" not in h


MAILAUTH = """
const { dkimVerify } = require('mailauth/lib/dkim/verify');
const { messages, records } = JSON.parse(require('fs').readFileSync(0));
const resolver = async (name, type) => {
    const found = records[name + '.'];
    if (type !== 'TXT' || !found) { const e = new Error('none'); e.code = 'ENOTFOUND'; throw e; }
    return [[found]];
};
(async () => {
    const out = {};
    for (const [name, text] of Object.entries(messages)) {
        const r = await dkimVerify(Buffer.from(text, 'base64'), { resolver });
        out[name] = r.results.map(x => [x.status.result, x.signingDomain, x.selector, x.status.comment || '']);
    }
    console.log(JSON.stringify(out));
})().catch(e => { console.error(e); process.exit(1); });
"""


@pytest.fixture(scope="module")
def mailauth(tmp_path_factory):
    """Verifies {name: content}; {name: [[result, domain, selector, comment]]}."""
    if not shutil.which("npm") or not shutil.which("node"):
        pytest.skip("mailauth needs npm and node, which are not installed")
    folder = tmp_path_factory.mktemp("mailauth")
    try:
        r = subprocess.run(["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", "--loglevel=error",
                            "--fetch-retries=1", "--fetch-retry-mintimeout=1000", "--fetch-timeout=60000", "mailauth@4"],
                           cwd=folder, capture_output=True, text=True, timeout=150)
    except subprocess.TimeoutExpired:
        pytest.skip("the npm registry cannot be reached: mailauth was not installed in time")
    if r.returncode != 0:
        pytest.skip(f"the npm registry cannot be reached: {r.stderr[-300:]}")
    (folder / "verify.js").write_text(MAILAUTH)

    def verify(keys, messages):
        given = {"messages": {n: base64.b64encode(c).decode() for n, c in messages.items()}, "records": keys.records}
        r = subprocess.run(["node", "verify.js"], cwd=folder, input=json.dumps(given), capture_output=True, text=True, timeout=120)
        assert r.returncode == 0, r.stderr
        return json.loads(r.stdout)

    return verify


@pytest.mark.deadline(400)
def test_mailauth(signing, corpus, mailauth):
    # Without an empty line mailauth sees no header at all.
    results = mailauth(signing.keys, {name: t.content for name, t in corpus.items() if name != "no_empty_line"})
    wrong = {n: r for n, r in results.items()
             if sorted((x[0], x[2]) for x in r) != [("pass", "e1"), ("pass", "r1")]}
    assert not wrong and len(results) == len(ODD) - 1, wrong
    # It can tell.
    bad = mailauth(signing.keys, {"bad": corpus["plain"].content.replace(b"hello", b"hullo")})
    assert [x[0] for x in bad["bad"]] == ["fail", "fail"] or [x[0] for x in bad["bad"]] == ["neutral", "neutral"], bad


def test_changed_on_the_way(signing, corpus):
    got = corpus["plain"].content
    for changed in (got.replace(b"hello", b"hullo"), got.replace(b"Subject: odd", b"Subject: even"),
                    b"From: eve@evil.example\r\n" + got, got.replace(b"\r\n\r\n", b"\r\nSubject: more\r\n\r\n", 1)):
        assert changed != got
        code, results = check(signing, changed)
        assert code == 1 and [r["result"] for r in results] == ["fail", "fail"], results


def test_international_domain(signing):
    """The author's domain in UTF-8 finds the key of its A-label form, which is what d= says."""
    content = HEAD.replace(b"<joerg@src.example>", "<j@bücher.example>".encode()) + b"\r\nhello\r\n"
    with signing.smtp() as c:
        send(c, "idn@dest.example", content, "data", " SMTPUTF8 BODY=8BITMIME")
    got = signing.sink.one("idn@dest.example").content
    assert [x["d"] for x in signatures(got)] == ["xn--bcher-kva.example"]
    assert check(signing, got)[0] == 0


@pytest.mark.parametrize("name, head", [
    ("other_domain", b"From: x@other.example\r\n"),
    ("subdomain", b"From: x@sub.src.example\r\n"),
    ("two_authors", b"From: x@src.example\r\nFrom: y@src.example\r\n"),
    ("no_author", b"Subject: x\r\n"),
    ("malformed", b"From: x@src.example <\r\n"),
    ("quoted", b"From: \"x@src.example\" <x@other.example>\r\n"),
])
def test_not_ours(signing, name, head):
    with signing.smtp() as c:
        send(c, f"{name}@dest.example", head + b"\r\nhello\r\n", "data", "")
    assert not signatures(signing.sink.one(f"{name}@dest.example").content)


def test_added_fields_are_signed(box):
    """Who may relay gets missing fields added: the signature is that of the added author, and covers them."""
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    box.start(config=keys.config())
    box.submit("bare@dest.example", content=b"Subject: x\r\n\r\nhello\r\n", sender="b@src.example")
    got = box.sink.one("bare@dest.example").content
    covered = re.sub(r"\s", "", signatures(got)[0]["h"]).lower().split(":")
    assert covered.count("from") == covered.count("date") == 2 and covered.count("message-id") == 1
    verified_by_dkimpy(keys, got, 1)


def test_stranger_is_not_signed(box):
    """Mail from unknown clients to our domains is never signed, whatever its From says."""
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    box.start(config={**keys.config(), "ingress": {"trusted_networks": ["127.0.0.9/32"], "own_domains": ["dest.example"]}})
    box.submit("stranger@dest.example")
    assert not signatures(box.sink.one("stranger@dest.example").content)
    box.submit("known@dest.example", source="127.0.0.9")
    assert len(signatures(box.sink.one("known@dest.example").content)) == 1
    m = box.admin("deliverer").metrics()
    assert m.sum("postrider_dkim_messages_total", result="foreign") == 1
    assert m.sum("postrider_dkim_messages_total", result="signed") == 1
    assert m.sum("postrider_dkim_signatures_total", algorithm="ed25519_sha256", result="ok") == 1


def test_login_is_signed(box):
    """Mail of a client that has logged in is relayed and signed."""
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    users = os.path.join(box.dir, "users")
    box.write_config()
    r = subprocess.run([program("postrider"), "passwd", "set", "--file", users, "app"], input="secret\n", text=True,
                       capture_output=True, env=sanitizer_env(box.dir, "passwd"))
    assert r.returncode == 0, r.stderr
    box.start(config={**keys.config(), "ingress": {
        "trusted_networks": [], "own_domains": ["dest.example"], "auth": {"users": users},
        "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "auth": "optional", "auth_in_clear": True}]}})
    for name, size in (("small", 1), ("large", 20000)):
        with box.smtp() as c:
            c.expect("AUTH PLAIN " + base64.b64encode(b"\0app\0secret").decode(), 235)
            c.message("s@src.example", f"{name}@dest.example", mail(name, "hello\r\n" * size))
        got = box.sink.one(f"{name}@dest.example").content
        assert len(signatures(got)) == 1
        verified_by_dkimpy(keys, got, 1)
    box.submit("stranger@dest.example")
    assert not signatures(box.sink.one("stranger@dest.example").content)


def test_reports_are_signed(box):
    """Bounces that we write are signed."""
    keys = Keys(box)
    keys.new("e1", domain="mx.test.example", type_="ed25519")
    box.start(config=keys.config())
    s = box.new_sink(host="127.0.0.3", rules={"rcpt": "550 5.1.1 nobody"})
    box.dns.mx("refuses.example", (10, "mx.refuses.example", s.host))
    box.submit("nobody@refuses.example", sender="back@src.example")
    got = box.sink.one("back@src.example").content
    assert [x["d"] for x in signatures(got)] == ["mx.test.example"]
    verified_by_dkimpy(keys, got, 1)


def test_retries_sign_once(box):
    """Each attempt carries one set of signatures, and so does each address that is tried in one."""
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    box.sink.rules["eod"] = ["451 4.3.0 later", "451 4.3.0 later"]
    box.start(config={**keys.config(), "queue": {"retry": ["500ms"], "retry_jitter": "0%"}})
    box.submit("again@dest.example")
    small = box.sink.one("again@dest.example", timeout=30).content
    box.sink.rules["eod"] = ["451 4.3.0 later"]
    box.submit("large@dest.example", content=mail("large", "line\r\n" * 100000))
    large = box.sink.one("large@dest.example", timeout=30).content
    for got in (small, large):
        assert got.count(b"DKIM-Signature:") == 1
        verified_by_dkimpy(keys, got, 1)


def test_retry_keeps_its_signature(box):
    """The queue keeps it, so it outlasts the deliverer. Another key signs anew, even under the same selector."""
    keys, cli = Keys(box), Cli(box)
    keys.new("e1", type_="ed25519")
    box.sink.rules["eod"] = ["451 4.3.0 later"] * 2
    box.start(config={**keys.config(), "queue": {"retry": ["1h"]}})
    ids = {name: box.submit(f"{name}@dest.example") for name in ("kept", "anew")}
    wait_until(lambda: [m["attempts"] for m in box.messages()] == [1, 1], 30, "both are deferred")

    def made_and_reused_for(name):
        box.restart("deliverer")
        cli.ok("msg", "retry", ids[name])
        verified_by_dkimpy(keys, box.sink.one(f"{name}@dest.example", timeout=30).content, 1)
        m = box.admin("deliverer").metrics()
        return m.sum("postrider_dkim_signatures_total"), m.sum("postrider_dkim_reused_total")

    assert made_and_reused_for("kept") == (0, 1)
    os.unlink(keys.entries[0]["key_file"])
    keys.new("e1", type_="ed25519")
    assert made_and_reused_for("anew") == (1, 0)


def test_one_signature_for_many_domains(box):
    """Copies for several domains have the same signature; another message has another one."""
    keys = Keys(box)
    keys.new("r1")
    domains = [f"many{i}.example" for i in range(8)]
    for d in domains:
        box.dns.mx(d, (10, "mx.dest.example", "127.0.0.2"))
    box.start(config=keys.config())
    for content in (mail("small"), mail("large", "line\r\n" * 60000)):
        box.submit([f"r@{d}" for d in domains], content=content)
    got = [t.content for d in domains for t in box.sink.wait(f"r@{d}", 2)]
    assert len(got) == 16 and len({signatures(c)[0]["b"] for c in got}) == 2
    for c in got[-2:]:
        verified_by_dkimpy(keys, c, 1)
    m = box.admin("deliverer").metrics()
    assert m.sum("postrider_dkim_signatures_total", result="ok") == 2
    assert m.sum("postrider_dkim_messages_total", result="signed") == 16


def test_several_rounds(box):
    """A host that accepts few recipients at a time gets the same signed content each time, also in chunks."""
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    box.start(config={**keys.config(), **NO_RETURN_PATHS, "limits": [{"destination": "*", "recipients_per_message": 2}]})
    rcpts = [f"r{i}@dest.example" for i in range(5)]
    with box.smtp() as c:
        c.envelope("s@src.example", rcpts)
        # The header alone is larger than two chunks: it is gathered in the first round.
        big = HEAD + b"".join(b"X-Field-%d: %s\r\n" % (i, b"v" * 900) for i in range(600)) + b"\r\n" + b"body\r\n" * 50000
        assert c.data(big) == 250
    wait_until(lambda: sum(len(t.rcpts) for t in box.sink.all() if t.accepted) == 5, 30, "five recipients")
    contents = {t.content for t in box.sink.all()}
    assert len(box.sink.all()) == 3 and len(contents) == 1
    verified_by_dkimpy(keys, contents.pop(), 1)


@pytest.mark.parametrize("capabilities", [("PIPELINING", "8BITMIME"), ("8BITMIME",), ("PIPELINING", "CHUNKING", "8BITMIME", "BINARYMIME")])
def test_ways_out(box, capabilities):
    """DATA with and without pipelining, and BDAT with binary content."""
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    s = box.new_sink(host="127.0.0.3", extensions=capabilities)
    box.dns.mx("way.example", (10, "mx.way.example", s.host))
    box.start(config=keys.config())
    with box.smtp() as c:
        send(c, "small@way.example", HEAD + b"\r\n.dot\r\n", "data", "")
        send(c, "large@way.example", HEAD + b"\r\n" + b".dot \r\n" * 50000, "data", "")
        if "BINARYMIME" in capabilities:
            send(c, "binary@way.example", HEAD + b"\r\nbare\nline \0 \r ends\r\n ", "bdat", " BODY=BINARYMIME")
            send(c, "bigbinary@way.example", HEAD + b"\r\n" + b"bare\nline \0 \r ends " * 20000, "bdat", " BODY=BINARYMIME")
    for name in ("small", "large") + (("binary", "bigbinary") if "BINARYMIME" in capabilities else ()):
        got = s.one(f"{name}@way.example").content
        if "binary" not in name:
            verified_by_dkimpy(keys, got, 1)
        assert check(box, got)[0] == 0
        declared = [t.sender_params.get("SIZE") for t in s.all() if f"{name}@way.example" in t.rcpts]
        assert all(d is None or int(d) >= len(got) - 2000 for d in declared)


def test_canonicalization_and_expiry(box):
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    box.start(config=keys.config(header_canonicalization="simple", body_canonicalization="simple", expire="10d",
                                 headers=["X-Own"], oversign=["Subject"]))
    for name, body in (("s", "hello  \r\n\r\n"), ("l", "hello  \r\n" * 20000)):
        box.submit(f"{name}@dest.example", content=mail("x", body, extra="X-Own:  a  b\r\nX-Other: c\r\n"))
        got = box.sink.one(f"{name}@dest.example").content
        x = signatures(got)[0]
        assert x["c"] == "simple/simple" and int(x["x"]) - int(x["t"]) == 10 * 86400
        assert re.sub(r"\s", "", x["h"]) == "From:From:Subject:Subject:X-Own"
        verified_by_dkimpy(keys, got, 1)
        assert check(box, got)[0] == 0


def test_which_key(box):
    """The most specific domain counts; .domain signs as the domain; the envelope sender when told so."""
    keys = Keys(box)
    keys.new("own", type_="ed25519")
    keys.new("below", type_="ed25519")
    keys.entries[-1]["domain"] = ".src.example"
    keys.new("all", domain="signer.example", type_="ed25519", signing_domain="signer.example")
    keys.entries[-1]["domain"] = "*"
    box.start(config={**keys.config(by="from_or_sender"), "ingress": as_sent(box)})
    rows = [("a@src.example", "src.example", "own"), ("a@x.y.src.example", "src.example", "below"),
            ("a@elsewhere.example", "signer.example", "all")]
    for i, (author, d, s) in enumerate(rows):
        box.submit(f"w{i}@dest.example", content=mail(sender=author), sender="b@src.example")
        got = box.sink.one(f"w{i}@dest.example").content
        assert [(x["d"], x["s"]) for x in signatures(got)] == [(d, s)]
        assert check(box, got)[0] == 0
    # No author: the sender's.
    box.submit("w9@dest.example", content=b"Subject: x\r\n\r\nhello\r\n", sender="b@src.example")
    assert [x["s"] for x in signatures(box.sink.one("w9@dest.example").content)] == ["own"]


def break_key(path):
    os.chmod(path, 0o644)


@pytest.mark.parametrize("on_error", ["defer", "send_unsigned"])
def test_key_that_is_gone(box, on_error):
    """A key that cannot be loaded: mail waits, or goes unsigned, as told; a reload with the key back mends it."""
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    path = keys.entries[0]["key_file"]
    os.rename(path, path + ".away")
    box.start(config={**keys.config(on_error=on_error), "queue": {"retry": ["1s"], "retry_jitter": "0%"}})
    wait_until(lambda: box.log("deliverer").events("dkim_key", selector="e1"), 10, "the key is named")
    for name, body in (("small", "hello\r\n"), ("large", "hello\r\n" * 20000)):
        box.submit(f"{name}@dest.example", content=mail(name, body))
        if on_error == "send_unsigned":
            assert not signatures(box.sink.one(f"{name}@dest.example").content)
            continue
        wait_until(lambda: box.log("deliverer").events("delivery", rcpt=f"{name}@dest.example", status="deferred", enh="4.7.5"),
                   20, "deferred")
        assert not box.sink.all() or all(f"{name}@dest.example" not in t.rcpts for t in box.sink.all() if t.accepted)
    m = box.admin("deliverer").metrics()
    assert m.sum("postrider_dkim_messages_total", result="key_failed") >= 2
    os.rename(path + ".away", path)
    box.processes["deliverer"].signal(1)
    if on_error == "send_unsigned":
        wait_until(lambda: box.admin("deliverer").metrics().sum("postrider_config_reloads_total", result="ok") >= 1, 10, "reloaded")
        box.submit("later@dest.example")
        assert len(signatures(box.sink.one("later@dest.example").content)) == 1
        return
    for name in ("small", "large"):
        got = box.sink.one(f"{name}@dest.example", timeout=30).content
        assert len(signatures(got)) == 1
        verified_by_dkimpy(keys, got, 1)


def test_each_core_signs(box):
    """A signature costs a lane more than all else, so with keys there are as many lanes as cores (up to 8)."""
    keys = Keys(box)
    keys.new("s1")
    config = keys.config()
    box.start(config={**config, "delivery": {**config.get("delivery", {}), "threads": 0}})
    text = box.admin("deliverer").request("GET", "/readyz?verbose")[1].decode()
    n = min(len(os.sched_getaffinity(0)), 8)
    assert f"{n} of {n} lanes" in text, text


def test_new_key_by_reload(box):
    """Rotation: another selector after a reload, without a restart; an unsafe key is refused and the last good ones stay."""
    keys = Keys(box)
    keys.new("old", type_="ed25519")
    box.start(config=keys.config())
    box.submit("one@dest.example")
    assert [x["s"] for x in signatures(box.sink.one("one@dest.example").content)] == ["old"]
    keys.new("new", type_="rsa")
    keys.entries.pop(0)
    box.write_config(keys.config())
    box.processes["deliverer"].signal(1)
    wait_until(lambda: box.admin("deliverer").metrics().sum("postrider_config_reloads_total", result="ok") >= 1, 10, "reloaded")
    box.submit("two@dest.example")
    assert [x["s"] for x in signatures(box.sink.one("two@dest.example").content)] == ["new"]
    break_key(keys.entries[0]["key_file"])
    r = Cli(box).run("config", "check")
    assert r.returncode == 1 and "everyone on this machine has access to the key" in r.stdout
    box.processes["deliverer"].signal(1)
    wait_until(lambda: box.admin("deliverer").metrics().sum("postrider_config_reloads_total", result="failed") >= 1, 10, "refused")
    box.submit("three@dest.example")
    assert [x["s"] for x in signatures(box.sink.one("three@dest.example").content)] == ["new"]


def test_a_broken_key_stops_no_daemon(box):
    """A start does without it: only mail that it would sign waits."""
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    break_key(keys.entries[0]["key_file"])
    box.start(config={**keys.config(), "queue": {"retry": ["1s"], "retry_jitter": "0%"}})
    box.submit("waits@dest.example")
    wait_until(lambda: box.log("deliverer").events("delivery", rcpt="waits@dest.example", status="deferred", enh="4.7.5"), 20, "deferred")
    os.chmod(keys.entries[0]["key_file"], 0o600)
    box.processes["deliverer"].signal(1)
    assert len(signatures(box.sink.one("waits@dest.example", timeout=30).content)) == 1


def test_header_too_large_to_sign(box):
    """A header that is too large can never be signed, so the mail bounces at once."""
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    box.start(config=keys.config())
    head = b"From: a@src.example\r\n"
    box.submit("fields@dest.example", content=head + b"Subject: x\r\n" * 600 + b"\r\nhello\r\n", sender="f@src.example")
    box.submit("octets@dest.example", content=head + b"".join(b"X-%d: %s\r\n" % (i, b"v" * 900) for i in range(1300)) + b"\r\n",
               sender="o@src.example")
    for who, rcpt in (("f", "fields"), ("o", "octets")):
        assert b"DKIM" in box.sink.one(f"{who}@src.example", timeout=30).content
        wait_until(lambda: box.log("deliverer").events("delivery", rcpt=f"{rcpt}@dest.example", status="bounced", enh="5.6.0"), 10,
                   "bounced")


def test_keys_come_later(box):
    """A large message that was accepted before there were keys is signed too, although the ingress has not hashed it."""
    keys = Keys(box)
    keys.new("e1", type_="ed25519")
    box.sink.rules["mail"] = ["451 4.3.0 later"]
    box.start(config={**UNSIGNED, "queue": {"retry": ["1h"]}})
    box.submit("before@dest.example", content=mail("x", "hello\r\n" * 50000))
    wait_until(lambda: box.log("deliverer").events("delivery", rcpt="before@dest.example", status="deferred"), 20, "deferred")
    box.write_config(keys.config())
    for role in ("deliverer", "ingress"):
        box.processes[role].signal(1)
        wait_until(lambda: box.admin(role).metrics().sum("postrider_config_reloads_total", result="ok") >= 1, 10, "reloaded")
    wait_until(lambda: box.messages(state="scheduled"))
    Cli(box).ok("queue", "flush", "dest.example")
    verified_by_dkimpy(keys, box.sink.one("before@dest.example", timeout=30).content, 1)
    box.submit("after@dest.example", content=mail("x", "hello\r\n" * 50000))
    assert len(signatures(box.sink.one("after@dest.example").content)) == 1


# ---- the commands

def test_commands(box, tmp_path):
    box.overrides = UNSIGNED
    box.write_config()
    cli = Cli(box)
    path = str(tmp_path / "k.pem")
    r = cli.run("dkim", "new", path, "--domain", "src.example", "--selector", "s1", "--bits", "3072")
    assert r.returncode == 0 and f"key_file: {path}" in r.stderr
    line = r.stdout.strip()
    assert line.startswith("s1._domainkey.src.example. IN TXT \"v=DKIM1; k=rsa; p=")
    assert all(len(s) <= 255 for s in re.findall(r'"([^"]*)"', line)) and len(re.findall(r'"', line)) == 6
    assert cli.ok("dkim", "dns", path, "--domain", "src.example", "--selector", "s1").strip() == line
    # Parses as what a name server would load.
    rr = dnslib.RR.fromZone(line)[0]
    assert b"".join(rr.rdata.data).startswith(b"v=DKIM1; k=rsa; p=MII")
    assert "RSA Public-Key: (3072" in (t := subprocess.run(["openssl", "rsa", "-in", path, "-noout", "-text"], capture_output=True,
                                                           text=True, check=True).stdout) or "3072 bit" in t
    # Never over a key that is there.
    before = open(path, "rb").read()
    r = cli.run("dkim", "new", path, "--domain", "src.example", "--selector", "s1")
    assert r.returncode == 4 and open(path, "rb").read() == before
    for wrong in (["--bits", "1024"], ["--type", "dsa"], ["--type", "ed25519", "--bits", "2048"], ["--selector", "a b"],
                  ["--domain", "no..domain"]):
        given = {"--domain": "src.example", "--selector": "s2", **dict(zip(wrong[::2], wrong[1::2]))}
        assert cli.run("dkim", "new", str(tmp_path / "x.pem"), *[w for kv in given.items() for w in kv]).returncode == 2
        assert not os.path.exists(tmp_path / "x.pem")
    assert cli.run("dkim", "dns", str(tmp_path / "none.pem"), "--domain", "a.example", "--selector", "s").returncode == 1
    # Of the configuration.
    assert cli.run("dkim", "dns").returncode == 3
    if os.geteuid() == 0:
        os.chown(path, 0, 0)
    box.write_config({"dkim": {"keys": [{"domain": "*", "selector": "s1", "key_file": path},
                                        {"domain": ".src.example", "selector": "s1", "key_file": path}]}})
    assert cli.ok("dkim", "dns").strip() == line
    assert cli.ok("dkim", "dns", "-o", "name") == "s1._domainkey.src.example\n"
    assert [k["name"] for k in cli.json("dkim", "dns", "--domain", "x.example")] == ["s1._domainkey.x.example"]


def test_records_in_use(box, tmp_path):
    """With --domain it shows the keys for that domain, in any spelling. A key that cannot be read does not hide the others."""
    box.overrides = UNSIGNED
    box.write_config()
    cli = Cli(box)
    path = str(tmp_path / "k.pem")
    for selector in ("no", "2026"):  # would be no text without quotes
        made = cli.run("dkim", "new", "--domain", "Bücher.example", "--selector", selector, "--type", "ed25519")
        assert made.returncode == 0, made.stderr
        box.write_config(yaml.safe_load(made.stderr[made.stderr.index("dkim:\n"):]))
        assert cli.ok("dkim", "dns") == made.stdout
    cli.ok("dkim", "new", path, "--domain", "a.example", "--selector", "x", "--type", "ed25519")
    def key(domain, selector, **more):
        return {"domain": domain, "selector": selector, "key_file": path, **more}
    box.write_config({"dkim": {"keys": [key("a.example", "own"), key("*", "star"), key(".a.example", "below"),
                                        key("x.example", "other", signing_domain="y.example")]}})
    def names(*args):
        return [k["name"].replace("._domainkey.", " ") for k in cli.json("dkim", "dns", *args)]
    assert names("--domain", "A.Example") == ["own a.example", "below a.example"]
    assert names("--domain", "w.a.example") == ["below a.example"]
    assert names("--domain", "x.example") == ["other y.example"]
    assert names("--domain", "z.example") == ["star z.example"]
    box.write_config({"dkim": {"keys": [key("a.example", "own")]}})
    assert cli.run("dkim", "dns", "--domain", "z.example").returncode == 3
    box.write_config({"dkim": {"keys": [{**key("gone.example", "g"), "key_file": path + ".gone"}, key("a.example", "own")]}})
    r = cli.run("dkim", "dns")
    assert r.returncode == 1 and r.stdout.startswith("own._domainkey.a.example. IN TXT") and ".gone" in r.stderr
    box.write_config({"dkim": {"keys": [{"domain": "none.example", "selector": "n"}, key("a.example", "own")]}})
    r = cli.run("dkim", "dns")
    assert r.returncode == 1 and r.stdout.startswith("own._domainkey.a.example. IN TXT") and "has no key_file" in r.stderr


def test_published(box, tmp_path):
    """dkim dns --published compares the DNS with the keys of the configuration."""
    keys = Keys(box)
    keys.new("good", type_="ed25519")
    box.write_config(keys.config())
    cli = Cli(box)
    assert cli.ok("dkim", "dns", "--published").strip() == "good._domainkey.src.example: published"
    # The key of "*" does not sign for a domain with a key of its own, so it needs no record there.
    box.write_config({"dkim": {"keys": [*keys.entries, {**keys.entries[0], "domain": "*", "selector": "star"}]}})
    assert cli.ok("dkim", "dns", "--published", "--domain", "src.example").strip() == "good._domainkey.src.example: published"
    keys.new("absent", type_="ed25519", publish=False)
    other = keys.new("other", type_="ed25519", publish=False)
    keys.publish(other["name"], keys.records["good._domainkey.src.example."].split())
    box.write_config(keys.config())
    r = cli.run("dkim", "dns", "--published", "-o", "json")
    assert r.returncode == 1
    assert [k["state"] for k in json.loads(r.stdout)] == ["published", "no such name", "another key is published"]
    r = cli.run("dkim", "dns", "--published", "--selector", "good", "--dns", "127.0.0.1:9", "--timeout", "2s")
    assert r.returncode == 5


def test_check_exit_codes(signing, corpus, tmp_path):
    cli, got = Cli(signing), corpus["plain"].content
    def run(content, *options):
        path = tmp_path / "m.eml"
        path.write_bytes(content)
        return cli.run("dkim", "check", str(path), *options)
    good = run(got)
    assert good.returncode == 0 and good.stdout.count("pass ") == 2
    assert run(got.replace(b"\r\n", b"\n")).returncode == 0  # as files have it
    assert run(got[got.index(b"Received:"):]).returncode == 3
    assert run(got.replace(b"hello", b"hullo")).returncode == 1
    records = tmp_path / "records"
    records.write_text(cli.ok("dkim", "dns", "--selector", "r1"))
    assert run(got, "--records", str(records)).returncode == 7
    records.write_text(cli.ok("dkim", "dns"))
    assert run(got, "--records", str(records)).returncode == 0
    r = run(got, "--dns", "127.0.0.1:9", "--timeout", "2s")
    assert r.returncode == 5 and r.stdout.count("temperror") == 2
    assert run(b"DKIM-Signature: \x1b[31m v=1; a=\r\n\r\nx\r\n").returncode == 1
    assert "\x1b" not in run(b"DKIM-Signature: v=1; a=x; b=x; bh=x; d=a.\x1b[31m; h=from; s=x\r\n\r\nx\r\n").stdout
