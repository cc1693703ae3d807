"""config check names what has no effect among rules for replies, providers, tenants and sources, and is silent about their right neighbours."""
import pytest

from harness.config_files import check, folder  # noqa: F401

SOURCES = "sources: [{name: a, ipv4: 127.0.0.1%s}, {name: b, ipv4: 127.0.0.2}]\npools: [{name: default, sources: [a, b]%s}]\n"
RELAY = "routes: [{domain: '*', via: '[r.example]'}]\n"


def rule(name="r", match="x", sample="450 x", rest="about: site, then: wait"):
    return f"{{name: '{name}', match: '{match}', sample: '{sample}', {rest}}}"


def rules(*all_):
    return f"replies: [{', '.join(all_)}]\n"


MOVE = rules(rule(rest="about: source, then: other_source"))
GENERAL, SPECIAL = rule(), rule("s", "xy", "450 xy")
WIDE, NARROW = "{name: g, domains: ['mx:.g.example']}", "{name: h, domains: ['mx:.l.g.example']}"
BIG, SMALL = "{name: g, networks: [192.0.2.0/24]}", "{name: h, networks: [192.0.2.0/25]}"
PER_SOURCE = "limits: [{destination: '*', rate_per_source: 1/s}]\n"

# What is said, the wrong configuration, and its right neighbour.
CASES = [
    ("no pool has a second source", MOVE, MOVE + SOURCES % ("", "")),
    ("the name of a rule", rules(rule("a b")), rules(rule("a-b"))),
    ("the group domain", rules(rule(match="(?<domain>x)")), rules(rule(match="(?<domain>x)", rest="about: dkim, then: wait"))),
    ("refusals only", rules(rule(sample="250 x")), rules(rule(sample="550 x"))),
    ("the rule r comes first", rules(GENERAL, SPECIAL), rules(SPECIAL, GENERAL)),
    ("the provider g comes first", f"providers: [{WIDE}, {NARROW}]", f"providers: [{NARROW}, {WIDE}]"),
    ("the provider g comes first", f"providers: [{BIG}, {SMALL}]", f"providers: [{SMALL}, {BIG}]"),
    ("one name", "providers: [{name: g, domains: [a.example]}, {name: G, domains: [b.example]}]", ""),
    ("nothing belongs to", "providers: [{name: g, domains: []}]", f"providers: [{BIG}]"),
    ("part of the provider google", "provider_file: shipped\nlimits: [{destination: 'mx:smtp.google.com', connections: 2}]", "provider_file: shipped\n" + RELAY),
    ("judge the smarthost", "ingress: {sender_faults: {spf: refuse}}\n" + RELAY, "ingress: {sender_faults: {header: refuse}}\n" + RELAY),
    ("no sources", PER_SOURCE, PER_SOURCE + SOURCES % ("", "")),
    ("when_blocked_classes is empty", "delivery: {when_blocked: ['[r.example]'], when_blocked_classes: []}", "delivery: {when_blocked: ['[r.example]']}"),
    ("sets no limit", "tenants: [{name: shop}]", "tenants: [{name: shop}, {name: '*', connections: 2}]"),
    ("a star", "tenants: [{name: 'shop*', connections: 2}]", ""),
    ("a star", "queue: {lifetimes: [{tenant: '*', lifetime: 1h}]}", "queue: {lifetimes: [{tenant: shop, lifetime: 1h}]}"),
    ("a star", SOURCES % ("", ", tenants: ['*']"), SOURCES % ("", ", tenants: [shop]")),
    ("days is the calendar", SOURCES % (", warmup: {start: 2027-01-04, days: [1], calendar: careful}", ""), SOURCES % (", warmup: {start: 2027-01-04, days: [1]}", "")),
]


@pytest.mark.parametrize("said, wrong, right", CASES, ids=[c[0] for c in CASES])
def test_no_effect(folder, said, wrong, right):  # noqa: F811
    (severity, line, message), = check(folder, wrong + "\n")
    assert severity == "warning" and line > 2 and said in message
    assert check(folder, right + "\n") == []
