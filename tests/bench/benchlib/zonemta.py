"""ZoneMTA, the peer with a replicated queue. It answers 250 when a majority of MongoDB's copies has journalled the
message. MongoDB and Redis run in its control group, because they do a part of its work."""

import json
import os
import socket
import subprocess

from . import HERE, RUN, extras
from .peers import Peer
from .system import read
from .tools import wait_until

INSTALLED = os.path.normpath(f"{HERE}/../../build/tools/zonemta")
NODE, MONGOD = f"{INSTALLED}/env/bin/node", f"{INSTALLED}/env/bin/mongod"
PACKAGE = f"{INSTALLED}/node_modules/@zone-eu/zone-mta"
MONGO_PORT, REDIS_PORT = 27017, 6379
#: Receiving processes, sending processes, and the connections of each sending one.
PROCESSES = os.environ.get("BENCH_ZONEMTA", "1,1,16")
FORM_REPLICA_SET = """
const members = process.argv[1].split(',').map((host, i) => ({_id: i, host, priority: i === 0 ? 1 : 0}));
const client = new (require('mongodb').MongoClient)(`mongodb://${members[0].host}/?directConnection=true`);
const admin = client.db('admin');
const settled = ({members}) => members.every(m => m.stateStr === (m._id === 0 ? 'PRIMARY' : 'SECONDARY'));
const poll = async () => settled(await admin.command({replSetGetStatus: 1})) ? client.close() : setTimeout(poll, 250);
admin.command({replSetInitiate: {_id: 'queue', members}}).then(poll);
"""


def version_of(program):
    return subprocess.check_output([program, "--version"], text=True).splitlines()[0].split()[-1].lstrip("v")


def listens(port):
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


class ZoneMta(Peer):
    """One mongod without a replica set, so it writes no oplog."""

    name = "zonemta"
    copies = 1
    mailing_scale = 0.25
    mailing_warm_up = 0.5  # Node.js compiles the busy code while it runs

    def spawn(self, command, **kw):
        with open(f"{RUN}/{self.name}.log", "ab") as log:
            self.cgroup.start(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **kw)

    def start_databases(self):
        """Returns MongoDB's URL."""
        ports = range(MONGO_PORT, MONGO_PORT + self.copies)
        hosts, replicated = ",".join(f"127.0.0.1:{port}" for port in ports), self.copies > 1
        for port in ports:
            os.mkdir(f"{self.directory}/{port}")
            self.spawn(
                f"{MONGOD} --dbpath {self.directory}/{port} --bind_ip 127.0.0.1 --port {port} --nounixsocket --quiet "
                "--slowms 60000 --wiredTigerCacheSizeGB 2 --networkMessageCompressors disabled "
                "--setParameter diagnosticDataCollectionEnabled=false"
                + (" --replSet queue --oplogSize 1024" if replicated else "")
            )
        self.spawn(f"redis-server --bind 127.0.0.1 --port {REDIS_PORT} --save '' --dir {self.directory}")
        wait_until(lambda: all(listens(port) for port in (*ports, REDIS_PORT)), "MongoDB and Redis listen", 120)
        if replicated:
            subprocess.run([NODE, "-e", FORM_REPLICA_SET, hosts], cwd=PACKAGE, check=True, timeout=120)
        return f"mongodb://{hosts}/zone-mta?w=majority&journal=true" + ("&replicaSet=queue" if replicated else "")

    def start(self):
        receivers, senders, connections = map(int, PROCESSES.split(","))
        signing = {"domain": extras.DOMAIN, "selector": extras.SELECTOR, "path": f"{extras.DIR}/dkim.pem"}
        config = {
            "dbs": {"mongo": self.start_databases()},
            "smtpInterfaces": {"feeder": {"port": self.address[1], "processes": receivers}},
            "zones": {"default": {"processes": senders, "connections": connections}, "bounces": {"disabled": True}},
            "domainConfig": {"default": {"maxConnections": 50}},  # as conf/postfix-tuned
            "plugins": {"core/dkim": {"enabled": "sender", "signTransportDomain": False, **signing}},
            "dns": {"nameservers": ["127.0.0.1"]},
            "mtaSts": {"enabled": False},
        }
        with open(f"{RUN}/zonemta.json", "w", encoding="utf-8") as f:
            json.dump(config, f)
        self.spawn(f"env NODE_ENV=production {NODE} app.js --config={f.name}", cwd=PACKAGE)
        wait_until(lambda: listens(self.address[1]), "ZoneMTA listens", 120)

    def version(self):
        zonemta = json.loads(read(f"{PACKAGE}/package.json"))["version"]
        return f"ZoneMTA {zonemta} on Node.js {version_of(NODE)} and MongoDB {version_of(MONGOD)}"


class ZoneMtaThree(ZoneMta):
    """A replica set of three on this machine, and one ZoneMTA."""

    name = "zonemta-three"
    copies = 3


PEERS = {c.name: c for c in (ZoneMta, ZoneMtaThree)}
