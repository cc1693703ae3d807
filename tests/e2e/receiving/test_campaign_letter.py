"""The letter of `postrider campaign send` arrives as it was meant, or nothing is sent."""

import contextlib
from collections import Counter

import pytest

from harness.box import Box
from harness.campaigns import Campaign
from harness.hosted import SENDER, Hosted, body_of, parsed


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("letters")) as box:
        hosted = Hosted(box)
        box.start(config=hosted.config())
        yield hosted.sign_up()


@pytest.fixture
def campaign(site, fresh):
    made = Campaign(site.box, fresh.partition("@")[0].lower() + "c")
    [made.ann] = made.people(1)
    made.list.write_text(f"Email,First Name,Member\n{made.ann},Ann,yes\n")
    return made


def html_for(campaign, to):
    return body_of(parsed(campaign.box.sink.one(to)), "html")


def refusal(campaign, *options):
    r = campaign.run(*options)
    assert r.returncode != 0 and not campaign.copies()
    return r.stderr


@pytest.mark.parametrize(
    ("letter", "said"),
    [
        ("<p>\n{{#and member piad}}a{{/and}}", 'line 2, column 15: "piad" is not a column'),
        ("{{#if member}}a{{else}}{{insert frist_name 'you'}}{{/if}}", "{{first_name}}"),
        ("{{#with first_name}}{{#if member}}a{{/if}}{{/with}}", "@root."),
        ("{{#each member}}a{{/each}}", "only a list in JSON"),
        ("{{#equals member “yes”}}a{{/equals}}", "typographic quote"),
        ("Dear {{first_name}, see {{member}}", "expected }}"),
        ("Dear {member}", "two braces"),
        ('<a href="*|UNSUB|*">a</a>', "Mailchimp"),
        ('<a href="{{{unsubscribe}}}">a</a>', "{{unsubscribe_url}}"),
        ('<a href="http://{{unsubscribe_url}}">a</a>', "whole address"),
        ('<a href="www.shop.example">a</a>', "https://"),
        ("{\\rtf1 a}", "RTF"),
        ("Subject: a\nMIME-Version: 1.0\n\n<p>a</p>", "saved message"),
        (b"<p>Gr\xfc\xdfe</p>", "line 1, column 6"),
        (b'<meta charset="klingon"><p>\xfc</p>', "klingon"),
    ],
    ids=lambda value: "",
)
def test_a_mistake_is_named(campaign, letter, said):
    campaign.letter.write_bytes(letter if isinstance(letter, bytes) else letter.encode())
    assert said in refusal(campaign)


def test_subject_text_and_stored_template_are_checked_too(campaign, tmp_path):
    text = tmp_path / "letter.txt"
    text.write_text("{{#if membr}}a{{/if}}")
    assert f"{text}: line 1" in refusal(campaign, "--text", text)
    assert "--subject: line 1" in campaign.cli.run(*campaign.words()[:-1], "For *|FNAME|*").stderr
    campaign.box.api.post("/api/v2/templates", {"tenant": "shop", "label": "news", "html": text.read_text()})
    campaign.letter, campaign.sender = "template:news", SENDER
    assert '"membr" is not a column' in refusal(campaign, "--tenant", "shop")
    campaign.letter = "template:absent"
    assert "no template shop/absent" in refusal(campaign, "--tenant", "shop")


@pytest.mark.parametrize(
    ("label", "encoding", "words"),
    [
        ("windows-1250", "cp1250", "Wyprzedaż już dziś"),
        ("iso-8859-1", "cp1252", "5 € „Grüße“"),
        ("iso-8859-1", "utf-8", "Grüße"),
        ("ks_c_5601-1987", "cp949", "안녕하세요"),
        ("Shift_JIS", "cp932", "表示①"),
        ("iso-2022-jp", "iso-2022-jp", "こんにちは"),
        ("unicode", "utf-16", "Привет"),
    ],
)
def test_a_letter_is_read_in_the_encoding_that_it_declares(campaign, label, encoding, words):
    page = '<meta http-equiv=Content-Type content="text/html; charset={}"><p>{}</p>'
    campaign.letter.write_bytes(page.format(label, words).encode(encoding))
    campaign.send()
    assert html_for(campaign, campaign.ann).strip() == page.format("utf-8", words)


def test_a_row_whose_cell_makes_a_dead_link_is_invalid(campaign):
    people = campaign.people(5)
    rows = ["https://a.example,1", "www.a.example,1", ",1", ",", "mailto:a@a.example,1"]
    campaign.list.write_text("email,link,code\n" + "".join(map("{},{}\n".format, people, rows)))
    campaign.letter.write_text('{{#if code}}<a href="{{link}}">a</a>{{/if}}<a href="{{unsubscribe_url}}">b</a>')
    r = campaign.run()
    assert r.returncode == 7 and ':3: the link "www.a.example"' in r.stderr and ':4: the link ""' in r.stderr
    assert campaign.copies() == Counter([people[0], people[3], people[4]])
