"""The pictures and attachments of `postrider campaign send`."""

import random
import re
from pathlib import Path

import pytest

from harness.campaigns import Campaign
from harness.hosted import body_of, parsed
from harness.wait import holds


@pytest.fixture
def campaign(shared, fresh):
    campaign = Campaign(shared, fresh.partition("@")[0].lower() + "f")
    folder = Path(shared.dir, campaign.name, "letter")
    (folder / "My files").mkdir(parents=True)
    campaign.letter = folder / "letter.html"
    campaign.letter.write_text("<p>Hello</p>")
    campaign.save(campaign.people(2))
    return campaign


def save(campaign, name, size=3000):
    path = campaign.letter.parent / name
    path.write_bytes(random.Random(name).randbytes(size))
    return path


def test_pictures_and_attachments_arrive(campaign):
    logo, sea = save(campaign, "logo.PNG"), save(campaign, "My files/sea & sun.jpg")
    terms, odd = save(campaign, "../Größen.pdf"), save(campaign, "data")
    named = {
        '<img src="logo.PNG">': logo,
        "<img src='./logo.PNG?v=2'>": logo,
        '<td background="My%20files/sea%20&amp;%20sun.jpg">': sea,
        '<img src="My files\\sea & sun.jpg">': sea,
        '<div style="background: url(logo.PNG)">': logo,
        f'<img src="file://{logo}">': logo,
    }
    web = '<img src="https://src.example/logo.PNG">'
    campaign.letter.write_text(f"<p>For {{{{email}}}}</p>{''.join(named)}{web}")
    done = campaign.run("--attach", terms, "--attach", odd)
    assert done.returncode == 0 and "picture     logo.PNG, 2.9K" in done.stdout, done.stderr
    for reader in campaign.people(2):
        message = parsed(campaign.box.sink.one(reader))
        related, *attached = message.iter_parts()
        assert [(a.get_filename(), a.get_content_type(), a.get_content()) for a in attached] == [
            ("Größen.pdf", "application/pdf", terms.read_bytes()),
            ("data", "application/octet-stream", odd.read_bytes()),
        ]
        pictures = {p["Content-ID"]: p.get_content() for p in related.walk() if p.get_content_maintype() == "image"}
        html = body_of(message, "html")
        shown = [pictures[f"<{cid}>"] for cid in re.findall(r"cid:([^\"')]*)", html)]
        assert shown == [path.read_bytes() for path in named.values()] and len(pictures) == 2
        assert web in html and reader in html


@pytest.mark.parametrize(
    ("source", "said"),
    [
        ("../secret.png", "outside the letter's folder"),
        ("%2e%2e/secret.png", "outside the letter's folder"),
        ("../letter2/secret.png", "outside the letter's folder"),
        ("link.png", "outside the letter's folder"),
        ("file://FOLDER/../secret.png", "outside the letter's folder"),
        ("readers.csv", "not a picture"),
        ("list.png", "not a picture"),
        ("missing.png", "no such file"),
        ("C:\\Users\\ann\\logo.png", "no such file"),
        ("pictures/{{email}}.png", "varies"),
    ],
)
def test_a_letter_takes_only_pictures_from_its_own_folder(campaign, source, said):
    folder = campaign.letter.parent
    (folder.parent / "letter2").mkdir()
    save(campaign, "../letter2/secret.png")
    (folder / "link.png").symlink_to(save(campaign, "../secret.png"))
    (folder / "list.png").symlink_to(save(campaign, "readers.csv"))
    campaign.letter.write_text(f'<p>Hello</p>\n<img src="{source.replace("FOLDER", str(folder))}">')
    done = campaign.run()
    assert done.returncode == 1 and said in done.stderr and "line 2" in done.stderr
    assert not campaign.copies()


@pytest.mark.parametrize(
    ("size", "said"), [(None, "No such file"), (0, "empty"), (30 << 20, "large"), (50 << 20, "large")]
)
def test_a_file_that_cannot_be_attached_stops_the_command(campaign, size, said):
    path = campaign.letter.parent / "terms.pdf"
    if size is not None:
        path.write_bytes(bytes(size))
    done = campaign.run("--attach", path)
    assert done.returncode == 1 and said in done.stderr, done.stderr
    assert not campaign.copies()


def test_the_files_are_stored_once(campaign):
    """Each shard has them, and each thread of the ingress makes its own dictionary."""
    save(campaign, "photo.jpg", 300000)
    campaign.letter.write_text('<p>Dear {{email}}</p><img src="photo.jpg">')
    campaign.save(campaign.people(300))
    campaign.send("--attach", save(campaign, "terms.pdf", 700000), "--at", "1d")

    @holds
    def stored():
        metrics = campaign.box.api.metrics()
        assert metrics.sum("postrider_queue_bytes") > 300 * 1000000
        assert metrics.sum("postrider_queue_stored_bytes") < 20 * 1000000

    campaign.cli.ok("campaign", "cancel", campaign.name, "--yes")
