#!/usr/bin/python3
"""policies.py BEFORE [NOW]: what does MTA-STS cost a mailing to 10,000 domains, few of which have a policy?

BEFORE and NOW are folders of programs: those of release 0.6.0, which looks for no policy by default, and the present
ones (POSTRIDER_BIN). They take turns. Each domain gets one signed message over TLS, with cold caches. Exit 1 if the
median rate of NOW is below 95 % of the other. Needs root, for a network namespace."""

import argparse
import contextlib
import json
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))

from harness import netns
from harness.box import Box, program
from harness.published import POLICY_PATH, Authority, Web
from harness.tls import server_context
from rig import Traffic, build, used_ms

WORLDS = {"shared": "d", "own": "t"}  # mail exchangers -> first letter of the domains in bench_names
TARGET = 0.95


def run(options):
    """One mailing, by the programs of POSTRIDER_BIN."""
    letter, tools = WORLDS[options.run], pathlib.Path(options.tools)
    numbers = range(0, options.domains, options.every)
    Box.has_init_settings = True
    with contextlib.ExitStack() as stack:
        stack.enter_context(contextlib.closing(netns.Network([])))
        box = stack.enter_context(contextlib.closing(Box("policies", sink=False)))
        authority = Authority(box.dir)
        web = stack.enter_context(contextlib.closing(Web(authority)))
        context = server_context(*authority.issue(*(f"mta-sts.{letter}{n}.example" for n in numbers)))
        web.context.sni_callback = lambda sock, *_: setattr(sock, "context", context)
        for n in numbers:
            text = "version: STSv1\r\nmode: enforce\r\nmx: *.example\r\nmax_age: 604800\r\n"
            web.pages[f"mta-sts.{letter}{n}.example", POLICY_PATH] = text
        pair = authority.issue("mx.example", *(f"m{n}.example" for n in numbers))
        (tools / "sink.pem").write_text("".join(pathlib.Path(path).read_text() for path in pair))
        os.environ["BENCH_TLS"] = str(tools / "sink.pem")
        names = stack.enter_context(subprocess.Popen([tools / "bench_names", "policies", str(options.every)]))
        stack.callback(names.terminate)
        traffic = Traffic(str(tools))
        traffic.argv[-1] = f"127.0.0.2:{box.smtp_port}"
        stack.enter_context(traffic)
        delivery = {"threads": 0, "dns": {"servers": ["127.0.0.1:53"], "ttl_min": "5s"}, "tls_ca_file": authority.file}
        box.start(config={"log": {"level": "info"}, "delivery": {**delivery, "mta_sts": {"port": web.port}}})
        traffic.deliver(box.listen_port, 100, size=options.size, domain="d1.example")
        before = used_ms(box.processes.values()).total()
        rate = traffic.deliver(
            box.listen_port, options.domains, size=options.size, domain=f"{letter}*{options.domains}.example"
        )
        time.sleep(1)
        ms = (used_ms(box.processes.values()).total() - before) / options.domains
        connections = box.admin("deliverer").metrics().sum("postrider_delivery_connects_total")
        print(json.dumps({"rate": rate, "ms": ms, "connections": connections, "fetches": len(web.requests)}))


def compare(options, world, tools):
    runs = {options.before: [], options.now: []}
    for turn in range(options.turns):
        for folder in list(runs)[:: -1 if turn % 2 else 1]:
            argv = [sys.executable, *sys.argv, "--run", world, "--tools", tools]
            said = subprocess.check_output(argv, env={**os.environ, "POSTRIDER_BIN": os.path.abspath(folder)})
            runs[folder].append(json.loads(said))
    before, now = ({key: statistics.median(r[key] for r in rs) for key in rs[0]} for rs in runs.values())
    for name, r in (("before", before), ("now", now)):
        print(f"{world:10} {name:7} {r['rate']:10.0f} {r['ms']:12.3f} {r['connections']:11.0f} {r['fetches']:8.0f}")
    print(f"{world:10} ratio   {now['rate'] / before['rate']:10.3f} {before['ms'] / now['ms']:12.3f}", flush=True)
    return now["rate"] >= TARGET * before["rate"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("before")
    parser.add_argument("now", nargs="?", default=os.path.dirname(program("postrider")))
    parser.add_argument("--domains", type=int, default=10000)
    parser.add_argument("--every", type=int, default=200, help="one in so many domains has a policy")
    parser.add_argument("--size", type=int, default=20000, help="of a message")
    parser.add_argument("--turns", type=int, default=5)
    parser.add_argument("--exchangers", nargs="+", choices=WORLDS, default=list(WORLDS))
    parser.add_argument("--run", help=argparse.SUPPRESS)
    parser.add_argument("--tools", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.run:
        return run(options)
    with tempfile.TemporaryDirectory() as tools:
        build(tools, "bench_names")
        print("exchangers         messages/s ms a message connections policies")
        kept = [compare(options, world, tools) for world in options.exchangers]
    return 0 if all(kept) else 1


if __name__ == "__main__":
    sys.exit(main())
