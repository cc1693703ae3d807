"""A sender with two cold addresses and a relay has all mail out on its day, and ends without the relay.
With -s, pytest prints each day's shares."""

import collections
import contextlib
import socketserver
import threading
import time

import pytest
from harness import clock
from harness.box import MX, Box
from harness.init_settings import UNSIGNED
from harness.inject import Api, new_token
from harness.ports import free_port
from harness.wait import wait_until

ADDRESSES, RELAY = ("127.0.9.1", "127.0.9.2"), "127.0.0.3"
PER_REQUEST = 2000
DOMAINS = ["large.example"] * 5 + ["medium.example"] * 3 + ["small.example", "tiny.example"]
# The first days of the shipped calendar.
STANDARD = [50, 75, 110, 170, 250, 380, 570, 850, 1300, 1900, 2900, 4300, 6500, 9700]


class Session(socketserver.BaseRequestHandler):
    """Notes only who sent to whom, because harness.sink would take more processor time than the daemons."""

    def handle(self):
        sender = RELAY if self.server.server_address[0] == RELAY else self.client_address[0]
        pending, in_content, recipient = b"", False, None
        self.request.sendall(b"220 sink.example\r\n")
        while data := self.request.recv(65536):
            pending, replies = pending + data, []
            while (end := b"\r\n.\r\n" if in_content else b"\r\n") in pending:
                text, _, pending = pending.partition(end)
                if in_content:
                    self.server.taken.append((sender, recipient))
                elif text.startswith(b"RCPT"):
                    recipient = text[text.index(b"<") + 1 : text.index(b">")].decode()
                in_content = text == b"DATA"
                special = {b"EHLO": b"250-sink.example\r\n250 PIPELINING", b"DATA": b"354 go", b"QUIT": b"221 bye"}
                replies.append(special.get(text[:4], b"250 ok") + b"\r\n")
            self.request.sendall(b"".join(replies))


class Receiver(socketserver.ThreadingTCPServer):
    daemon_threads = allow_reuse_address = True
    request_queue_size = 256


@pytest.fixture
def sender():
    """A box that is not started, and the list of what the receivers and the relay have taken."""
    with contextlib.ExitStack() as stack:
        b, taken = Box("relay-month", UNSIGNED, sink=False), []
        for host in (MX, RELAY):
            server = stack.enter_context(Receiver((host, b.smtp_port), Session))
            server.taken = taken
            threading.Thread(target=server.serve_forever, daemon=True).start()
            stack.callback(server.shutdown)
        stack.callback(b.close)
        for domain in set(DOMAINS):
            b.dns.mx(domain, (10, f"mx.{domain}", MX))
        yield b, taken


def start(b, daily, calendar):
    api = Api(free_port(), new_token(b, "news"))
    warmup = {"start": str(clock.today()), **({} if calendar is STANDARD else {"days": calendar})}
    sources = [{"name": f"out{i}", "ipv4": address, "warmup": warmup} for i, address in enumerate(ADDRESSES)]
    hosted = {"name": "hosted", "via": f"[{RELAY}]:{b.smtp_port}", "daily_cap": daily + max(daily // 4, 30)}
    b.start(
        config={
            "log": {"level": "warn"},
            "ingress": {"http": {"address": f"127.0.0.1:{api.port}", "tokens": f"{b.dir}/tokens"}},
            "providers": [{"name": name, "domains": [f"{name}.example"]} for name in ("large", "medium")],
            "sources": [*sources, hosted],
            "pools": [{"name": "default", "sources": ["out0", "out1", "hosted:0"]}],
        }
    )
    return api


@pytest.mark.deadline(3600)
@pytest.mark.parametrize(
    ("daily", "days", "calendar"),
    [
        pytest.param(100, 10, [8, 12, 18, 27, 40, 60, 90, 135], id="small"),
        pytest.param(20000, 30, STANDARD, id="full", marks=pytest.mark.soak),
    ],
)
def test_the_relays_share_shrinks_to_nothing(sender, daily, days, calendar):
    b, taken = sender
    api, relayed = start(b, daily, calendar), []
    readers = sorted(f"r{i}@{DOMAINS[i % len(DOMAINS)]}" for i in range(daily))
    lines = [f'{{"to":"{reader}"}}'.encode() for reader in readers]
    for day in range(days):
        date = clock.today()
        head = {"from": "news@src.example", "subject": f"Day {day}", "text": "x", "class": "bulk"}
        for first in range(0, daily, PER_REQUEST):
            status, answer, _ = api.stream([head, *lines[first : first + PER_REQUEST]])
            assert status == 200 and "warning" not in answer, str(answer)[-500:]
        wait_until(lambda: len(taken) >= daily, 60 + daily / 100, lambda: f"all mail, not {len(taken)}")
        b.queue_empty()
        assert sorted(reader for _, reader in taken) == readers and clock.today() == date
        direct = collections.Counter(
            (source, reader.partition("@")[2].replace("tiny", "small")) for source, reader in taken if source != RELAY
        )
        assert day >= len(calendar) or max(direct.values()) <= calendar[day], direct
        relayed.append(daily - direct.total())
        print(f"day {day + 1}: {direct.total()} direct, {relayed[-1]} through the relay", flush=True)
        taken.clear()
        # The budgets are stored, the night passes in one step, and the daemons reconnect.
        clock.advance(12, step=1)
        clock.advance(clock.DAY - time.time() % clock.DAY + 9 * 3600, step=clock.DAY)
        clock.advance(12, step=1)
        b.wait_ready()
    assert relayed[0] > daily / 2 and not any(relayed[-days // 4 :]), relayed
