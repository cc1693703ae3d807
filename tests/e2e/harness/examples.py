"""Follows a page of the manual as its reader does, on the server of `postrider init`. BLOCKS.md has the conventions."""

import contextlib
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import yaml

from . import barrier, clock, tls
from .box import BIN, ROLES, ROOT, Process, sanitizer_env
from .first_day import THEIRS, FirstDay
from .manual import added, blocks_of, shows, steps
from .receivers import SECRET, Webhook
from .scenes import FOLLOWED
from .wait import wait_until

# These commands change nothing, and what they show may still be on its way.
LOOKS = re.compile(
    r"(sudo )?(journalctl|promtool|mailq|curl [^|]*/metrics"
    r"|postrider (stats|status|rates|audit|consumers|sources|suspensions|msg find|\w+ (list|show|status)))\b"
)


class Server(FirstDay):
    """The caller has entered a network namespace. The folder of the box stands in for /etc/postrider."""

    def __init__(self):
        super().__init__()
        for receiver in (self.relay, *self.receivers.values()):  # the ingress needs their ports on all addresses
            receiver.down()
        self.sink, self.hook = (
            self.new_sink(host=THEIRS, rules={"eod": lambda *got: self.judge(*got) or "250 2.0.0 OK"}),
            Webhook(),
        )
        self.sink.rules["rcpt"] = lambda _, to: "550 5.1.1 No such user" if to.startswith("gone@") else None
        self.dns.mx("example.net", (10, "mx.example.net", THEIRS))
        self.dns.remove("mx.receiver.example", "AAAA")
        self.dns.zone("com SOA ns.example.com. root.example.com. 1 5 5 5 5\ncom NS ns.example.com")
        self.dns.remove("gmail.com")
        self.dns.mx("gmail.com", (10, "gmail-smtp-in.l.google.com", THEIRS))
        self.env = {
            **sanitizer_env(self.dir, "reader"),
            "POSTRIDER_CONFIG": self.config_path,
            "TMPDIR": f"{self.dir}/tmp",
        }
        self.env.update(PATH=f"{self.dir}/bin:{BIN}:/usr/bin:/bin", no_proxy="*")
        self.places = {
            "https://shop.example.com/mail-events": self.hook.url.replace("/events", "/mail-events"),
            "/usr/share/doc/postrider/deploy": f"{ROOT}/deploy",
            "/var/lib/postrider/run": f"{self.dir}/run",
            "/mnt/backups/mail": f"{self.dir}/storage",
            "/var/spool/postfix": f"{self.dir}/spool",
            **{f"/etc/{name}": f"{self.dir}/{name}" for name in ("postfix", "pmta", "prometheus")},
            "/etc/postrider": self.dir,
        }
        for folder, mode in (("", 0o755), ("bin", 0o755), ("data", 0o700), ("tmp", 0o1777)):
            Path(self.dir, folder).mkdir(exist_ok=True)
            Path(self.dir, folder).chmod(mode)
        for name in ("sendmail", "mailq", "postmap"):
            os.symlink(f"{BIN}/postrider", f"{self.dir}/bin/{name}")
        self.take_first_file()

    def close(self):
        with contextlib.closing(self.hook):
            super().close()

    def base(self):
        ours = super().base()
        hooks = {"webhooks": {"allowed_networks": ["127.0.0.1/32"]}}
        return {**ours, "ingress": {"threads": 1}, "queue": {"shards": 1}, "log": {"level": "info"}, "customers": hooks}

    @property
    def address(self):
        return ("127.0.0.1", 25)

    def take_first_file(self):
        self.overrides = yaml.safe_load(Path(self.config_path).read_text())
        self.write_config()

    def here(self, text):
        for theirs, ours in self.places.items():
            text = text.replace(theirs, ours)
        return text

    def as_printed(self, text):
        text = text.replace(self.env["TMPDIR"], "/tmp").replace(f"{self.dir}/data", "/var/lib/postrider")
        for theirs, ours in self.places.items():
            text = text.replace(ours, theirs)
        return text.replace(f"]:{self.smtp_port}", "]:25")

    def write(self, name, text):
        path = Path(self.dir, self.here(name))
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self.here(text))
        path.chmod(0o600)

    def certify(self, name):
        path = Path(self.dir, name)
        path.parent.mkdir(exist_ok=True)
        for made in tls.make(self.dir, "mail.example.com"):
            shutil.move(made, path.with_suffix(Path(made).suffix))
        self.env["SSL_CERT_FILE"] = str(path)

    def configure(self, text):
        """Adds settings, and makes the keys and secrets that they name."""
        for name in re.findall(r"/etc/postrider/([\w./-]+(?:\.pem|\.crt|secret|password|webhook))", text):
            if not Path(self.dir, name).exists():
                self.write(name, Path(self.dir, "s1.example.com.pem").read_text() if name.endswith(".pem") else SECRET)
            if name.endswith(".crt"):
                self.certify(name)
        text = re.sub(r"(?<=start: )[\d-]{10}", f"'{clock.today()}'", self.here(text))
        self.overrides = added(self.overrides, yaml.safe_load(text))
        self.write_config()

    def systemctl(self, unit):
        if unit == "prometheus":
            argv = [unit, self.here("--config.file=/etc/prometheus/prometheus.yml"), "--storage.tsdb.path=series"]
            self.processes[unit] = Process(unit, argv, self.dir)
            self.processes[unit].start()
        else:
            self.stop()
            self.start()

    def type(self, line):
        """Returns what the terminal shows."""
        line = self.here(line).replace("sudo ", "").replace(" -o postrider ", " ")
        if line.startswith("systemctl "):
            self.systemctl(line.split()[-1])
            return ""
        if line.startswith("postrider init"):
            for name in ("postrider.yaml", "feedback.secret"):
                Path(self.dir, name).unlink()
            self.certify("tls/tls.crt")
        line = re.sub(r"journalctl -u postrider-(\w+) -o cat", r"cat \1.log", line)
        line = line.replace("journalctl -u postrider -o cat", f"cat {{{','.join(ROLES)}}}.log")
        barrier.flush()
        argv = ["bash", "-c", f"exec 2>&1; {line}"]
        said = subprocess.run(
            argv, input="", capture_output=True, text=True, env=self.env, cwd=self.dir, timeout=60, check=False
        ).stdout
        if line.startswith("postrider init"):
            self.take_first_file()
            self.publish("\n".join(re.findall(r"(?m)^\S+ IN .*", said)))
        if line.startswith("postrider token new"):
            self.env["TOKEN"] = re.search(r"prt_\w+", said)[0]
        return self.as_printed(said)

    def last_message(self):
        got = self.sink.wait()[-1]
        return f"Return-Path: <{got.sender}>\n{got.content.decode()}"

    def last_request(self):
        post = wait_until(lambda: self.hook.posts)[-1]
        post.headers.replace_header("Host", "shop.example.com")
        return self.as_printed(
            f"POST {post.path} HTTP/1.1\n{post.headers}{json.dumps(json.loads(post.body), indent=2)}"
        )

    @staticmethod
    def expect(printed, look, what):
        wait_until(lambda: shows(printed, look()), 30, lambda: f"{what} shows\n{look()}\nand not\n{printed}", poll=0.2)

    def step(self, line, printed):
        if line.startswith("cat "):
            self.write(line.split()[1], printed)
        elif LOOKS.match(line):
            self.expect(printed, lambda: self.type(line), line)
        else:
            said = self.type(line)
            assert shows(printed, said), f"{line} shows\n{said}\nand not\n{printed}"

    def follow(self, page, prepare=lambda _: None):
        """prepare(self) runs when the first settings of the page are in force."""
        settings = []
        for language, text in blocks_of(page):
            if language == "yaml":
                settings.append(text)
            elif language in FOLLOWED:
                todo = steps(text)
                while todo and todo[0][0].startswith("cat "):
                    self.step(*todo.pop(0))
                for more in settings:
                    self.configure(more)
                if settings and not re.search("systemctl|config apply", text) and self.processes["ingress"].running():
                    self.cli.ok("config", "apply")
                prepare(self)
                settings, prepare = [], lambda _: None
                for line, printed in todo:
                    self.step(line, printed)
                if language != "console":
                    self.expect(text, self.last_message if language == "email" else self.last_request, "the receiver")
