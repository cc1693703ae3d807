"""A cluster whose schedulers are known by name, and get another address when they are replaced, as pods do.

Each process reads a hosts file that the test writes, so the schedulers and the other daemons may learn of a new
address at different times."""

import contextlib
import ctypes
import os
import types

from . import netns
from .cluster import Cluster

CLONE_NEWNS, MS_BIND, MS_REC, MS_PRIVATE = 0x20000, 0x1000, 0x4000, 0x40000
NAMES = ["queue-1", "queue-2", "queue-3"]


def use_hosts(path):
    """In a child, before its program."""
    libc = ctypes.CDLL(None, use_errno=True)
    if (
        libc.unshare(CLONE_NEWNS)
        or libc.mount(None, b"/", None, MS_REC | MS_PRIVATE, None)
        or libc.mount(path.encode(), b"/etc/hosts", None, MS_BIND, None)
    ):
        raise OSError(ctypes.get_errno(), "a hosts file of its own")


class Pods(Cluster):
    def __init__(self, name, config, network):
        names = types.SimpleNamespace(hosts={n: f"{n}.pods.test" for n in NAMES}, path=network.path)
        super().__init__(name, config, keys=True, network=names)
        self.wires = network
        self.allow(self.new_key("ingress", "edge-1", "roles"))
        self.allow(self.new_key("deliverer", "out-1", "roles"))
        for group in ("schedulers", "lanes"):
            open(self.hosts_of(group), "x", encoding="ascii").close()
            self.publish(group)
        for role, p in self.processes.items():
            path = self.hosts_of("schedulers" if role in self.nodes else "lanes")
            p.prepare = lambda before=p.prepare, path=path: (before(), use_hosts(path))

    def hosts_of(self, group):
        return os.path.join(self.dir, "hosts-" + group)

    def publish(self, group):
        """The "schedulers", or the "lanes" of ingress and deliverer, get the present addresses."""
        with open(self.hosts_of(group), "r+", encoding="ascii") as f:  # in place, because it is mounted
            f.write("127.0.0.1 localhost\n" + "".join(f"{self.wires.hosts[n]:15} {n}.pods.test\n" for n in NAMES))

    def replace(self, name):
        """Until `publish`, its name leads nowhere."""
        assert self.nodes[name].stop() == 0
        self.wires.move(name)
        self.run(name)


@contextlib.contextmanager
def pods(name, config):
    with contextlib.closing(netns.Network(NAMES)) as network, contextlib.closing(Pods(name, config, network)) as c:
        yield c
