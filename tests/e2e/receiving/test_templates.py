"""Handlebars templates, inline and stored, by each way in."""

import contextlib
import json
import os
import pathlib
import random
import re

import pytest

from harness import handlebars
from harness.box import SEED, Box
from harness.cli import Cli
from harness.hosted import SENDER, Hosted, body_of, parsed
from harness.inject import Api, new_token
from harness.wait import wait_until

BILL = "{{#if overdue}}Closed, {{name}}.{{else}}Thanks, {{name}}.{{/if}}"
LINK = "https://u.ours.example/leave"


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Box("templates")) as box:
        site = Hosted(box)
        site.operator = Api(site.port, new_token(box, "own"))
        more = {"ingress": {"http": {"tokens": box.dir + "/tokens"}}, "customers": {"self_service": True}}
        box.start(config=site.config(more))
        site.app = Api(site.port, site.sign_up().secret)
        site.api.change("credentials", "shop/default", protections=[])
        yield site


def arrived(site, to):
    return parsed(site.box.sink.one(to))


def inline(**members):
    return {"from": SENDER, "syntax": "handlebars", **members}


def refusal(app, request):
    status, answer, _ = app.post(request)
    assert status == 422, answer
    return answer["error"]["message"]


def test_a_stream_obeys_conditions_and_names_bad_rows(site, fresh):
    rows = [
        {"name": "<Ann>", "overdue": True},
        {"name": "Bob", "overdue": False},
        {},
        {"name": "x\r\nBcc: y@dest.example"},
    ]
    head = inline(
        subject="For {{insert name 'you'}}", text=BILL, html=BILL, headers={"X-Due": "{{#if overdue}}1{{else}}0{{/if}}"}
    )
    _, answer, _ = site.app.stream([head, *({"to": f"{i}.{fresh}", "substitutions": v} for i, v in enumerate(rows))])
    assert "text: line 1, column 51: name has no value" in json.dumps(answer) and "line break" in json.dumps(answer)
    ann = arrived(site, f"0.{fresh}")
    assert (ann["Subject"], ann["X-Due"]) == ("For <Ann>", "1")
    assert (body_of(ann), body_of(ann, "html")) == ("Closed, <Ann>.", "Closed, &lt;Ann&gt;.")
    assert body_of(arrived(site, f"1.{fresh}")) == "Thanks, Bob."


@pytest.mark.parametrize(
    ("members", "words"),
    [
        ({"syntax": None, "allow_missing": True, "text": BILL}, '"syntax": "handlebars"'),
        ({"syntax": None, "allow_missing": True, "text": "Dear {{name},\nsee you on {{day}}."}, "{{name}, lacks a"),
        ({"syntax": None, "allow_missing": True, "text": "{{a}}. Dear {{name}, goodbye"}, "lacks a closing brace"),
        ({"syntax": None, "text": "{{{a}} and {{a}}"}, "lacks a closing brace"),
        ({"text": "{{#greaterThan a.[0] 1}}x{{/greaterThan}}"}, "a.[0] is not a number"),
        ({"syntax": "jinja"}, "syntax must be"),
        ({"html": "<p>\n{{#if a}}"}, "html: line 2, column 1"),
        ({"subject": "{{/if}}"}, "subject: line 1, column 1"),
        ({"subject": "{{unsubscribe_url}}", "allow_missing": True}, "goes into text, html"),
        ({"headers": {"List-Help": "<https://a.example/{{#each a}}{{this}}{{/each}}>"}}, "must not contain"),
        ({"template": "absent"}, "no template shop/absent"),
    ],
)
def test_mistakes_are_refused(site, fresh, members, words):
    usual = inline(to=fresh, text="x", substitute_headers=True, substitutions={"a": [">, <https://b.example"]})
    assert words in refusal(site.app, {**usual, **members})


def test_the_link_works_in_loops_and_values(site, fresh):
    text = "{{#each footers}}{{unsubscribe_url}} {{{this}}}{{/each}}"
    site.app.ok(inline(to=fresh, text=text, substitutions={"footers": ["{{unsubscribe_url}}"]}))
    assert body_of(arrived(site, fresh)).count(LINK) == 2


def test_sendgrid(site, fresh):
    text = "{{#each items}}{{this.n}},{{/each}}{{author}}{{brace}} {{{unsubscribe}}} <%asm_preferences_raw_url%>"
    site.api.do("PUT", "templates/shop/d-1", {"subject": "For {{name}}", "text": text})
    data = {"name": "Ann", "items": [{"n": 1}, {"n": 2}], "author": "Poe"}
    person = {
        "to": [{"email": fresh}],
        "from": {"email": SENDER, "name": "Shop"},
        "subject": "unused",
        "dynamic_template_data": data,
    }
    assert site.sendgrid([person])[0] == 400
    assert site.sendgrid([person], template_id="d-1", asm={"group_id": 7}, headers={"X-A": "{{name}}"})[0] == 202
    message = arrived(site, fresh)
    assert (message["Subject"], message["From"], message["X-A"]) == ("For Ann", f"Shop <{SENDER}>", "{{name}}")
    assert body_of(message).startswith("1,2,Poe ") and body_of(message).count(LINK) == 2
    site.unsubscribe(site.box.sink.one(fresh))
    (entry,) = wait_until(lambda: site.api.do("GET", "suppressions", address=fresh)["suppressions"], 30, "the entry")
    assert entry["list"] == "asm-7"


@pytest.mark.parametrize("stored", [False, True])
def test_sendgrid_makes_links_of_its_tags(site, fresh, stored):
    texts = {"text": "<%asm_preferences_url%>", "html": "<p><%asm_group_unsubscribe_url%></p>"}
    site.api.do("PUT", "templates/shop/d-2", texts)
    content = [{"type": "text/plain", "value": texts["text"]}, {"type": "text/html", "value": texts["html"]}]
    letter = {"template_id": "d-2", "content": None} if stored else {"content": content}
    assert site.sendgrid(fresh, asm={"group_id": 7}, **letter)[0] == 202
    message = arrived(site, fresh)
    assert body_of(message).startswith(LINK)
    assert re.fullmatch(f'<p><a href="{LINK}[^"]+">Unsubscribe From This List</a></p>', body_of(message, "html"))


def test_only_mailgun_finds_outer_values_in_a_loop(site, fresh):
    site.api.do("PUT", "templates/shop/d-3", {"subject": "s", "text": "{{#each items}}{{price}} {{unit}};{{/each}}"})
    values = {"unit": "EUR", "items": [{"price": 1}, {"price": 2, "unit": "NOK"}]}
    assert site.mailgun(f"m.{fresh}", ("template", "d-3"), ("t:variables", json.dumps(values)), ("text", ""))[0] == 200
    assert body_of(arrived(site, f"m.{fresh}")) == "1 EUR;2 NOK;"
    request = {"from": SENDER, "to": fresh, "template": "d-3", "substitutions": values}
    assert "unit has no value" in refusal(site.app, request)


@pytest.mark.parametrize("field", ["t:variables", "h:X-Mailgun-Variables"])
def test_mailgun(site, fresh, field):
    html = BILL + "{{#each codes}}{{this}}{%recipient.first%}{{/each}}{{order}} %unsubscribe_url%"
    site.api.do("PUT", "templates/shop/the-bill", {"subject": "unused", "html": html})
    people = {f"a.{fresh}": {"first": "A&", "overdue": True}, f"b.{fresh}": {"first": "B", "overdue": False}}
    values = {"name": "%recipient.first%", "overdue": "%recipient.overdue%", "codes": [1]}
    fields = {
        "template": "the bill",
        field: json.dumps(values),
        "v:order": "9",
        "subject": "{{order}} %recipient.first%",
    }
    assert site.mailgun(people, *fields.items(), ("recipient-variables", json.dumps(people)))[0] == 200
    a, b = (arrived(site, to) for to in people)
    assert a["Subject"] == "9 A&" and body_of(a, "html").startswith("Closed, A&amp;.1{A&}9 " + LINK)
    assert body_of(b, "html").startswith("Thanks, B.")
    assert site.api.do("GET", "log", recipient=f"a.{fresh}")["events"][0]["metadata"] == {"order": "9"}


def test_the_life_of_a_stored_template(site, fresh, tmp_path):
    cli, file, filler = Cli(site.box), tmp_path / "letter.html", "<p>words</p>\n" * 19000
    request = {"from": "own@src.example", "template": "bill", "substitutions": {"name": "Ann"}}
    for text, words in (("\n{{#iff a}}", "html: line 2, column 4"), (filler * 2, "256 KiB")):
        status, answer = site.api.call("PUT", "templates/default/bill", {"html": text})
        assert status == 400 and words in answer["error"]["message"]
    file.write_text(filler + BILL)
    cli.ok("template", "add", "default/bill", "subject=One", f"html=@{file}")
    site.operator.ok({**request, "to": f"1.{fresh}"})
    assert "no template shop/bill" in refusal(site.app, {**request, "from": SENDER, "to": fresh})
    cli.ok("template", "set", "default/bill", "subject=Two")
    assert site.operator.stream([request, {"to": f"2.{fresh}"}])[0] // 100 == 2
    site.api.do("PUT", "templates/default/bill", site.api.get("templates", "default/bill"))
    cli.ok("template", "delete", "default/bill")
    assert "no template" in refusal(site.operator, {**request, "to": fresh})
    for to, subject in ((f"1.{fresh}", "One"), (f"2.{fresh}", "Two")):
        message = arrived(site, to)
        assert (message["Subject"], body_of(message, "html")) == (subject, filler + "Thanks, Ann.")


def test_a_tenant_has_only_its_own(site):
    site.api.add_tenant("rival", templates=[{"label": f"t{i}", "text": "secret"} for i in range(30)])
    login = {"Authorization": "Bearer " + site.secret}
    assert site.api.call("PUT", "templates/shop/own", {"text": "x"}, login)[0] == 201
    for method, body in (("GET", None), ("PUT", {"text": "x"}), ("PATCH", {"text": "x"}), ("DELETE", None)):
        for name in ("rival/t0", "default/t0"):
            assert site.api.call(method, f"templates/{name}", body, login)[0] == 404
    assert [t["text"] for t in site.api.list("templates", tenant="rival")] == ["secret"] * 30
    site.api.delete("tenants", "rival", cascade="true")
    assert not site.api.list("templates", tenant="rival")


def test_apply(site):
    folder, text = pathlib.Path(site.box.dir), "${{price}}\n" + "x" * 60000
    (folder / "letter").write_text(text)
    for labels in ("abcde", "b", ""):
        templates = [{"label": label, "html": "${file:letter}", "text": "${file:letter}"} for label in labels]
        (folder / "set.json").write_text(
            json.dumps({"set": "s", "tenants": [{"name": "blog", "templates": templates}] * bool(labels)})
        )
        Cli(site.box).ok("apply", "-f", str(folder / "set.json"), "--yes")
        assert {t["label"]: t["html"] for t in site.api.list("templates", tenant="blog")} == dict.fromkeys(labels, text)


@pytest.mark.skipif(not os.path.exists(handlebars.LIBRARY), reason="no handlebars: deploy/install-deps.sh test-all")
def test_drawn_templates_render_as_in_handlebars_js(site, fresh):
    draw = random.Random(SEED)
    cases = [
        (handlebars.template(draw) + "end", [handlebars.values(draw) for _ in range(1 + i % 2)]) for i in range(150)
    ]
    for i, (html, sets) in enumerate(cases):
        people = [{"to": f"{i}.{k}.{fresh}", "substitutions": values} for k, values in enumerate(sets)]
        site.app.ok(inline(html=html, allow_missing=True, recipients=people))
    for i, results in enumerate(handlebars.rendered(cases)):
        for k, result in enumerate(results):
            assert body_of(arrived(site, f"{i}.{k}.{fresh}"), "html") == result.replace("\r\n", "\n"), cases[i]
