"""Further machines for a Box: each has its own configuration file, data directory and ports, and no key to begin with."""

import os

from .admin import Admin
from .box import ROLES, Process, merge, program, root_option, save_yaml
from .cli import Cli
from .ports import free_port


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
        self.config = {}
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
        argv = [program("postrider-" + role), "-c", self.config_path, *root_option()]
        return self.box.processes.setdefault(name, Process(name, argv, self.dir))

    def start(self, *roles):
        for role in roles or ROLES:
            self.process(role).start()

    def stop(self, *roles):
        for role in roles or reversed(ROLES):
            assert self.process(role).stop() == 0, self.process(role).log.tail()

    def admin(self, role="scheduler"):
        return Admin("unix:" + os.path.join(self.run_dir, role + ".http"))

    def is_ready(self, role):
        return self.admin(role).status_of("/readyz") == 200
