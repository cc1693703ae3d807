#!/usr/bin/python3
"""Does anything cost more with 100,000 stored tenants than with ten? Each has a sending domain, a key and a credential.

Prints the cost of a change and of commands with ten tenants and with all, the rate of mail while new tenants are added
against turns in which none is, and the deliverer's memory while ever more tenants send. Exit 1 if a target is missed.
POSTRIDER_BIN: the programs to measure."""

import argparse
import contextlib
import glob
import http.client
import itertools
import json
import multiprocessing
import os
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

import dnslib  # noqa: E402

from harness.admin import TOKEN  # noqa: E402
from harness.cli import Cli  # noqa: E402
from harness.cluster import Cluster  # noqa: E402
from harness.customers import Customers  # noqa: E402
from harness.ports import free_port  # noqa: E402
from harness.smtp import mail  # noqa: E402
from harness.wait import wait_until  # noqa: E402
from rig import build, read  # noqa: E402

ZONE, FEW, CLIENTS, SESSIONS, SIZE, NEW_A_SECOND, MIB = "customer.example", 10, 12, 50, 10000, 10, 1 << 20


def serve_names(sock, records):
    """Gives every domain the records of the first, as they have the same key. The harness' server is too slow."""
    answers = {}
    for r in records:
        strings = [r["value"][i : i + 255] for i in range(0, len(r["value"]), 255)]
        if r["type"] == "TXT":
            data = b"".join(bytes([len(s)]) + s.encode() for s in strings)
        else:
            preference, host = r["value"].split()
            labels = host.rstrip(".").encode().split(b".")
            data = struct.pack("!H", int(preference)) + b"".join(bytes([len(x)]) + x for x in labels) + b"\0"
        kind = getattr(dnslib.QTYPE, r["type"])
        answers[r["name"].split(".")[0].encode(), kind] = struct.pack("!HHHIH", 0xC00C, kind, 1, 60, len(data)) + data
    while True:
        query, peer = sock.recvfrom(1500)
        end = query.index(b"\0", 12) + 5
        answer = answers.get((query[13 : 13 + query[12]].lower(), int.from_bytes(query[end - 4 : end - 2], "big")), b"")
        sock.sendto(query[:2] + struct.pack("!HHHHH", 0x8180, 1, bool(answer), 0, 0) + query[12:end] + answer, peer)


class Rig:
    def __init__(self, cluster, options, status):
        self.c, self.options, self.status = cluster, options, status
        self.load = build(cluster.dir, "bench_load")
        self.key = subprocess.run(["openssl", "genrsa", "2048"], check=True, capture_output=True, text=True).stdout
        self.local = threading.local()
        self.extra = itertools.count()
        self.sent = 0

    def call(self, method, path, body=None):
        if not hasattr(self.local, "http") or time.monotonic() - self.local.used > 2:
            self.local.http = http.client.HTTPConnection(self.c.listed[0]["admin"], timeout=60)
        text = None if body is None else json.dumps(body).encode()
        headers = {"Content-Type": "application/json", "Authorization": "Bearer " + TOKEN}
        self.local.http.request(method, "/api/v1/" + path, text, headers)
        response = self.local.http.getresponse()
        answer = response.read()
        self.local.used = time.monotonic()
        assert response.status // 100 == 2, (method, path, answer)
        return answer

    def tenant(self, name, make_key=False):
        key = {} if make_key else {"selector": "s1", "private_key": self.key}
        return {"name": name, "connections": 0, "domains": [{"name": f"{name}.{ZONE}", **key}], "credentials": [{}]}

    def add(self, number):
        self.call("POST", "tenants", self.tenant(f"t{number}"))

    def add_extra(self, make_key=False):
        self.call("POST", "tenants", self.tenant(f"new{next(self.extra)}", make_key))

    def verify(self, number):
        answer = json.loads(self.call("POST", f"domains/t{number}.{ZONE}/verify", {}))
        assert answer["state"] == "verified", answer

    def processor_s(self):
        paths = (path for p in self.c.processes.values() for path in glob.glob(f"/proc/{p.pid}/task/*/schedstat"))
        return sum(int(read(path).split()[0]) for path in paths) / 1e9

    def cost(self, act, times):
        """The median time, and the processor time of all daemons, in ms."""
        took, before = [], self.processor_s()
        for i in range(times):
            began = time.monotonic()
            act(i)
            took.append(time.monotonic() - began)
        return 1000 * statistics.median(took), 1000 * (self.processor_s() - before) / times

    def costs(self):
        def add_and_delete(_):
            name = f"brief{time.monotonic_ns()}"
            self.call("POST", "tenants", self.tenant(name))
            self.call("DELETE", f"tenants/{name}?cascade=true")

        rates = itertools.count(10**6)
        costs = {
            "change a tenant": self.cost(lambda _: self.call("PATCH", "tenants/t1", {"rate": f"{next(rates)}/h"}), 200),
            "add and delete a customer": self.cost(add_and_delete, 100),
            "list ten tenants": self.cost(lambda _: self.call("GET", "tenants?limit=10"), 200),
            "postrider status": self.cost(lambda _: Cli(self.c).run("status").check_returncode(), 9),
        }
        self.call("PATCH", "tenants/t1", {"rate": None})
        return costs

    def delivered(self):
        with open(self.status, "rb") as f:
            return struct.unpack("Q", f.read(8))[0]

    def mail(self, messages, tenants, first=0):
        """Messages a second, until the sink has all."""
        env = {**os.environ, "BENCH_SENDER": ZONE, "BENCH_TENANTS": str(tenants), "BENCH_FIRST": str(first)}
        numbers = map(str, (self.c.listen_port, SESSIONS, messages, SIZE, 1, 0, 0))
        began = time.monotonic()
        load = subprocess.run(
            [self.load, "127.0.0.1", *numbers, "dest.example"], check=True, capture_output=True, env=env
        )
        assert json.loads(load.stdout)["accepted"] == messages, load.stdout
        self.sent += messages
        wait_until(lambda: self.delivered() >= self.sent, 300, "all mail has arrived", poll=0.01)
        return messages / (time.monotonic() - began)

    @contextlib.contextmanager
    def adding(self, added):
        """Appends the number of tenants that were really added in a second."""
        done, began = threading.Event(), time.monotonic()

        def pace(pool):
            calls = []
            while not done.wait(max(0, began + (len(calls) + 0.5) / NEW_A_SECOND - time.monotonic())):
                calls.append(pool.submit(self.add_extra, self.options.make_keys))
            added.append(sum(call.done() for call in calls) / (time.monotonic() - began))
            for call in calls:
                call.result()

        with ThreadPoolExecutor(CLIENTS) as pool:
            pacing = pool.submit(pace, pool)
            try:
                yield
            finally:
                done.set()
                pacing.result()


def in_parallel(what, act, numbers):
    began = time.monotonic()
    with ThreadPoolExecutor(CLIENTS) as pool:
        for part in [pool.submit(lambda k=k: [act(n) for n in numbers[k::CLIENTS]]) for k in range(CLIENTS)]:
            part.result()
    took = time.monotonic() - began
    print(f"{what}: {len(numbers):,} in {took:.0f} s, {len(numbers) / took:.0f} a second", flush=True)


def compare_costs(few, many, tenants):
    print(f"\n{'ms (processor ms of the daemons)':34}{FEW:>12,} tenants{tenants:>12,} tenants")
    for name in few:
        print(f"{name:34}" + "".join(f"{c[name][0]:11.2f} ({c[name][1]:6.2f})" for c in (few, many)))
    change = max(many[name][0] / few[name][0] for name in ("change a tenant", "add and delete a customer"))
    return {
        "a change takes at most 1.5 times as long": change <= 1.5,
        "status takes under 0.1 s": many["postrider status"][0] < 100,
    }


def compare_rates(rig, senders):
    """The turns are in the order none, adding, adding, none, so that a drift concerns both alike."""
    rates, costs, added = {False: [], True: []}, {False: [], True: []}, []
    rig.mail(rig.options.messages, senders)
    for adds in itertools.islice(itertools.cycle((False, True, True, False)), 2 * rig.options.turns):
        before = rig.processor_s()
        with rig.adding(added) if adds else contextlib.nullcontext():
            rates[adds].append(rig.mail(rig.options.messages, senders))
        costs[adds].append(1000 * (rig.processor_s() - before) / rig.options.messages)
    keys = "keys made by the cluster" if rig.options.make_keys else "imported keys"
    print(f"\nsigned messages a second, from {senders:,} tenants")
    for adds, name in ((False, "none added"), (True, f"{statistics.mean(added):.1f} added a second, {keys}")):
        print(f"  {name}: median {statistics.median(rates[adds]):.0f} of", *(f"{r:.0f}" for r in rates[adds]))
        print(f"    processor ms of the daemons for a message: {statistics.median(costs[adds]):.3f}")
    ratio = statistics.median(rates[True]) / statistics.median(rates[False])
    print(f"  ratio {ratio:.3f}", flush=True)
    return {"the rate of mail is within 5 %": ratio >= 0.95}


def watch_changes(rig):
    """Deletes domains whose mail the ingress has just accepted. It spoils the first tenants, so it comes last."""
    c, took = rig.c, []

    def send(number):
        sender = f"s@t{number}.{ZONE}"
        with contextlib.suppress(AssertionError):
            return c.submit("u@dest.example", mail(sender=sender, extra=f"X-Tenant: t{number}\r\n"), sender)

    def is_gone(number):
        shown = (c.admin(name).status_of(f"/api/v1/domains/t{number}.{ZONE}") for name in c.nodes)
        return all(status == 404 for status in shown) and not any(send(number) for _ in range(4))

    for number in range(5):
        assert all(send(number) for _ in range(4))
        began = time.monotonic()
        rig.call("DELETE", f"domains/t{number}.{ZONE}")
        wait_until(lambda number=number: is_gone(number), 30, "the domain is gone", poll=0.02)
        took.append(time.monotonic() - began)
    print(f"\na deleted domain is gone from all schedulers and the ingress after at most {max(took):.2f} s", flush=True)
    return {"a change holds everywhere within 2 s": max(took) < 2}


def watch_memory(rig, senders):
    print("\ntenants that have sent   deliverer MiB (cache)   ingress MiB (cache)")
    step, sizes = senders // 4, []
    for first in range(0, 4 * step, step):
        rig.mail(step, senders, first)
        row = f"{first + step:22,}"
        for role in ("deliverer", "ingress"):
            cache = rig.c.admin(role).metrics().sum("postrider_customer_cache_bytes")
            row += f"{rig.c.processes[role].memory('VmRSS') / MIB:15.1f} ({cache / MIB:5.1f})"
        sizes.append(rig.c.processes["deliverer"].memory("VmRSS"))
        print(row, flush=True)
    return {"the deliverer grows by under 10 % in the last quarter": sizes[-1] < 1.1 * sizes[-2]}


def measure(rig, names):
    options, c = rig.options, rig.c
    first = Customers(c).do("POST", "tenants", rig.tenant("t0"))
    multiprocessing.Process(target=serve_names, args=(names, first["domains"][0]["records"]), daemon=True).start()
    for number in range(1, FEW):
        rig.add(number)
    for number in range(FEW):
        rig.verify(number)
    few = rig.costs()
    rig.mail(options.messages, FEW)
    rates = [rig.mail(options.messages, FEW)]
    print("All domains have the same imported RSA-2048 key.")
    verified = min(options.verified, options.tenants)
    in_parallel("tenants added", rig.add, range(FEW, options.tenants))
    in_parallel("domains verified", rig.verify, range(FEW, verified))
    targets = compare_costs(few, rig.costs(), options.tenants)
    print(
        "a customer whose key the cluster makes: {:.0f} ms ({:.0f})".format(*rig.cost(lambda _: rig.add_extra(True), 9))
    )
    rates.append(rig.mail(options.messages, FEW))
    print(f"signed messages a second from {FEW} tenants: {rates[0]:.0f} among {FEW}, {rates[1]:.0f} among all")
    targets |= compare_rates(rig, min(options.senders, verified))
    targets |= watch_memory(rig, verified)
    targets |= watch_changes(rig)
    memory, began = c.nodes["queue-1"].memory("VmRSS"), time.monotonic()
    c.restart("queue-1")
    print(f"\nscheduler: {memory / MIB:.0f} MiB; it stops, starts and is ready in {time.monotonic() - began:.1f} s")
    return targets


def run(options, directory, names):
    status, result, port = os.path.join(directory, "status"), os.path.join(directory, "result"), free_port()
    config = {
        "log": {"level": "warn"},
        "delivery": {"dns": {"servers": [f"127.0.0.1:{names.getsockname()[1]}"]}},
        "customers": {"domains": {"spf_include": "spf.test.example"}},
        "limits": [{"destination": "*", "connections": 50}],
        "routes": [{"domain": "*", "via": f"[127.0.0.1]:{port}"}],
    }
    with subprocess.Popen([build(directory, "bench_sink"), status, result, f"127.0.0.1:{port}"]) as sink:
        c = Cluster("customers", config, size=options.nodes)
        try:
            rig = Rig(c.start(), options, status)
            targets = measure(rig, names)
        finally:
            sink.terminate()
            c.close()
    signed = sum(listener["signed"] for listener in json.loads(read(result)))
    return {**targets, "every message is signed": signed >= rig.sent}


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--tenants", type=int, default=100000)
    parser.add_argument("--verified", type=int, default=30000, help="tenants that send while memory is watched")
    parser.add_argument("--senders", type=int, default=1000, help="tenants that send while the rate is measured")
    parser.add_argument("--messages", type=int, default=5000, help="in one turn")
    parser.add_argument("--turns", type=int, default=10, help="with new tenants, and as many without")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--make-keys", action="store_true", help="for the tenants that are added while mail flows")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as names:
        names.bind(("127.0.0.1", 0))
        targets = run(options, directory, names)
    print()
    for name, met in targets.items():
        print(f"{'met   ' if met else 'MISSED'} {name}")
    return 0 if all(targets.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
