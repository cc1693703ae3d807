"""A process is stopped while it works: everything that has begun is completed, and everything else is free for other processes."""
import threading

from harness.sink import Hold
from harness.smtp import Closed, Smtp, mail
from harness.wait import wait_until


class Client(threading.Thread):
    """Sends one message after the other until the server says goodbye, and records at which command. That must not happen after an
    accepted MAIL."""

    def __init__(self, box, number):
        super().__init__(daemon=True)
        self.box, self.number, self.accepted, self.wrong = box, number, [], None

    def run(self):
        stage = None
        try:
            with Smtp(self.box.address, timeout=60) as c:
                while True:
                    stage, to = None, f"u{self.number}.{len(self.accepted)}@dest.example"
                    if c.cmd(f"MAIL FROM:<s{self.number}@src.example>") != 250:
                        return
                    stage = "begun"
                    c.expect(f"RCPT TO:<{to}>", 250)
                    reply = c.data(mail())
                    assert reply == 250, reply
                    self.accepted.append(to)
        except (Closed, OSError, AssertionError) as e:
            self.wrong = e if stage == "begun" else None


def test_ingress_under_load(box):
    box.start()
    clients = [Client(box, i) for i in range(16)]
    for c in clients:
        c.start()
    wait_until(lambda: all(len(c.accepted) >= 3 for c in clients), 60, "all are sending")
    box.processes["ingress"].popen.terminate()
    for c in clients:
        c.join(60)
        assert not c.is_alive() and c.wrong is None, c.wrong
    assert box.processes["ingress"].popen.wait(60) == 0
    sent = {to for c in clients for to in c.accepted}
    wait_until(lambda: sent <= {r for t in box.sink.all() for r in t.rcpts}, 60, "all that was accepted has arrived")


def test_deliverer_gives_back(box):
    """Jobs that it has not begun return to the queue at once, while it finishes the others."""
    go_on = threading.Event()
    for domain, stage in (("begun.example", "eod"), ("silent.example", "connect")):
        sink = box.new_sink(host=box.host(), rules={stage: Hold(go_on)})
        box.dns.mx(domain, (10, f"mx.{domain}", sink.host))
    box.start()

    def states():
        return sorted((m["state"], m["recipients"][0]["address"].split("@")[1]) for m in box.messages())

    box.submit("one@begun.example")
    wait_until(lambda: any(c.upper().startswith(("DATA", "BDAT")) for s in box.sinks[-2].sessions for c in s.commands), 30, "it has begun")
    for i in range(4):
        box.submit(f"u{i}@silent.example")
    wait_until(lambda: len([s for s in states() if s[0] == "inflight"]) >= 3, 30, lambda: f"handed out: {states()}")
    deliverer = box.processes["deliverer"]
    deliverer.popen.terminate()
    wait_until(lambda: states() == [("inflight", "begun.example")] + [("ready", "silent.example")] * 4, 20, lambda: f"given back: {states()}")
    assert deliverer.running()
    go_on.set()
    assert deliverer.popen.wait(60) == 0
    deliverer.start()
    wait_until(lambda: not box.messages(), 60, "all delivered")
    arrived = sorted(r for sink in box.sinks for t in sink.all() for r in t.rcpts)
    assert arrived == ["one@begun.example"] + [f"u{i}@silent.example" for i in range(4)]
