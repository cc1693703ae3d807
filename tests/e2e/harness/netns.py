"""Nodes in network namespaces of their own, joined by a hub that forwards between them: real partitions.

The test itself moves into the hub: all sockets and processes it makes from then on are there, and nothing touches the
machine's network. Ways are cut in the hub by rules that throw packets away, each way by itself.
"""
import ctypes
import itertools
import os
import subprocess
import threading

CLONE_NEWNET = 0x40000000


def ip(*words):
    r = subprocess.run(("ip", *words), capture_output=True, text=True, check=False)
    if r.returncode != 0:
        raise OSError(f"ip {' '.join(words)}: {r.stderr.strip()}")


def why_not():
    """Empty if this machine can use network namespaces, else the reason."""
    if os.geteuid() != 0:
        return "network namespaces need root"
    name = f"prt-{os.getpid()}"
    try:
        ip("netns", "add", name)
    except OSError as e:
        return f"no network namespaces here: {e}"
    try:
        ip("-n", name, "link", "add", "name", "here", "type", "veth", "peer", "name", "there")
        ip("-n", name, "rule", "add", "from", "10.0.0.1", "to", "10.0.0.2", "blackhole")
    except OSError as e:
        return f"no links between namespaces here: {e}"
    finally:
        ip("netns", "del", name)
    return ""


def enter(path):
    """Moves the calling thread, and everything that it starts later, into the namespace."""
    fd = os.open(path, os.O_RDONLY)
    try:
        if ctypes.CDLL(None, use_errno=True).setns(fd, CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), f"setns {path}")
    finally:
        os.close(fd)


class Network:
    """hosts[name] is a node's address, path(name) its namespace. pids: name -> a process that has made the namespace of that node already."""

    def __init__(self, names, pids=None):
        assert threading.current_thread() is threading.main_thread()
        self.hub = f"prt-{os.getpid()}-hub"
        self.names, self.pids = list(names), pids or {}
        self.hosts = {n: f"10.77.{i}.2" for i, n in enumerate(self.names, 1)}
        self.cuts = []
        self.before = f"/proc/self/fd/{os.open('/proc/self/ns/net', os.O_RDONLY)}"
        try:
            self.make()
        except OSError:
            self.close()
            raise

    def make(self):
        ip("netns", "add", self.hub)
        ip("-n", self.hub, "link", "set", "lo", "up")
        enter(self.path())
        with open("/proc/sys/net/ipv4/ip_forward", "w", encoding="ascii") as f:
            f.write("1")
        for i, name in enumerate(self.names, 1):
            ns = self.of(name)
            ip("netns", *(("attach", ns, self.pids[name]) if name in self.pids else ("add", ns)))
            ip("-n", self.hub, "link", "add", f"n{i}", "type", "veth", "peer", "name", "eth0", "netns", ns)
            ip("-n", self.hub, "addr", "add", f"10.77.{i}.1/24", "dev", f"n{i}")
            ip("-n", self.hub, "link", "set", f"n{i}", "up")
            ip("-n", ns, "addr", "add", self.hosts[name] + "/24", "dev", "eth0")
            ip("-n", ns, "link", "set", "eth0", "up")
            ip("-n", ns, "link", "set", "lo", "up")
            ip("-n", ns, "route", "add", "default", "via", f"10.77.{i}.1")

    def of(self, name):
        return f"prt-{os.getpid()}-{name}"

    def path(self, name=None):
        return "/run/netns/" + (self.hub if name is None else self.of(name))

    def cut(self, sender, receiver):
        """Drops all packets from sender to receiver; the other direction is not affected."""
        rule = ("from", self.hosts[sender], "to", self.hosts[receiver], "blackhole")
        ip("-n", self.hub, "rule", "add", *rule)
        self.cuts.append(rule)

    def split(self, one, other):
        """Separates two sides from each other. Programs in the hub (ingress, deliverers) still reach both."""
        for a, b in itertools.product(one, other):
            self.cut(a, b)
            self.cut(b, a)

    def unplug(self, name, plugged=False):
        """Disconnects the node from everything, including the hub."""
        ip("-n", self.hub, "link", "set", f"n{self.names.index(name) + 1}", "up" if plugged else "down")

    def move(self, name):
        """Gives the node the next address of its network; the old one leads nowhere."""
        ns, (net, _, last) = self.of(name), self.hosts[name].rpartition(".")
        self.hosts[name] = f"{net}.{int(last) + 1}"
        ip("-n", ns, "addr", "flush", "dev", "eth0")
        ip("-n", ns, "addr", "add", self.hosts[name] + "/24", "dev", "eth0")
        ip("-n", ns, "route", "replace", "default", "via", net + ".1")

    def heal(self):
        for rule in self.cuts:
            ip("-n", self.hub, "rule", "del", *rule)
        self.cuts = []
        for name in self.names:
            self.unplug(name, plugged=True)

    def close(self):
        enter(self.before)
        os.close(int(self.before.rsplit("/", 1)[1]))
        for ns in [self.of(n) for n in self.names] + [self.hub]:
            if os.path.exists("/run/netns/" + ns):
                ip("netns", "del", ns)
