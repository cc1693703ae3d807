"""Several scheduler nodes on this machine, each with a directory of its own, with ingress and deliverer processes."""
import os
import shutil
import signal

from . import elections
from .admin import TOKENS, Admin, ApiError
from .box import Box, Daemon, merge, save_yaml
from .cli import Cli
from .ports import free_port
from .wait import wait_until


class Scheduler(Daemon):
    """Once the test has ended or frozen one, its cluster has elections again."""

    def environment(self):
        return super().environment() | self.elections.environment()

    def signal(self, number):
        if number != signal.SIGHUP:
            self.elections.allow()
        super().signal(number)

    def kill(self):
        self.elections.allow()
        super().kill()

    def stop(self, timeout=40):
        self.elections.allow()
        return super().stop(timeout)


class Cluster(Box):
    """queue-1 .. queue-N. The roles of a Box are there too, but `scheduler` is one process per node: nodes[name]."""

    def __init__(self, name="cluster", config=None, size=3, deliverers=1, keys=False, network=None, disks=None):
        """network: each node runs in its namespace there (netns.py). disks: name -> where that node keeps its data."""
        super().__init__(name, config)
        self.keys, self.network, self.disks = keys, network, disks or {}
        del self.processes["scheduler"]
        self.elections = elections.Elections(self.dir)
        self.listed = []
        self.nodes = {}
        for _ in range(size):
            self.new_node()
        for i in range(1, deliverers):
            self.new_deliverer(f"deliverer-{i + 1}")

    # ---- nodes and their configuration

    def new_node(self, listed=True):
        name = f"queue-{len(self.nodes) + 1}"
        host = self.network.hosts[name] if self.network else "127.0.0.1"
        # A socket file is the same in all namespaces: a node that is cut off still tells us how it is.
        admin = f"unix:{self.dir}/{name}.http" if self.network else f"127.0.0.1:{free_port()}"
        node = {"name": name,
                "address": f"tcp://{host}:{free_port()}",
                "bulk_address": f"tcp://{host}:{free_port()}",
                "peer_address": f"tcp://{host}:{free_port()}",
                "admin": admin}
        if self.keys:
            node["key"] = self.new_key("scheduler", name, name)[0]
        if listed:
            self.listed.append(node)
        p = Scheduler(name, "scheduler", self.config_of(name), self.dir)
        p.node, p.elections = node, self.elections
        p.netns = self.network.path(name) if self.network else None
        self.nodes[name] = self.processes[name] = p
        return name

    def new_key(self, role, node, owner):
        """Makes a key in the owner's directory; returns its line for the others' lists: [KEY, ROLE, NODE]."""
        return Cli(self).ok("keys", "new", "--role", role, "--node", node, "--dir", self.keys_of(owner), config=False).split()

    def keys_of(self, owner):
        return os.path.join(self.dir, "keys-" + owner)

    def has_own_keys(self, name):
        return self.keys and name in self.nodes

    def allow(self, line):
        for name in self.nodes:
            Cli(self).ok("keys", "allow", *line, "--dir", self.keys_of(name), config=False)

    def new_deliverer(self, name):
        self.processes[name] = Daemon(name, "deliverer", self.config_of(name), self.dir)

    def config_of(self, name):
        return os.path.join(self.dir, name + ".yaml")

    def data_of(self, name):
        return os.path.join(self.disks.get(name, os.path.join(self.dir, name)), "data")

    def base(self):
        keys = {"keys": self.keys_of("roles")} if self.keys else {}
        return merge(super().base(), {"cluster": {"nodes": self.listed, **keys}, "admin": {"tokens": TOKENS}})

    def write_config(self, extra=None):
        """Writes one file for the roles without a node, and one for each node and each further deliverer."""
        config = super().write_config(extra)
        for name, p in self.processes.items():
            if name in ("ingress", "deliverer"):
                continue
            own = merge(config, {"data_dir": self.data_of(name), "runtime_dir": os.path.join(self.dir, name, "run")})
            if name in self.nodes:
                nodes = self.listed if p.node in self.listed else self.listed + [p.node]
                own = merge(own, {"cluster": {"node": name, "nodes": nodes}})
            if self.has_own_keys(name):
                own["cluster"]["keys"] = self.keys_of(name)
            save_yaml(self.config_of(name), own)
            for d in (own["data_dir"], own["runtime_dir"]):
                os.makedirs(d, mode=0o700, exist_ok=True)
        return config

    # ---- life

    def start(self, roles=None, config=None):
        if config is not None:
            self.overrides = merge(self.overrides, config)
        self.write_config()
        for d in (self.config["data_dir"], self.config["runtime_dir"]):
            os.makedirs(d, mode=0o700, exist_ok=True)
        whole = roles is None
        roles = list(self.processes) if whole else roles
        for role in roles:
            self.processes[role].start()
        self.wait_ready(roles)
        if whole:  # or leaders would change in the middle of the test
            if elections.prevented_by_default and not self.network and not self.disks:
                self.elections.prevent()
            self.wait_spread(advance=True)
        return self

    def admin(self, role="scheduler"):
        if role == "scheduler":
            return self.any_node()
        if role in self.nodes:
            tokens = self.config.get("admin", {}).get("tokens")
            return Admin(self.nodes[role].node["admin"], token=tokens[0]["token"] if tokens else None)
        if role not in ("ingress", "deliverer"):
            return Admin("unix:" + os.path.join(self.dir, role, "run", "deliverer.http"))
        return super().admin(role)

    def any_node(self):
        for name, p in self.nodes.items():
            if p.running():
                return self.admin(name)
        raise AssertionError("no node runs")

    def stop(self):
        for name in list(self.processes):
            if name not in self.nodes:
                self._end(name)
        for name in self.nodes:
            self._end(name)

    def _end(self, name):
        p = self.processes[name]
        if p.popen is not None and not p.killed:
            wait_until(lambda: not p.running() or p.handles(signal.SIGTERM), 30, f"{name} has started far enough to stop cleanly")
            code = p.stop()
            assert code == 0, f"{p.name} ended with {code}:\n{p.log.tail()}\n{self.sanitizer_reports()}"

    def kill(self, name):
        self.processes[name].kill()

    def run(self, name):
        self.processes[name].start()

    def reload_nodes(self):
        for name in self.running():
            self.nodes[name].signal(signal.SIGHUP)

    def wipe(self, name):
        """Gives the node a new, empty disk."""
        shutil.rmtree(self.data_of(name))
        os.makedirs(self.data_of(name), mode=0o700)

    # ---- what the nodes say

    def cluster(self, name, **query):
        return self.admin(name).get("/api/v1/cluster", **query)

    def running(self):
        return [n for n, p in self.nodes.items() if p.running()]

    def leaders(self):
        """For each shard the node that says it leads; if two do, the one with the higher term."""
        best = {}
        for name in self.running():
            try:
                shards = self.cluster(name)["shards"]
            except OSError:
                continue
            for s in shards:
                if s["leads"] and s["term"] > best.get(s["shard"], (None, 0))[1]:
                    best[s["shard"]] = (name, s["term"])
        return {shard: name for shard, (name, _) in best.items()}

    def shard_count(self):
        """A cluster adds shards as it grows."""
        count = self.config["queue"]["shards"]
        if len(self.nodes) > 3:
            count = max(count, len(self.newest()["shards"]))
        return count

    def newest(self):
        """The cluster as the node with the newest record sees it."""
        views = []
        for name in self.running():
            try:
                views.append(self.cluster(name))
            except OSError:
                continue
        assert views, "no node answers"
        return max(views, key=lambda v: v["revision"])

    def places(self):
        """Shard -> names of the nodes that have a replica of it."""
        view = self.newest()
        everywhere = {m["name"] for m in view["members"]}
        return {s["shard"]: {r["name"] for r in s["replicas"]} if view.get("placed") and s["shard"] else everywhere for s in view["shards"]}

    def wait_leaders(self, timeout=30):
        return wait_until(lambda: (lambda m: len(m) == self.shard_count() and m)(self.leaders()), timeout,
                          lambda: f"a leader for each of {self.shard_count()} shards: {self.leaders()}")

    def wait_spread(self, timeout=60, advance=False):
        """Waits until each shard is led by the node that should lead it."""
        def spread():
            for name in self.running():
                for s in self.cluster(name)["shards"]:
                    if s["leader_id"] == 0 or s["leader_id"] != s["preferred"]:
                        return False
            return len(self.leaders()) == self.shard_count()
        wait_until(spread, timeout, lambda: f"leaders spread: {self.leaders()}", advance=advance)

    def edit(self, op, name=None, **more):
        """Asks every node for a change of the cluster until the one that can make it has answered."""
        last = None
        for node in self.running():
            try:
                return self.admin(node).post("/api/v1/cluster", {"op": op, "name": name or "", **more})
            except ApiError as e:
                last = e
                if e.status not in (421, 503):
                    raise
            except OSError as e:
                last = e
        raise last

    def messages(self, **query):
        """The messages of all shards: each node answers for the shards that it leads."""
        out = []
        for name in self.running():
            out += self.admin(name).get("/api/v1/messages", **{"limit": 1000, **query})["messages"]
        return out

    def hashes(self):
        """Shard -> {node: (applied, hash)}; a node that is busy is left out."""
        out = {}
        for name in self.running():
            for s in self.cluster(name, hash=1)["shards"]:
                if "hash" in s:
                    out.setdefault(s["shard"], {})[name] = (s["hash_applied"], s["hash"])
        return out

    def wait_equal(self, timeout=60):
        """Waits until all replicas of each shard have applied the same entries and have the same hash."""
        def equal():
            hashes, running = self.hashes(), set(self.running())
            places = self.places() if len(self.nodes) > 3 else {}
            return len(hashes) == self.shard_count() and all(
                set(by_node) == places.get(shard, running) & running and len(set(by_node.values())) == 1 for shard, by_node in hashes.items())
        wait_until(equal, timeout, lambda: f"equal replicas: {self.hashes()}")
