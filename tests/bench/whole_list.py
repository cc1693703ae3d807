#!/usr/bin/python3
"""A sender hands over a whole list at once, looks at the backlog, restarts, and cancels it. Needs root; RECEIVERS.md
has the method."""
import argparse
import contextlib
import json
import math
import multiprocessing
import os
import random
import re
import smtplib
import string
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import yaml
from strict.mailbox_hosts import CAPACITY, PROVIDERS, SOURCES, Hosts, draw_domain
from strict.senders import PROGRAMS, configure, run, start_daemons
from strict_receivers import isolate

SECOND_CAMPAIGN, CODES_MAX, BATCH = 1000, 100_000, 50_000
STOP_S = 4  # for transactions that have begun
LOOKS = [
    "status",
    "dest list",
    "dest show google",
    "queue shape",
    "stats --by campaign",
    "msg find r0@d0.h0.example",
    "queue list --domain h19999.example",
    "campaign why first",
]


class Sender:
    def __init__(self, folder: Path, nodes: int, articles: int) -> None:
        self.folder, self.nodes, self.file = folder, nodes, configure(folder, nodes, SOURCES)
        config = yaml.safe_load(self.file.read_text())
        config["ingress"].setdefault("http", {}).update(address="127.0.0.1:8025", tokens=str(folder / "tokens"))
        (folder / "tokens").touch(0o600)
        self.file.write_text(yaml.safe_dump(config))
        self.token = re.findall(r"prt_\S+", self.command("token new shop").stdout)[0]
        self.draw = random.Random(1)
        self.words = ["".join(self.draw.choices(string.ascii_lowercase, k=n % 8 + 2)) for n in range(1000)]
        texts = [" ".join(self.draw.sample(self.words, 150)) for _ in range(articles)]
        self.html = "Hello {{name}}\n" + "".join(
            f"{text}<a href='https://bench.example/{{{{key}}}}'>Read</a>\n" for text in texts
        )
        self.daemons = start_daemons(folder, nodes)

    def command(self, words: str) -> subprocess.CompletedProcess[str]:
        done = subprocess.run(
            [PROGRAMS / "postrider", *words.split(), "-c", self.file], capture_output=True, text=True, check=False
        )
        if done.returncode != 0 or words == "status":
            print(f"{words}: exit {done.returncode}\n{done.stdout}{done.stderr[-500:]}", file=sys.stderr)
        return done

    def stop(self) -> None:
        for daemon in reversed(self.daemons):
            daemon.terminate()
            daemon.wait()

    def processor_s(self) -> float:
        ticks = (int(n) for d in self.daemons for n in Path(f"/proc/{d.pid}/stat").read_text().split()[13:15])
        return sum(ticks) / os.sysconf("SC_CLK_TCK")

    def memory_mib(self) -> int:
        return (
            sum(
                int(Path(f"/proc/{d.pid}/status").read_text().partition("RssAnon:")[2].split()[0]) for d in self.daemons
            )
            // 1024
        )

    def line(self, n: int) -> str:
        values = {"name": self.words[n % len(self.words)], "key": self.draw.randbytes(8).hex()}
        return json.dumps({"to": f"r{n}@{draw_domain(self.draw)}", "substitutions": values})

    def hand_over(self, campaign: str, first: int, end: int) -> None:
        head = json.dumps(
            {
                "from": "news@bench.example",
                "subject": "{{name}}",
                "html": self.html,
                "campaign": campaign,
                "class": "bulk",
            }
        )
        for begin in range(first, end, BATCH):
            lines = [self.line(n) for n in range(begin, min(begin + BATCH, end))]
            request = urllib.request.Request(
                "http://127.0.0.1:8025/api/v1/messages",
                "\n".join([head, *lines]).encode(),
                {"Content-Type": "application/x-ndjson", "Authorization": f"Bearer {self.token}"},
            )
            with urllib.request.urlopen(request) as answer:
                assert json.load(answer)["accepted"] == len(lines)


class Observer:
    """Sends four login codes a second, and measures each step."""

    def __init__(self, sender: Sender, hosts: Hosts, first_code: int) -> None:
        self.sender, self.hosts, self.ended = sender, hosts, threading.Event()
        self.codes: dict[int, float] = {}
        self.rows: list[tuple[float, float, str]] = []
        threading.Thread(target=self.send_codes, args=(first_code,), daemon=True).start()

    def send_codes(self, n: int) -> None:
        while not self.ended.wait(0.25):
            n, now = n + 1, time.monotonic()
            with contextlib.suppress(OSError), smtplib.SMTP("127.0.0.1", 2500, "app.bench.example") as client:
                client.sendmail(
                    "app@bench.example",
                    f"r{n}@d0.h{n % len(PROVIDERS)}.example",
                    "From: app@bench.example\r\nSubject: Your code\r\nX-Class: transactional\r\n\r\n482913\r\n",
                )
                self.codes[n] = now

    @contextlib.contextmanager
    def step(self, name: str) -> Iterator[None]:
        begin, used, taken = time.monotonic(), self.sender.processor_s(), self.hosts.messages.tolist()
        yield
        seconds = time.monotonic() - begin
        large, small = ((now - before) / seconds for now, before in zip(self.hosts.messages, taken))
        row = f"{name:36} {seconds:7.1f} {max(self.sender.processor_s() - used, 0):11.1f} {self.sender.memory_mib():6}"
        if seconds > STOP_S:
            row += f" {large / CAPACITY / self.hosts.speed:9.0%} {small:7.0f}"
        print(row, file=sys.stderr, flush=True)
        self.rows.append((begin, begin + seconds, row))

    def report(self) -> None:
        self.ended.set()
        time.sleep(STOP_S)
        print(f"{'':36} seconds processor s    MiB providers small/s codes p95")
        for begin, end, row in self.rows:
            waits = sorted(
                (self.hosts.arrivals[n] or math.inf) - at for n, at in list(self.codes.items()) if begin <= at < end
            )
            print(row, f"{waits[len(waits) * 95 // 100]:7.1f} s" if waits and end - begin > STOP_S else "")
        print(
            f"{sum(self.hosts.messages)} messages over {sum(self.hosts.connections)} connections, "
            f"{sum(self.hosts.duplicates)} twice"
        )


def interrupt(sender: Sender, hosts: Hosts, observer: Observer, total: int) -> None:
    with observer.step("the backlog"):
        time.sleep(45)
    for words in LOOKS:
        with observer.step(words):
            sender.command(words)
    with observer.step("a second campaign"):
        sender.hand_over("second", total, total + SECOND_CAMPAIGN)
        time.sleep(30)
    print(
        f"{sum(map(bool, hosts.arrivals[total : total + SECOND_CAMPAIGN]))} of {SECOND_CAMPAIGN} of the second "
        "campaign within 30 s"
    )
    with observer.step("restart"):
        sender.stop()
        sender.daemons = start_daemons(sender.folder, sender.nodes)
    with observer.step("after the restart"):
        time.sleep(20)
    with observer.step("campaign suspend"):
        sender.command("campaign suspend first --for 2h --reason mistake")
    suspended = time.monotonic()
    with observer.step("suspended"):
        time.sleep(10)
    with observer.step("msg delete --campaign"):
        sender.command("msg delete --campaign first --yes")
    with observer.step("deleted and resumed"):
        sender.command("campaign resume first")
        time.sleep(5)
    print(
        f"{sum(at > suspended + STOP_S for at in hosts.arrivals[:total])} arrived later than {STOP_S} s after "
        "the suspension"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="POSTRIDER_BIN names the programs, TMPDIR the disk.")
    parser.add_argument("--messages", type=int, default=1_000_000, help="default: a million")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1)
    parser.add_argument("--speed", type=float, default=1, help="receivers are so many times as quick")
    parser.add_argument("--to-the-end", action="store_true", help="only deliver it all, and print the processor time")
    parser.add_argument(
        "--deep",
        action="store_true",
        help="send a short letter, and suspend the campaign until all of it is queued; for lists of many millions",
    )
    options = parser.parse_args()
    total = options.messages
    isolate()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        run(
            "openssl",
            "req",
            "-x509",
            "-nodes",
            "-newkey",
            "rsa:2048",
            "-subj",
            "/CN=host.example",
            "-keyout",
            folder / "host.pem",
            "-out",
            folder / "host.pem",
        )
        hosts = Hosts(folder, total + SECOND_CAMPAIGN + CODES_MAX, options.speed)
        for small in (False, True):
            multiprocessing.get_context("fork").Process(target=hosts.run, args=(small,), daemon=True).start()
        sender = Sender(folder, options.nodes, articles=1 if options.deep else 20)
        observer = Observer(sender, hosts, total + SECOND_CAMPAIGN)
        if options.deep:
            sender.command("campaign suspend first --for 1d --reason filling --new-name").check_returncode()
        for quarter in range(4):
            with observer.step(f"hand-over, quarter {quarter + 1}"):
                sender.hand_over("first", total * quarter // 4, total * (quarter + 1) // 4)
        if options.deep:
            with observer.step("campaign resume, and 45 s"):
                sender.command("campaign resume first")
                time.sleep(45)
        if options.to_the_end:
            with observer.step("the rest"):
                while not all(hosts.arrivals[:total]):
                    time.sleep(1)
            print(f"{1000 * sender.processor_s() / total:.2f} ms of processor time for a message")
        else:
            interrupt(sender, hosts, observer, total)
        observer.report()
        sender.stop()


if __name__ == "__main__":
    main()
