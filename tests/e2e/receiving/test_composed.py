"""What an application gives is what a mail program reads. Python's email package is the reader."""

import base64
import contextlib
import email.header
import email.utils
import random
import time

import pytest

from harness.box import Box
from harness.hosted import SENDER, Hosted, body_of, parsed
from harness.inject import Api
from harness.smtp import mail

WORDS = (
    *(
        "Dr.",
        "St.",
        "J.R.",
        "Mary's",
        "@",
        "Shop",
        "a@b.example",
        "Jörg",
        "李",
        "😀",
        "&",
        "AC\\DC",
        "50%",
        "-",
        "[News]",
        "(Sales)",
    ),
    *("Re:", "x" * 90, "ü" * 14, "=?", "_", "=3D", "From", "."),
)
SPECIAL = ("Doe,", '"Q"', "<x>", ";", "=?utf-8?q?x?=", "{{x}}")  # in `Name <address>` these have a meaning
LINES = ("", ".", "From here", "--", "trailing  ", "\ttab", "=41", "--=_mixed_", "y" * 1200, "é" * 500, "<p>&amp;</p>")


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("composed")) as box:
        site = Hosted(box)
        box.start(config=site.config())
        site.app = Api(site.port, site.sign_up().secret)
        yield site


def phrase(draw, words, most=4):
    return " ".join(draw.choices(words, k=draw.randint(1, most)))


def mailbox(draw, address):
    """As the request has it, and its name."""
    form = draw.choice(["object", "plain", "quoted"])
    name = phrase(draw, WORDS if form == "plain" else WORDS + SPECIAL[: 6 if form == "object" else 4])
    if form == "plain" and name.startswith("a@b.example "):
        form = "quoted"
    quoted = name.replace("\\", "\\\\").replace('"', '\\"')
    return {
        "object": {"name": name, "address": address},
        "plain": f"{name} <{address}>",
        "quoted": f'"{quoted}" <{address}>',
    }[form], name


def name_in(message, field):
    """Python's parser of addresses keeps the blank between two encoded words, against RFC 2047 6.2."""
    raw = dict(message.raw_items())[field].replace("\r\n", "")
    return str(email.header.make_header(email.header.decode_header(email.utils.parseaddr(raw)[0])))


@pytest.mark.parametrize("seed", range(4))
def test_a_reader_gets_what_was_given(site, seed):
    draw, wanted = random.Random(seed), []
    for i in range(50):
        to = f"p{seed}.{i}@dest.example"
        (author, from_name), (reader, to_name) = mailbox(draw, SENDER), mailbox(draw, to)
        bodies = {
            kind: "\n".join(draw.choices(LINES + WORDS, k=draw.randint(0, 9))) + "\nend" for kind in ("text", "html")
        }
        bodies.update(draw.choice([{}, {"html": ""}, {"text": ""}]))
        files = [
            (phrase(draw, WORDS + SPECIAL[:4]), draw.randbytes(draw.choice([0, 1, 57, 3000])))
            for _ in range(draw.randint(0, 3))
        ]
        subject = phrase(draw, WORDS + SPECIAL, 12)
        attachments = [{"filename": name, "content": base64.b64encode(content).decode()} for name, content in files]
        who = {"to": reader} if draw.random() < 0.5 else {"recipients": [reader, f"second.{to}"]}
        site.app.ok({"from": author, **who, "subject": subject, **bodies, "attachments": attachments})
        wanted.append((to, [from_name, to_name, subject, {k: v for k, v in bodies.items() if v}, files]))
    for to, given in wanted:
        m = parsed(site.box.sink.one(to))
        bodies = {
            ours: body_of(m, theirs) for ours, theirs in (("text", "plain"), ("html", "html")) if m.get_body((theirs,))
        }
        files = [
            (part["Content-Disposition"].params["filename"], part.get_content())
            for part in m.walk()
            if part.is_attachment()
        ]
        assert [name_in(m, "From"), name_in(m, "To"), m["Subject"], bodies, files] == given


def test_an_address_before_a_name_is_not_guessed_at(site):
    to = "ann@dest.example Bob <bob@dest.example>"
    for who in ({"to": to}, {"to": "cem@dest.example", "cc": [to]}, {"recipients": [to]}):
        status, answer, *_ = site.app.post({"from": SENDER, "text": "Hi", **who})
        assert status == 422 and "put a comma after it" in answer["error"]["message"]


def sent(site, to, **fields):
    site.app.ok({"from": SENDER, **({} if "recipients" in fields else {"to": to}), "text": "Hi", **fields})
    return parsed(site.box.sink.one(to))


def test_scheduled_mail_has_the_date_of_its_release(site, fresh):
    asked = int(time.time())
    assert sent(site, fresh, release_in=2)["Date"].datetime.timestamp() >= asked + 2


def test_sender_message_id_and_date(site, fresh):
    given = {
        "Sender": "Zoë <z@shop.example>",
        "Message-Id": "7@shop.example",
        "date": "Mon, 04 Jan 2027 09:00:00 +0100",
    }
    m = sent(site, fresh, headers=given)
    assert [m.get_all(name) for name in given] == [[given["Sender"]], ["<7@shop.example>"], [given["date"]]]
    for wrong in (
        {"Sender": "a@b.example, c@d.example"},
        {"Message-ID": "7"},
        {"Date": "today"},
        {"Date": given["date"], **given},
    ):
        assert site.app.post({"from": SENDER, "to": fresh, "text": "x", "headers": wrong})[0] == 422


def test_values(site, fresh):
    m = sent(site, fresh, text="{{a}}|{{b}}|{{c}}", substitutions={"a": True, "b": ["x", 1.5]}, allow_missing=True)
    assert body_of(m) == "true|x, 1.5|"


def test_an_entry_has_its_own_header(site, fresh):
    own = {
        "to": [fresh, "2." + fresh],
        "cc": "cc." + fresh,
        "bcc": "bcc." + fresh,
        "subject": "own",
        "headers": {"x-a": "own"},
    }
    m = sent(site, "bcc." + fresh, subject="all", headers={"X-A": "all"}, recipients=[own, "other." + fresh])
    assert (m["To"], m["Cc"], m["Subject"], m.get_all("X-A")) == (f"{fresh}, 2.{fresh}", "cc." + fresh, "own", ["own"])
    other = parsed(site.box.sink.one("other." + fresh))
    assert (other["Cc"], other["Subject"], other["X-A"]) == (None, "all", "all")
    for wrong in (
        {"to": f"{fresh}, 2.{fresh}"},
        {"to": fresh, "headers": {"X-Class": "bulk"}},
        {"to": fresh, "release_at": "soon"},
    ):
        assert site.app.post({"from": SENDER, "text": "x", "recipients": [wrong]})[0] == 422


def test_the_envelope_comes_from_the_header(site, fresh):
    raw = f"From: Shop <{SENDER}>\nTo: Ann\n <{fresh}>\nCc: team: cc.{fresh};\nBcc: bcc.{fresh}\n\nhello\n".encode()
    site.app.ok(raw, kind="message/rfc822", query="?envelope=header")
    t = site.box.sink.one(fresh)
    assert (t.sender, sorted(t.rcpts), parsed(t)["Bcc"]) == (
        SENDER,
        sorted([fresh, "cc." + fresh, "bcc." + fresh]),
        None,
    )
    assert site.app.post(f"To: {fresh}\n\nx\n".encode(), kind="message/rfc822", query="?envelope=header")[0] == 422


@pytest.mark.parametrize(
    "spelling", ["{{unsubscribe_url}}", "%7B%7bunsubscribe_url%7D%7d", "%7B%7B%20unsubscribe_url%20%7D%7D"]
)
@pytest.mark.parametrize("more", [{}, {"substitutions": {"a": "b"}}], ids=["plain", "template"])
def test_the_unsubscribe_link_works_in_any_spelling(site, fresh, spelling, more):
    m = sent(site, fresh, text=f"<{spelling}>", headers={"List-Unsubscribe": f"<{spelling}>"}, **more)
    assert m.get_all("List-Unsubscribe") == [body_of(m)] and m["List-Unsubscribe-Post"]
    site.unsubscribe(site.box.sink.one(fresh))


@pytest.mark.parametrize("own", [None, "https://shop.example/u"])
def test_the_link_in_a_value(site, fresh, own):
    values = {"footer": "<{{ unsubscribe_url }}>", "unsubscribe_url": own}
    m = sent(
        site,
        fresh,
        text="{{footer}}",
        headers={"List-Unsubscribe": "{{footer}}", "X-Class": "normal"},  # in bulk mail, ours would replace its own
        substitute_headers=True,
        substitutions=values,
    )
    assert m.get_all("List-Unsubscribe") == [body_of(m)] and body_of(m).startswith(
        "<" + (own or "https://u.ours.example/")
    )


def test_the_link_in_the_header_alone(site, fresh):
    header = {"List-Unsubscribe": "<{{unsubscribe_url}}>", "X-Class": "normal"}
    assert sent(site, fresh, headers=header)["List-Unsubscribe"].startswith("<https://u.ours.example/")
    own = sent(site, "own." + fresh, headers=header, substitutions={"unsubscribe_url": "https://shop.example/u"})
    assert own.get_all("List-Unsubscribe") == ["<https://shop.example/u>"]
    site.box.submit(
        "smtp." + fresh, mail(extra="X-Postrider-Unsubscribe: [[leave]]\r\nList-Unsubscribe: <[[leave]]>\r\n")
    )
    assert parsed(site.box.sink.one("smtp." + fresh))["List-Unsubscribe"].startswith("<https://u.ours.example/")
