"""Further machines for a Box: each has its own configuration file, data directory and ports, and no key to begin
with."""

import os
import shlex
import shutil
import signal
import subprocess

from . import package_users
from .admin import Admin
from .box import ROLES, Daemon, merge, save_yaml
from .cli import Cli
from .ports import free_port
from .wait import wait_until


def five_ports():
    """The first of the five ports of a scheduler."""
    while True:
        ports = [free_port() for _ in range(5)]
        if ports[4] == ports[0] + 4:
            return ports[0]


class Machine:
    """Its processes belong to the box, under the names NAME-ROLE."""

    def __init__(self, box, name, config=None):
        self.box, self.name, self.dir = box, name, box.dir
        self.port, self.listen_port = five_ports(), free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.data = os.path.join(box.dir, name, "data")
        self.run_dir = os.path.join(box.dir, name, "run")
        self.config_path = os.path.join(box.dir, name + ".yaml")
        self.cli = Cli(self)
        self.config, self.roles = {}, ROLES
        os.makedirs(self.data, mode=0o700)
        self.write_config(config)

    def write_config(self, more=None):
        self.config = merge(self.config, more)
        listeners = [{"name": "main", "address": f"127.0.0.1:{self.listen_port}"}]
        own = {"data_dir": self.data, "runtime_dir": self.run_dir, "ingress": {"listeners": listeners}}
        config = merge(merge(merge(self.box.base(), self.box.overrides), own), self.config)
        save_yaml(self.config_path, config)

    def join(self, seed, token, *more):
        return self.cli.run("join", seed, "--token", token, "--node", self.name, "--address", self.address, *more)

    def process(self, role):
        name = f"{self.name}-{role}"
        return self.box.processes.setdefault(name, Daemon(name, role, self.config_path, self.dir))

    def start(self, *roles):
        package_users.take_over(self.data)
        for role in roles or self.roles:
            self.process(role).start()

    def stop(self, *roles):
        for role in roles or reversed(self.roles):
            assert self.process(role).stop() == 0, self.process(role).log.tail()

    def kill(self, *roles):
        for role in roles or self.roles:
            self.process(role).kill()

    def runs(self, role="scheduler"):
        return self.process(role).running()

    def wipe(self):
        """A new, empty data disk."""
        shutil.rmtree(self.data)
        os.makedirs(self.data, mode=0o700)

    def copy_disk(self, to):
        """Stop or pause the daemons first."""
        # a socket is there
        shutil.copytree(self.data, to, ignore=shutil.ignore_patterns("maildrop"), dirs_exist_ok=True)

    def type(self, line, **names):
        """A line of the manual, which must succeed; returns its output. names: for the words in capitals."""
        for word, value in {
            **names,
            "/var/lib/postrider": self.data,
            "/etc/postrider/postrider.yaml": self.config_path,
        }.items():
            line = line.replace(word, value)
        words = shlex.split(line)
        if words[0] == "postrider":
            return self.cli.ok(*words[1:], timeout=180)
        if words[0] != "systemctl":
            return subprocess.run(line, shell=True, check=True, capture_output=True, text=True).stdout
        assert words[-1] == "postrider", line
        if words[1] in ("stop", "disable", "restart"):
            self.halt()
        if words[1] in ("start", "enable", "restart"):
            self.start()
        return ""

    def halt(self):
        """Stops the daemons that run."""
        for role in filter(self.runs, reversed(self.roles)):
            wait_until(
                lambda role=role: self.process(role).handles(signal.SIGTERM),
                30,
                f"{self.name} has started far enough to stop",
            )
            self.stop(role)

    def admin(self, role="scheduler"):
        return Admin("unix:" + os.path.join(self.run_dir, role + ".http"))

    def is_ready(self, role):
        return self.admin(role).status_of("/readyz") == 200
