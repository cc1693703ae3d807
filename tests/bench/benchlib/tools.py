"""The load generator and the sink."""
import json
import mmap
import os
import socket
import struct
import subprocess
import time

from . import BIN, RUN


class Sink:
    """bench_sink with the given listeners (ADDRESS:PORT[:DELAY_MS]); counters are read while it runs."""

    def __init__(self, *listeners, seen=None, tls=None, sample=None):
        """tls: a PEM file of key and certificates."""
        self.status, self.result = f"{RUN}/sink.status", f"{RUN}/sink.json"
        for f in (self.status, self.result):
            if os.path.exists(f):
                os.unlink(f)
        env = dict(os.environ)
        if seen:
            env["BENCH_SEEN"] = seen  # a file for the stamps of all messages
        if tls:
            env["BENCH_TLS"] = tls
        if sample:
            env["BENCH_SAMPLE"] = sample
        self.process = subprocess.Popen([f"{BIN}/bench_sink", self.status, self.result, *listeners], env=env)
        host, port = listeners[0].split(":")[:2]
        end = time.time() + 10
        while time.time() < end:
            try:
                socket.create_connection((host.replace("0.0.0.0", "127.0.0.1"), int(port)), 1).close()
                break
            except OSError:
                time.sleep(0.02)
        self.file = open(self.status, "rb")
        self.map = mmap.mmap(self.file.fileno(), 4096, prot=mmap.PROT_READ)

    def counters(self, i=0):
        """(messages, recipients, open connections, time of the last message in ns)"""
        return struct.unpack_from("4Q", self.map, i * 40)

    def checksums(self):
        """The sum over the bodies so far, to compare with bench_load's."""
        return struct.unpack_from("Q", self.map, 32)[0]

    def expect(self, before, client):
        """Since checksums() was `before`, exactly those bodies have come that bench_load saw accepted."""
        if (self.checksums() - before) % 2 ** 64 != client.get("checksums"):
            raise RuntimeError(f"the bodies that arrived are not those that were accepted: {client}")

    def end(self):
        self.process.terminate()
        self.process.wait()
        with open(self.result, encoding="ascii") as f:
            return json.load(f)


def wait_until(condition, what, seconds=30):
    end = time.time() + seconds
    while not condition():
        if time.time() > end:
            raise RuntimeError(f"it did not happen that {what}")
        time.sleep(0.05)


def wait_for_greeting(address, seconds=30):
    end = time.time() + seconds
    while time.time() < end:
        try:
            with socket.create_connection(address, 1) as s:
                s.settimeout(5)
                if s.recv(200).startswith(b"220"):
                    s.sendall(b"QUIT\r\n")
                    return True
        except OSError:
            pass
        time.sleep(0.1)
    return False


def wait_for_messages(sink, n, limit, listener=0, quiet=25):
    """Until the sink has n messages; gives up after limit seconds, or quiet seconds without progress."""
    start = last_time = time.time()
    last = -1
    while time.time() - start < limit:
        got = sink.counters(listener)[0]
        if got >= n:
            return True
        if got != last:
            last, last_time = got, time.time()
        if time.time() - last_time > quiet:
            return False
        time.sleep(0.01)
    return False


def load(address, n, sessions=100, size=10240, rcpts=1, rate=0, per_connection=0, domain="dest.example", timeout=None, login=None, sender="src.example",
         first=0):
    """bench_load; its JSON. login: user:password, for STARTTLS and AUTH."""
    env = {**os.environ, "BENCH_SENDER": sender, "BENCH_FIRST": str(first)}
    r = subprocess.run([f"{BIN}/bench_load", address[0], str(address[1]), str(sessions), str(n), str(size), str(rcpts), str(rate),
                        str(per_connection), domain] + ([login] if login else []), capture_output=True, text=True, timeout=timeout, env=env)
    try:
        return json.loads(r.stdout)
    except ValueError:
        return {"error": r.stderr[-200:]}
