"""Postrider as `postrider init --service` sets it up, and Postfix for the baselines."""
import base64
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path

from harness.admin import Admin
from strict.senders import BENCH, run

from . import KB, PATIENCE_S
from .clients import message, readers, send_by_smtp
from .measure import Mta, Setup

KEY_TYPES = {"rsa": ["rsa:2048"], "ec": ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]}


def make_keys(setup: Setup) -> None:
    """A key and a certificate of each type. The RSA key is also published for DKIM, for tenants who bring their own."""
    folder = setup.folder
    request = "openssl req -x509 -nodes -subj /CN=mail.example.com -addext subjectAltName=DNS:mail.example.com"
    for name, key in KEY_TYPES.items():
        run(*request.split(), "-newkey", *key, "-keyout", folder / f"{name}.key", "-out", folder / f"{name}.crt")
        shutil.chown(folder / f"{name}.key", "nobody")
    public = subprocess.check_output(["openssl", "pkey", "-in", folder / "rsa.key", "-pubout", "-outform", "der"])
    setup.world.dkim_record.write_bytes(b"v=DKIM1; k=rsa; p=" + base64.b64encode(public))


def warm_up(s: Mta) -> None:
    """Opens the connections to the receivers, and fills the caches."""
    with s.delivering(50):
        send_by_smtp([([to], message(to, 2 * KB)) for to in readers(50)])
    s.measure_idle(0.4)


class Postrider(Mta):
    """The certificate is ECDSA by default, as certbot's are."""

    def __init__(self, setup: Setup, programs: Path) -> None:
        super().__init__(setup)
        self.program, self.file = programs / "postrider", self.folder / "postrider.yaml"
        self.env = {"POSTRIDER_CONFIG": str(self.file), "TMPDIR": str(self.folder)}
        self.settings, self.secrets = {}, {}

    def open(self, nodes=1, certificate="ec", https=True, backups=False, **settings) -> None:
        self.command(
            *"init --service --yes --hostname mail.example.com --domain example.com --user nobody".split(),
            *("--listen", "127.0.0.1:25", "--data-dir", self.folder / "data"),
            *("--tls-cert", self.setup.folder / f"{certificate}.crt"),
            *("--tls-key", self.setup.folder / f"{certificate}.key"),
        )
        text = self.file.read_text()
        if not https:
            text = re.sub(r'(:8443"\n).*\n.*\n', r"\1", text)
        self.file.write_text(text + "include: [more.yaml]\n")
        self.settings = settings | ({"backup": self.prepare_backups()} if backups else {})
        self.write("more.yaml", json.dumps(self.settings))
        self.admin = Admin("127.0.0.1:8080", PATIENCE_S, (self.folder / "admin.token").read_text().strip())
        self.start()
        if nodes > 1:
            self.grow(nodes)
        warm_up(self)

    def prepare_backups(self) -> dict[str, str]:
        folder, key = self.folder / "backups", self.write("recovery.key", os.urandom(32).hex())
        folder.mkdir()
        key.chmod(0o400)
        for path in folder, key:
            shutil.chown(path, "nobody")
        return {"to": str(folder), "key_file": str(key)}

    def command(self, *words, **how) -> bytes:
        return self.execute([self.program, *words], **how)

    def configure(self, **more) -> None:
        """Applies the stage's settings and these, in place of those of the last call."""
        self.write("more.yaml", json.dumps(self.settings | more))
        self.command("config", "apply")

    def start(self, file: Path | None = None) -> None:
        config = "-c", file or self.file
        with open(self.folder / "log", "ab") as log:
            self.roots.append(subprocess.Popen([self.program, "run", "--user", "nobody", *config], stderr=log).pid)
        self.command("wait", "ready", "--timeout", "5m", *config)
        self.command_seconds.pop()  # waiting is not part of a start

    def stop(self) -> None:
        while self.roots:
            os.kill(self.roots[-1], signal.SIGTERM)
            os.waitpid(self.roots.pop(), 0)

    def grow(self, nodes: int) -> None:
        made = self.command("join-token", "create", "--address", "127.0.0.1", "--uses", str(nodes), "-o", "name")
        self.command("config", "apply")
        first = self.file.read_text()
        for n in range(2, nodes + 1):
            own = re.sub(r"(?:127\.0\.0\.1|0\.0\.0\.0):(\d+)", lambda m: f"127.0.0.{n}:{int(m[1]) + 10000 * n}", first)
            file = self.write(f"node{n}.yaml", own.replace(f"{self.folder}/data", f"{self.folder}/data{n}"))
            place = "--node", f"node{n}", "--address", f"127.0.0.{n}", "--user", "nobody", "-c", file
            self.command("join", "127.0.0.1", "--token", made.decode().strip(), *place)
            self.start(file)
        self.command("wait", "quorum-plus-one", "--timeout", "5m")

    def secret(self, label="transactional", app="mailgun") -> str:
        """A credential of this application, which is added with a tenant of its name when it is first needed."""
        if app not in self.secrets:
            made = json.loads(self.command("app", "add", app, "--domain", "example.com", "-o", "json"))
            self.secrets[app] = {c["label"]: c["secret"] for c in made["credentials"]}
        return self.secrets[app][label]

    def get(self, path: str) -> bytes:
        status, body, _ = self.admin.request("GET", path)
        assert status == 200, (path, body[:300])
        return body


class Postfix(Mta):
    """Debian's settings, with long queue ids. It neither signs nor logs."""

    SETTINGS = (
        "relayhost=",
        "transport_maps=",
        "in_flow_delay=0",
        "enable_long_queue_ids=yes",
        "smtpd_peername_lookup=no",
    )

    @staticmethod
    def is_installed() -> bool:
        return bool(shutil.which("postfix")) and os.path.exists("/etc/postfix/postfix-files")

    def __init__(self, setup: Setup) -> None:
        super().__init__(setup)
        self.mounts = []

    def open(self, holds=False) -> None:
        conf, spool, data = (self.folder / name for name in ("conf", "spool", "data"))
        shutil.copytree(BENCH / "conf/postfix-default", conf)
        installed = Path("/etc/postfix")
        run("cp", "-r", *installed.glob("postfix-files*"), *installed.glob("dynamicmaps.cf*"), conf)
        master = conf / "master.cf"
        master.write_text(master.read_text().replace("127.0.0.1:2500", "127.0.0.1:25"))
        spool.mkdir()
        data.mkdir()
        shutil.chown(data, "postfix")
        hold = ["smtpd_data_restrictions=check_client_access static:HOLD"] if holds else []
        run("postconf", "-c", conf, "-e", *self.SETTINGS, *hold, f"queue_directory={spool}", f"data_directory={data}")
        # postdrop trusts no other folder, and the machine's log is not ours to fill.
        for source, target in (conf, installed), (os.devnull, Path("/dev/log")):
            if target.exists():
                run("mount", "--bind", source, target)
                self.mounts.append(target)
        subprocess.run(["postfix", "start"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, check=True)
        self.roots = [int((spool / "pid/master.pid").read_text())]
        if not holds:
            warm_up(self)

    def command(self, *words, **how) -> bytes:
        return self.execute(list(words), **how)

    def close(self) -> None:
        for target in self.mounts:
            run("umount", "--lazy", target)
        super().close()
