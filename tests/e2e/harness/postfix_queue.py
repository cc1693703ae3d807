"""A real Postfix whose queue a test fills, and the Postrider that takes it over."""
import glob
import os
import shutil
import subprocess

from .box import die_with_parent
from .postfix import Postfix
from .smtp import Smtp, mail
from .wait import wait_until

SETTINGS = """
mynetworks = 127.0.0.0/8
smtpd_relay_restrictions = permit_mynetworks reject
smtpd_sasl_auth_enable = no
smtpd_tls_security_level = none
smtpd_peername_lookup = no
smtp_dns_support_level = disabled
smtpd_authorized_verp_clients = static:all
smtpd_recipient_limit = 2000
in_flow_delay = 0
minimal_backoff_time = 3000s
header_checks = regexp:{ {/^Subject: hold/ HOLD}, {/^Subject: ((REDIRECT|FILTER) .*)/ $$1} }
"""


def by_name(session, address):
    """A rule for RCPT: only done...@ is delivered, and unknown...@ fails."""
    return None if "done" in address else "550 5.1.1 no such user" if "unknown" in address else "450 4.2.0 later"


def import_listener(box, *more, **settings):
    """The setting ingress.listeners with a listener of kind import."""
    door = {"name": "import", "kind": "import", "address": f"unix:{box.dir}/import", **settings}
    return {"listeners": [*box.base()["ingress"]["listeners"], door, *more]}


class OldServer(Postfix):
    def __init__(self, sink, extra=""):
        super().__init__((sink.host, sink.port), "", "", "none", name="old.example", extra=SETTINGS + extra)
        self.spool, self.conf = os.path.join(self.dir, "spool"), os.path.join(self.dir, "conf")

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.close()

    def run(self, name, *args, text=""):
        env = dict(os.environ, MAIL_CONFIG=self.conf)
        return subprocess.run([f"/usr/sbin/{name}", *args], input=text, capture_output=True, text=True, env=env,
                              timeout=120, check=True).stdout

    def smtp(self):
        return Smtp((self.host, self.port), timeout=120)

    def send(self, *rcpts, sender="s@src.example", params="", **content):
        """A recipient is an address, or an address and its parameters. Returns the queue id."""
        with self.smtp() as c:
            c.expect(f"MAIL FROM:<{sender}> {params}".strip(), 250)
            for r in rcpts:
                c.expect(f"RCPT TO:<{r}>" if isinstance(r, str) else f"RCPT TO:<{r[0]}> {r[1]}", 250)
            reply = c.data(mail(**content))
            assert reply == 250
            return reply.text.split()[-1]

    def files(self, *queues):
        return [p for q in queues for p in glob.glob(f"{self.spool}/{q}/**", recursive=True) if os.path.isfile(p)]

    def file(self, queue_id):
        return next(p for p in self.files("deferred", "hold", "active", "incoming") if p.endswith(queue_id))

    def settle(self, timeout=60):
        wait_until(lambda: not self.files("incoming", "active"), timeout, lambda: self.log()[-2000:], poll=0.2)

    def stop(self):
        self.popen.terminate()
        self.popen.wait(60)
        shutil.chown(os.path.join(self.dir, "log"), "postfix")  # without postlogd, commands write it themselves

    def start(self):
        with open(os.path.join(self.dir, "start.log"), "ab") as out:
            self.popen = subprocess.Popen(
                self.popen.args, stdin=subprocess.DEVNULL, stdout=out, stderr=out, preexec_fn=die_with_parent
            )
        wait_until(self.answers, 60, self.log)
