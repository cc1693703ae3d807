"""How `campaign send` reads a list: who gets which text, and what stops the command."""

import json
import os

import pytest

from harness import spreadsheets
from harness.box import Box
from harness.campaigns import Campaign
from harness.hosted import body_of, parsed

FIRST_SEED = (int(os.environ.get("POSTRIDER_SEED", "1")) - 1) * 1000
SEEDS = 1000 if os.environ.get("POSTRIDER_SOAK") else 42


@pytest.fixture(scope="module")
def running():
    box = Box("lists")
    try:
        yield box.start()
    finally:
        box.close()


@pytest.fixture
def campaign(running, fresh):
    return Campaign(running, fresh.partition("@")[0].lower() + "c")


def write(campaign, rows, letter="Hello"):
    """In the rows, "a@" stands for an address."""
    rows = rows if isinstance(rows, bytes) else rows.encode()
    campaign.list.write_bytes(rows.replace(b"@", f".{campaign.name}@dest.example".encode()))
    campaign.letter = campaign.letter.with_suffix(".txt")
    campaign.letter.write_text(letter)


def delivered(campaign, mark):
    campaign.box.queue_empty(90)
    mail = [(to.lower(), body_of(parsed(t))) for t in campaign.box.sink.all() for to in t.rcpts if mark in to.lower()]
    assert len(mail) == len(dict(mail))
    return dict(mail)


@pytest.mark.deadline(3600 if os.environ.get("POSTRIDER_SOAK") else 180)
def test_exports_are_read_rightly_or_refused(running):
    expected = {}
    for seed in range(FIRST_SEED, FIRST_SEED + SEEDS):
        campaign = Campaign(running, f"seed{seed}")
        export = spreadsheets.export(seed, campaign.name)
        write(campaign, "", spreadsheets.LETTER)
        campaign.list.write_bytes(export.content)
        if export.settling:
            r = campaign.run("--yes")
            assert r.returncode == 2 and export.settling[0] in r.stderr, (seed, r.stderr)
        r = campaign.run("-o", "json", *export.settling)
        assert r.returncode == 7, (seed, r.stderr)
        counts = json.loads(r.stdout)
        assert (counts["invalid"], counts["queued"]) == (export.invalid, len(export.texts)), (seed, r.stderr)
        assert sum(counts[kind] for kind in ("good", "repeated", "invalid", "suppressed")) == export.rows, seed
        expected |= export.texts
    assert delivered(campaign, "seed") == expected


def test_the_summary_shows_each_decision(campaign):
    rows = 'Readers\nEmail,Name,Status,Paid\n\n# old\na@,"Ann\nLee",pending,no\nb@,Bob,active,no\nc@,Cleo,,yes\n'
    write(campaign, rows, "{{#if paid}}Thanks{{/if}}")
    words = campaign.words("--dry-run")
    words[words.index("News")] = "For {{name}}"
    assert (
        "suppressed  1\n"
        "other lines 2 header, 1 empty, 1 comment, 1 continued\n"
        "address     Email\n"
        'consent     Status: 2 yes, 1 no, like "pending"\n'
        "tested      Paid: yes or no\n"
        f"subject     For Bob (for b.{campaign.name}@dest.example)\n"
    ) in campaign.cli.ok(*words)


IF = "{{#if x}}yes{{else}}no{{/if}}"
READ = {
    "a bad byte that is not used": (b"Email,Stra\xdfe\na@,K\xf6ln\n", "Hi", 0, {"a": "Hi"}),
    "no header row": ("a@,subscribed\nb@,unsubscribed\n", "Hi", 0, {"a": "Hi"}),
    "far to the right": ("Email" + ",c" * 400 + ",Opt out\na@\nb@" + "," * 401 + "1\n", "Hi", 0, {"a": "Hi"}),
    "an unreadable row": ("Email,Name,Status\na@,A,\nb@,B,\nb@,Lee, B,unsubscribed\n", "Hi", 7, {"a": "Hi"}),
    "the same address twice": ("Login,Work Email\na@,A@\n", "Hi", 0, {"a": "Hi"}),
    "a row that is commented out": ("Name,Email\nAnn,a@\n#Bob,b@\n", "Hi", 7, {"a": "Hi"}),
    "inner consent": (
        '[{"email":"a@","consent":{"state":"subscribed"}},{"email":"b@","consent":{"state":"pending"}}]',
        "Hi", 0, {"a": "Hi"},
    ),
    "two lists": ('{"subscribed":["a@","b@"],"unsubscribed":["b@"]}', "Hi", 0, {"a": "Hi"}),
    "a long number": ('[{"email":"a@","x":12345678901234567}]', "{{x}}", 0, {"a": "12345678901234567"}),
    "a number too long": ('{"email":"a@","x":1}\n{"email":"b@","x":123456789012345678901}', "{{x}}", 7, {"a": "1"}),
    "no number": (
        '[{"email":"a@","x":1},{"email":"b@","x":null},{"email":"c@"}]',
        "{{#greaterThan x 5}}gold{{else}}basic{{/greaterThan}}",
        7,
        {"a": "basic"},
    ),
    "only Norway": ("Email,Country\na@,NO\n", "{{#if country}}yes{{/if}}", 0, {"a": "yes"}),
    "text with FALSE": ("Email,x\na@,SAVE10\nb@,FALSE\nc@,N/A\n", IF, 0, {"a": "yes", "b": "no", "c": "no"}),
    "an error of the spreadsheet": ("Email,x\na@,1\nb@,#N/A\n", IF, 7, {"a": "yes"}),
    "an amount": ("Email,x\na@,$0.00\nb@,$5.00\n", '{{#equals x "0"}}free{{/equals}}!', 0, {"a": "free!", "b": "!"}),
    "no date": ("Email,x\na@,1.3.2027\nb@,46447\nc@,30.2.2027\nd@,1.3.27\n", '{{formatDate x "M"}}', 7, {"a": "3"}),
}


@pytest.mark.parametrize(("rows", "letter", "code", "texts"), READ.values(), ids=READ)
def test_a_list_is_understood(campaign, rows, letter, code, texts):
    write(campaign, rows, letter)
    campaign.send(code=code)
    assert {to[0]: text for to, text in delivered(campaign, f".{campaign.name}@").items()} == texts


REFUSED = {
    "a gift": ("Email,Recipient Email\na@,b@\n", "Hi", [], "--address-column Email"),
    "an empty own column": ("Work Email,Manager\n,b@\n", "Hi", [], "--address-column"),
    "a doubtful column": ("Email,Confirmed\na@,no\n", "Hi", [], "--ignore-column Confirmed"),
    "a question": ("Email,Can we email you?\na@,Yes\nb@,\n", "Hi", [], "--send-if"),
    "yes may mean no": ("Email,Newsletter paused\na@,yes\n", "Hi", [], "--send-if"),
    "both directions": ("Email,Opt-in/Opt-out\na@,no\n", "Hi", [], "--send-if"),
    "consent by date": ("Email,Consent date\na@,2026-01-01\nb@,\n", "Hi", [], "--send-if 'Consent date=*'"),
    "consent in the letter": ("Email,Active\na@,no\n", "{{#if active}}a{{/if}}", [], "the letter tests it too"),
    "a tested status": ("Email,Status\na@,pending\n", '{{#equals status "pending"}}a{{/equals}}', [], "tests it"),
    "joined tables": ("Email,Name\na@,Ann\nEmail,Opt out\nb@,1\n", "Hi", [], "another header row"),
    "only NO": ("Email,x\na@,NO\n", IF, [], "--read-as x=text"),
    "two ways to write": ("Email,x\na@,1.5\nb@,\"1,5\"\n", "{{#lessThan x 2}}a{{/lessThan}}", [], "--read-as"),
    "other capitals": ("Email,x\na@,Gold\n", '{{#equals x "gold"}}a{{/equals}}', [], "--read-as x=text"),
    "a name in another encoding": (b"Email,Imi\xea\na@,Ola\n", "{{imię}}", [], "--encoding"),
    "UTF-8 after all": ("Email,x\na@,Zoë\n", "{{x}}", ["--encoding", "cp1252"], "is valid UTF-8"),
    "an unknown encoding": ("a@\n", "Hi", ["--encoding", "ansi"], "iconv -l"),
    "an unknown column": ("Email\na@\n", "Hi", ["--send-if", "Plan=gold"], 'no column "Plan"'),
    "an unknown form": ("Email,x\na@,1\n", IF, ["--read-as", "x=maybe"], "FORM is text"),
}
WRONG_FILE = {"joined tables", "a name in another encoding"}


@pytest.mark.parametrize("case", REFUSED)
def test_what_is_ambiguous_reaches_nobody(campaign, case):
    rows, letter, options, said = REFUSED[case]
    write(campaign, rows, letter)
    r = campaign.run("--yes", *options)
    assert r.returncode == (1 if case in WRONG_FILE else 2) and said in r.stderr
    assert not delivered(campaign, f".{campaign.name}@")


def test_options_name_several_columns(campaign):
    write(campaign, "Email,Plan,Confirmed,Verified,City\na@,Gold,no,no,\nb@,free,no,no,\nc@,gold,no,no,Oslo\n")
    ignored = ["--ignore-column", "confirmed", "--ignore-column", "4"]
    counts = campaign.send("--send-if", "plan=gold, silver", "--send-if", "City=", *ignored)
    assert counts == {"good": 1, "suppressed": 2, "queued": 1}


def test_an_import_reads_the_same_columns(campaign):
    write(campaign, "Id,Work Email,Manager Email,Opted out\n#N/A,a@,m@,TRUE\n2,b@,m@,FALSE\n3,,m@,TRUE\n")
    r = campaign.cli.run("suppress", "import", campaign.list)
    assert r.returncode == 2 and "--address-column" in r.stderr
    r = campaign.cli.run("suppress", "import", campaign.list, "--address-column", "Work Email")
    assert r.returncode == 7 and "mixes active readers (1)" in r.stderr
    listed = campaign.cli.lines("suppress", "list", "dest.example")
    assert [(e["address"][0], e["cause"]) for e in listed] == [("a", "unsubscribe")]
