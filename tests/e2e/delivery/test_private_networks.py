"""Where customers' mail and our passwords may go. All addresses are those of the test's own network namespace."""

import contextlib
import os
import socket
import threading

import pytest
from harness import customer_account, netns
from harness.box import Box
from harness.directories import Tables
from harness.published import Authority
from harness.tls import server_context

PRIVATE, PRIVATE_6, PUBLIC = "10.9.0.25", "fd00::25", "192.0.2.25"
PASSWORD = "open-sesame"


@pytest.fixture(scope="module", autouse=True)
def network():
    if why := netns.why_not():
        pytest.skip(why)
    with contextlib.closing(netns.Network([])):
        for address in (PRIVATE, PRIVATE_6, PUBLIC):
            netns.ip("address", "add", address, "dev", "lo", *(["nodad"] if ":" in address else []))
        yield


# ---- customers' mail


@pytest.fixture(scope="module")
def service(network):
    with contextlib.closing(Box("private-networks")) as box:
        box.inside, box.outside = box.new_sink(host=PRIVATE), box.new_sink(host=PUBLIC)
        box.six = box.new_sink(host=PRIVATE_6)
        for name in ("inside", "routed", "relayed"):
            box.dns.mx(f"{name}.example", (10, "mx.inside.example"))
        box.dns.zone(f"mx.inside.example A {PRIVATE}")
        box.dns.mx("six.example", (10, "mx.six.example", PRIVATE_6))
        box.dns.mx("both.example", (10, "mx.inside.example"), (20, "mx.both.example", PUBLIC))
        settings = {
            "ingress": {"relay_domains": ["relayed.example"]},
            "customers": {"own_tenants": ["ours"]},
            "routes": [{"domain": "routed.example", "via": f"[{PRIVATE}]:{box.smtp_port}"}],
        }
        s = customer_account.start(box, settings)
        s.customer = customer_account.Account(s, "customer")
        yield s


@pytest.mark.parametrize("domain", ["inside.example", "six.example", f"[{PRIVATE}]"])
def test_a_customers_mail_stays_out_while_the_operators_enters(service, domain):
    box = service.box
    sink = box.six if domain == "six.example" else box.inside
    box.submit(f"operator@{domain}")
    sink.one(f"operator@{domain}")  # its connection stays open
    assert service.customer.send("smtp", [f"customer@{domain}"]) == "ok"
    (record,) = box.log("deliverer").wait("delivery", rcpt=f"customer@{domain}")
    assert record["status"] == "bounced" and "private network" in record["reply"]
    assert not sink.all(f"customer@{domain}")


def test_what_the_operator_has_opened(service):
    ours = customer_account.Account(service, "ours")
    for account, domain in ((service.customer, "routed"), (service.customer, "relayed"), (ours, "inside")):
        assert account.send("smtp", [f"open@{domain}.example"]) == "ok"
        service.box.inside.one(f"open@{domain}.example")


def test_a_public_host_beside_a_private_one_gets_the_mail(service):
    assert service.customer.send("smtp", ["user@both.example"]) == "ok"
    service.box.outside.one("user@both.example")


# ---- passwords


@contextlib.contextmanager
def server(host, tls=None, greeting=b"", then=lambda: None):
    """Yields its port, and a list of what each client has said first. Calls `then` before it hangs up."""
    heard = []

    def serve():
        with contextlib.suppress(OSError):
            while connection := listener.accept()[0]:
                with contextlib.suppress(OSError), tls.wrap_socket(connection, True) if tls else connection as c:
                    c.sendall(greeting)
                    heard.append(c.recv(9999))
                    then()

    with socket.create_server((host, 0)) as listener:
        thread = threading.Thread(target=serve)
        thread.start()
        yield listener.getsockname()[1], heard
        listener.shutdown(socket.SHUT_RDWR)
        thread.join()


LDAP = {"type": "ldap", "user": "cn=mail", "query": "(mail=%s)", "ldap": {"base": "dc=example"}}
REDIS = {"type": "redis", "query": "GET %s"}
HTTP = {"type": "http"}


@pytest.fixture
def authorities(tmp_path_factory, monkeypatch):
    """Stands for the system's file, which libldap may take longer to read than a look-up has here."""
    ours = Authority(tmp_path_factory.mktemp("system"))
    monkeypatch.setenv("SSL_CERT_FILE", str(ours.file))
    return ours.file


def ask(directory, table, url, **more):
    table = {"name": "t", "servers": [url], "password": PASSWORD, "timeout": "1s", **table, **more}
    return Tables(directory, [table]).fails("t", "ann@example.com")


@pytest.mark.parametrize(
    "table,url", [(LDAP, "ldap://{}"), (REDIS, "{}"), (HTTP, "http://{}/%s")], ids=["ldap", "redis", "http"]
)
@pytest.mark.usefixtures("authorities")
def test_no_password_crosses_the_network_in_clear(tmp_path, table, url):
    for host, more, is_sent in ((PRIVATE, {}, False), (PRIVATE, {"tls": "none"}, True), ("127.0.0.1", {}, True)):
        with server(host) as (port, heard):
            said = ask(tmp_path, table, url.format(f"{host}:{port}"), **more)
        assert (PASSWORD.encode() in b"".join(heard), "password" in said) == (is_sent, not is_sent), said


def test_a_stalled_retry_does_not_hide_the_cause(tmp_path, authorities):
    def stall():
        os.remove(authorities)
        os.mkfifo(authorities)

    with server(PRIVATE, then=stall) as (port, heard):
        said = ask(tmp_path, LDAP, f"ldap://{PRIVATE}:{port}", timeout="3s")
    assert len(heard) == 1 and "it gets a password, so it needs TLS" in said


@pytest.mark.usefixtures("authorities")
def test_ldaps_is_verified_even_on_loopback(tmp_path):
    ours = Authority(tmp_path)
    for name, more, is_sent in (
        ("localhost", {}, False),
        ("other.example", {"tls_ca": ours.file}, False),
        ("localhost", {"tls_ca": ours.file}, True),
    ):
        names = [name, socket.getfqdn(), socket.gethostname()] if name == "localhost" else [name]  # for libldap
        with server("127.0.0.1", server_context(*ours.issue(*names))) as (port, heard):
            said = ask(tmp_path, LDAP, f"ldaps://localhost:{port}", **more)
        assert (PASSWORD.encode() in b"".join(heard)) == is_sent, said


def test_postgresql_gets_no_login_without_tls(tmp_path):
    table = {"type": "pgsql", "user": "postfix", "query": "SELECT '%s'"}
    for url in ("{}", "postgresql://{}/mail"):
        with server(PRIVATE, greeting=b"N") as (port, heard):
            assert "SSL was required" in ask(tmp_path, table, url.format(f"{PRIVATE}:{port}"))
        assert heard and b"postfix" not in b"".join(heard)


@pytest.mark.parametrize("mode", ["opportunistic", "required"])
def test_a_relays_own_policy_does_not_waive_verification(mode):
    with contextlib.closing(Box("relay-login")) as box:
        relay = box.new_sink(host=PRIVATE, tls=server_context(*Authority(box.dir).issue("relay.example")))
        hop = f"[{PRIVATE}]:{relay.port}"
        delivery = {"credentials_table": "logins", "tls_policies": [{"destination": hop, "mode": mode}]}
        tables = [{"name": "logins", "type": "inline", "entries": [f"{hop} us:{PASSWORD}"]}]
        box.start(config={"routes": [{"domain": "*", "via": hop}], "delivery": delivery, "tables": tables})
        (record,) = box.log("deliverer").wait("delivery", id=box.submit())
        assert record["status"] == "deferred" and "self-signed" in record["reply"]


def test_a_proxy_on_the_internet_gets_no_password():
    with contextlib.closing(Box("proxy-login")) as box, server(PUBLIC) as (port, heard):
        box.dns.zone(f"proxy.test.example A {PUBLIC}")
        proxy = {"address": f"proxy.test.example:{port}", "login": "us", "password": PASSWORD}
        sources = [{"name": "out", "ipv4": PUBLIC, "proxy": proxy}]
        box.start(config={"sources": sources, "pools": [{"name": "default", "sources": ["out"]}]})
        assert "in clear" in box.log("deliverer").wait("proxy_failed")[0]["reason"]
        assert not heard
