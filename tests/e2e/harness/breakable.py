"""Every setting that names a file, a port or a server, and a configuration that has them all."""

import copy
import json
import os
import pathlib
import re
import subprocess

from . import jwt, tls
from .box import program
from .dkim_keys import Keys
from .ports import free_port
from .receivers import SECRET

PARTS = ("header", "mime_header", "nested_header", "body")
CHECKS = ("ingress", "ingress.listeners[]", "delivery", "routes[]")

# By their content.
FILES = {
    "certificate": """admin.oidc.ca_file admin.tls.certificate admin.tls.ca_file ingress.listeners[].tls.certificate
        ingress.listeners[].tls.client_ca ingress.certificates[].certificate ingress.http.certificate
        events.consumers[].webhook.ca_file feedback.unsubscribe.certificate delivery.tls_ca_file
        delivery.tls_certificate delivery.tls_policies[].ca_file delivery.tls_policies[].certificate
        customers.webhooks.ca_file routes[].tls.ca_file routes[].tls.certificate""",
    "key": """admin.tls.key ingress.listeners[].tls.key ingress.certificates[].key ingress.http.key
        feedback.unsubscribe.key delivery.tls_key delivery.tls_policies[].key routes[].tls.key""",
    "directory": "ingress.listeners[].tls.client_ca_dir delivery.tls_ca_dir",
    "comment": "ingress.auth.users ingress.http.tokens tables[].file",
    "patterns": "delivery.status_filter routes[].status_filter "
    + " ".join(f"{c}.checks.{p}" for c in CHECKS for p in PARTS),
    "secret": """admin.tokens[].token events.consumers[].webhook.secret events.consumers[].webhook.previous_secret
        events.consumers[].webhook.token feedback.keys[].secret forwarding.srs.secret forwarding.srs.old_secret""",
    "password": "delivery.credentials[].password_file backup.key_file customers.master_key_file",
    "url": "admin.notify_url events.consumers[].webhook.url",
    "dkim": "dkim.keys[].key_file",
    "jwks": "admin.oidc.keys_file",
    "template": "reports.templates[].file",
    "replies": "reply_file provider_file",
}
CONTENT_OF = {setting: content for content, settings in FILES.items() for setting in settings.split()}
PORTS = [
    "ingress.listeners[].address",
    "ingress.http.address",
    "feedback.unsubscribe.address",
    "admin.scheduler",
    "admin.ingress",
    "admin.deliverer",
    "admin.dashboard",
]


def mistakes(port, path):
    """Settings that exclude others, or that only mail tries. Nobody listens on the port, and the path cannot exist.

    Returns setting -> (its wrong value, further settings, what `status` must say)."""
    server, hop, secret = f"127.0.0.1:{port}", f"[127.0.0.1]:{port}", f"file:{path}"
    url = f"http://{server}/x"
    route = {"routes": [{"domain": "dest.example", "via": f"[127.0.0.3]:{port}"}]}
    source = {"sources": [{"name": "out", "ipv4": "127.0.0.9"}], "pools": [{"name": "default", "sources": ["out"]}]}
    proxy = source | {"sources[].proxy": {"address": server, "protocol": "socks5"}}
    relay = {"sources[].ipv4": None, "sources[].via": hop, "feedback.relays": [{"source": "out", "service": "mailgun"}]}
    table = {
        "tables": [{"name": "remote", "type": "http", "servers": [f"https://{server}/%s"]}],
        "rewrite.recipient_canonical": ["remote"],
    }
    consumer = {"name": "sink", "type": "kafka", "timeout": "1s"}
    kafka = {"events.consumers": [consumer | {"kafka": {"brokers": [server], "topic": "t"}}]}
    s3 = {"backup.to": "s3://bucket/x", "backup.s3.endpoint": f"http://{server}"}
    policy = {
        "ingress.policy_services[].name": "grey",
        "ingress.restrictions.connect": [{"if": "policy_service", "service": "grey"}],
    }
    return {
        "data_dir": (path, {}, path),
        "runtime_dir": (path, {}, path),
        "bus.address": (f"ipc://{path}", {}, path),
        "bus.bulk_address": (f"ipc://{path}", {}, path),
        "cluster.keys": (path, {}, path),
        "cluster.join_secrets[].secret": (secret, {}, path),
        "admin.oidc.issuer": (url, {"admin.oidc.keys_file": None}, url),
        "sendmail.spool": (path, {}, path),
        "ingress.auth.dovecot": (
            server,
            {"ingress.auth.users": None, "ingress.listeners[].auth": "optional"},
            "ingress.auth.dovecot fails",
        ),
        "ingress.milters[].address": (f"inet:{server}", {"ingress.milters[].name": "spam"}, "milter spam fails"),
        "ingress.policy_services[].address": (f"inet:{server}", policy, "policy service grey fails"),
        "events.consumers[].webhook.url": (url, {}, "consumer app"),
        "events.consumers[].webhook.basic_auth": (secret, {"events.consumers[].webhook.token": None}, path),
        "events.consumers[].file.directory": (path, {"events.consumers": [{"name": "log", "type": "file"}]}, path),
        "events.consumers[].kafka.brokers": ([server], kafka, "consumer sink"),
        **{
            f"events.consumers[].kafka.{key}": (secret, kafka, path)
            for key in ("password", "key_password", "client_secret")
        },
        "backup.to": (path, {}, path),
        "backup.s3.endpoint": (f"http://{server}", s3, "Backups fail"),
        "backup.s3.credentials_file": (path, s3, path),
        "delivery.credentials[].oauth2_file": (
            path,
            {"delivery.credentials[].password_file": None, "delivery.credentials[].login": "me"},
            path,
        ),
        "delivery.dns.servers": ([server], {}, "name server"),
        "delivery.fallback_relays": ([hop], route, hop),
        "routes[].via": (hop, route, hop),
        "routes[].fallback": ([hop], route, hop),
        "routes[].token": (secret, route | {"routes[].via": url}, path),
        "local.socket": (path, route | {"routes[].via": "local"}, "next hop local"),
        "sources[].ipv4": ("192.0.2.77", source, "source out"),
        "sources[].ipv6": ("2001:db8::77", source, "source out"),
        "sources[].bind_ipv4": ("192.0.2.77", source | {"sources[].ipv4": "192.0.2.78"}, "source out"),
        "sources[].via": (hop, source | {"sources[].ipv4": None}, hop),
        "feedback.relays[].key": (secret, source | relay, path),
        "sources[].proxy.address": (server, proxy, server),
        "sources[].proxy.password": (secret, proxy | {"sources[].proxy.login": "me"}, path),
        "tables[].servers": ([f"{url}/%s"], table, "table remote"),
        "tables[].password": (secret, table | {"tables[].user": "me"}, path),
        "tables[].tls_ca": (path, table, "table remote"),
    }


NOT_BROKEN = {
    "no daemon opens it": "feedback.unsubscribe.url tables[].oauth.discovery sendmail.address routing.socket_directory",
    "only the sandbox sets it": "admin.inbox",
    "it is a next hop like routes[].via": "delivery.when_blocked routes[].when_blocked local.mailbox_transport",
    "postrider-local opens it, as root": "local.spool_directory local.virtual.base local.pipes[].directory",
    "it needs Kubernetes": "cluster.stateful_set cluster.service_account",
    "it needs a machine that joins": "cluster.address cluster.seeds",
}
NODE_PORTS = [f"cluster.nodes[].{key}" for key in ("address", "bulk_address", "peer_address", "admin")]


def leaves(node, prefix=""):
    for key, child in node["properties"].items():
        if "properties" in child:
            yield from leaves(child, f"{prefix}{key}.")
        elif "properties" in child.get("items", {}):
            yield from leaves(child["items"], f"{prefix}{key}[].")
        else:
            yield prefix + key, child.get("description", "")


def breakable_settings():
    """Setting -> its description, which ends with its type. A plain text counts by its name and help."""
    schema = json.loads(subprocess.check_output([program("postrider"), "config", "schema"]))
    by_type = r"an absolute path|like 127\.0\.0\.1|like ipc:|file:PATH|\[host\]:port"
    by_words = r"URL|(https?|s3)://|host:port|unix:/|(file|directory|url|address|socket|ipv[46])$"
    return {
        name: text
        for name, text in leaves(schema)
        if re.search(by_type, text) or ("one line of text" in text and re.search(by_words, f"{text} {name}"))
    }


def changed(config, settings):
    """A copy with these settings. In a list they go to the last entry, and None removes one."""
    config = copy.deepcopy(config)
    for setting, value in settings.items():
        *parents, key = setting.split(".")
        node = config
        for name in parents:
            node = node.setdefault(name[:-2], [{}])[-1] if name.endswith("[]") else node.setdefault(name, {})
        node[key] = copy.deepcopy(value)
        if value is None:
            del node[key]
    return config


def file_of(box, setting):
    return pathlib.Path(box.dir, setting.replace("[]", "") + ".file")


def write_files(box, url):
    """Each setting gets a file of its own. Returns the settings."""
    keys = Keys(box)
    keys.new("s", type_="ed25519", publish=False)
    certificate, key, dkim = (pathlib.Path(p).read_text() for p in (*tls.make(box.dir), keys.entries[0]["key_file"]))
    texts = {
        "certificate": certificate,
        "key": key,
        "dkim": dkim,
        "comment": "# nobody\n",
        "patterns": "# nothing\n",
        "secret": SECRET,
        "password": os.urandom(32).hex(),
        "url": url,
        "jwks": json.dumps(jwt.Keys().jwks),
        "template": "failure_template = <<EOF\nSubject: Returned\n\nSorry.\nEOF\n",
        "replies": "replies: []\n",
    }
    settings = {}
    for setting, content in CONTENT_OF.items():
        path = file_of(box, setting)
        if content == "directory":
            path.mkdir()
        else:
            path.touch(0o600)
            path.write_text(texts[content])
        settings[setting] = {"patterns": [str(path)], "secret": f"file:{path}", "url": f"file:{path}"}.get(
            content, str(path)
        )
    return settings


def full_configuration(box, url):
    """url: a webhook that answers."""
    base = box.base()
    base["ingress"]["listeners"].append({"name": "second"})
    os.mkdir(f"{box.dir}/storage")
    credentials = pathlib.Path(box.dir, "s3")
    credentials.write_text("[default]\naws_access_key_id = id\naws_secret_access_key = secret\n")
    rest = {
        "log.level": "info",
        "queue.shards": 1,
        "local.socket": f"{box.dir}/local",
        "admin.tokens": [{"name": "ops", "role": "admin"}],
        "admin.oidc": {"issuer": "https://localhost/staff", "audience": "a", "groups": [{"name": "ops"}]},
        "ingress.certificates[].name": "general",
        "events.consumers": [{"name": "app", "type": "webhook"}],
        "feedback.unsubscribe.url": "https://mx.test.example",
        "forwarding.srs.domain": "ours.example",
        "delivery.tls_policies": [{"destination": "strict.example", "mode": "verified"}],
        "delivery.credentials": [{"next_hop": "[127.0.0.4]:587", "login": "me"}],
        "routes": [{"domain": "partner.example", "via": "[127.0.0.4]:587", "tls": {"mode": "verified"}}],
        "dkim.keys": [{"domain": "src.example", "selector": "s"}],
        "tables": [{"name": "aliases", "type": "text"}],
        "backup": {"to": f"{box.dir}/storage", "s3": {"credentials_file": str(credentials)}},
        **{setting: f"127.0.0.1:{free_port()}" for setting in PORTS if not setting.startswith("admin")},
    }
    return changed(base, rest | write_files(box, url))
