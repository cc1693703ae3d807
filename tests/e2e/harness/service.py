"""An email service on three nodes with little memory and small disks: careless tenants (careless.py), and a bank that
sends modestly."""

import contextlib
import itertools
import json
import os
import smtplib
import socket
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from . import careless
from .admin import Admin
from .box import MX
from .bystander import CODE_EVERY, Traffic
from .cluster import Cluster
from .customers import Customers
from .inject import Api
from .ports import free_port
from .smtp import mail
from .wait import wait_until

SENDER = "login@bank.example"
BANKS_READS = ("messages", "stats", "suppressions", "tenants/bank", "usage", "log/search?limit=10")


def largest_query(operation):
    """The longest page, and a search that finds nothing."""
    given = {p["name"]: p["schema"] for p in operation.get("parameters", []) if p.get("in") == "query"}
    words = [f"limit={given['limit']['maximum']}"] if "limit" in given else []
    words += [f"{name}=nobody@example.org" for name in ("sender", "contains") if name in given]
    return "?" + "&".join(words) if words else ""


def child(*words):
    argv, folder = [sys.executable, "-B", "-m", careless.__name__, *words], os.path.dirname(os.path.dirname(__file__))
    return subprocess.Popen(argv, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


class Service(Cluster):
    def __init__(self, memory):
        super().__init__("service")
        self.http_port, self.numbers, self.refusals = free_port(), itertools.count(), []
        self.sink.keep_content = self.sink.strict = False
        self.dns.mx("good.example", (10, "mx.dest.example", MX))
        self.dns.zone(f"mx.hoster.example A {careless.HOSTER}")
        for domain in careless.DOMAINS:
            self.dns.mx(domain, (10, "mx.hoster.example"))
        listener = {
            "name": "main",
            "address": f"127.0.0.1:{self.listen_port}",
            "auth": "required",
            "auth_in_clear": True,
        }
        self.overrides = {
            "log": {"level": "warn"},
            "memory": memory,
            "queue": {"shards": 3, "free_space": {"low": "200MiB", "floor": "20MiB"}},
            "admin": {"tokens": [{"name": "operator", "role": "admin", "token": "the-token-of-the-operator"}]},
            "ingress": {
                "listeners": [listener],
                "trusted_networks": [],
                "http": {"address": f"127.0.0.1:{self.http_port}"},
            },
            "customers": {"self_service": True, "webhooks": {"allowed_networks": ["127.0.0.0/8"]}},
            "timing": {"future_release": True, "deliver_by": True, "priority": True},
            "events": {"size": "512MiB"},
        }

    def sign_up(self, names):
        """Returns their secrets. Every second one has a trial's quota."""
        api, secrets = Customers(self), {}
        for i, name in enumerate(names):
            key = subprocess.run(
                ["openssl", "genpkey", "-algorithm", "ed25519"], capture_output=True, text=True, check=True
            ).stdout
            domain = {"name": f"{name}.example", "selector": "s1", "private_key": key}
            credentials = [{"classes": ["transactional", "normal", "bulk"]}, {"label": "spare"}]
            made = api.add_tenant(name, [domain], credentials, **({"quota": "10/d"} if i % 2 else {}))
            api.verified_domain(name, domain["name"])
            self.dns.mx(domain["name"], (10, "mx.hoster.example"))
            secrets[name] = made["credentials"][0]["secret"]
        return secrets

    def as_bank(self, i, t):
        """One message, by HTTP and SMTP in turn, and after a login code one query. Times count from the start of the
        request."""
        rcpt, is_code, began = f"r{next(self.numbers)}@good.example", i % CODE_EVERY == CODE_EVERY - 1, time.time()
        class_, turn = "transactional" if is_code else "bulk", i // CODE_EVERY
        (t.codes if is_code else t.bulk)[rcpt] = began
        try:
            if (i + turn) % 2:
                Api(self.http_port, self.bank).ok(
                    {"from": SENDER, "to": rcpt, "subject": "Hello", "text": "123456", "class": class_}
                )
            else:
                with smtplib.SMTP("127.0.0.1", self.listen_port, "bank.example", 60) as c:
                    c.login("bank", self.bank)
                    c.sendmail(SENDER, rcpt, mail(sender=SENDER, to=rcpt, extra=f"X-Class: {class_}\r\n"))
            if is_code:
                Admin(self.listed[turn % 3]["admin"], 60, self.bank).get(
                    "/api/v2/" + BANKS_READS[turn % len(BANKS_READS)]
                )
        except (AssertionError, OSError) as e:
            self.refusals.append(repr(e)[:300])

    def traffic(self, n, rate):
        t, began = Traffic(), time.monotonic()
        with ThreadPoolExecutor(32) as pool:
            for i in range(n):
                threading.Event().wait(began + i / rate - time.monotonic())
                pool.submit(self.as_bank, i, t)
            t.ended = time.time()
        return t

    def arrived(self):
        return {rcpt: t.ended for t in reversed(self.sink.all()) for rcpt in t.rcpts}

    def problems(self):
        return self.admin().get("/api/v2/status")["problems"]

    def tenants_operations(self):
        paths = self.admin().get("/api/v2/openapi.json")["paths"]
        return {
            o["operationId"]: (method.upper(), path, largest_query(o))
            for path, item in paths.items()
            for method, o in item.items()
            if o["x-tenant"] or o.get("x-self-service")
        }

    @contextlib.contextmanager
    def careless(self, tenants, loops, seed, part=1):
        """Yields a function that returns the replies that they have had. Their webhooks never answer.

        With a part above 1, sizes are divided by it, and the loops end when everything has been tried."""
        with socket.create_server(("127.0.0.1", 0)) as hook, child(str(self.smtp_port)), child() as p:
            orders = {
                "secrets": self.sign_up(tenants),
                "loops": loops,
                "seed": seed,
                "part": part,
                "http": f"127.0.0.1:{self.http_port}",
                "smtp": f"127.0.0.1:{self.listen_port}",
                "admins": [node["admin"] for node in self.listed],
                "hook": f"http://127.0.0.1:{hook.getsockname()[1]}/",
                "operations": self.tenants_operations(),
            }
            print(json.dumps(orders), file=p.stdin, flush=True)

            def replies():
                print(file=p.stdin, flush=True)
                return json.loads(p.stdout.readline())

            yield replies


@contextlib.contextmanager
def service(memory="512MiB", disk="1g"):
    with contextlib.ExitStack() as stack:
        s = Service(memory)
        stack.callback(s.close)
        for name in s.nodes:
            s.disks[name] = os.path.join(s.dir, name + ".disk")
            os.mkdir(s.disks[name])
            subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={disk}", "queue", s.disks[name]], check=True)
            stack.callback(subprocess.run, ["umount", "-l", s.disks[name]], check=True)
        stack.callback(s.stop)
        s.bank = s.start().sign_up(["bank"])["bank"]

        def sends():
            s.refusals.clear()
            return s.traffic(2 * CODE_EVERY, 20) and not s.refusals

        wait_until(sends, 30, lambda: s.refusals)
        yield s
