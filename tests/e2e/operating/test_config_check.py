"""`config check` finds what would stop a daemon or keep mail waiting, with the rights of the user who runs the daemons; `config apply` refuses it."""
import json
import os
import shutil
import subprocess

import pytest
import yaml

from harness import tls
from harness.box import program
from harness.config_files import NOBODY, check, errors, folder, write, write_config


AUTH = '  listeners: [{name: a, address: "127.0.0.1:2525", auth: optional, auth_in_clear: true}]\n'


def test_files_that_cannot_be_used(folder):
    cert, key = tls.make(folder)
    os.chmod(key, 0o644)
    other = os.path.join(folder, "other.key")
    locked = os.path.join(folder, "locked.key")
    subprocess.run(["openssl", "genpkey", "-algorithm", "ed25519", "-out", other], check=True, capture_output=True)
    subprocess.run(["openssl", "pkcs8", "-topk8", "-in", key, "-out", locked, "-passout", "pass:x"], check=True, capture_output=True)
    for path in (other, locked):
        os.chmod(path, 0o644)

    def pair(k):
        return errors(folder, f"ingress: {{certificates: [{{name: a, certificate: {cert}, key: {k}}}]}}\n")

    assert pair(key) == []
    assert "it belongs to another certificate" in pair(other)[0]
    assert "it has a passphrase" in pair(locked)[0]
    assert "cannot be read" in pair("/nonexistent")[0]
    users = write(folder, "users", "alice:{PLAIN}x\n")
    assert errors(folder, f"ingress: {{auth: {{users: {users}}}}}\n")
    write(folder, "users", "")
    assert check(folder, f"ingress: {{auth: {{users: {users}}}}}\n") == [
        ("warning", 3, "nobody can log in: postrider passwd set LOGIN adds a user"),
        ("warning", 3, "this has no effect: no listener has AUTH")]


def test_logins_at_other_hosts(folder):
    found = check(folder, """routes:
  - {domain: "*", via: "[relay.example]:587", fallback: ["[Second.example]:587"]}
tables:
  - name: logins
    entries: ["[relay.example] us:secret", "[RELAY.example]:587 us:secret", "[second.example]:587 us:secret", "relay.example us:secret"]
delivery: {credentials_table: logins}
""")
    assert [(s, "[relay.example]: no route has this next hop" in m) for s, _, m in found] == [("warning", True)]
    wrong = errors(folder, "tables: [{name: logins, entries: [relay.example secret]}]\ndelivery: {credentials_table: logins}\n")
    assert "the value is not login:password" in wrong[0]


def test_authorities(folder):
    """Without a certificate in the file, all mail that must be verified would wait."""
    cert, _ = tls.make(folder)
    empty = write(folder, "empty.pem", "certificates of our partners\n")
    for file, wrong in ((cert, 0), (empty, 1)):
        for text in (f"tls_ca_file: {file}", f"tls_policies: [{{destination: a.example, mode: verified, ca_file: {file}}}]"):
            assert ["no certificate in it" in m for m in errors(folder, f"delivery: {{{text}}}\n")] == [True] * wrong


def test_keys_of_access_tables(folder):
    found = check(folder, """tables: [{name: senders, entries: ["@spam.example REJECT", "spam.example REJECT"]}]
ingress: {restrictions: {rcpt: [{if: sender_table, table: senders}]}}
""")
    assert [(s, "@spam.example is never looked up" in m) for s, _, m in found] == [("warning", True)]
    assert "secret" not in str(found)


def test_logins_without_a_user(folder):
    users = write(folder, "users", "")
    for login in ("alice@ours.example", "jörg@bücher.example"):
        subprocess.run([program("postrider"), "passwd", "set", "--file", users, login], input="secret\n", text=True, check=True, capture_output=True)
    os.chmod(users, 0o644)
    found = check(folder, f"""ingress:
  auth:
    users: {users}
    logins:
      - {{login: alice@ours.example, tenant: a}}
      - {{login: jörg@xn--bcher-kva.example, tenant: a}}
      - {{login: Alice@ours.example, tenant: a}}
      - {{login: bob, tenant: a}}
  rates:
    - {{limit: messages, by: login, rate: 10/h, match: alice@Ours.Example}}
    - {{limit: messages, by: login, rate: 10/h, match: jörg@xn--bcher-kva.example}}
    - {{limit: messages, by: login, rate: 10/h, match: Alice@ours.example}}
    - {{limit: messages, by: login, rate: 10/h, match: bob}}
    - {{limit: messages, by: login, rate: 10/h}}
{AUTH}""")
    assert [f for f in found if "this entry" in f[2]] == [
                     ("warning", 9, "the user is called alice@ours.example: this entry has no effect"),
                     ("warning", 10, "there is no user bob: this entry has no effect"),
                     ("warning", 14, "the user is called alice@ours.example: this entry has no effect"),
                     ("warning", 15, "there is no user or token bob: this entry has no effect")]
    hashes = write(folder, "hashes", "carla:$2y$05$" + "a" * 53 + "\n")
    wrong = errors(folder, f"ingress:\n  auth: {{users: {hashes}, mechanisms: [SCRAM-SHA-256]}}\n{AUTH}")
    assert "nobody can log in: carla has no keys for SCRAM" in wrong[0]


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can look as somebody else")
def test_as_the_user_of_the_daemons(folder):
    """Root reads everything; the owner of data_dir does not."""
    users = write(folder, "users", "", 0o600)
    text = f"ingress: {{auth: {{users: {users}}}}}\n"
    assert errors(folder, text) == [f"{users} cannot be read"]
    os.chown(users, NOBODY.pw_uid, NOBODY.pw_gid)
    assert errors(folder, text) == []
    assert any("cannot write into data_dir" in e for e in errors(folder, text, "--user", "daemon"))
    path = write_config(folder, mode=0o600)
    r = subprocess.run([program("postrider"), "--config", path, "config", "check"], capture_output=True, text=True, timeout=60)
    assert r.returncode == 1 and "user nobody, who runs the daemons, cannot read this file" in r.stdout
    # Who may not read it is told so, and gets no defaults. The build may be in a private home.
    r = subprocess.run([shutil.copy(program("postrider"), folder), "--config", path, "config", "check"], capture_output=True, text=True, timeout=60,
                       user=NOBODY.pw_uid, group=NOBODY.pw_gid, extra_groups=[])
    assert r.returncode == 1 and "cannot read the file: Permission denied" in r.stdout


@pytest.mark.skipif(os.geteuid() != 0, reason="only root makes keys for somebody else")
def test_new_keys_are_the_daemons(folder):
    """Also in a new folder, from where they are moved to the present ones."""
    path = write_config(folder)
    os.makedirs(f"{folder}/data", exist_ok=True)
    os.chown(f"{folder}/data", NOBODY.pw_uid, NOBODY.pw_gid)
    subprocess.run([program("postrider"), "--config", path, "keys", "new", "--role", "ingress", "--node", "edge-1", "--dir", f"{folder}/keys.new"],
                   check=True, capture_output=True, timeout=60)
    for name in ("keys.new", "keys.new/ingress.key"):
        assert os.stat(f"{folder}/{name}").st_uid == NOBODY.pw_uid


def test_words_from_postconf(folder):
    path = write_config(folder)
    for words, line in ((["show", "hostname"], "postrider config explain hostname"), (["set", "hostname=b.example"], "config set hostname 'b.example'"),
                        (["set", "hostname", "=", "b.example"], "config set hostname 'b.example'"),
                        (["set", "mynetworks", "10.0.0.0/8"], "ingress.trusted_networks"),
                        (["set", "ingress.own_domains", "a.example", "b.example"], "config set ingress.own_domains 'a.example,b.example'")):
        r = subprocess.run([program("postrider"), "--config", path, "config", *words], capture_output=True, text=True, timeout=60)
        assert r.returncode == 2 and line in r.stderr, r.stderr


def test_warnings_of_tables(folder):
    """The text does not repeat the severity, whether the lines stand in a file or in the configuration."""
    path = write(folder, "names", "a 1\na 2\n")
    found = check(folder, f"tables: [{{name: t, type: text, file: {path}}}, {{name: u, entries: [a 1, a 2]}}]\n"
                          "ingress: {restrictions: {rcpt: [{if: helo_table, table: t, then: reject}, {if: helo_table, table: u, then: reject}]}}\n")
    assert [severity for severity, _, _ in found] == ["warning", "error"] and not any("warning" in message for _, _, message in found), found


def test_forms_of_what_stands_in_files(folder):
    """Every form of -o, also where no daemon is asked."""
    path = write_config(folder)

    def run(*words, code=0):
        r = subprocess.run([program("postrider"), "--config", path, *words], capture_output=True, text=True, timeout=60, input="a password\n")
        assert r.returncode == code, r.stderr
        return r.stdout

    run("token", "new", "--file", f"{folder}/tokens", "shop")
    run("passwd", "set", "--file", f"{folder}/users", "anna")
    key = run("keys", "new", "--dir", f"{folder}/keys", "--role", "ingress", "--node", "edge-1").split()[0]
    for words, name in ((["token", "list", "--file", f"{folder}/tokens"], "shop"), (["passwd", "list", "--file", f"{folder}/users"], "anna"),
                        (["keys", "show", "--dir", f"{folder}/keys"], key), (["config", "show"], None)):
        o = json.loads(run(*words, "-o", "json"))
        assert yaml.safe_load(run(*words, "-o", "yaml")) == o, words
        assert [json.loads(line) for line in run(*words, "-o", "jsonl").splitlines()] == (o if name else [o]), words
        assert name is None or run(*words, "-o", "name") == name + "\n"
    assert json.loads(run("token", "list", "--file", f"{folder}/none", "-o", "json")) == []
    r = subprocess.run([program("postrider"), "config", "explain", "queue.retri"], capture_output=True, text=True, timeout=60)
    assert r.returncode == 3 and "did you mean queue.retry?" in r.stderr


def test_what_has_no_effect(folder):
    """Each of these is right by itself, and would be ignored."""
    source = "sources: [{name: a, ipv4: 127.0.0.1, ehlo: a.example}]\n"
    token = "0123456789" * 3
    for text, said in (
            (source, "no mail leaves from the source a: it is in no pool"),
            (source + "pools: [{name: p, sources: [a], senders: [bücher.example]}, {name: q, sources: [a], senders: [XN--BCHER-kva.example]}]\n",
             "mail of xn--bcher-kva.example uses the pool p already"),
            (source + "pools: [{name: p, sources: [a], tenants: [t]}, {name: q, sources: [a], tenants: [t]}]\n", "mail of t uses the pool p already"),
            ("provider_file: none\n"
             "limits: [{destination: big, connections: 4}]\nproviders: [{name: big, domains: [big.example]}]\n",
             "big is a provider, whose domains share no limits: this entry has no effect"),
            ('limits: [{destination: bgi, connections: 4}, {destination: "mx:*", connections: 9}]\nproviders: [{name: big, domains: [big.example]}]\n',
             "no provider has the name bgi: this entry is for a domain of that name"),
            ("replies: [{name: x, match: closed, about: site, then: bounce, for: 1h, sample: 550 closed}]\n", "`for` applies to wait, slow, other_source and alert only"),
            (f'admin: {{tokens: [{{name: a, role: viewer, token: "{token}"}}, {{name: b, role: admin, token: "{token}"}}]}}\n',
             "it is the token of a too: whoever has it counts as b")):
        assert [(s, m) for s, _, m in check(folder, text)] == [("warning", said)], text
    for text in ("provider_file: none\n"
                 'limits: [{destination: big, connections: 4}, {destination: "mx:*", connections: 9}]\nproviders: [{name: big, domains: [big.example]}]\n',
                 "limits: [{destination: big, connections: 4}]\nproviders: [{name: big, domains: [big.example]}]\n",
                 "provider_file: none\n"
                 "limits: [{destination: big.example, connections: 4}]\nproviders: [{name: big.example, domains: [big.example]}]\n"):
        assert check(folder, text) == []


def test_alias_loops(folder):
    """An entry is right by itself; mail to it gets 451 because of another one, perhaps in another table."""
    for entries, wrong in ((["a@a.example b@a.example", "b@a.example a@a.example"], 2), (["@a.example @b.example", "@b.example @a.example"], 2),
                           (["a@a.example b@a.example", "b@a.example c@a.example"], 0), (["a@a.example a@a.example, b@a.example"], 0)):
        found = check(folder, f"tables: [{{name: t, entries: {json.dumps(entries)}}}]\nrewrite: {{virtual_aliases: [t]}}\n")
        assert [(s, "mail for it gets 451" in m) for s, _, m in found] == [("warning", True)] * wrong, found
    file = write(folder, "aliases", "b@a.example a@a.example\n")
    found = check(folder, f"tables: [{{name: t, entries: [a@a.example b@a.example]}}, {{name: u, type: text, file: {file}}}]\n"
                          "rewrite: {virtual_aliases: [t, u]}\n")
    assert len(found) == 2 and found[0][1] != 0, found


def test_no_mail_comes_in_or_goes_out(folder):
    """Every value is right by itself."""
    listener = 'listeners: [{name: a, address: "127.0.0.1:2525"%s}]'
    source = "sources: [{name: a, ipv4: 192.0.2.1}]\npools: [{name: default, sources: [a]}]\n"
    for text, said in (
            ("ingress: {" + listener % "" + "}\n", "all mail is refused by this listener"),
            ("ingress: {trusted_networks: [10.1.2.3], " + listener % "" + "}\n", None),
            ("ingress: {relay_domains: [a.example], " + listener % "" + "}\n", None),
            ("ingress: {relay_domains: [a.example], restrictions: {connect: [{if: any, then: reject}]}, " + listener % "" + "}\n",
             "nobody can send by this listener"),
            ("ingress: {own_domains: [a.example]}\n", "mail for a.example would come back to this server"),
            ('ingress: {own_domains: [a.example]}\nroutes: [{domain: a.example, via: "lmtp:[127.0.0.1]:24"}]\n', None),
            ("ingress: {sender_faults: {dkim: refuse}}\n", "all mail of our own senders is refused"),
            ("delivery: {ipv4: false}\n" + source, "no mail leaves from the source a: delivery.ipv4 is false"),
            ("delivery: {refused_networks: [0.0.0.0/0]}\n", "no mail exchanger can be reached over IPv4"),
            ('routes: [{domain: "*", via: "[relay.example]", fallback: ["[127.0.0.1]:2525"]}]\n', "mail loop: [127.0.0.1]:2525 is our own listener smtp"),
            ("queue: {free_space: {low: 10TiB}}\n", "mail is refused"),
            ("dkim: {oversign: [received]}\ningress: {relay_domains: [a.example]}\n", "no signature would be valid")):
        found = [m for _, _, m in check(folder, text)]
        assert (any(said in m for m in found) if said else found == []), (text, found)


def test_settings_that_need_another(folder):
    assert check(folder, "tables: [{name: t, entries: [a.example REJECT]}]\n"
                         "ingress: {restrictions: {rcpt: [{if: class, class: c}], classes: [{name: c, if: helo_table, table: t}]}}\n") == []
    assert check(folder, "tables: [{name: t, entries: [a.example x]}]\nroutes: [{domain: boxes.internal, via: \"lmtp:[127.0.0.1]:24\"},"
                         ' {domain: "filter:reports", via: "[127.0.0.1]:2525"}]\n'
                         'ingress: {hosted: {tables: [t], route: boxes.internal}, listeners: [{name: a, address: "127.0.0.1:2525"}]}\n') == []
    for text in ("cluster: {replace_after: 1m}", "ingress: {own_domains: [a.example], relay_domains: [A.example]}", "ingress: {auth: {sender_login: reject}}", "ingress: {mailauth: {trusted_sealers: [a.example]}}",
                 "ingress: {rates_unanswered: refuse}", "delivery: {when_blocked_after: 20m}", "dkim: {expire: 7d}",
                 "rewrite: {canonical_classes: [envelope_sender]}", "sendmail: {enabled: false, may_set: [tenant]}",
                 "ingress: {stress: {command_timeout: 10m}}", "tables: [{name: t, entries: [a b]}]", "ingress: {restrictions: {warn_only: [helo]}}",
                 'ingress: {policy_services: [{name: a, address: "inet:127.0.0.1:1"}]}', "queue: {lifetimes: [{class: bulk, lifetime: 1m}]}",
                 "ingress: {rates: [{limit: messages, rate: 1/h, by: sender, match: a@b.example, each: true}]}", 'rewrite: {recipient_delimiter: "@"}',
                 "tenants: [{name: Acme, quota: 5/h}]\ningress: {auth: {logins: [{login: a, tenant: acme}]}}"):
        found = check(folder, text + "\n")
        assert found and all(s == "warning" for s, _, _ in found), (text, found)


def test_neighbours(folder):
    """Filters, milters, the screen, classes and tables where they do not fit."""
    def ingress(more, mx="", back=None):
        listeners = '{name: mx, address: "127.0.0.1:25"%s}' % mx
        if back is not None:
            listeners += ', {name: back, kind: private, address: "127.0.0.1:10025", filtered: true, trusted_networks: [127.0.0.1]%s}' % back
        return "ingress: {relay_domains: [a.example], listeners: [%s], %s}\n" % (listeners, more)

    def table(kind, *entries):
        return f"tables: [{{name: t, type: {kind}, entries: {json.dumps(entries)}}}]\n"

    domains, amavis = table("inline", "b.example x"), 'routes: [{domain: "filter:f", via: "[127.0.0.1]:10024"}]\n'
    milter, senders = 'milters: [{name: m, address: "inet:127.0.0.1:1", listeners: [%s]}]', ingress("restrictions: {rcpt: [{if: sender_table, table: t}]}")
    for text, said in (
            (ingress("screen: {remember: {greet: 1h}}"), "no listener has screen: true"),
            (ingress("greylist: {delay: 1m}"), "no rule has `if: greylist`"),
            (ingress("proxy_filter: {default_action: queue}"), "no listener has a proxy_filter"),
            (ingress("hosted: {route: x.internal}"), "there are no ingress.hosted.tables"),
            (ingress("checks: {body_size: 1MiB}"), "there are no files in body"),
            ("rewrite: {masquerade_exceptions: [root]}\n", "there are no rewrite.masquerade_domains"),
            (domains + ingress("auth: {tables: [t]}"), "no listener has AUTH"),
            (domains + ingress("hosted: {tables: [t]}"), "set ingress.hosted.route"),
            (domains + ingress("hosted: {tables: [t], route: x.internal}"), "routes has no entry for x.internal"),
            (amavis + ingress("", ", proxy_filter: f"), "no listener takes mail back"),
            (amavis + ingress("", "", ", proxy_filter: f"), "this is where mail returns"),
            (ingress(milter % "back", back=""), "milters are not asked"),
            (ingress(milter % "http"), "ingress.http.address is not set"),
            (ingress("restrictions: {rcpt: [{if: greylist, listeners: [back]}]}", back=""), "no rule applies on a listener"),
            (ingress("restrictions: {rcpt: [{if: class, class: a}], classes: [{name: a, if: class, class: b}, {name: b, if: class, class: a}]}"), "leads back to"),
            (ingress("restrictions: {rcpt: [{if: any, then: reject}]}"), "nobody can send by this listener"),
            (ingress("dnsbl: [{zone: z.example}], screen: {dnsbl_score: 3}", ", screen: true"), "no client reaches this score"),
            (ingress("", ", xclient_networks: [0.0.0.0/0]"), "open relay"),
            (ingress("callouts: {sender: nobody}"), "next hops refuse this sender"),
            (table("cidr", "192.0.2.1 rejekt") + ingress("screen: {tables: [t]}", ", screen: true"), 'the screen takes "rejekt" for dunno'),
            (table("cidr", "192.0.2.1 rejekt") + ingress("restrictions: {rcpt: [{if: client_table, table: t}]}"), "is not a known action"),
            (table("pcre", "/x/ rejekt", "/(y)/ REDIRECT $1@a.example") + senders, '"rejekt" is not a known action'),
            (table("inline", "b.example FILTER smtp:[127.0.0.1]:10024") + senders, "no route leads to this filter"),
            (table("inline", "b.example REDIRECT nobody") + senders, "is not a known action"),
            (table("inline", "b.example PREPEND seen") + senders, "nothing is added"),
            (table("cidr", "192.0.2.1 REJECT") + senders, "this rule never applies"),
            (table("cidr", "192.0.2.1 a@b.example") + "rewrite: {virtual_aliases: [t]}\n", "a table of networks finds none"),
            (table("inline", "a.b: c.d", "c.d: a.b") + "rewrite: {aliases: [t]}\ningress: {own_domains: [a.example]}\n", "and that back to it"),
            (table("inline", "a@v.example b@v.example") + "rewrite: {virtual_aliases: [t], virtual_domains: [v.example]}\n", "mail for it gets 550")):
        found = [m for _, _, m in check(folder, text)]
        assert found and all(said in m for m in found), (text, found)
    assert check(folder, amavis + table("inline", "a.example FILTER smtp:[127.0.0.1]:10024", "b.example PREPEND X-Seen: yes", "c.example DISCARD") + senders) == []


def test_what_this_machine_lacks(folder):
    keys = f"{folder}/keys"
    os.mkdir(f"{folder}/data/queue")  # without one it may be a file for other machines
    node = 'cluster: {keys: %s, node: a, nodes: [{name: a, address: "tcp://127.0.0.1:7101", key: "%s"}]}\n'
    other = "rq:rM>}U?@Lns47E1%kR.o@n%FcmmsX/@{H8]yEF"
    assert "no daemon starts without its key" in errors(folder, node % (keys, other))[0]
    made = subprocess.run([program("postrider"), "keys", "new", "--role", "scheduler", "--node", "a", "--dir", keys], check=True, capture_output=True, text=True)
    if os.geteuid() == 0:
        for path in (keys, f"{keys}/scheduler.key"):
            os.chown(path, NOBODY.pw_uid, NOBODY.pw_gid)
    assert "is not the one of its scheduler here" in errors(folder, node % (keys, other))[0]
    assert errors(folder, node % (keys, made.stdout.split()[0])) == []
    assert "it cannot make /proc/x/run" in errors(folder, "runtime_dir: /proc/x/run\n")[0]
    os.makedirs(f"{folder}/data/queue/shard-00")
    os.chmod(f"{folder}/data/queue", 0o755)
    for text, said in (("queue: {shards: 2}\n", "the queue in data_dir was made with 1"), ("queue: {shards: 1}\n", None),
                       ('ingress: {trusted_networks: [10.1.2.3], listeners: [{name: a, address: "192.0.2.1:25"}]}\n', "does not have the address 192.0.2.1"),
                       ("sources: [{name: a, ipv4: 192.0.2.1}]\npools: [{name: default, sources: [a]}]\n", "does not have the address 192.0.2.1")):
        assert [said in m for _, _, m in check(folder, text)] == [True] * (said is not None), text


def routing(entry, use="recipient_tables"):
    return f'routing: {{{use}: [t]}}\ntables: [{{name: t, entries: ["{entry}"]}}]\n'


OWN = "ingress: {own_domains: [ours.example]}\n"
WEBHOOK = "events: {consumers: [{name: a, type: webhook, webhook: {url: '%s://127.0.0.1/', secret: what nobody can guess, ca_file: /etc/hosts}}]}\n"


def transports(*conditions):
    return "routes:\n" + "".join(f'  - {{domain: "transport:t{i}", via: "[192.0.2.1]", {c}}}\n' for i, c in enumerate(conditions))


@pytest.mark.parametrize("text, severity, words", [
    (transports("senders: [A.example]", "senders: [b.example, Ann@a.example]"), "warning", "the sender ann@a.example has no effect in transport:t1: transport:t0"),
    (transports("senders: [.bücher.example]", "senders: [.x.xn--bcher-kva.example], tenants: [t]"), "warning", "has no effect in transport:t1"),
    (transports('senders: ["<>"]', 'senders: ["<>"]'), "warning", "the sender <> has no effect"),
    (transports("tenants: [a, b]", "tenants: [b], logins: [ann]"), "warning", "the conditions of transport:t1 have no effect"),
    (transports("listeners: [http]", "listeners: [http], senders: [a.example]"), "warning", "the sender a.example has no effect"),
    ("events: {enabled: false, keep: 1d}\nsuppression: {enabled: false}\nstatistics: {enabled: false}\n",
     "warning", "events.enabled is false"),
    ("events: {consumers: [{name: a, type: file, kinds: [complained, replied]}]}\n", "warning", "feedback, which is off"),
    (WEBHOOK % "http", "warning", "the URL has no TLS"),
    (WEBHOOK % "https", "error", "there is no certificate in it"),
    ("events: {consumers: [{name: a, type: kafka, kafka: {brokers: [k.example], topic: t,\n"
     "  properties: [security.protocol=sasl_ssl, sasl.mechanisms=PLAIN, sasl.username=u]}}]}\n", "warning", "PLAIN needs a password"),
    ("feedback: {keys: [{secret: what nobody can guess}], unsubscribe: {address: 127.0.0.1:8026, certificate: /etc/hosts, key: /etc/group}}\n",
     "error", "/etc/hosts: not a PEM file"),
    ("routes: [{domain: a.example, via: discrad}]\n", "warning", "did you mean discard?"),
    ("routes: [{domain: a.example, via: error}]\n", "warning", '"error" is looked up in the DNS'),
    ("routes: [{domain: a.example, via: mx, fallback: [relay]}]\n", "warning", '"relay" is looked up in the DNS'),
    ('rewrite: {virtual_aliases: [v]}\ntables: [{name: v, entries: ["a@a.example x@b.example", "A@a.example y@b.example"]}]\n', "error",
     "entries:2: a@a.example is already defined in line 1"),
    ("tables: [{name: t, entries: [a b], tls: required}]\n", "warning", "tls has no effect"),
    ('tables: [{name: t, type: ldap, servers: ["unix:/nonexistent"], query: (a=%s), password: x}]\n', "warning", "password has no effect"),
    ('tables: [{name: t, type: ldap, servers: ["unix:/nonexistent"], query: (a=%s), tls_ca: /dev/null}]\n', "warning", "tls_ca has no effect"),
    ("tables: [{name: t, type: ldap, file: /dev/null, ldap: {base: dc=example}}]\n", "warning", "ldap.base has no effect"),
    (routing("a.example slwo"), "error", "mail for a.example gets 451: no entry of routes has the domain transport:slwo"),
    (routing("@a.example program:/bin/true", "sender_tables"), "error", "mail from @a.example gets 451"),
    (routing("@a.example mx"), "warning", "the key @a.example has no effect"),
    (routing("* mx", "sender_tables"), "warning", "the key * has no effect"),
    ('delivery: {tls_table: t}\ntables: [{name: t, entries: ["*.a.example encrypt"]}]\n', "warning", "the key *.a.example has no effect"),
    ('routes: [{domain: a.example, via: "http://app.example/"}]\ndelivery: {tls_policies: [{destination: a.example, mode: required}]}\n',
     "warning", "this mail waits"),
    ("forwarding: {srs: {submitted: true}}\n", "warning", "forwarding.srs.domain is not set"),
    ("dkim: {rotation: {program: [/nonexistent]}}\n", "warning", "cannot be run"),
    ("dkim: {rotation: {preamble: [x]}}\n", "warning", "there is no dkim.rotation.program"),
])
def test_ways_that_fail_or_have_no_effect(folder, text, severity, words):
    assert [s for s, _, m in check(folder, text) if words in m] == [severity]


def test_a_narrower_transport_may_go_first(folder):
    assert check(folder, transports("senders: [ann@a.example]", "senders: [a.example], tenants: [t]", "senders: [a.example, .a.example]", "tenants: [t]",
                                    "tenants: [t, u]", "logins: [ann]")) == []


def test_templates_that_are_never_used(folder):
    failure, delay = (f"{kind}_template = <<EOF\nSubject: x\n\ntext\nEOF\n" for kind in ("failure", "delay"))
    one, both = write(folder, "one.cf", failure), write(folder, "both.cf", failure + delay)
    for entries, hidden in (([{"file": both}, {"file": one}], True), ([{"file": one}, {"file": both}], False),
                            ([{"file": one, "language": "de"}, {"file": one, "language": "DE"}], True),
                            ([{"file": one, "language": "de"}, {"file": one, "language": "de-AT"}, {"file": one}], False),
                            ([{"file": one}, {"file": one, "senders": [".de"]}, {"file": one, "senders": ["a.de", "a.at"]}], False),
                            ([{"file": one, "senders": [".de"]}, {"file": one, "senders": ["a.de", ".b.de"]}], True),
                            ([{"file": one, "senders": [".de"]}, {"file": one, "senders": ["a.de"], "language": "de"}], False)):
        found = check(folder, yaml.safe_dump({"reports": {"templates": entries}}))
        assert [(s, "is never used" in m) for s, _, m in found] == [("warning", True)] * hidden, entries


def test_a_table_may_name_the_server_of_an_own_domain(folder):
    found = check(folder, OWN + routing("ours.example lmtp:inet:192.0.2.1:24") + "reports: {notify: [bounce], postmaster: pm@far.example}\n")
    assert not [m for _, _, m in found if "come back" in m or "notices" in m or "451" in m]


def test_an_empty_key_set_for_oidc(folder):
    keys = write(folder, "jwks.json", '{"keys": []}')
    oidc = {"issuer": "https://id.example", "audience": "mail", "keys_file": keys, "groups": [{"name": "ops", "role": "admin"}]}
    assert any("every OIDC token is refused" in m for _, _, m in check(folder, yaml.safe_dump({"admin": {"oidc": oidc}})))
