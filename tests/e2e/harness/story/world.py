"""The sender's machines, set up as docs/start/first-mailing.md says, and the servers around them, all on loopback."""

import json
import pathlib
import re
import time

import yaml

from .. import clock, idle, init_settings
from ..box import ROLES, merge, program
from ..elections import Elections
from ..inject import new_token
from ..joined import Joined
from ..ports import free_port
from ..receivers import Webhook
from ..relay_events import Mailgun
from ..wait import Deadline
from .plan import DOMAINS, STANDARD_CALENDAR, UNKNOWN

DOMAIN = init_settings.DOMAIN
SENDER, FEEDBACK_LOOP, LINKS = f"shop@{DOMAIN}", f"fbl@bounces.{DOMAIN}", f"https://mail.{DOMAIN}"
PERSON = f"ann@{DOMAIN}"
HOSTS = {"google": "127.0.0.3", "yahoo": "127.0.0.4", "other": "127.0.0.5", "relay": "127.0.0.6"}
EXCHANGERS = {"gmail.com": "gmail-smtp-in.l.google.com", "yahoo.com": "mta5.am0.yahoodns.net"}
TICK = 1  # second; a peer counts as lost after three


class World(Joined):
    """`sink` is the mailbox of the sender, who gets the notices."""

    def __init__(self, plan, settings=None):
        super().__init__(f"story {plan.seed}")
        self.plan, self.elections, self.threads = plan, Elections(self.dir), idle.Threads()
        self.first_midnight = time.time() // clock.DAY * clock.DAY
        self.receivers = {name: self.new_sink(host=host, rules={"rcpt": self.at_rcpt}) for name, host in HOSTS.items()}
        for provider, domains in DOMAINS.items():
            for domain in domains:
                self.dns.mx(domain, (10, EXCHANGERS.get(domain, f"mx.{domain}"), HOSTS[provider]))
        self.written = init_settings.install_all(program("postrider"), f"{self.dir}/etc")
        self.token, self.app_secrets = new_token(self, "news"), []
        self.chat, self.notifications = Webhook(self.on_notification), []
        self.old_service = Mailgun(self.dir)
        self.overrides = merge(self.additions(), settings)

    @staticmethod
    def at_rcpt(_session, to):
        return "550 5.1.1 User unknown" if to == UNKNOWN else None

    def on_notification(self, post):
        self.notifications.append((self.now(), json.loads(post.body)))
        return 200

    # ---- the set-up

    def base(self):
        """The file of `init`, with the test's name server and ports, and threads as on a machine with one core."""
        own = {"admin": None, "ingress": {"threads": 1}, "delivery": super().base()["delivery"]}
        return merge(self.written, own)

    def additions(self):
        warmup = {"start": str(clock.today())}
        if self.plan.calendar != STANDARD_CALENDAR:
            warmup["days"] = self.plan.calendar
        members = [f"out{i}" for i in range(self.plan.addresses)]
        sources = [{"name": name, "ipv4": f"127.0.1.{i}", "warmup": warmup} for i, name in enumerate(members, 1)]
        if relay := self.plan.relay:
            sources.append({"name": "old", "via": f"[{HOSTS['relay']}]:{self.smtp_port}", "daily_cap": relay.daily_cap})
            members.append(f"old:{relay.weight}")
        hooks = [{"source": "old", "service": "mailgun", "key": self.old_service.key}] if relay else []
        return {
            "admin": {"notify_url": self.chat.url},
            "sources": sources,
            "pools": [{"name": "default", "sources": members}],
            "ingress": {"http": {"tokens": f"{self.dir}/tokens"}},
            "feedback": {"complaint_addresses": [FEEDBACK_LOOP], "unsubscribe": {"url": LINKS}, "relays": hooks},
        }

    def new_machine(self, roles=ROLES):
        m = super().new_machine(roles=roles)
        m.http_port, m.link_port = free_port(), free_port()
        m.write_config(
            {
                "ingress": {"listeners": None, "http": {"address": f"127.0.0.1:{m.http_port}"}},
                "feedback": {"unsubscribe": {"address": f"127.0.0.1:{m.link_port}"}},
            }
        )
        for role in roles:
            m.process(role).seed = self.plan.seed
        if self.plan.nodes > 1:
            m.process("scheduler").argv[:0] = ["env", *map("=".join, self.elections.environment().items())]
        return m

    def start(self):
        if self.plan.nodes > 1:
            self.grow(self.plan.nodes)
            self.elections.prevent()
            self.settle()
            self.tick_until(self.is_balanced, clock.STEP)
        else:
            self.switch_on([self.new_machine()])

    def add_application(self, kind):
        """The other machines get the same settings, as the command asks."""
        first, *others = self.machines
        lines = first.cli.json("app", "add", kind, "--domain", DOMAIN)["lines"]
        self.app_secrets = re.findall(r"\bpr_[\w-]+", lines)
        edited = yaml.safe_load(pathlib.Path(first.config_path).read_text())
        for m in others:
            m.write_config({"customers": edited["customers"], "ingress": {"dialects": edited["ingress"]["dialects"]}})
            m.cli.ok("config", "apply")

    # ---- machines that fail

    def switch_off(self, machines):
        for m in machines:
            m.kill()
        self.elect()

    def switch_on(self, machines):
        for m in machines:
            m.start()
        self.elect()
        self.tick_until(self.is_balanced, clock.STEP)

    def elect(self):
        self.elections.allow()
        self.settle()
        self.tick_until(self.has_leaders, clock.STEP)
        self.tick_until(self.is_ready, clock.STEP)
        self.elections.prevent()

    def has_leaders(self):
        return all(not m.admin().get("/api/v2/status").get("missing_shards") for m in self.having("scheduler"))

    def is_balanced(self):
        """This takes seconds, which the clock's jumps would spread over the mailings of several days."""
        shards = self.machines[0].admin().get("/api/v1/cluster")["shards"] if self.plan.nodes > 1 else []
        return all(0 != s["leader_id"] == s["preferred"] for s in shards)

    def is_ready(self):
        return all(m.is_ready(role) for role in ROLES for m in self.having(role))

    def is_delivering(self):
        return any(m.admin().get("/api/v1/status")["queue"]["inflight"] for m in self.having("scheduler"))

    def has_mail(self):
        return any(m.admin().get("/api/v1/status")["queue"]["messages"] for m in self.having("scheduler"))

    def stop(self):
        self.threads.close()
        self.chat.close()
        for m in self.machines:
            m.kill()

    # ---- time

    def now(self):
        return time.time() - self.first_midnight

    def settle(self):
        running = [p for p in self.processes.values() if p.popen and not p.killed]
        for p in running:
            if not p.running():
                raise RuntimeError(f"{p.name} has ended with {p.popen.returncode}:\n{p.log.tail(10)}")
        self.threads.follow([p.pid for p in running])
        self.threads.settle()

    def tick(self, seconds=TICK):
        """Time is skipped only while no thread has work, so a busy machine makes no mail late."""
        clock.skip(seconds, self.threads)
        self.settle()

    def tick_until(self, condition, seconds=TICK):
        last = None
        for _ in range(round(120 / seconds)):
            try:
                if last := condition():
                    return
            except (AssertionError, OSError) as error:
                last = error
            self.tick(seconds)
        raise Deadline(f"not within two minutes: {condition.__name__} (last: {last!r})")
