"""Tables in LDAP directories, Redis, behind HTTP and socketmap."""
import os
import shutil
import socket
import socketserver
import subprocess
import threading
import urllib.parse
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from harness import tls
from harness.box import program
from harness.databases import Redis, RedisNode, Slapd
from harness.ports import free_port
from harness.wait import wait_until
from harness.directories import Tables


PEOPLE = """
dn: ou=people,dc=example
objectClass: organizationalUnit
ou: people

dn: uid=anna,ou=people,dc=example
objectClass: inetOrgPerson
objectClass: mailUser
uid: anna
cn: Anna
sn: A
mail: anna@shop.example
mail: info@shop.example
maildrop: anna@dest.example

dn: uid=bert,ou=people,dc=example
objectClass: inetOrgPerson
objectClass: mailUser
uid: bert
cn: Bert (B*)
sn: B
mail: bert@shop.example
maildrop: bert@dest.example
maildrop: archive@dest.example

dn: cn=team,dc=example
objectClass: groupOfNames
objectClass: mailUser
cn: team
mail: team@shop.example
member: uid=anna,ou=people,dc=example
member: uid=bert,ou=people,dc=example
member: uid=gone,ou=people,dc=example
member: cn=all,dc=example

dn: cn=all,dc=example
objectClass: groupOfNames
objectClass: mailUser
cn: all
mail: all@shop.example
member: cn=team,dc=example
"""


@pytest.fixture(scope="module")
def slapd():
    d = Slapd(PEOPLE)
    yield d
    d.close()


def ldap(d, name, query="(mail=%s)", base="dc=example", **more):
    conf = {"base": base, **{k: more.pop(k) for k in ("scope", "attributes", "members") if k in more}}
    return {"name": name, "type": "ldap", "servers": [d.url], "query": query, "ldap": conf, **more}


def test_ldap(slapd, tmp_path):
    t = Tables(tmp_path, [
        ldap(slapd, "aliases"), ldap(slapd, "by_port", servers=[f"127.0.0.1:{slapd.port}"], user=slapd.ROOT, password=slapd.PASSWORD),
        ldap(slapd, "names", "(cn=%s)", attributes=["uid", "mail"], result_format="%s/%U"),
        ldap(slapd, "groups", members=["member"]), ldap(slapd, "unit", "(uid=%u)", base="ou=%2,dc=example", scope="one"),
        ldap(slapd, "nowhere", base="dc=other"), ldap(slapd, "password", user=slapd.ROOT, password="wrong"), ldap(slapd, "bad", "(mail=%s")])
    assert t.get("aliases", "info@shop.example") == "anna@dest.example"
    assert t.get("aliases", "Bert@Shop.example") == "bert@dest.example, archive@dest.example"
    assert t.get("aliases", "nobody@shop.example") is None
    assert t.get("by_port", "info@shop.example") == "anna@dest.example"
    assert t.get("names", "Bert (B*)") == "bert/bert (b*), bert@shop.example/bert (b*)"
    for key in ["*", "*)(uid=*", "a\\2a", "Bert (*)", "(|(uid=*))"]:
        assert t.get("names", key) is None, key
    assert t.get("groups", "team@shop.example") == "anna@dest.example, bert@dest.example, archive@dest.example"
    assert t.get("groups", "all@shop.example") == "anna@dest.example, bert@dest.example, archive@dest.example"
    assert t.get("unit", "anna@people.example") == "anna@dest.example"
    assert t.get("unit", "anna@other.example") is None  # such a base does not exist
    assert t.get("unit", "anna@people,dc=example.x") is None
    assert "No such object" in t.fails("nowhere", "info@shop.example")
    assert "Invalid credentials" in t.fails("password", "info@shop.example")
    assert "filter" in t.fails("bad", "info@shop.example")


def test_ldap_file_of_postfix(slapd, tmp_path):
    (tmp_path / "users.cf").write_text(
        f"server_host = {slapd.url}\nsearch_base = dc=example\nversion = 3\nbind = yes\nbind_dn = {slapd.ROOT}\n"
        f"bind_pw = {slapd.PASSWORD}\nquery_filter = (&(objectClass=mailUser)(mail=%s))\nresult_attribute = maildrop\n"
        "special_result_attribute = member\nleaf_result_attribute = mail\n")
    t = Tables(tmp_path, [{"name": "users", "type": "ldap", "file": str(tmp_path / "users.cf")}])
    assert t.get("users", "anna@shop.example") == "anna@dest.example, anna@shop.example, info@shop.example"
    assert t.run("table", "check").returncode == 0


def test_ldap_base_that_cannot_have_the_key(slapd, tmp_path):
    t = Tables(tmp_path, [ldap(slapd, "t", base="dc=%2,dc=%1"), ldap(slapd, "wrong", base="nonsense=%2")])
    assert t.get("t", "ivan@xn--e1afmkfd.example") is None
    assert "Invalid DN" in t.fails("wrong", "anna@shop.example")


def test_ldap_verified_by_the_authorities_of_the_system(slapd, tmp_path):
    other = tls.make(tmp_path)[0]
    for server in (f"127.0.0.1:{slapd.port}", f"ldaps://127.0.0.1:{slapd.secure_port}"):
        t = Tables(tmp_path, [ldap(slapd, "system", servers=[server], tls="verified"),
                              ldap(slapd, "private", servers=[server], tls="verified", tls_ca=other)])
        assert ["warning" in t.run("table", "check", name, env={"SSL_CERT_FILE": system}).stderr
                for name, system in (("system", slapd.authority), ("system", other), ("private", slapd.authority))] == [False, True, True]


def test_ldaps_server_that_says_nothing(slapd, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        servers = [f"ldaps://127.0.0.1:{port}" for port in (silent.getsockname()[1], slapd.secure_port)]
        t = Tables(tmp_path, [ldap(slapd, "t", servers=servers, timeout="8s")])
        assert t.get("t", "info@shop.example") == "anna@dest.example"
        r = Tables(tmp_path, [ldap(slapd, "t", servers=servers[:1], timeout="300ms")]).run("config", "check")
        assert r.returncode == 0 and "no answer in time" in r.stdout + r.stderr, r.stdout + r.stderr


def test_a_mistake_in_the_settings_is_named(tmp_path):
    t = Tables(tmp_path, [{"name": "t", "type": "redis", "servers": [f"unix:{tmp_path}/none"], "query": "GET %s", "expansion_limit": "many"}])
    for text in (t.fails("t", "a"), t.run("table", "check").stderr):
        assert "tables.yaml:" in text and "expansion_limit" in text, text


def test_redis_cluster(tmp_path):
    """The keys b and f are in the lower half of the slots, a in the upper one."""
    one, two = RedisNode(), RedisNode()
    try:
        one.command("CLUSTER", "ADDSLOTSRANGE", "0", "8191")
        two.command("CLUSTER", "ADDSLOTSRANGE", "8192", "16383")
        one.command("CLUSTER", "MEET", "127.0.0.1", str(two.port), str(two.bus_port))
        wait_until(lambda: all("cluster_state:ok" in d.command("CLUSTER", "INFO") for d in (one, two)), 60)
        one.command("SET", "b", "here")
        two.command("SET", "a", "moved")
        slot = one.command("CLUSTER", "KEYSLOT", "f").strip()
        two.command("CLUSTER", "SETSLOT", slot, "IMPORTING", one.command("CLUSTER", "MYID").strip())
        one.command("CLUSTER", "SETSLOT", slot, "MIGRATING", two.command("CLUSTER", "MYID").strip())
        two.run("redis-cli", "-s", two.path, text="ASKING\nSET f moving\n")
        for d in (one, two):
            d.command("CONFIG", "SET", "requirepass", "secret")
        t = Tables(tmp_path, [{"name": "t", "type": "redis", "servers": [f"127.0.0.1:{one.port}"], "query": "GET %s", "password": "secret"}])
        r = t.run("table", "query", "t", "a", "b", "f", "{a}none")
        assert (r.returncode, r.stdout) == (0, "a\tmoved\nb\there\nf\tmoving\n"), r.stderr
        two.close()
        r = t.run("table", "query", "t", "a", "b")
        assert r.returncode == 5 and f"cluster node 127.0.0.1:{two.port}" in r.stderr and r.stdout == "b\there\n", r.stderr
    finally:
        one.close()
        two.close()


def test_redis(tmp_path):
    d = Redis()
    d.command("SET", "alias:info@shop.example", "anna@dest.example")
    d.command("SADD", "list:team", "a@dest.example")
    d.command("HSET", "aliases", "a b\r\nc", "odd", "x@shop.example", "y@dest.example")
    d.command("CONFIG", "SET", "requirepass", "very secret")
    redis = {"type": "redis", "servers": [f"unix:{d.path}"], "password": "very secret"}
    t = Tables(tmp_path, [{**redis, "name": "aliases", "query": "GET alias:%s"}, {**redis, "name": "hash", "query": "HGET aliases %s"},
                          {**redis, "name": "lists", "query": "SMEMBERS list:%u", "servers": [f"127.0.0.1:{d.port}"]},
                          {**redis, "name": "members", "query": "SISMEMBER list:team %s"}, {**redis, "name": "bad", "query": "NONSENSE %s"},
                          {**redis, "name": "login", "query": "GET %s", "password": "wrong secret"}])
    assert t.get("aliases", "Info@shop.example") == "anna@dest.example"
    assert t.get("aliases", "x") is None
    assert t.get("hash", "a b\r\nc") == "odd"
    assert t.get("lists", "team@shop.example") == "a@dest.example"
    assert t.get("lists", "none@shop.example") is None
    assert t.get("members", "a@dest.example") == "1" and t.get("members", "b@dest.example") is None
    assert "unknown command" in t.fails("bad", "x")
    text = t.fails("login", "x")
    assert "WRONGPASS" in text and "secret" not in text
    d.close()
    assert "aliases: " in t.fails("aliases", "x")


class Web(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        key = urllib.parse.unquote(self.path.partition("?key=")[2])
        status, body = {"info@shop.example": (200, "anna@dest.example\r\nbert@dest.example\n"), "exists": (200, ""), "gone": (410, ""),
                        "a/../b&c=d#%": (200, "odd"), "huge": (200, "x" * (2 << 20)),
                        "login": (200, self.headers.get("Authorization") or "-")}.get(key, (404, "no such thing"))
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def log_message(self, *args):
        pass


def test_http(tmp_path):
    server = ThreadingHTTPServer(("127.0.0.1", 0), Web)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}/aliases?key=%s"
    http = {"type": "http", "servers": [url]}
    t = Tables(tmp_path, [{**http, "name": "aliases"}, {**http, "name": "token", "password": "a-token"},
                          {**http, "name": "login", "user": "me", "password": "pw"}, {**http, "name": "no_key", "servers": ["http://127.0.0.1/"]}])
    assert t.get("aliases", "Info@shop.example") == "anna@dest.example, bert@dest.example"
    assert t.get("aliases", "nobody@shop.example") is None
    assert t.get("aliases", "exists") == ""
    assert t.get("aliases", "a/../b&c=d#%") == "odd"
    assert t.get("token", "login") == "Bearer a-token" and t.get("login", "login") == "Basic bWU6cHc="
    assert "HTTP status 410" in t.fails("aliases", "gone")
    assert "too long" in t.fails("aliases", "huge")
    assert "does not use the key" in t.fails("no_key", "x")
    t = Tables(tmp_path, [{**http, "name": "path", "servers": [f"http://127.0.0.1:{server.server_port}/users/%s?key=exists"]}])
    assert t.get("path", "anna") == "" and t.get("path", "..") is None  # that would be the page above
    server.shutdown()
    server.server_close()


class Counted(BaseHTTPRequestHandler):
    """/SERVER/KEY fails if the key contains the name of the server."""

    def do_GET(self):
        self.server.asked.append(self.path)
        server, key = self.path.split("/")[-2:]
        self.send_response(500 if server in key else 200)
        self.send_header("Content-Length", 0)
        self.end_headers()

    def log_message(self, *args):
        pass


@pytest.fixture
def web():
    with ThreadingHTTPServer(("127.0.0.1", 0), Counted) as server:
        server.asked, server.handle_error = [], lambda *args: None
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


def test_an_error_counts_against_a_server_only_if_another_answers(web, tmp_path):
    t = Tables(tmp_path, [{"name": "t", "type": "http", "servers": [f"http://127.0.0.1:{web.server_port}/{s}/%s" for s in "ab"], "connections": 1}])
    r = t.run("table", "query", "t", "ab", "x", "a", "y", "b")
    assert r.returncode == 5 and r.stdout.split() == ["x", "a", "y", "b"], r.stdout + r.stderr
    assert web.asked == ["/a/ab", "/b/ab", "/a/x", "/a/a", "/b/a", "/b/y", "/b/b", "/a/b"]


def test_a_proxy_is_used_only_by_name(web, tmp_path):
    """A proxy sees the whole URL."""
    url = f"http://127.0.0.1:{web.server_port}"
    t = Tables(tmp_path, [{"name": "t", "type": "http", "servers": [url + "/a/%s"]}])
    for name in ("http_proxy", "all_proxy", "POSTRIDER_HTTP_PROXY"):
        assert t.run("table", "query", "t", "x", env={name: url, "no_proxy": "", "NO_PROXY": ""}).returncode == 0
    assert web.asked == ["/a/x", "/a/x", url + "/a/x"]


def test_a_private_authority_replaces_those_of_the_system(tmp_path):
    """Webhooks and routes to a URL set libcurl up by the same function. The system's authority is one only in a mount namespace."""
    (tmp_path / "system").mkdir()
    public, private = tls.make(tmp_path, "localhost"), tls.make(tmp_path)[0]
    digest = subprocess.check_output(["openssl", "x509", "-hash", "-noout", "-in", public[0]], text=True).strip()
    for name in ("ca-certificates.crt", digest + ".0"):
        shutil.copy(public[0], tmp_path / "system" / name)
    inside = ["unshare", "-m" if os.getuid() == 0 else "-rm", "sh", "-c", 'mount --bind "$0" /etc/ssl/certs && exec "$@"', tmp_path / "system"]
    if subprocess.run([*inside, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("no mount namespaces")
    with ThreadingHTTPServer(("127.0.0.1", 0), Counted) as server:
        server.asked, server.socket = [], tls.server_context(*public).wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        http = {"type": "http", "servers": [f"https://localhost:{server.server_port}/a/%s"]}
        t = Tables(tmp_path, [{**http, "name": "system"}, {**http, "name": "private", "tls_ca": private}])
        r = subprocess.run([*inside, program("postrider"), "-c", t.box.config_path, "table", "check"], capture_output=True, text=True, check=False)
        server.shutdown()
    assert "system: warning" not in r.stderr and "private: warning" in r.stderr and len(server.asked) == 1, r.stderr


def test_servers_that_cannot_have_tls(tmp_path):
    """They are not asked, and get no password."""
    at = f"127.0.0.1:{free_port()}"
    tables = [{"type": "redis", "servers": ["unix:" + str(tmp_path / "redis"), at], "query": "GET %s"}, {"type": "socketmap", "servers": [at], "query": "map"},
              {"type": "http", "servers": [f"http://{at}/%s"]}, {"type": "oauth", "user": "us", "servers": [f"http://{at}/introspect"]}]
    r = Tables(tmp_path, [{**t, "name": t["type"], "tls": "required"} for t in tables]).run("config", "check")
    assert r.returncode == 1 and (r.stdout + r.stderr).count("would be asked in clear") == 4 and "redis: server 2" in r.stdout + r.stderr, r.stdout + r.stderr


class Map(socketserver.StreamRequestHandler):
    def handle(self):
        while True:
            digits = b""
            while (c := self.rfile.read(1)) not in (b":", b""):
                digits += c
            if not digits:
                return
            name, _, key = self.rfile.read(int(digits)).partition(b" ")
            self.rfile.read(1)
            reply = {b"info@shop.example": b"OK anna@dest.example", b"slow": b"TEMP come back later", b"odd": None}.get(key, b"NOTFOUND ")
            if reply is None or name != b"virtual":
                self.wfile.write(b"hello\n")
                return
            self.wfile.write(b"%d:%s," % (len(reply), reply))


def test_socketmap(tmp_path):
    path = str(tmp_path / "map")
    server = socketserver.ThreadingUnixStreamServer(path, Map)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    t = Tables(tmp_path, [{"name": "map", "type": "socketmap", "servers": [f"unix:{path}"], "query": "virtual", "timeout": "1s"}])
    assert t.get("map", "Info@shop.example") == "anna@dest.example"
    assert t.get("map", "nobody") is None
    assert "TEMP come back later" in t.fails("map", "slow")
    assert "not a netstring" in t.fails("map", "odd") or "no answer in time" in t.fails("map", "odd")
    server.shutdown()
    server.server_close()


def test_aliases_and_referrals(slapd, tmp_path):
    d = Slapd(PEOPLE.replace("bert@", "other@") + f"""
dn: cn=link,dc=example
objectClass: alias
objectClass: extensibleObject
cn: link
aliasedObjectName: uid=anna,ou=people,dc=example

dn: ou=far,dc=example
objectClass: referral
objectClass: extensibleObject
ou: far
ref: ldap://127.0.0.1:{slapd.port}/ou=people,dc=example
""")
    t = Tables(tmp_path, [{"name": "t", "type": "ldap", "file": f"{tmp_path}/t.cf"}])

    def describe(lines):
        (tmp_path / "t.cf").write_text(f"server_host = {d.url}\nquery_filter = (mail=%s)\nsearch_base = dc=example\n{lines}\n")

    try:
        for lines, user, found in (("search_base = cn=link,dc=example", "anna", False), ("search_base = cn=link,dc=example\ndereference = 3", "anna", True),
                                   ("chase_referrals = no", "bert", False), ("chase_referrals = yes", "bert", True)):
            describe(lines)
            assert (t.get("t", f"{user}@shop.example") is not None) == found, lines
        describe("special_result_attribute = member\nrecursion_limit = 1")
        assert "nested too deeply" in t.fails("t", "team@shop.example")
        describe("query_filter = (|(mail=%s)(mail=*))\nsize_limit = 1")
        assert "Size limit" in t.fails("t", "team@shop.example")
        describe("version = 3\ndebuglevel = 2\nchase_referrals = yes\nstart_tls = yes")
        said = t.run("config", "check").stdout
        assert "debuglevel: is ignored" in said and "chase_referrals: is ignored" in said and "version:" not in said
    finally:
        d.close()
