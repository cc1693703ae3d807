"""One rate for all destinations of an entry of limits, whatever their tenants and shards."""

from harness.box import SIGHUP, Box
from harness.cli import Cli
from harness.wait import stays, wait_until


def limited(rate):
    return {
        "routes": [{"domain": "transport:slow", "via": "mx", "senders": ["slow.example"]}],
        "limits": [{"destination": "transport:slow", "total_rate": rate}],
    }


def test_destinations_of_a_transport_share_it():
    box = Box("total_rate")
    try:
        box.start(config=limited("1/h"))
        for i in range(4):
            box.dns.mx(f"d{i}.example", (10, f"mx.d{i}.example", box.sink.host))
            box.submit(f"a@d{i}.example", f"X-Tenant: t{i}\r\n\r\nx\r\n".encode(), sender="s@slow.example")
        box.submit("bystander@d3.example")
        box.sink.one("bystander@d3.example")
        wait_until(
            lambda: Cli(box).ok("dest", "list", "-o", "json").count("shares 1/h with others") >= 3,
            30,
            "the reason",
            0.5,
        )
        stays(lambda: len(box.sink.all()) <= 2, 1, "the others wait")
        box.write_config(limited("100/s"))
        box.processes["scheduler"].signal(SIGHUP)
        box.queue_empty()
        assert len(box.sink.all()) == 5
    finally:
        box.close()
