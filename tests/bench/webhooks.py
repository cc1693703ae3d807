#!/usr/bin/python3
"""Does a dead webhook delay the others? One scheduler, 10,000 tenants with a webhook each, and a receiver on loopback.

In each round every tenant gets one event. Half of the webhooks then stop answering at the same moment, and keep their
connections open. Exit 1 if an event is lost or reaches another tenant. POSTRIDER_BIN: the programs to measure."""

import argparse
import asyncio
import glob
import json
import os
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness.box import Box  # noqa: E402
from harness.customers import Customers  # noqa: E402
from harness.wait import wait_until  # noqa: E402

CONFIG = {
    "log": {"level": "warn"},
    "events": {"enabled": True},
    "suppression": {"enabled": True},
    "customers": {"webhooks": {"allowed_networks": ["127.0.0.1/32"], "retry_max": "10s"}},
}
CALLS_A_SECOND = 10


class Receiver:
    """The path of a webhook's URL is its tenant."""

    def __init__(self):
        self.dead, self.arrived, self.misdirected = set(), {}, 0
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.socket.getsockname()[1]}/"
        threading.Thread(target=lambda: asyncio.run(self.listen()), daemon=True).start()

    async def listen(self):
        await (await asyncio.start_server(self.serve, sock=self.socket, backlog=2048)).serve_forever()

    async def serve(self, reader, writer):
        try:
            while True:
                head = await reader.readuntil(b"\r\n\r\n")
                tenant = head.split(b" ")[1][1:].decode()
                body = await reader.readexactly(int(head.lower().split(b"content-length: ")[1].split(b"\r")[0]))
                if tenant in self.dead:
                    await reader.read()
                    return
                for event in json.loads(body)["events"]:
                    self.misdirected += event["tenant"] != tenant
                    self.arrived.setdefault((tenant, event["recipient"]), time.monotonic())
                writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
        except (asyncio.IncompleteReadError, OSError):
            pass
        finally:
            writer.close()


class Trial:
    def __init__(self, box, n, rate):
        self.box, self.api, self.receiver, self.rate = box, Customers(box), Receiver(), rate
        self.tenants, self.sent = [f"t{i}" for i in range(n)], {}

    def add(self, tenant):
        self.api.add_tenant(tenant, credentials=[], webhooks=[{"url": self.receiver.url + tenant}])

    def processor_s(self):
        for path in glob.glob(f"/proc/{self.box.processes['scheduler'].pid}/task/*/stat"):
            with open(path, encoding="ascii") as f:
                fields = f.read().split()
            if fields[1] == "(webhooks)":
                return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")
        return 0

    def round(self, title):
        """An entry on the suppression list is the cheapest event. The delay counts from before the call that makes
        it."""
        address, start, processor_s = f"{len(self.sent)}@dest.example", time.monotonic(), self.processor_s()
        step = max(1, self.rate // CALLS_A_SECOND)
        for i in range(0, len(self.tenants), step):
            time.sleep(max(0, start + i / self.rate - time.monotonic()))
            some = self.tenants[i : i + step]
            self.sent |= {(tenant, address): time.monotonic() for tenant in some}
            self.api.do(
                "POST",
                "suppressions",
                {"action": "add", "addresses": [{"address": address, "tenant": t} for t in some]},
            )
        alive = [(tenant, address) for tenant in self.tenants if tenant not in self.receiver.dead]
        self.wait_for(alive)
        delays = sorted(self.receiver.arrived[key] - self.sent[key] for key in alive)
        print(
            f"{title:<28} delay: median {delays[len(delays) // 2]:.2f} s, 99 % "
            f"{delays[len(delays) * 99 // 100]:.2f} s, "
            f"longest {delays[-1]:.2f} s; {self.processor_s() - processor_s:.1f} s of processor in "
            f"{time.monotonic() - start:.0f} s; "
            f"scheduler's memory {self.box.processes['scheduler'].memory('VmRSS') >> 20} MiB",
            flush=True,
        )

    def wait_for(self, keys):
        wait_until(lambda: all(key in self.receiver.arrived for key in keys), 300, "all events", poll=0.2)

    def run(self):
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(self.add, self.tenants))
        self.round("all answer")
        self.receiver.dead.update(self.tenants[::2])
        self.round("half have just begun to hang")
        self.round("half hang")
        self.box.restart("scheduler", kill=True)
        self.round("half hang, after kill -9")
        self.receiver.dead.clear()
        start = time.monotonic()
        self.wait_for(self.sent)
        print(f"all {len(self.sent)} events have arrived {time.monotonic() - start:.0f} s after the repair; "
              f"{self.receiver.misdirected} went to another tenant")
        return self.receiver.misdirected > 0


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--webhooks", type=int, default=10000)
    parser.add_argument("--rate", type=int, default=500, help="events a second")
    args = parser.parse_args()
    box = Box("webhooks", CONFIG)
    try:
        box.start(["scheduler"])
        return Trial(box, args.webhooks, args.rate).run()
    finally:
        box.close()


if __name__ == "__main__":
    sys.exit(main())
