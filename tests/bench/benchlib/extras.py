"""What some works need besides an MTA: a certificate and a user for submission, a key for DKIM, rspamd. Both peers are given the
same, and both are seen to use them: strangers and spam are refused, and the signature of a sample is verified."""
import json
import os
import shutil
import smtplib
import ssl
import subprocess
import time

import dkim
import yaml
from aiosmtpd.controller import Controller
from rig import own_defaults

from . import BENCH, HERE, MNT, RUN, SINK_PEM, SINK_PORT, SLOW_SINK
from .domains import MANY
from .system import sh
from .tools import wait_until

#: work -> directories of conf/ with what Postfix needs for it
NEEDS = {"u": ["submission"], "u1": ["submission"], "x": ["signing"], "sig": ["signing"], "r": ["rspamd"], "m10": ["one_shard"], "y": ["tls"],
         **{work: ["domains"] for work in MANY}, "n10ky": ["domains", "tls"],
         **{work: ["domains", "tls", "signing", "mailing"] for work in ("mailing", "waiting")}}
DIR = f"{RUN}/extras"
MAILING_PEM = f"{DIR}/mailing.pem"
INIT_FILE = f"{DIR}/init/postrider.yaml"
DOMAIN, SELECTOR = "src.example", "bench"
USER, PASSWORD = "shop", "correct-horse-battery"
LOGIN = f"{USER}:{PASSWORD}"


def prepare(postrider):
    """Certificate, user and key, once for all runs."""
    shutil.rmtree(DIR, ignore_errors=True)
    os.makedirs(DIR, mode=0o755)
    run = lambda *argv, **kw: subprocess.run(argv, check=True, capture_output=True, text=True, **kw).stdout
    run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "30", "-subj",
        "/CN=relay.bench.example", "-addext", "subjectAltName=DNS:relay.bench.example", "-keyout", f"{DIR}/tls.key", "-out", f"{DIR}/tls.crt")
    sh(f"cat {DIR}/tls.key {DIR}/tls.crt >{DIR}/tls.pem; chmod 600 {DIR}/tls.key {DIR}/tls.pem")
    # As most exchanges have it: a certificate and that of its issuer.
    run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=issuer", "-keyout", f"{DIR}/issuer.key", "-out", f"{DIR}/issuer.crt")
    run("openssl", "req", "-x509", "-key", f"{DIR}/tls.key", "-subj", "/CN=mx.example", "-CA", f"{DIR}/issuer.crt", "-CAkey", f"{DIR}/issuer.key",
        "-out", f"{DIR}/sink.crt")
    sh(f"cat {DIR}/tls.key {DIR}/sink.crt {DIR}/issuer.crt >{SINK_PEM}; cat {DIR}/issuer.key {DIR}/issuer.crt >{MAILING_PEM}")
    run(postrider, "passwd", "set", "--file", f"{DIR}/users", USER, input=PASSWORD + "\n")
    with open(f"{DIR}/users", encoding="ascii") as f, open(f"{DIR}/dovecot.users", "w", encoding="ascii") as out:
        out.write(":".join(f.read().strip().split(":")[:2]) + "\n")  # the same hash
    with open(f"{DIR}/dkim.json", "w", encoding="ascii") as out:
        out.write(run(postrider, "dkim", "new", f"{DIR}/dkim.pem", "--domain", DOMAIN, "--selector", SELECTOR, "--type", "rsa", "-o", "json"))
    run(postrider, "init", "--yes", "--hostname", "relay.bench.example", "--domain", DOMAIN, "--listen", "127.0.0.1:2500", INIT_FILE)
    with open(f"{DIR}/tlds", "w", encoding="ascii") as out:
        out.write("example\n")  # rspamd compiles the real list for half a minute
    owner = os.stat(f"{DIR}/dkim.pem")  # the command has given it to the user that the daemons run as
    for name in ("tls.key", "users"):
        os.chown(f"{DIR}/{name}", owner.st_uid, owner.st_gid)


def start_from_init(config):
    """Replaces all settings by those of `postrider init`, but for the places, the name server and the common DKIM key."""
    kept = {key: config[key] for key in ("data_dir", "runtime_dir", "cluster", "delivery") if key in config}
    keys = config["dkim"]["keys"]
    config.clear()
    with open(INIT_FILE, encoding="utf-8") as f:
        config.update(yaml.safe_load(f), **kept)
    config["dkim"]["keys"] = keys
    if "cluster" in config:
        del config["admin"]["dashboard"]  # three nodes cannot share its port


def configure(config, need):
    if need == "submission":
        config["ingress"]["certificates"] = [{"name": "main", "certificate": f"{DIR}/tls.crt", "key": f"{DIR}/tls.key"}]
        config["ingress"]["auth"] = {"users": f"{DIR}/users"}
        config["ingress"]["listeners"].append({"name": "submission", "kind": "submission", "address": "127.0.0.1:2587",
                                               "max_connections": 4096, "max_connections_per_client": 4096})
    elif need == "rspamd":
        config["ingress"]["milters"] = [{"name": "rspamd", "address": "inet:127.0.0.1:11332"}]
    elif need == "events":
        config["events"] = {"consumers": [{"name": "all", "type": "file", "file": {"directory": config["data_dir"] + "/events"}}]}
    elif need == "one_shard":
        config["queue"]["shards"] = 1
    elif need == "domains":
        del config["routes"]
        config["delivery"].update(dns={"servers": ["127.0.0.1:53"]}, refused_networks=[])
        config["provider_file"] = "none"  # or the domains, which share an exchanger, would be one destination
    elif need == "tls":
        del config["delivery"]["tls"]
    elif need == "mailing":
        start_from_init(config)
    elif need == "no_compression":
        config.setdefault("queue", {})["compression"] = False
    elif need == "second":
        config["data_dir"] += "-before"
        config["ingress"]["listeners"][0]["address"] = "127.0.0.1:2501"
    else:
        config["dkim"] = {"keys": [{"domain": DOMAIN, "selector": SELECTOR, "key_file": f"{DIR}/dkim.pem"}]}


def postrider_config(path, needs, program):
    """The configuration with what the work needs; the path of the file to use."""
    with open(path, encoding="utf-8") as f:
        config = yaml.safe_load(f)
    for need in needs:
        configure(config, need)
    config.update(own_defaults(program))
    out = f"{RUN}/{os.path.basename(path).removesuffix('.yaml')}-{'-'.join(needs)}.yaml"
    with open(out, "w", encoding="utf-8") as f:
        yaml.safe_dump(config, f, sort_keys=False)
    shutil.rmtree(out + ".cluster", ignore_errors=True)  # or it would wait for the queue of the last run
    return out


def start_beside(need, cgroup):
    """Dovecot, opendkim or rspamd, in the peer's control group: they do a part of its work."""
    if need in ("domains", "tls", "mailing"):
        return
    command, name, socket = {
        "submission": ("dovecot -F -c", "dovecot.conf", f"{MNT}/dovecot/auth"),
        "signing": ("opendkim -f -x", "opendkim.conf", f"{DIR}/opendkim.sock"),
        "rspamd": ("rspamd -f --insecure -c", "rspamd.conf", f"{DIR}/rspamd.sock"),
    }[need]
    shutil.rmtree(f"{MNT}/dovecot", ignore_errors=True)
    os.makedirs(f"{MNT}/dovecot")
    if os.path.exists(socket):
        os.unlink(socket)
    with open(f"{HERE}/conf/{need}/{name}", encoding="ascii") as f, open(f"{RUN}/{name}", "w", encoding="ascii") as out:
        out.write(f.read().replace("@BENCH@", BENCH))
    with open(f"{RUN}/{name}.log", "wb") as log:
        cgroup.start(f"{command} {RUN}/{name}", stdout=log, stderr=subprocess.STDOUT)
    wait_until(lambda: os.path.exists(socket), f"{name} makes {socket}")


def refuses_strangers(address):
    """Nobody is served at the submission port without TLS, or without a login."""
    for tls in (False, True):
        with smtplib.SMTP(*address, timeout=30) as c:
            c.ehlo()
            if tls:
                c.starttls(context=ssl._create_unverified_context())
                c.ehlo()
            if c.mail("sender@src.example")[0] == 250 and c.rcpt("user@dest.example")[0] == 250:
                raise RuntimeError(f"{address} takes mail from strangers, TLS: {tls}")


def refuses_spam(address):
    """Waits until rspamd judges: before that, mail is deferred."""
    def reply():
        with smtplib.SMTP(*address, timeout=60) as c:
            try:
                c.sendmail("sender@src.example", "user@dest.example",
                           "Subject: sample\r\n\r\nXJS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X\r\n")
            except smtplib.SMTPResponseException as e:
                return e.smtp_code
        raise RuntimeError(f"{address} takes spam")
    wait_until(lambda: reply() == 554, "rspamd refuses its test pattern")


def signature_of_a_sample(address):
    """Sends a message to the slow destination, receives it there and verifies its signature."""
    got = []

    class Handler:
        async def handle_DATA(self, server, session, envelope):
            got.append(envelope.content)
            return "250 2.0.0 Ok"

    taker = Controller(Handler(), hostname=SLOW_SINK, port=SINK_PORT)
    taker.start()
    try:
        with smtplib.SMTP(*address, timeout=30) as c:
            c.sendmail("sender@src.example", "user@slow.example", "From: sender@src.example\r\nTo: user@slow.example\r\nSubject: sample\r\n\r\n"
                       + "hello  \r\n" * 1000)
        wait_until(lambda: got, "the sample arrives")
    finally:
        taker.stop()
    return verified(got[0])


def verified(message):
    with open(f"{DIR}/dkim.json", encoding="ascii") as f:
        record = json.load(f)
    published = {record["name"] + ".": "".join(record["strings"]).encode()}
    if not dkim.verify(message, dnsfunc=lambda name, timeout=5: published.get(name.decode() if isinstance(name, bytes) else name)):
        raise RuntimeError(f"the signature of the sample does not verify:\n{message[:1500].decode('latin-1')}")
    return "verified"
