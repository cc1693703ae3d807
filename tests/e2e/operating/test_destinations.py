"""What the command says of destinations: limits that apply before anything is sent, and where the mail of a domain waits."""
import socket
from contextlib import closing

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port

IDN = "münchen.example"


@pytest.fixture(scope="module")
def box(request):
    b = Box(request.module.__name__)
    dead = free_port()
    b.dns.zone("relay.xn--mnchen-3ya.example A 127.0.0.1")
    b.hop = f"[relay.xn--mnchen-3ya.example]:{dead}"
    b.start(config={"queue": {"retry": ["1h"]}, "limits": [{"destination": "idle.example", "connections": 7}],
                    "routes": [{"domain": "routed.example", "via": f"[Relay.{IDN}]:{dead}"}, {"domain": f".{IDN}", "via": f"relay.{IDN}:{dead}"}]})
    yield b
    b.close()


def test_limit_without_connections(box):
    """The limit of a destination that nothing was sent to is that of the configuration, not 0."""
    Cli(box).ok("dest", "suspend", "idle.example")
    row, = [line.split() for line in Cli(box).ok("dest", "list").splitlines() if line.startswith("idle.example")]
    assert "0/7" in row, row
    assert "connections 0 of 7" in " ".join(Cli(box).ok("dest", "show", "idle.example").split())


def test_where_the_mail_of_a_domain_waits(box):
    """A next hop may be written with U-labels, in the configuration and in a command."""
    box.submit("a@routed.example")
    r = Cli(box).run("dest", "show", "routed.example")
    assert r.returncode == 3 and f"postrider dest show '{box.hop}'" in r.stderr, r
    for name in (box.hop, box.hop.replace("xn--mnchen-3ya", "münchen")):
        assert box.hop in Cli(box).ok("dest", "show", name)
        assert [m["recipients"][0]["address"] for m in box.messages(destination=name)] == ["a@routed.example"], name


def test_names_of_what_was_changed(box):
    """-o name prints names after acts too."""
    cli = Cli(box)
    assert cli.ok("dest", "suspend", "a.example", "-o", "name") == "a.example\n"
    assert cli.ok("dest", "set", "a.example", "--connections", "2", "-o", "name") == "a.example\n"
    assert cli.ok("dest", "unset", "a.example", "-o", "name") == "a.example\n"
    assert cli.ok("dest", "resume", "a.example", "-o", "name") == "a.example\n"


def test_another_program_has_the_port(box):
    """The doctor is not content with a port that somebody else serves."""
    assert box.processes["ingress"].stop() == 0
    with closing(socket.create_server(("127.0.0.1", box.listen_port))):
        found = Cli(box).run("doctor").stdout
    assert "another program is using the port of main" in found, found
