"""The dashboard in a real Chromium: with the keyboard, at desktop and phone width, dark and light, and without requests to other
hosts. POSTRIDER_SHOTS=DIR keeps pictures."""
import json
import os

import pytest

from harness.admin import TOKEN, TOKENS, Admin
from harness.browser import Browser, chromium
from harness.ports import free_port
from harness.sink import Slow
from harness.wait import wait_until

WEB = f"127.0.0.1:{free_port()}"
CLOSED = f"[127.0.0.1]:{free_port()}"
EVIL = "450 <img src=x onerror=alert(1)>busy"
CONFIG = {"queue": {"retry": ["1h"]}, "admin": {"dashboard": WEB, "tokens": TOKENS}, "limits": [{"destination": "bigmail.example", "connections": 2}],
          "routes": [{"domain": "client.example", "via": CLOSED}, {"domain": ".client.example", "via": CLOSED}],
          "tenants": [{"name": "acme", "connections": 10}], "sources": [{"name": "news", "ipv4": "127.0.0.1", "ehlo": "news.example.com"}]}

pytestmark = [pytest.mark.skipif(chromium() is None, reason="no chromium: deploy/install-deps.sh test-all"), pytest.mark.deadline(300)]


@pytest.fixture(scope="module")
def busy(shared):
    """A slow destination, one that puts off with a reply full of markup, one that is suspended."""
    for domain, rules in (("bigmail.example", {"eod": Slow(1)}), ("campus.example", {"rcpt": EVIL}), ("partner.example", {})):
        sink = shared.new_sink(host=shared.host(), rules=rules)
        shared.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    shared.new_sink(host="127.0.0.1", port=int(CLOSED.split(":")[1]), rules={"rcpt": "450 4.2.1 closed today"})
    shared.api.post("/api/v1/suspensions", {"action": "suspend", "destination": "partner.example", "for_s": 7200, "reason": "moves house"})
    shared.submit("u@bigmail.example", content=b"Subject: <b>x\r\nSubject: again\r\n\r\nx\r\n")
    ids = {}
    for domain, n in (("bigmail.example", 60), ("campus.example", 5), ("partner.example", 4), ("client.example", 2), ("a.client.example", 1)):
        ids[domain] = [shared.submit(f"u{i}@{domain}") for i in range(n)]
    wait_until(lambda: shared.api.get(f"/api/v1/messages/{ids['campus.example'][0]}")["state"] == "scheduled", 30, "deferred")
    return ids


@pytest.fixture(scope="module")
def page():
    b = Browser(TOKEN)
    yield b
    b.close()


@pytest.fixture
def overview(page, busy):
    page.size(1280, 900)
    page.go(f"http://{WEB}/#/")
    page.wait("document.querySelectorAll('#destinations tbody tr').length >= 3")
    return page


def shot(page, name):
    if os.environ.get("POSTRIDER_SHOTS"):
        page.shot(os.path.join(os.environ["POSTRIDER_SHOTS"], name + ".png"))


def test_overview(overview, shared):
    overview.wait("document.querySelector('#strip').innerText.includes('Good')")  # from the first delivery on
    text = overview.text("main")
    assert f"limits[].connections, {shared.config_path}:" in text and "moves house" in text
    assert "<img src=x" in text and overview.js("document.querySelectorAll('main img').length") == 0
    overview.wait("document.querySelector('#faults').textContent.includes('Subject occurs more than once')")
    shot(overview, "overview")
    # An hour, then five minutes, by keyboard.
    overview.js("document.querySelector('[data-span=coarse]').focus()")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('[data-span=coarse]').getAttribute('aria-pressed') === 'true'")
    overview.js("document.querySelector('#chart').focus()")
    overview.key("ArrowLeft")
    assert "ago" in overview.text("#flow-read")


def test_suspend_by_keyboard(overview, shared):
    overview.js("document.querySelector('[data-dest=\"mx:mx.campus.example\"]').focus()")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer[open] input[name=reason]')")
    assert "450 <img" in overview.text("#drawer")
    shot(overview, "destination")
    overview.js("document.querySelector('#drawer input[name=reason]').focus()")
    overview.type("asked by phone")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer').innerText.includes('Resume now')", "suspended")
    d = shared.api.get("/api/v1/destinations/campus.example")
    assert d["suspension"]["reason"] == "asked by phone" and d["suspension"]["until_ms"] is None, d
    overview.key("Escape")
    overview.wait("!document.querySelector('#drawer').open")


def test_limits_by_keyboard(overview, shared):
    """A limit is set in the destination's drawer, shown there and in the overview, and ended there."""
    def fill(field, text):
        overview.js(f"document.querySelector('#drawer details input[name={field}]').focus()")
        overview.type(text)

    overview.js("document.querySelector('[data-dest=\"bigmail.example\"]').focus()")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer[open] details summary')")
    overview.js("document.querySelector('#drawer details summary').focus()")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer details').open")
    for field, text in (("connections", "many"), ("reason", "they complain")):
        fill(field, text)
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer details').innerText.includes('not a whole number')", "what is wrong")
    assert "400" in overview.said.pop()  # the browser's own line about it
    overview.js("document.querySelector('#drawer details input[name=connections]').value = ''")
    fill("connections", "3")
    fill("rate", "600/min")
    shot(overview, "limits")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer').innerText.includes('connections 3, rate 600/min')", "set")
    d = shared.api.get("/api/v1/destinations/bigmail.example")
    assert d["overrides"][0]["limits"] == {"connections": 3, "rate": "600/min"} and d["overrides"][0]["until_ms"], d
    overview.size(390, 844, True)
    overview.wait("document.querySelector('#drawer').scrollWidth <= 390")
    shot(overview, "limited")
    overview.size(1280, 900)
    overview.key("Escape")
    overview.wait("document.querySelector('#overrides').innerText.includes('connections 3')", "listed")
    overview.js("document.querySelector('#overrides [data-dest=\"destination bigmail.example\"]').focus()")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer[open]') && document.querySelector('#drawer').innerText.includes('End now')")
    overview.js("document.querySelector('#drawer input[name=reason]').focus()")
    overview.key("Enter", "\r")
    overview.wait("!document.querySelector('#drawer').open && document.querySelector('#overridden').hidden", "ended")
    assert shared.api.get("/api/v1/overrides") == {"overrides": []}


def test_what_a_host_has_asked_for(overview, shared):
    """A refusal that asks for silence stands in the destination's drawer, and is forgotten there."""
    open_ = []
    sink = shared.new_sink(host=shared.host(), rules={"mail": lambda *_: None if open_ else "550 5.7.1 part of your network is on our block list (S3150)"})
    shared.dns.mx("strict.example", (10, "mx.strict.example", sink.host))
    shared.submit("u@strict.example")
    overview.wait("document.querySelector('[data-dest=\"mx:mx.strict.example\"]')")
    wait_until(lambda: shared.api.get("/api/v1/silences", destination="strict.example")["silences"], 20, "heard")
    overview.js("document.querySelector('[data-dest=\"mx:mx.strict.example\"]').focus()")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer[open]').innerText.includes('microsoft-blocked')")
    shot(overview, "silence")
    overview.wait("document.querySelector('#problems').innerText.includes('is blocked')")
    open_.append(True)
    overview.js("[...document.querySelectorAll('#drawer button')].find(b => b.innerText === 'Clear').focus()")
    overview.key("Enter", "\r")
    overview.wait("!document.querySelector('#drawer').innerText.includes('rule microsoft-blocked')")
    shared.submit("v@strict.example")
    sink.one("v@strict.example")
    overview.key("Escape")
    overview.wait("!document.querySelector('#drawer').open")


def test_suspend_a_tenant(overview, shared):
    overview.js("document.querySelector('#suspend').focus()")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer[open] input[name=name]')")
    shot(overview, "suspend")
    for field, text in (("name", "acme"), ("reason", "sends spam")):
        overview.js(f"document.querySelector('#drawer input[name={field}]').focus()")
        overview.type(text)
    overview.key("Enter", "\r")
    overview.wait("!document.querySelector('#drawer').open && document.querySelector('#stops').innerText.includes('Tenant acme')", "listed")
    assert "sends spam" in overview.text("#stops") and "partner.example" in overview.text("#stops")
    shot(overview, "suspensions")
    overview.js("document.querySelector('[data-dest=\"tenant acme\"]').focus()")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer[open] input[name=reason]')")
    overview.js("document.querySelector('#drawer input[name=reason]').focus()")
    overview.key("Enter", "\r")
    overview.wait("!document.querySelector('#drawer').open && !document.querySelector('#stops').innerText.includes('acme')", "gone")


def test_resume_the_campaign_of_one_tenant(overview, shared):
    for tenant in ("north", "south"):
        shared.api.post("/api/v1/suspensions", {"action": "suspend", "campaign": "sale", "tenant": tenant, "new_name": True})
    overview.wait("['north', 'south'].every(t => document.querySelector('#stops').innerText.includes(`Campaign sale of ${t}`))")
    overview.js("document.querySelector('[data-dest=\"campaign sale of north\"]').click()")
    overview.js("document.querySelector('#drawer form').requestSubmit()")
    overview.wait("!document.querySelector('#drawer').open && !document.querySelector('#stops').innerText.includes('north')", "gone")
    assert "south" in overview.text("#stops")


def test_find_a_message(overview, busy):
    id_ = busy["campus.example"][0]
    overview.js("document.activeElement.blur()")
    overview.key("/")
    overview.type(id_)
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer[open] .line li')")
    text = overview.text("#drawer")
    assert "u0@campus.example" in text and "Received" in text and "Deferred" in text
    shot(overview, "message")
    overview.key("Escape")
    overview.js("location.hash = '#/messages?domain=partner.example'")
    overview.wait("document.querySelectorAll('#found tbody tr').length === 4")


@pytest.mark.parametrize("width,dark", [(320, False), (390, False), (390, True), (1280, True)])
def test_every_page_fits(overview, width, dark):
    overview.size(width, 844, dark)
    for name in ("", "messages", "events", "cluster"):
        overview.js(f"location.hash = '#/{name}'")
        overview.wait(f"!document.querySelector('section[data-page={name or 'overview'}]').hidden")
        overview.wait({"": "document.querySelector('#destinations tr')", "messages": "document.querySelector('#found tr')",
                       "events": "document.querySelector('#event-note').textContent", "cluster": "document.querySelector('#nodes tr')"}[name])
        assert overview.js("document.documentElement.scrollWidth") <= width, name
        shot(overview, f"{name or 'overview'}-{width}{'-dark' if dark else ''}")
    background = overview.js("getComputedStyle(document.documentElement).backgroundColor")
    assert (sum(json.loads(background.replace("rgb(", "[").replace(")", "]"))) < 200) == dark


def test_sources_and_configuration(overview, shared):
    """Shows the sources of outgoing mail. The page can reload the configuration, by keyboard, and shows what has changed."""
    overview.js("location.hash = '#/cluster'")
    overview.wait("document.querySelector('#nodes [data-dest=reload]')")
    text = overview.text("#nodes")
    assert "news.example.com" in text and "usable" in text and "is in effect" in text
    shared.write_config({"queue": {"retry": ["1h"], "lifetime": "3d", "commit_in_flight": 5}})
    overview.js("document.querySelector('#nodes [data-dest=reload]').focus()")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer[open] input[name=reason]')")
    overview.js("document.querySelector('#drawer input[name=reason]').focus()")
    overview.type("shorter")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer ul li')")
    assert "queue.lifetime: 5d → 3d" in overview.text("#drawer")
    shot(overview, "reload")
    overview.js("document.querySelector('#drawer-close').click()")
    overview.wait("[...document.querySelectorAll('#audit td')].some(e => e.textContent == 'shorter')")
    shot(overview, "cluster")
    shared.write_config()
    shared.api.post("/api/v1/config", {})


def test_a_next_hop_is_a_destination(overview, shared):
    """Mail of several domains waits for one host that a route names: it has an age, and its messages are found."""
    row = f"document.querySelector('#destinations [data-dest=\"{CLOSED}\"]').closest('tr')"
    overview.js("import('./base.js').then(base => { base.state.ages = 0; })")
    overview.wait(f"{row}.innerText.includes('under 5 min')")
    overview.js(f"{row}.querySelector('button').focus()")
    overview.key("Enter", "\r")
    overview.wait("document.querySelector('#drawer[open] a')")
    overview.js("document.querySelector('#drawer a').click()")
    overview.wait("document.querySelectorAll('#found tbody tr').length === 3")
    assert "u0@a.client.example" in overview.text("#found")
    shot(overview, "next-hop")
    by = shared.api.get("/api/v1/shape?by=destination")["destinations"]
    assert {d["destination"]: d["total"] for d in by}[CLOSED] == 3
    assert "client.example" in {d["destination"] for d in shared.api.get("/api/v1/shape")["destinations"]}
    assert Admin(WEB, token=TOKEN).request("GET", "/api/v1/shape?by=age")[0] == 400


def test_delivered_mail_is_found(overview, shared, busy):
    """By its recipient, with what became of it."""
    wait_until(lambda: shared.api.get("/api/v1/history?recipient=u0@bigmail.example")["messages"][0]["state"] == "delivered", 60, "delivered")
    overview.js("location.hash = '#/messages?recipient=u0%40bigmail.example'")
    overview.wait("document.querySelector('#filter').elements.recipient.value === 'u0@bigmail.example' && document.querySelector('#found tbody tr')")
    text = overview.text("#found")
    assert busy["bigmail.example"][0] in text and "delivered" in text and "Delete all" not in text
    overview.js("location.hash += '&domain=bigmail.example'")  # this searches the queue first
    overview.wait("document.querySelector('#found h3')")
    text = overview.text("#found")
    assert busy["bigmail.example"][0] in text and "delivered" in text and "No message in the queue matches" in text
    shot(overview, "gone")


def test_slash_replaces_the_old_search(overview):
    overview.js("document.querySelector('#q').value = 'what was looked for before'")
    overview.js("document.activeElement.blur()")
    overview.key("/")
    overview.type("new.example")
    assert overview.js("document.querySelector('#q').value") == "new.example"


def test_figures_of_thousands_fit_the_chart(overview):
    bars, labels, spare = overview.js("""Promise.all([import('./base.js'), import('./overview.js')]).then(([base, page]) => {
        base.state.flow.out[0] = [12345, 23456, 2, 1, 0];
        page.drawChart();
        const {data, scales: {y}, ctx} = Chart.getChart('chart'), labels = y.ticks.map(t => t.label);
        return [data.datasets.map(d => d.data[0]), labels, y.right - Math.max(...labels.map(text => ctx.measureText(text).width))];
    })""")
    assert bars == [12345, -23456, -2, -1] and labels.count("20,000") == 2 and spare >= 0, labels


# Answers as a member of a cluster gives them, whose neighbour is dead.
WITH_A_DEAD_NEIGHBOUR = """
    window.whole = window.fetch;
    window.fetch = async (url, options) => {
        const reply = answer => new Response(JSON.stringify(answer), {headers: {'Content-Type': 'application/json'}});
        if (url.startsWith('/api/v2/')) {
            const answer = await (await whole(url, options)).json();
            return reply({...answer, missing_nodes: ['gone-2'], health: {state: 'degraded', reason: 'no answer from gone-2'}});
        }
        const path = url.split('?')[0];
        if (path !== '/api/v1/status' && path !== '/api/v1/cluster') return whole(url, options);
        const status = await (await whole('/api/v1/status', options)).json();
        const replicas = [{name: status.node, state: 'current'}, {name: 'gone-2', state: 'silent'}];
        const shards = [...Array(30).keys()].map(shard => ({shard, leader: status.node, messages: 0, life: 'open', moving: false,
            wanted: shard === 7 ? 2 : 1, current: 1, replicas: replicas.slice(0, shard === 7 ? 2 : 1)}));
        return reply(path === '/api/v1/status' ? {...status, cluster: true}
            : {node: status.node, members: [{name: status.node}, {name: 'gone-2'}], pending: [{name: 'new-3'}], shards});
    };
    import('./app.js').then(app => app.start());
"""


def test_a_dead_node_stays_in_the_table(overview):
    overview.js(WITH_A_DEAD_NEIGHBOUR)
    overview.wait("document.querySelector('#strip').innerText.includes('no answer from gone-2')")
    assert "Good" not in overview.text("#strip") and "gone-2" in overview.text("#trouble")
    overview.js("location.hash = '#/cluster'")
    overview.wait("document.querySelectorAll('#nodes table')[0].querySelectorAll('tbody tr').length === 3")
    text = overview.text("#nodes")
    assert "no answer" in text and "postrider member add new-3" in text
    assert "30 shards: 1 with too few copies" in text and "gone-2: silent" in text and "shard 7" in text and "shard 8" not in text
    shot(overview, "dead-neighbour")
    overview.go("about:blank")


def test_nothing_from_elsewhere_and_no_complaints(page):
    assert {u.split("/")[2] for u in page.asked if not u.startswith("about:")} == {WEB}
    assert page.said == []
    files = {"/" + u.split("#")[0].split("/", 3)[3] for u in page.asked if u.startswith("http") and "/api/" not in u}
    assert {"/", "/app.js", "/app.css"} < files
    size = sum(len(Admin(WEB, token=TOKEN).request("GET", p)[1]) for p in files - {"/deliverability/chart.min.js"})
    assert size < 180_000  # our own files, even before compression


def test_a_dead_scheduler_is_not_good(overview, shared):
    overview.wait("document.querySelector('#strip').innerText.includes('Good')")
    shared.processes["scheduler"].kill()
    overview.wait("document.querySelector('#strip').innerText.includes('No answer')")
    assert "Good" not in overview.text("#strip") and "retries automatically" in overview.text("#trouble")
    shot(overview, "silent")
    shared.processes["scheduler"].start()
    shared.wait_ready()
    overview.wait("document.querySelector('#trouble').hidden && !document.querySelector('#strip').innerText.includes('No answer')")
    overview.said.clear()  # the browser's own lines about it


def test_token_is_asked_for(page, shared, busy):
    shared.write_config({"admin": {"tokens": [{"name": "ann", "role": "viewer", "token": "a" * 24}]}})
    shared.processes["scheduler"].signal(1)
    wait_until(lambda: Admin(WEB, token=TOKEN).request("GET", "/api/v1/status")[0] == 401, 30, "the token is gone")
    page.go("about:blank")
    page.go(f"http://{WEB}/")
    page.wait("document.querySelector('#drawer[open] input[name=token]')")
    page.js("document.querySelector('#drawer input[name=token]').focus()")
    page.type("a" * 24)
    page.key("Enter", "\r")
    page.wait("document.querySelectorAll('#destinations tbody tr').length >= 3")
    shared.write_config()
    shared.processes["scheduler"].signal(1)
    wait_until(lambda: Admin(WEB, token=TOKEN).request("GET", "/api/v1/status")[0] == 200, 30, "the token is back")
