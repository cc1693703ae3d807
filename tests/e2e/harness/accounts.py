"""Unix users that exist only for some processes, which see another /etc/passwd; and a Postrider that delivers to
them."""
import glob
import os
import pathlib
import shlex
import shutil

import pytest

from .box import BIN, ROLES, Box, Process
from .package_users import unit_capabilities, why_not
from .wait import wait_until

DAEMONS = "postrider"
USERS = {role: f"{DAEMONS}-{role}" for role in ("ingress", "deliverer")}
needs_accounts = pytest.mark.skipif(bool(why_not()), reason="needs root and mount namespaces")


class Accounts:
    def __init__(self, directory, names):
        self.dir = pathlib.Path(directory)
        self.uid = {name: 41000 + i for i, name in enumerate([DAEMONS, *names, *USERS.values()])}
        self.mounts = {}
        for file, line in (("passwd", "{0}:x:{1}:{1}::{2}:/bin/sh"), ("group", "{0}:x:{1}:")):
            system = pathlib.Path("/etc", file).read_text().splitlines()
            lines = [x for x in system if x.split(":")[0] not in self.uid]
            lines += [line.format(name, uid, self.home(name)) for name, uid in self.uid.items()]
            self.mounts["/etc/" + file] = self.write(file, "\n".join(lines) + "\n")
        for user in USERS.values():
            self.add_to_group(DAEMONS, user)
        self.folder("home")
        for name in self.uid:
            self.folder(f"home/{name}", name, 0o700)
        self.spool = self.mounts["/var/mail"] = self.folder("mail")
        shutil.chown(self.spool, group="mail")
        self.spool.chmod(0o2775)

    def home(self, name):
        return self.dir / "home" / name

    def give(self, path, owner, mode):
        os.chown(path, self.uid.get(owner, 0), self.uid.get(owner, 0))
        path.chmod(mode)
        return path

    def folder(self, name, owner="root", mode=0o755):
        (self.dir / name).mkdir(exist_ok=True)
        return self.give(self.dir / name, owner, mode)

    def write(self, name, text, owner="root", mode=0o644):
        (self.dir / name).write_bytes(text.encode())
        return self.give(self.dir / name, owner, mode)

    def add_to_group(self, user, group):
        path = self.mounts["/etc/group"]
        line = f"{group}:x:{self.uid[group]}:"
        path.write_text(path.read_text().replace(line, line + user))

    def command(self, argv, user=None, capabilities=None):
        """The command line that runs argv where these users exist."""
        script = "".join(f"mount --bind {shlex.quote(str(what))} {where} && " for where, what in self.mounts.items())
        change = ["setpriv", "--reuid", user, "--regid", user, "--init-groups", "--pdeathsig", "KILL"] if user else []
        if capabilities:
            change += ["--inh-caps", capabilities, "--ambient-caps", capabilities, "--bounding-set", capabilities]
        return ["unshare", "-m", "sh", "-c", script + 'exec "$@"', "sh", *change, *map(str, argv)]


def maildir(path):
    return [pathlib.Path(p).read_text() for p in sorted(glob.glob(f"{path}/new/*"))]


class LocalBox(Box):
    """The daemons and postrider-local have exactly the capabilities of their systemd units."""

    def __init__(self, name, users):
        super().__init__(name)
        os.chmod(self.dir, 0o1777)
        a = self.accounts = Accounts(self.dir, users)
        a.mounts[a.folder("bin")] = BIN  # the checkout may be closed to other users
        for folder in ("data", "run"):
            a.folder(folder, DAEMONS, 0o700)
        for secret in pathlib.Path(self.init_dir).glob("*"):
            a.give(secret, DAEMONS, 0o600)
        self.socket = f"{self.dir}/agent/socket"
        self.enclose()

    def enclose(self):
        """Call it again after a change of accounts.mounts."""
        a = self.accounts
        for role in ROLES:
            daemon = [f"{self.dir}/bin/postrider-{role}", "-c", self.config_path]
            argv = a.command(daemon, DAEMONS, unit_capabilities(f"postrider-{role}"))
            self.processes[role] = Process(role, argv, self.dir)
        agent = [
            "setpriv",
            "--bounding-set",
            unit_capabilities(),
            f"{self.dir}/bin/postrider-local",
            "-c",
            self.config_path,
        ]
        self.agent = self.processes["local"] = Process("local", a.command(agent), self.dir)

    def base(self):
        return {**super().base(), "local": {"socket": self.socket}}

    def write_config(self, extra=None):
        config = super().write_config(extra)
        os.chmod(self.config_path, 0o644)
        return config

    def start_agent(self):
        before = self.agent.log.text().count("local_ready")
        self.agent.start()
        wait_until(lambda: self.agent.log.text().count("local_ready") > before, 30, self.agent.log.tail)

    def stop(self):
        super().stop()
        assert self.agent.stop() == 0, self.agent.log.tail()
