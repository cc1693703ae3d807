"""What is measured. Each peer listens at .address, sends mail for slow.example to the slow sink and all other to the sink,
and has stored a message durably when it answers 250 (but for `none`)."""
import json
import os
import re
import shutil
import socket
import subprocess
import time

from . import BENCH, BIN, HERE, MNT, RUN, SINK, SINK_PORT, extras
from .system import sh


class Peer:
    name = ""
    address = ("127.0.0.1", 2500)
    submission = ("127.0.0.1", 2587)
    scale = 5.0  # of the number of messages: a slow peer needs fewer for runs of like length
    warm_up_runs = 0  # whole runs before the measured one, where a part of one is not enough
    mailing_scale = 1.0  # as `scale`, for the mailing
    mailing_warm_up = 0.05  # the share that is sent before: small, so that most small hosts are new to the MTA

    def __init__(self, cgroup, options, needs=()):
        """needs: of extras.NEEDS, what the work asks for besides."""
        self.cgroup, self.options, self.needs = cgroup, options, needs
        self.directory = f"{MNT}/{self.name}"

    def wipe(self):
        shutil.rmtree(self.directory, ignore_errors=True)
        os.makedirs(self.directory)

    def start(self):
        raise NotImplementedError

    def stop(self):
        pass

    def flush(self):
        pass

    def queued_files(self):
        return None

    def queued(self):
        return self.queued_files()

    def peer_bytes(self):
        return None

    def version(self):
        """Of programs that report.conditions does not name."""
        return None


class Postfix(Peer):
    scale = 0.6

    def wipe(self):
        base, self.config = f"{MNT}/postfix", f"{RUN}/{self.name}"
        self.spool = f"{base}/spool"
        for d in (base, self.config):
            shutil.rmtree(d, ignore_errors=True)
        for d in (self.spool, f"{base}/data"):
            os.makedirs(d)
        shutil.copytree(f"{HERE}/conf/{self.name}", self.config)
        sh(f"cp -r /etc/postfix/postfix-files /etc/postfix/dynamicmaps.cf* {self.config}/; "
           f"sed -i s,@BENCH@,{BENCH}, {self.config}/main.cf; chown postfix {base}/data; chmod 755 {base} {self.spool}")
        for need in self.needs:
            for name in ("main.cf", "master.cf"):
                with open(f"{HERE}/conf/{need}/{name}", encoding="ascii") as add, open(f"{self.config}/{name}", "a", encoding="ascii") as f:
                    f.write(add.read().replace("@BENCH@", BENCH))

    def start(self):
        self.start_syslog()
        for need in self.needs:
            extras.start_beside(need, self.cgroup)
        self.cgroup.run(f"MAIL_CONFIG={self.config} postfix -c {self.config} start >{RUN}/{self.name}.start 2>&1")

    def start_syslog(self):
        """Its log is part of its work, as it is in use."""
        sh(f"rm -f {MNT}/maillog {MNT}/otherlog /dev/log; sed s,@BENCH@,{BENCH}, {HERE}/conf/rsyslog.conf > {RUN}/rsyslog.conf")
        self.cgroup.start(f"rsyslogd -n -f {RUN}/rsyslog.conf -i {RUN}/rsyslog.pid", stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL)
        for _ in range(100):
            if os.path.exists("/dev/log"):
                return
            time.sleep(0.05)

    def stop(self):
        sh(f"postfix -c {self.config} stop >/dev/null 2>&1")

    def flush(self):
        self.cgroup.run(f"postqueue -c {self.config} -f")

    def queued_files(self):
        return sum(len(f) for d in ("incoming", "active", "deferred", "maildrop") for _, _, f in os.walk(f"{self.spool}/{d}"))


class PostfixDefault(Postfix):
    name = "postfix-default"


class PostfixTuned(Postfix):
    name = "postfix-tuned"


class Postrider(Peer):
    name = "postrider"
    warm_up_runs = 1  # each shard fills some 140 MB of new log files with zeros, and later uses them again

    changes = ()  # of the configuration, see extras.configure
    before = False  # the programs of --before, or else compression is off

    def __init__(self, cgroup, options, needs=()):
        super().__init__(cgroup, options, needs)
        self.program = f"{options.before}/postrider" if self.before and options.before else options.postrider

    def base_config(self):
        return self.options.config

    def wipe(self):
        super().wipe()
        off = ["no_compression"] if self.before and not self.options.before else []
        self.config = extras.postrider_config(self.base_config(), [*self.needs, *self.changes, *off], self.program)

    def command(self, *words):
        return " ".join([self.program, *words, "-c", self.config])

    def queued(self):
        r = self.cgroup.run(self.command("queue", "shape", "-o", "json"), capture_output=True, text=True)
        return json.loads(r.stdout)["all"]["total"]

    def start(self):
        if "rspamd" in self.needs:
            extras.start_beside("rspamd", self.cgroup)
        with open(f"{RUN}/postrider.log", "ab") as out:
            self.process = self.cgroup.start(self.command("run"), stdout=out, stderr=subprocess.STDOUT)

    def stop(self):
        self.process.terminate()
        try:
            self.process.wait(60)
        except subprocess.TimeoutExpired:
            pass  # the control group is killed anyway

    def flush(self):
        self.cgroup.run(self.command("queue", "flush") + f" >>{RUN}/postrider.log 2>&1")


class PostriderBefore(Postrider):
    """Runs beside Postrider."""
    name = "postrider-before"
    address = ("127.0.0.1", 2501)
    changes = ("second",)
    before = True


class PostriderEvents(Postrider):
    """With a consumer that writes the whole event log to a file."""
    name = "postrider-events"

    def wipe(self):
        self.directory = f"{MNT}/{Postrider.name}"
        Peer.wipe(self)
        self.config = extras.postrider_config(self.options.config, ["events"], self.program)


class PostriderThree(Postrider):
    """Three schedulers that replicate the queue, an ingress and a deliverer, all on this machine."""
    name = "postrider-three"
    scale = 2.0
    warm_up_runs = 2
    NODES = ("n1", "n2", "n3")

    def base_config(self):
        return f"{HERE}/postrider-three.yaml"

    def wipe(self):
        self.directory = f"{MNT}/{PostriderThree.name}"
        super().wipe()
        for d in (*self.NODES, "run"):
            os.makedirs(f"{self.directory}/{d}")

    def start_one(self, env, role):
        where = os.path.dirname(self.program)
        with open(f"{RUN}/postrider-three.log", "ab") as out:
            return self.cgroup.start(f"env {env}{where}/postrider-{role} --allow-root -c {self.config}",
                                     stdout=out, stderr=subprocess.STDOUT)

    def start(self):
        roles = [(f"POSTRIDER_NODE={n} ", "scheduler") for n in self.NODES] + [("", "ingress"), ("", "deliverer")]
        self.processes = [self.start_one(env, role) for env, role in roles]
        self.wait_ready()

    def wait_ready(self):
        """Seconds until all members have the same log."""
        start = time.time()
        self.cgroup.run(self.command("wait", "quorum-plus-one", "--timeout", "60s") + f" >>{RUN}/postrider-three.log 2>&1")
        return time.time() - start

    def peer_bytes(self):
        """What the schedulers have sent to each other."""
        total = 0
        for node in self.NODES:
            with socket.socket(socket.AF_UNIX) as s:
                s.connect(f"{self.directory}/run/{node}.http")
                s.sendall(b"GET /metrics HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
                total += int(re.search(rb'^postrider_peer_bytes_total{direction="out"} (\d+)', s.makefile("rb").read(), re.M)[1])
        return total

    def leads(self):
        """Node -> the shards that it leads."""
        r = self.cgroup.run(self.command("cluster", "status", "-o", "json"), capture_output=True, text=True)
        return {self.NODES.index(a["node"]): [s["shard"] for s in a["shards"] if s["leads"]] for a in json.loads(r.stdout)}

    def lose_node(self, i=2):
        self.processes[i].kill()
        self.processes[i].wait()

    def bring_back(self, i=2):
        self.processes[i] = self.start_one(f"POSTRIDER_NODE={self.NODES[i]} ", "scheduler")

    def stop(self):
        for p in reversed(self.processes):
            p.terminate()
        for p in self.processes:
            try:
                p.wait(30)
            except subprocess.TimeoutExpired:
                pass  # the control group is killed anyway


class PostriderThreeBefore(PostriderThree):
    name = "postrider-three-before"
    before = True


class NoMta(Peer):
    """Clients straight to the sink: what the tools can do."""
    name = "none"
    address = (SINK, SINK_PORT)

    def start(self):
        self.cgroup.start("sleep 100000")


class BareRelay(Peer):
    """bench_relay, which only stores and passes on: what this machine allows any MTA."""
    name = "bare"

    def start(self):
        self.cgroup.start(f"{BIN}/bench_relay {self.directory}/log")


PEERS = {c.name: c for c in (PostfixDefault, PostfixTuned, Postrider, PostriderEvents, PostriderThree, PostriderThreeBefore, NoMta, BareRelay)}
