"""Tables on database servers: the queries that people have for Postfix, keys that look like code, many look-ups at once, servers
that hang, stop and come back."""
import json
import os
import select
import socket
import threading

import pytest
import yaml

from harness import tls
from harness.box import Box, Plain
from harness.cli import Cli
from harness.databases import MariaDb, Postgres
from harness.ports import free_port
from harness.smtp import mail
from harness.wait import wait_until

SCHEMA = """
CREATE TABLE domain (domain varchar(255) PRIMARY KEY);
CREATE TABLE alias (address varchar(255) PRIMARY KEY, goto text, active int);
CREATE TABLE mailbox (username varchar(255), maildir varchar(255), name varchar(255));
INSERT INTO domain VALUES ('shop.example'), ('bücher.example');
INSERT INTO alias VALUES ('info@shop.example', 'anna@dest.example,bert@dest.example', 1), ('off@shop.example', 'x@dest.example', 0),
  ('@all.example', '@dest.example', 1), ('o''brien@shop.example', 'brien@dest.example', 1), ('a\\b@shop.example', 'back@dest.example', 1),
  ('üser@shop.example', 'user@dest.example', 1), ('x@bücher.example', 'books@dest.example', 1);
INSERT INTO mailbox VALUES ('anna', 'a/', 'Anna'), ('anna', 'b/', NULL), ('bert', '', 'Bert');
"""


def mariadb():
    d = MariaDb()
    d.sql("CREATE DATABASE postfix CHARACTER SET utf8mb4; CREATE USER postfix@localhost IDENTIFIED BY 'pass word;'; "
          "CREATE USER postfix@'127.0.0.1' IDENTIFIED BY 'pass word;'; GRANT SELECT ON postfix.* TO postfix@localhost; "
          "GRANT SELECT ON postfix.* TO postfix@'127.0.0.1'; USE postfix;" + SCHEMA.replace("\\", "\\\\"))
    return d


def postgres():
    d = Postgres()
    d.sql("CREATE DATABASE postfix; CREATE USER postfix PASSWORD 'pass word;';")
    d.sql(SCHEMA + "GRANT SELECT ON ALL TABLES IN SCHEMA public TO postfix;", "postfix")
    return d


@pytest.fixture(scope="module", params=["mysql", "pgsql"])
def server(request):
    make = {"mysql": mariadb, "pgsql": postgres}[request.param]
    d = make()
    d.type = request.param
    yield d
    d.close()


def table(d, name, query, **more):
    return {"name": name, "type": d.type, "servers": [f"unix:{d.path}" if d.type == "mysql" else f"unix:{d.path}/.s.PGSQL.{d.port}"],
            "user": "postfix", "password": "pass word;", "database": "postfix", "query": query, **more}


ALIASES = "SELECT goto FROM alias WHERE address='%s' AND active = 1"


class Tables:
    """`postrider table` with these tables."""

    def __init__(self, directory, tables):
        self.path = os.path.join(directory, "tables.yaml")
        with open(self.path, "w", encoding="utf-8") as f:
            config = {"hostname": "mx.example.com", "tables": tables}
            yaml.dump(config, f, Dumper=Plain, allow_unicode=True)
        self.box = type("Here", (), {"dir": str(directory), "config_path": self.path})

    def run(self, *words, **kw):
        return Cli(self.box).run(*words, **kw)

    def get(self, name, key):
        """The value; None: not found; a failure is an error."""
        r = self.run("table", "query", name, key, "-o", "json")
        answer = json.loads(r.stdout)
        assert answer["status"] != "failed", answer
        return answer["value"]


def test_queries_of_postfix(server, tmp_path):
    t = Tables(tmp_path, [
        table(server, "aliases", ALIASES),
        table(server, "domains", "SELECT domain FROM domain WHERE domain = '%s'"),
        table(server, "parts", "SELECT '%u', '%d', '%1', '%2'" if server.type == "mysql" else "SELECT '%u', '%d'::text, '%1', '%2'"),
        table(server, "boxes", "SELECT maildir, name FROM mailbox WHERE username='%u'", result_format="/var/mail/%D/%s"),
        table(server, "one", "SELECT maildir FROM mailbox WHERE username='%u'", expansion_limit=1),
        table(server, "few", "SELECT 'yes' FROM domain WHERE domain='shop.example' AND '%s' <> ''", domains=["shop.example"]),
    ])
    assert t.get("aliases", "info@shop.example") == "anna@dest.example,bert@dest.example"
    assert t.get("aliases", "INFO@Shop.example") == "anna@dest.example,bert@dest.example"
    assert t.get("aliases", "off@shop.example") is None
    assert t.get("aliases", "@all.example") == "@dest.example"
    assert t.get("aliases", "x@xn--bcher-kva.example") == "books@dest.example"
    assert t.get("domains", "shop.example") == "shop.example"
    assert t.get("domains", "other.example") is None
    assert t.get("parts", "a@mail.shop.example") == "a, mail.shop.example, example, shop"
    assert t.get("parts", "nodomain") is None
    assert t.get("boxes", "anna@x.example") == "/var/mail/x.example/a/, /var/mail/x.example/Anna, /var/mail/x.example/b/"
    assert t.get("boxes", "anna") is None
    assert t.get("few", "a@shop.example") == "yes"
    assert t.get("few", "a@other.example") is None and t.get("few", "shop.example") is None
    r = t.run("table", "query", "one", "anna")
    assert r.returncode == 5 and "more than 1 values" in r.stderr, r.stderr


def test_a_late_error_is_a_failure(server, tmp_path):
    if server.type == "mysql":
        nothing = "SELECT goto FROM alias WHERE address = a"
        server.sql(f"USE postfix;\nDELIMITER //\nCREATE PROCEDURE broken(a text) BEGIN {nothing}; SELECT a FROM gone; END//\n"
                   f"CREATE PROCEDURE second(a text) BEGIN {nothing}; SELECT 'found'; END//\n"
                   "GRANT EXECUTE ON postfix.* TO postfix@localhost//")
        t = Tables(tmp_path, [table(server, name, f"CALL {name}('%s')") for name in ("broken", "second")])
        assert t.run("table", "query", "broken", "x").returncode == 5 and t.get("second", "x") == "found"
    two = "SELECT (SELECT maildir FROM mailbox WHERE username = 'anna' AND active = 1) FROM alias WHERE address = '%s'"
    r = Tables(tmp_path, [table(server, "two", two)]).run("table", "query", "two", "info@shop.example")
    assert r.returncode == 5 and "more than" in r.stderr, r.stderr


def test_keys_are_data(server, tmp_path):
    t = Tables(tmp_path, [table(server, "aliases", ALIASES),
                          table(server, "echo", "SELECT CAST('%s' AS char(200))" if server.type == "mysql" else "SELECT '%s'")])
    assert t.get("aliases", "o'brien@shop.example") == "brien@dest.example"
    assert t.get("aliases", "a\\b@shop.example") == "back@dest.example"
    assert t.get("aliases", "üser@shop.example") == "user@dest.example"
    for key in ["' or '1'='1", "\\' or 1=1 -- ", "%s%u%d%%", "x'; drop table alias; --", "a\\", '"', "`", "$1", "?", "*)(uid=*", "ÿ\u0100日本"]:
        assert t.get("aliases", key) is None, key
        assert t.get("echo", key) == key.lower().replace("Ā", "ā") or t.get("echo", key) == key, key
    # GBK: 0xbf 0x27 and 0xbf 0x5c are characters there
    for key in [b"\xbf' or 1=1 -- ", b"\xbf\\", b"\xff\xfe"]:
        assert t.get("aliases", os.fsdecode(key)) is None


def test_keys_that_a_column_cannot_hold(server, tmp_path):
    """They are not there. The rest of the query still counts, and an error that is not the key's stays an error."""
    rows = "INSERT INTO old VALUES ('jörg@shop.example', 'j@dest.example', '192.0.2.1'), ('@all.example', 'all@dest.example', NULL);"
    more = {}
    if server.type == "mysql":
        server.sql("USE postfix; CREATE TABLE old (address varchar(99), goto text, ip text) CHARACTER SET latin1;" + rows +
                   "CREATE TABLE german (address varchar(99)) COLLATE latin1_german1_ci;")
        broken = "SELECT goto FROM old, german WHERE old.address = german.address AND goto = '%s'"
    else:
        server.sql("CREATE DATABASE old TEMPLATE template0 ENCODING 'LATIN1' LOCALE 'C';")
        server.sql("SET client_encoding = 'UTF8'; CREATE TABLE old (address varchar(99), goto text, ip inet); GRANT SELECT ON old TO postfix;"
                   + rows, "old")
        broken, more = "SELECT goto::int FROM old WHERE address = '%s' OR ip IS NULL", {"database": "old"}
    t = Tables(tmp_path, [table(server, "aliases", "SELECT goto FROM old WHERE address = '%s' OR address = '@%d'", **more),
                          table(server, "clients", "SELECT goto FROM old WHERE ip = '%s'", **more), table(server, "broken", broken, **more)])
    keys = ["иван@shop.example", "ivan@xn--e1afmkfd.example", "😀@shop.example", "jörg@shop.example", "иван@all.example"]
    assert [a.get("value", a) for a in json.loads(t.run("table", "query", "aliases", *keys, "-o", "json").stdout)] == \
        [None, None, None, "j@dest.example", "all@dest.example"]
    assert t.get("clients", "mail.shop.example") is None and t.get("clients", "192.0.2.1") == "j@dest.example"
    assert t.run("table", "query", "broken", "иван@shop.example").returncode == 5


def test_a_key_too_long_for_a_parameter(server, tmp_path):
    """It is not there; but a row that is too long for a variable of the routine is an error."""
    if server.type == "mysql":
        server.sql("USE postfix;\nDELIMITER //\nCREATE PROCEDURE short(a varchar(20)) BEGIN DECLARE found varchar(20); "
                   "SELECT goto INTO found FROM alias WHERE address = a; SELECT found; END//\nGRANT EXECUTE ON postfix.* TO postfix@localhost//")
    else:
        server.sql("CREATE DOMAIN brief AS text CHECK (length(VALUE) <= 20); CREATE FUNCTION short(a brief) RETURNS brief LANGUAGE sql "
                   "AS 'SELECT goto FROM alias WHERE address = a'", "postfix")
    t = Tables(tmp_path, [table(server, "t", "CALL short('%s')" if server.type == "mysql" else "SELECT short('%s')")])
    r = t.run("table", "query", "t", "off@shop.example", "x" * 30 + "@shop.example", "info@shop.example", "-o", "json")
    assert [a["status"] for a in json.loads(r.stdout)] == ["found", "not_found", "failed"], r.stdout


def test_a_server_that_errs_is_left(server, tmp_path):
    """The query fails on the unix socket and works by TCP."""
    query = {"pgsql": "SELECT 1 / count(inet_client_port()) WHERE '%s' <> ''",
             "mysql": "SELECT (SELECT 1 FROM domain, information_schema.processlist WHERE id = connection_id() AND '%s' <> '' "
                      "AND (domain = 'shop.example' OR instr(host, ':') = 0))"}[server.type]
    one = table(server, "one", query)
    t = Tables(tmp_path, [one, {**one, "name": "two", "servers": one["servers"] + [f"127.0.0.1:{server.port}"]}])
    assert t.run("table", "query", "one", "a").returncode == 5
    assert t.get("two", "a") == "1"


def test_an_error_after_an_empty_result(server, tmp_path):
    if server.type == "mysql":
        server.sql("USE postfix;\nDELIMITER //\nCREATE PROCEDURE late(a text) BEGIN SELECT 1 FROM domain WHERE domain = a; "
                   "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'too late'; END//\nGRANT EXECUTE ON postfix.* TO postfix@localhost//")
    else:
        server.sql("CREATE FUNCTION late(a text) RETURNS SETOF int LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY SELECT 1 WHERE a = ''; "
                   "RAISE 'too late'; END $$", "postfix")
    r = Tables(tmp_path, [table(server, "t", "CALL late('%s')" if server.type == "mysql" else "SELECT late('%s')")]).run("table", "query", "t", "a")
    assert r.returncode == 5 and "too late" in r.stderr, r.stderr


def test_a_server_that_says_why_it_closes(server, tmp_path):
    """MySQL sends error 4031 after wait_timeout, PostgreSQL 57P05. Here a relay does, in answer to the second look-up."""
    def farewell():
        if server.type == "mysql":
            error = b"\xff" + (4031).to_bytes(2, "little") + b"#HY000idle for too long"
            return len(error).to_bytes(3, "little") + b"\1" + error
        error = b"SFATAL\0C57P05\0Midle for too long\0\0"
        return b"E" + (len(error) + 4).to_bytes(4, "big") + error

    def relay():
        for last in (False, True):
            with between.accept()[0] as client, socket.create_connection(("127.0.0.1", server.port)) as far:
                while data := (source := select.select([client, far], [], [])[0][0]).recv(65536):
                    if b"@all.example" in data and not last:
                        client.sendall(farewell())
                        break
                    (far if source is client else client).sendall(data)

    with socket.create_server(("127.0.0.1", 0)) as between:
        threading.Thread(target=relay, daemon=True).start()
        t = Tables(tmp_path, [table(server, "t", ALIASES, servers=[f"127.0.0.1:{between.getsockname()[1]}"], connections=1, timeout="30s")])
        r = t.run("table", "query", "t", "info@shop.example", "@all.example")
    assert r.returncode == 0 and len(r.stdout.splitlines()) == 2, r.stdout + r.stderr


def test_verified_by_the_authorities_of_the_system(server, tmp_path):
    certificate, key = server.certificate()
    other = tls.make(tmp_path)[0]
    secure = table(server, "system", ALIASES, servers=[f"127.0.0.1:{server.port}"], tls="verified")
    t = Tables(tmp_path, [secure, {**secure, "name": "private", "tls_ca": other}, {**secure, "name": "any", "tls": "required"}])

    def restart(*options):
        server.stop()
        server.options = options
        server.start()

    def good(name, system):
        return f"{name}: warning" not in t.run("table", "check", name, env={"SSL_CERT_FILE": system}).stderr

    restart(*{"mysql": [f"--ssl-cert={certificate}", f"--ssl-key={key}"],
              "pgsql": ["--ssl=on", f"--ssl_cert_file={certificate}", f"--ssl_key_file={key}"]}[server.type])
    try:
        assert [good("system", certificate), good("system", other), good("private", certificate), good("any", other)] == [True, False, False, True]
    finally:
        restart()


def test_files_of_postfix(server, tmp_path):
    """A file from /etc/postfix is used as it is."""
    name = {"mysql": f"unix:{server.path}", "pgsql": f"{server.path}"}[server.type]
    (tmp_path / "aliases.cf").write_text(
        f"# made by hand\nuser = postfix\npassword = pass word;\nhosts = {name}:{server.port}\ndbname = postfix\n\nquery = SELECT goto\n"
        "  FROM alias\n  WHERE address='%s' AND active = 1\nresult_format = %s\nexpansion_limit = 100\n"
        .replace(f"{name}:{server.port}", name if server.type == "mysql" else f"unix:{server.path}/.s.PGSQL.{server.port}"))
    (tmp_path / "odd.cf").write_text((tmp_path / "aliases.cf").read_text() + "colour = red\n")
    (tmp_path / "bad.cf").write_text("hosts = localhost\nquery = SELECT 1\n")
    t = Tables(tmp_path, [{"name": n, "type": server.type, "file": str(tmp_path / f"{n}.cf")} for n in ("aliases", "odd", "bad")])
    assert t.get("aliases", "info@shop.example") == "anna@dest.example,bert@dest.example"
    assert t.get("odd", "info@shop.example") == "anna@dest.example,bert@dest.example"
    r = t.run("table", "check")
    assert r.returncode == 1
    assert "aliases: good" in r.stdout and "odd: good" in r.stdout
    assert "odd.cf:12: warning: colour: is not known" in r.stderr
    assert "bad.cf: the query does not use the key" in r.stderr
    assert "pass word" not in r.stdout + r.stderr


def test_no_query_in_clear_where_tls_is_required(server, tmp_path):
    """This server has no TLS."""
    tcp = f"127.0.0.1:{server.port}"
    lines = f"hosts = {tcp}\nuser = postfix\npassword = pass word;\ndbname = postfix\nquery = {ALIASES}\n"
    files = {"plain": "", "beside": "", "authority": "tls_CAfile = /etc/ssl/certs/ca-certificates.crt\n", "misspelt": "tls_verify_cert = yse\n",
             "domains": "domain = /etc/postfix/domains\n", "stray": "pasword secret words\n"}
    for name, more in files.items():
        (tmp_path / name).write_text(lines + more)
    t = Tables(tmp_path, [table(server, "here", ALIASES, servers=[tcp], tls="required"),
                          *({"name": n, "type": server.type, "file": str(tmp_path / n), "timeout": "1s", "tls": "required" if n == "beside" else "auto"}
                            for n in files)])
    assert t.get("plain", "info@shop.example")
    for name, why in (("here", "required"), ("beside", "required"), ("authority", "required"), ("misspelt", "yes or no"), ("domains", "list the domains")):
        r = t.run("table", "query", name, "info@shop.example")
        assert r.returncode == 5 and why in r.stderr, (name, r.stdout, r.stderr)
    r = t.run("table", "check", "stray")
    assert "stray:6: warning: this line: is not NAME = VALUE" in r.stderr and "secret" not in r.stderr + r.stdout


def test_the_reason_outlasts_an_attempt_that_is_cut_short(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as listener:

        def refuse_tls_once():
            with listener.accept()[0] as client:
                client.recv(8)
                client.sendall(b"N")

        threading.Thread(target=refuse_tls_once, daemon=True).start()
        servers = [f"127.0.0.1:{listener.getsockname()[1]}"]
        t = Tables(tmp_path, [{"name": "t", "type": "pgsql", "servers": servers, "user": "u", "database": "d", "query": ALIASES,
                               "tls": "required", "timeout": "4s"}])
        assert "required" in t.run("table", "query", "t", "info@shop.example").stderr


def test_no_login_in_clear_where_tls_is_required(server, tmp_path):
    """This server has no TLS. What it is sent is seen on the way."""
    def seen(tls):
        sent = bytearray()
        between = socket.create_server(("127.0.0.1", 0))
        address = f"127.0.0.1:{between.getsockname()[1]}"

        def relay():
            with between:
                client = between.accept()[0]
            with client, socket.create_connection(("127.0.0.1", server.port)) as far:
                while data := (source := select.select([client, far], [], [])[0][0]).recv(65536):
                    (far if source is client else client).sendall(data)
                    sent.extend(data if source is client else b"")

        thread = threading.Thread(target=relay, daemon=True)
        thread.start()
        t = Tables(tmp_path, [table(server, "t", ALIASES, servers=[address], tls=tls, timeout="30s" if tls == "auto" else "3s")])
        code = t.run("table", "query", "t", "info@shop.example").returncode
        thread.join(30)
        return code, b"postfix" in sent

    assert [seen(tls) for tls in ("auto", "required", "verified")] == [(0, True), (5, False), (5, False)]


def test_check_names_what_is_wrong(server, tmp_path):
    dead = f"127.0.0.1:{free_port()}"
    good = table(server, "good", ALIASES)
    tables = [good, {**good, "name": "second", "servers": [dead] + good["servers"]},
              {**good, "name": "password", "password": "secret wrong"}, {**good, "name": "query", "query": "SELECT x FROM nothing WHERE y = '%s'"}]
    t = Tables(tmp_path, tables)
    r = t.run("table", "check")
    assert r.returncode == 1 and "good: good" in r.stdout and "second: good" in r.stdout, r.stdout + r.stderr
    assert f"second: warning: {dead}: " in r.stderr, r.stderr
    assert "password: warning: " in r.stderr and "secret" not in r.stderr + r.stdout, r.stderr
    assert "nothing" in r.stderr
    assert t.get("second", "info@shop.example")
    r = Tables(tmp_path, tables[:2]).run("config", "check")
    assert r.returncode == 0 and dead in r.stdout + r.stderr, r.stdout + r.stderr
    r = t.run("config", "show")
    assert "pass word" not in r.stdout and "redacted" in r.stdout


MANY = {"mysql": "USE postfix; INSERT INTO many SELECT concat('user', seq, '@big.example'), concat(seq, '@dest.example') FROM seq_1_to_1000000;",
        "pgsql": "INSERT INTO many SELECT 'user' || n || '@big.example', n || '@dest.example' FROM generate_series(1, 1000000) n;"}


@pytest.mark.deadline(600)
def test_much(server, tmp_path):
    """A million rows; answers of 100,000 rows, and of more than a value may have."""
    if server.type == "mysql":
        server.sql("CREATE TABLE postfix.many (address varchar(100) PRIMARY KEY, goto varchar(100));" + MANY["mysql"])
        rows = "SELECT 'x' FROM seq_1_to_100000 WHERE '%s' <> ''"
        long = "SELECT repeat('x', 100) FROM seq_1_to_1000000 WHERE '%s' <> ''"
    else:
        server.sql("CREATE TABLE many (address varchar(100) PRIMARY KEY, goto varchar(100));" + MANY["pgsql"] + "GRANT SELECT ON many TO postfix;",
                   "postfix")
        rows = "SELECT 'x' FROM generate_series(1, 100000) WHERE '%s' <> ''"
        long = "SELECT repeat('x', 100) FROM generate_series(1, 1000000) WHERE '%s' <> ''"
    t = Tables(tmp_path, [table(server, "many", "SELECT goto FROM many WHERE address = '%s'"), table(server, "rows", rows, timeout="2m"),
                          table(server, "long", long, timeout="2m")])
    assert t.get("many", "user777777@big.example") == "777777@dest.example"
    assert t.get("many", "user1000001@big.example") is None
    assert t.get("rows", "a") == ", ".join("x" * 100000)
    r = t.run("table", "query", "long", "a")
    assert r.returncode == 5 and "a value of more than 1048576 bytes" in r.stderr, r.stderr


@pytest.fixture(scope="module")
def served(server):
    """A Postrider whose aliases are in the database; another table asks a server that hangs."""
    b = Box("databases")
    hung = Hung()
    tables = [table(server, "aliases", ALIASES, timeout="10s", cache={"ttl": 0, "negative_ttl": 0}),
              table(server, "other", ALIASES, timeout="5m", servers=[f"127.0.0.1:{hung.port}"], cache={"ttl": 0, "negative_ttl": 0})]
    b.start(config={"tables": tables, "rewrite": {"virtual_aliases": ["aliases"], "virtual_domains": ["shop.example"], "sender_canonical": ["other"],
                                                       "canonical_classes": ["envelope_sender"]},
                    "ingress": {"own_domains": ["dest.example"]}})
    b.server = server
    yield b
    hung.close()
    b.close()


class Hung:
    """Accepts connections and says nothing."""

    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0), backlog=200)
        self.port = self.listener.getsockname()[1]

    def close(self):
        self.listener.close()


def rcpt(b, address, sender=""):
    with b.smtp() as c:
        reply = c.cmd(f"MAIL FROM:<{sender}>")
        return c.cmd(f"RCPT TO:<{address}>") if reply == 250 else reply


def test_a_hanging_server_holds_only_its_own_table(served):
    """The sender of each of these sessions is looked up in a table that never answers."""
    waiting = [served.smtp() for _ in range(20)]
    for c in waiting:
        c.send(b"MAIL FROM:<s@src.example>\r\n")
    for _ in range(20):
        assert rcpt(served, "info@shop.example") == 250
        assert rcpt(served, "nobody@shop.example") == 550
    assert not select.select([c.sock for c in waiting], [], [], 0)[0]
    for c in waiting:
        c.close()


def test_no_answer_is_no_answer(server, tmp_path):
    hung = Hung()
    t = Tables(tmp_path, [table(server, "hung", ALIASES, servers=[f"127.0.0.1:{hung.port}"], timeout="300ms")])
    r = t.run("table", "query", "hung", "info@shop.example")
    assert r.returncode == 5 and "no answer in time" in r.stderr, r.stderr
    hung.close()


def test_restart_in_the_middle(served, fresh):
    """Mail goes on while the server restarts; nobody is told that a user does not exist."""
    seen, stop = [], threading.Event()

    def work():
        while not stop.is_set():
            seen.append(rcpt(served, "info@shop.example"))

    threads = [threading.Thread(target=work) for _ in range(4)]
    for t in threads:
        t.start()
    wait_until(lambda: len(seen) > 50)
    served.server.stop()
    served.server.start()
    n = len(seen)
    wait_until(lambda: len(seen) > n + 50)
    stop.set()
    for t in threads:
        t.join()
    assert {str(s)[:3] for s in seen} <= {"250", "451"}
    with served.smtp() as c:
        c.message("", "info@shop.example", mail("to " + fresh))
