"""`postrider migrate postfix` and `postconf`: how the files are read, the report, and that nothing becomes more
permissive."""

import configparser
import contextlib
import ipaddress
import json
import os
import select
import socket
import subprocess
from pathlib import Path

import pytest
import yaml
from harness.box import program
from harness.config_files import folder, write  # noqa: F401
from harness.dns import Dns
from harness.smtp import Smtp, mail
from harness.wait import wait_until

MAIN = (
    "compatibility_level = 3.6\nmyhostname = mx.test.example\nmydestination =\nmynetworks = 127.0.0.1\nalias_maps =\n"
)
MASTER = """\
127.0.0.1:2525 inet n - n - - smtpd
pickup unix n - n 60 1 pickup
cleanup unix n - n - 0 cleanup
smtp unix - - n - - smtp
relay unix - - n - - smtp
lmtp unix - - y - - lmtp
error unix - - n - - error
"""
AS_SAVED = """\
# a comment
myhostname=first.example
compatibility_level = 3.10
mydestination = $myhostname,
\t# a comment within

   localhost.$mydomain,\t$(own)  # not a comment
myhostname   =   mail.example.com\t
own = ${mydomain}x
empty =
indirect = $empty
smtpd_banner = ${own?a}${empty?b}${own:c}${empty:d} ${indirect?e} $$own ${ own ? {f} : {g} } ${empty?{h}:{${own?{i}}}}
mail_name = ${{9} < {10}?{a}:{b}} ${{9x} < {10x}?{a}:{b}} ${{$own} == {example.comx}?c} ${{a} != {a}:d} ${{2} >= {2}?{e}}
relayhost = ${{$compatibility_level} <level {3.6}?{old}:{new}} ${{3} >=level {3.0.0}?{same}} ${empty?{a}:b} = c
"""  # noqa: E501


def postrider(*args):
    return subprocess.run([program("postrider"), *args], capture_output=True, text=True, timeout=60, check=False)


def postfix_says(*args):
    return subprocess.run(["/usr/sbin/postconf", *args], capture_output=True, text=True, timeout=60, check=True).stdout


class Converted:
    def __init__(self, directory, main, master=MASTER):
        write(directory, "main.cf", MAIN + main)
        write(directory, "master.cf", master)
        self.out = Path(directory, "out")
        done = postrider("migrate", "postfix", directory, "--into", self.out, "-o", "json")
        self.code, self.report = done.returncode, json.loads(done.stdout)
        assert self.report["check"]["errors"] == 0, self.report["check"]
        self.config = yaml.safe_load((self.out / "postrider.yaml").read_text())
        self.results = {item["name"]: item["result"] for item in self.report["items"]}


@pytest.fixture()
def etc(folder):  # noqa: F811
    return folder


def test_main_cf_reads_as_in_postconf(etc):
    names = [
        "myhostname",
        "mydomain",
        "myorigin",
        "mydestination",
        "smtpd_banner",
        "mail_name",
        "relayhost",
        "smtpd_relay_restrictions",
    ]
    os.utime(write(etc, "main.cf", AS_SAVED), (0, 0))  # Postfix waits for a new file to settle
    write(etc, "master.cf", "")
    expected = {option: postfix_says("-c", etc, option, *names) for option in ("-x", "-h", "-n")}
    for text in (AS_SAVED, "\ufeff" + AS_SAVED.replace("\n", "\r\n").rstrip()):
        write(etc, "main.cf", text)
        assert {option: postrider("postconf", "-c", etc, option, *names).stdout for option in expected} == expected


def test_defaults_are_those_of_postfix():
    of_the_machine = ("myhostname", "mydomain", "mynetworks ", "mail_version", "inet_protocols")
    ours = {line for line in postrider("postconf", "-d").stdout.splitlines() if not line.startswith(of_the_machine)}
    assert len(ours) > 300 and not ours - set(postfix_says("-d").splitlines())


def test_the_report_has_all_that_postconf_lists(etc):
    master = MASTER + "127.0.0.1:2587 inet n - y - - smtpd -v\n -o { smtpd_helo_restrictions = $mua, reject }\n"
    master += " -o syslog_name=x -o smtpd_timeout=9\n"
    c = Converted(
        etc,
        "mua = permit_mynetworks\nbiff = no\nconfirm_delay_cleared = yes\nsmtp_tls_CApath = /etc/ssl/certs\n",
        master,
    )
    os.utime(f"{etc}/main.cf", (0, 0))
    listed = [line.split()[0] for option in ("-n", "-P") for line in postfix_says("-c", etc, option).splitlines()]
    listed += ["/".join(line.split()[:2]) for line in postfix_says("-c", etc, "-M").splitlines()]
    assert set(c.results) == set(listed) - {"config_directory"}
    assert [n for n, r in c.results.items() if r == "not_possible"] == ["confirm_delay_cleared"]
    assert [x.get("timeout") for x in c.config["ingress"]["listeners"]] == [None, "9s"]
    assert (c.code, c.results["mua"], c.results["biff"]) == (7, "carried_over", "not_needed")
    tls = {"tls": "opportunistic", "tls_ca_dir": "/etc/ssl/certs", "tls_required_header": False}
    assert c.config["delivery"] == tls
    assert (c.config["queue"]["delay_warning"], c.config["rewrite"]["recipient_delimiter"]) == (0, "")


def test_secrets_files_and_databases(etc):
    with socket.create_server(("127.0.0.1", 0)) as server:
        write(
            etc,
            "db.cf",
            f"hosts = 127.0.0.1:{server.getsockname()[1]}\ndbname = mail\nquery = SELECT a FROM b WHERE c = '%s'\n",
        )
        c = Converted(etc, "virtual_alias_maps = inline:{a@b.example=c@d.example} proxy:pgsql:$config_directory/db.cf\n"
                           "relayhost = [127.0.0.1]:submission\nsmtp_sasl_auth_enable = yes\n"
                           "smtp_sasl_password_maps = static:ann:s3cret$$1\n"
                           "smtpd_banner = $myhostname $${env:HOME} \"a\" # b\n")
        assert not select.select([server], [], [], 0)[0]
    file = c.out / "postrider.yaml"
    assert c.code == 0 and "s3cret" not in json.dumps(c.report)
    assert [f.stat().st_mode & 0o777 for f in c.out.iterdir() if "s3cret" in f.read_text()] == [0o600]
    assert postrider(
        "postconf", "-c", file, "-h", "smtpd_banner", "relayhost", "message_size_limit", "mydomain"
    ).stdout.splitlines() == ['mx.test.example ${env:HOME} "a" # b', "[127.0.0.1]:587", "10240000", "test.example"]
    assert postrider("postconf", "-c", file, "-e", "relayhost=").returncode == 1
    file.write_text("mine")
    assert postrider("migrate", "postfix", etc, "--into", c.out).returncode == 4 and file.read_text() == "mine"
    assert "hostname:" in postrider(
        "migrate", "postfix", etc, "--into", f"{etc}/dry", "-n"
    ).stdout and not os.path.exists(f"{etc}/dry")
    assert "cannot read" in postrider("migrate", "postfix", f"{etc}/data", "-n").stderr


@pytest.mark.parametrize(
    "line",
    [
        "strict_8bitmime = yes",
        "reject_rbl_client list.example",
        "header_checks = hash:/x",
        "smtpd_sender_restrictions = $smtpd_sender_restrictions",
        "relay_domains = !a.b.example, b.example",
    ],
)
def test_a_lost_refusal_defers_all_mail(etc, line):
    c = Converted(etc, line + "\n")
    assert (c.code, c.results[line.split()[0]]) == (7, "not_possible")
    assert c.config["ingress"]["restrictions"]["rcpt"][0] == {"if": "any", "then": "defer", "listeners": ["port-2525"]}
    assert c.config["routing"]["recipient_tables"][0] == "not-converted"  # for mail from sendmail


def test_no_listener_and_a_chroot(etc):
    c = Converted(etc, "master_service_disable = inet\ndefault_transport = lmtp:unix:/private/box\n")
    assert [(x["kind"], x["trusted_networks"]) for x in c.config["ingress"]["listeners"]] == [("private", [])]
    assert c.config["routes"] == [{"domain": "*", "via": "lmtp:unix:/var/spool/postfix/private/box"}]


def test_an_undefined_name_and_who_sees_the_queue(etc):
    c = Converted(
        etc,
        "virtual_alias_maps = inline:{{postmaster = $undefined}}\nauthorized_mailq_users = ann, !bob, static:anyone\n",
    )
    assert any("postmaster has no address" in step for step in c.report["steps"])
    assert (c.config["sendmail"]["mailq_users"], c.results["authorized_mailq_users"]) == (["ann"], "not_possible")


def start(box, etc, main, options=(), services=""):
    """The listeners are on 127.0.0.1, 127.0.0.2 and so on."""
    master = MASTER.replace(":2525", f":{box.listen_port}") + services
    master += "".join(f"127.0.0.{n}:{box.listen_port} inet n - n - - smtpd {o}\n" for n, o in enumerate(options, 2))
    c = Converted(etc, f"sink = smtp:[{box.sink.host}]:{box.smtp_port}\nsmtpd_peername_lookup = no\n{main}", master)
    del c.config["log"]
    box.start(config=c.config)


def test_who_may_send_where(box, etc):
    write(etc, "hosted", "hosted.example\n")
    write(etc, "relayed", "relayed.example OK\n")
    start(
        box,
        etc,
        """\
mynetworks = !127.0.0.9, 127.0.0.8/29 [::ffff:127.0.0.0]/104
default_transport = $sink
virtual_transport = $sink
relay_transport = error:5.3.2 closed
virtual_mailbox_domains = $config_directory/hosted
relay_domains = hash:$config_directory/relayed
relocated_maps = inline:{old@hosted.example=new@else.example}
message_drop_headers = x-mailer
smtpd_client_restrictions = inline:{127.0.0.21=OK}
smtpd_relay_restrictions = permit_mynetworks check_client_access inline:{127.0.0.20=OK} permit_mx_backup reject_unauth_destination
smtpd_client_message_rate_limit = 100
smtpd_client_event_limit_exceptions = 127.0.0.8
""",  # noqa: E501
        ["-o mynetworks=", "-o smtpd_helo_restrictions=permit_mynetworks,reject_something_new"],
    )

    def reply(listener, client, rcpt):
        with Smtp((f"127.0.0.{listener}", box.listen_port), source=f"127.0.0.{client}") as s:
            s.expect("MAIL FROM:<a@src.example>", 250)
            return s.cmd(f"RCPT TO:<{rcpt}>")

    assert [reply(1, client, "a@else.example").code for client in (8, 9, 15, 16, 20, 21)] == [
        250,
        554,
        250,
        554,
        250,
        554,
    ]
    assert reply(2, 8, "a@else.example") == 554
    assert [reply(3, client, "a@hosted.example").code for client in (8, 16)] == [250, 450]
    assert "moved to new@else.example" in str(reply(1, 16, "old@hosted.example"))
    assert "closed" in str(reply(1, 16, "a@relayed.example"))
    box.submit("a@hosted.example", mail(extra="X-Mailer: private\r\n"))
    assert b"X-Mailer" not in box.sink.one("a@hosted.example").content


def test_bounces_pass_the_checks_if_they_did(box, etc):
    start(
        box,
        etc,
        "default_transport = $sink\ninternal_mail_filter_classes = bounce\n"
        "header_checks = pcre:{{/^Auto-/ PREPEND X-Seen: 1}}\n"
        "virtual_alias_maps = inline:{a@else.example=b@gone.example}\n"
        "transport_maps = inline:{gone.example=error:gone}\n",
    )
    box.submit("a@else.example")
    assert b"X-Seen" in box.sink.one("sender@src.example").content


def test_a_lost_tls_policy_keeps_mail_waiting(box, etc):
    start(box, etc, "default_transport = $sink\nsmtp_tls_per_site = inline:{else.example=MUST}\n")
    box.submit("a@else.example")
    wait_until(lambda: box.messages(state="scheduled"))
    assert not box.sink.all()


def test_a_listener_with_its_own_local_transport(box, etc):
    start(
        box,
        etc,
        "mydestination = own.example\nlocal_recipient_maps =\nlocal_transport = $sink\nmynetworks = 127.0.0.0/8\n"
        "sender_dependent_default_transport_maps = static:$sink\n",
        ["-o cleanup_service_name=side"],
        """\
side unix n - n - 0 cleanup -o queue_service_name=manager
manager unix n - n 300 1 qmgr -o rewrite_service_name=resolver
resolver unix - - n - - trivial-rewrite -o local_transport=drop
drop unix - - n - - discard
""",
    )
    with Smtp(("127.0.0.2", box.listen_port)) as s:
        for command in "MAIL FROM:<a@src.example>", "RCPT TO:<probe@own.example>", "RCPT TO:<a@else.example>":
            s.expect(command, 250)
        assert s.data(mail()) == 250
    box.submit("ann@own.example")
    box.sink.wait(n=2)
    wait_until(lambda: not box.messages())
    assert sorted(t.rcpts for t in box.sink.all()) == [["a@else.example"], ["ann@own.example"]]


@pytest.mark.parametrize("more", ["inet_protocols = ipv4", "inet_protocols = ipv4\ninet_interfaces = 127.0.0.1"])
def test_no_more_subnets_are_trusted_than_by_postfix(etc, more):
    os.utime(
        write(etc, "main.cf", f"myhostname = mx.test.example\nmynetworks_style = subnet\nmydestination =\n{more}\n"),
        (0, 0),
    )
    write(etc, "master.cf", MASTER)
    assert postrider("migrate", "postfix", etc, "--into", f"{etc}/out").returncode == 0
    ours = yaml.safe_load(Path(etc, "out/postrider.yaml").read_text())["ingress"]["trusted_networks"]
    assert "127.0.0.0/8" in ours
    assert set(map(ipaddress.ip_network, ours)) <= set(
        map(ipaddress.ip_network, postfix_says("-c", etc, "-h", "mynetworks").split())
    )


def test_spawn_services_become_units(etc):
    c = Converted(
        etc,
        "",
        MASTER + '127.0.0.1:10027 inet n n n - 5 spawn user=nobody argv=/bin/echo { 5% of "$HOME" } ;\n'
        "127.0.0.1:10028 inet n n n - 5 spawn user=nobody argv=+/bin/id\n"
        "127.0.0.1:10026 inet n n n - 5 spawn user=nobody:root argv=/bin/id\n"
        "127.0.0.1:10029 inet n n n - 5 spawn argv=/bin/id\n",
    )
    assert [c.results[f"127.0.0.1:1002{n}/inet"] for n in "7689"] == ["carried_over"] + ["not_possible"] * 3
    units = configparser.RawConfigParser()
    assert sorted(map(os.path.basename, units.read(c.out.glob("*spawn*")))) == [
        "postrider-spawn-8.socket",
        "postrider-spawn-8@.service",
    ]
    assert (units["Socket"]["ListenStream"], units["Socket"]["MaxConnections"]) == ("127.0.0.1:10027", "5")
    assert (units["Service"]["User"], units["Service"]["ExecStart"]) == (
        "nobody",
        r'"/bin/echo" "5%% of \x22$$HOME\x22" ";"',
    )


LOGINS = "relayhost = [relay.example]\nsmtp_sasl_auth_enable = yes\nsmtp_sasl_password_maps = static:a:b\n"


@pytest.mark.parametrize("level", ["", "none", "encrypt"])
def test_tls_where_it_is_offered_and_passwords_only_to_verified_hosts(etc, level):
    c = Converted(etc, LOGINS + f"smtp_sasl_security_options = noanonymous\nsmtp_tls_security_level = {level}\n")
    assert c.config["delivery"].get("tls", "opportunistic") == ("required" if level == "encrypt" else "opportunistic")
    assert (c.code, c.config["delivery"]["credentials_tls"]) == (0, "verified")


def test_a_mechanism_that_we_lack_is_not_replaced_by_plain(etc):
    c = Converted(etc, LOGINS + "smtp_sasl_mechanism_filter = gssapi\n")
    assert (c.code, c.config["routing"]["recipient_tables"]) == (7, ["not-converted"])


def test_a_limit_on_tls_sessions_limits_connections(etc):
    c = Converted(etc, "smtpd_client_connection_rate_limit = 50\nsmtpd_client_new_tls_session_rate_limit = 10\n")
    assert (c.code, c.config["ingress"]["rates"]) == (0, [{"limit": "connections", "rate": "10/60s"}])


def test_postscreen_tls_and_milters(etc):
    subprocess.run(
        [
            "openssl",
            "req",
            "-x509",
            "-newkey",
            "ed25519",
            "-nodes",
            "-subj",
            "/CN=mx.test.example",
            "-keyout",
            f"{etc}/a.pem",
            "-out",
            f"{etc}/b.pem",
        ],
        check=True,
        capture_output=True,
    )
    os.chmod(f"{etc}/a.pem", 0o644)
    master = MASTER.replace("- - smtpd", "- 1 postscreen\nsmtpd pass - - n - - smtpd")
    master += (
        "127.0.0.1:smtps inet n - y - - smtpd -o smtpd_tls_wrappermode=yes -o smtpd_milters=unix:/b,inet:127.0.0.1:1\n"
    )
    c = Converted(etc, """\
smtpd_tls_chain_files = $config_directory/a.pem $config_directory/b.pem
smtpd_use_tls = yes
smtpd_tls_mandatory_protocols = !SSLv3, >=TLSv1.3
smtpd_tls_exclude_ciphers = SHA1
smtpd_milters = inet:127.0.0.1:1 { unix:/b, default_action=accept }
postscreen_dnsbl_sites = list.example=127.0.0.[2..4]*3, list.example=127.0.0.9*-2
""", master)
    ingress = c.config["ingress"]
    assert c.code == 0 and ingress["certificates"] == [
        {"name": "b", "certificate": f"{etc}/b.pem", "key": f"{etc}/a.pem"}
    ]
    assert [
        (x.get("screen"), x["tls"]["mode"], x["tls"].get("min_version"), x["tls"]["ciphers"][-6:])
        for x in ingress["listeners"]
    ] == [(True, "offered", None, ":!SHA1"), (None, "implicit", "TLSv1.3", ":!SHA1")]
    assert ingress["screen"]["dnsbl"] == "ignore" and [(x["weight"], x.get("lists")) for x in ingress["dnsbl"]] == [
        (3, None),
        (2, "good"),
    ]
    assert [
        [m["address"] for m in ingress["milters"] if name in m["listeners"]] for name in ("port-2525", "smtps")
    ] == [["inet:127.0.0.1:1", "unix:/b"], ["unix:/var/spool/postfix/b", "inet:127.0.0.1:1"]]


def test_a_rate_delay_slows_only_its_transport(etc):
    converted = Converted(
        etc, "mydestination = test.example\nsmtp_transport_rate_delay = 5s\n", MASTER + "local unix - n n - - local\n"
    )
    limits = {entry["destination"]: (entry["total_rate"], entry["connections"]) for entry in converted.config["limits"]}
    assert (converted.code, limits) == (0, {"*": ("12/min", 1)})  # Unix users have limits of their own
    assert "12/min" in postrider("-c", converted.out / "postrider.yaml", "config", "show").stdout


def test_the_report_begins_with_what_changes_mail(etc):
    master = MASTER + "".join(
        f"127.0.0.1:{port} inet n - n - - smtpd -o strict_8bitmime=yes\n" for port in range(2530, 2540)
    )
    c = Converted(etc, "default_destination_concurrency_failed_cohort_limit = 3\n", master)
    lost = [item for item in c.report["items"] if item["result"] == "not_possible"]
    assert sum(item["changes_mail"] for item in lost) == 10
    first = (c.out / "migration-report.txt").read_text().split("Not possible:\n")[1].split("\n\n")[0]
    assert first.count(next(item["text"] for item in lost if item["changes_mail"])) == 1 and "cohort" not in first


def test_a_text_that_differs_from_its_index(etc):
    main = "virtual_alias_maps = hash:$config_directory/virtual\n"
    subprocess.run(["/usr/sbin/postmap", write(etc, "virtual", "a@b.example  C@d.example, e@d.example\n")], check=True)
    assert Converted(etc, main).code == 0
    write(etc, "virtual", "a@b.example other@d.example\n")
    Path(etc, "out").rename(Path(etc, "first"))
    assert Converted(etc, main).results["virtual_alias_maps"] == "not_possible"


def test_replies_of_blocklists_and_strict_smtputf8(box, etc):
    box.dns.zone("20.0.0.127.list.example A 127.0.0.2")
    write(etc, "replies", "list.example 550 5.7.1 $rbl_class $rbl_what is in $rbl_domain${rbl_reason?; $rbl_reason}\n")
    start(
        box,
        etc,
        "default_transport = $sink\nmynetworks = 127.0.0.0/8\n"
        "smtpd_client_restrictions = reject_rbl_client list.example\n"
        "rbl_reply_maps = hash:$config_directory/replies\n",
        ["-o strict_smtputf8=yes"],
    )

    def reply(listener, client, rcpt):
        with Smtp((f"127.0.0.{listener}", box.listen_port), source=f"127.0.0.{client}") as s:
            return [s.cmd("MAIL FROM:<a@src.example>"), s.cmd(f"RCPT TO:<{rcpt}>")][-1]

    assert str(reply(1, 20, "a@else.example")) == "550 5.7.1 Client host 127.0.0.20 is in list.example"
    assert [reply(listener, 21, "jörg@else.example").code // 100 for listener in (1, 2)] == [2, 5]


def test_our_defaults_change_no_mail_unnoticed(etc):
    relays = "sender_dependent_relayhost_maps = inline:{@a.example=[192.0.2.1]}\nrelay_domains = b.example\n"
    c = Converted(etc, relays + "relay_destination_concurrency_limit = 5\n")
    shown = json.loads(postrider("config", "show", c.out / "postrider.yaml", "-o", "json").stdout)
    assert not shown["suppression"]["enabled"] and not shown.get("providers")
    assert not any(shown["ingress"]["header_fields"].get(mark) for mark in ("tenant", "class", "campaign", "pool"))
    for words in ("5xx", "does not apply to relay_domains"):
        assert any(words in step for step in c.report["steps"])


def test_the_access_value_relay(etc):
    """It means OK, and so opens no relay. A class of that name keeps its meaning."""
    def is_taken(to, classes):
        rules = {"rcpt": [{"if": "client_table", "table": "t"}, {"if": "any", "then": "reject"}], "classes": classes}
        ingress = {"own_domains": ["a.example"], "restrictions": rules, "callouts": {"recipients": "off"}}
        config = {"ingress": ingress, "tables": [{"name": "t", "type": "cidr", "entries": ["127.0.0.9/32 relay"]}],
                  "routes": [{"domain": "*", "via": "discard"}], "delivery": {"dns": {"servers": [dns.address]}}}
        file = write(etc, "relay.yaml", json.dumps(config))
        said = postrider("explain", "-c", file, "--client", "127.0.0.9", "--from", "s@c.example", "--to", to).stdout
        return "taken" in said and "5.7.1" not in said

    with contextlib.closing(Dns()) as dns:
        assert is_taken("ann@a.example", []) and not is_taken("ann@b.example", [])
        assert not is_taken("ann@a.example", [{"name": "relay", "if": "any", "then": "reject"}])
