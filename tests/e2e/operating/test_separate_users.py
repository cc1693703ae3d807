"""separate_users: what each role can reach, and that everything still works."""

import contextlib
import os
import pathlib
import signal
import socket
import subprocess

import pytest
from harness import breakable, idle, reach, tls
from harness.accounts import DAEMONS, USERS, maildir, needs_accounts
from harness.box import ROLES, Process, sanitizer_env
from harness.cli import Cli
from harness.dkim_keys import Keys, signatures
from harness.hosted import Hosted
from harness.machines import Machine, five_ports
from harness.package_users import unit_capabilities
from harness.ports import free_port
from harness.receivers import Webhook
from harness.separated import SeparatedBox
from harness.smtp import mail
from harness.wait import wait_until

pytestmark = [needs_accounts, pytest.mark.machine_time]
FILES = {
    "The master key and the backups' keys": "customers.master_key_file backup.key_file",
    "Admin tokens, and the secrets of webhooks": "admin.tokens[].token admin.tls.key events.consumers[].webhook.secret",
    "DKIM keys and relay passwords": "dkim.keys[].key_file delivery.credentials[].password_file delivery.tls_key",
    "Listeners' TLS keys, passwords and tokens": "ingress.certificates[].key ingress.auth.users ingress.http.tokens",
    "The secrets of return paths and SRS": "feedback.keys[].secret forwarding.srs.secret",
}


def healthy(box):
    status = box.api.get("/api/v2/status")
    assert status["health"]["state"] == "good" and not status["problems"], status["problems"]
    return True


def user_of(box, pid):
    uid = int(reach.status(pid)["Uid"][0])
    return next(name for name, number in box.accounts.uid.items() if number == uid)


def command(box, *words, user=None, stdin=""):
    argv = box.accounts.command([f"{box.open_dir}/bin/postrider", *words], user)
    env = dict(sanitizer_env(None, "postrider"), POSTRIDER_CONFIG=box.config_path)
    return subprocess.run(argv, input=stdin, capture_output=True, text=True, env=env, timeout=120, check=False)


@pytest.fixture(scope="module")
def full():
    """Every setting that names a file has one."""
    with contextlib.closing(Webhook()) as hook, contextlib.closing(SeparatedBox("full")) as box:
        config = breakable.full_configuration(box, hook.url)
        for setting in ("admin.tokens[].token", "delivery.credentials[].password_file"):
            breakable.file_of(box, setting).write_text(os.urandom(20).hex())
        directories = [setting for setting, content in breakable.CONTENT_OF.items() if content == "directory"]
        box.start(config=breakable.changed(config, dict.fromkeys(directories, box.open_dir)))
        yield box


@pytest.fixture
def box():
    with contextlib.closing(SeparatedBox("users", users=["anna"])) as box:
        yield box


def test_each_cell_of_the_table(full):
    files = {row: [breakable.file_of(full, s) for s in settings.split()] for row, settings in FILES.items()}
    data = full.config["data_dir"]
    files["The queue and the data directory"] = [data, f"{data}/queue", f"{data}/queue/identity"]
    assert reach.observed(full.roles(), files, full.config["runtime_dir"]) == reach.documented()


def test_no_file_is_missed(full):
    full.submit("a@dest.example")
    assert signatures(full.sink.one("a@dest.example").content)
    assert Cli(full).run("config", "diff").returncode == 0
    assert "cannot" not in Cli(full).ok("config", "apply")
    wait_until(lambda: healthy(full))
    for role in USERS:
        assert not [line for line in full.log(role).text().splitlines() if "denied" in line or "cannot" in line]


def test_rights_are_given_up(full):
    low_ports = 1 << 10
    for name, role in full.roles().items():
        assert user_of(full, role.pid) == USERS.get(name, DAEMONS)
        assert len(reach.status(role.pid)["Groups"]) == (1 if name in USERS else 3)
        for pid in filter(None, (role.pid, role.broker)):
            assert reach.rights(pid) == (low_ports if name == "ingress" else 0)
        assert "core file size        0                    0" in pathlib.Path(f"/proc/{role.pid}/limits").read_text()


def test_other_secrets_are_not_in_memory(full):
    def holders(setting):
        secret = breakable.file_of(full, setting).read_bytes()
        return {name for name in ROLES if reach.memory_has(full.processes[name].pid, secret)}

    assert holders("admin.tokens[].token") == {"scheduler"}
    assert "ingress" not in holders("delivery.credentials[].password_file")


@pytest.mark.parametrize("name", USERS)
def test_the_broker_refuses_everything_else(full, name):
    role, data, run = full.roles()[name], full.config["data_dir"], full.config["runtime_dir"]
    own = breakable.file_of(full, "feedback.keys[].secret")
    other = next(n for n in USERS if n != name)
    assert role.can(reach.ask, reach.OPEN, own) and role.can(reach.ask, reach.BEGIN, f"{run}/{name}.failed")
    for path in (own, full.config_path, f"{data}/cluster/roster", f"{data}/cluster/{name}.key"):
        for flags in (os.O_WRONLY, os.O_RDWR, os.O_TRUNC, os.O_CREAT):
            assert not role.can(reach.ask, reach.OPEN, path, flags), (path, flags)
        assert not role.can(reach.ask, reach.UNLINK, path) and not role.can(reach.ask, reach.BIND, path)
    strange = [f"{data}/deliverer/{rest}" for rest in ("", "..", "../queue/identity", "x/../../master-keys")]
    strange += [f"{run}/{rest}" for rest in ("bus", "scheduler.http", f"{other}.http", f"{other}.failed", "roles")]
    strange += [f"{data}/cluster/{rest}" for rest in ("admin-token", "scheduler.key", f"{other}.key")]
    for path in (*strange, "", "/", f"{own}/../backup.key_file.file"):
        assert not role.can(any_operation, path), path


def any_operation(broker, path):
    for operation in range(reach.KNOWS, reach.DKIM_RECORD + 3):
        with contextlib.suppress(PermissionError):
            return reach.ask(broker, operation, path)
    return False


def test_the_ingress_gets_only_the_public_half_of_a_dkim_key(full):
    def gets_a_record(broker, path):
        return os.read(reach.ask(broker, reach.DKIM_RECORD, path), 4096).startswith(b"v=DKIM1; k=")

    ingress, key = full.roles()["ingress"], breakable.file_of(full, "dkim.keys[].key_file")
    assert ingress.can(gets_a_record, key) and not ingress.can(reach.opens, key)
    assert not ingress.can(gets_a_record, breakable.file_of(full, "delivery.tls_key"))


def test_a_file_that_hangs_holds_up_no_other(full):
    """Opening a pipe for writing waits for a reader. No daemon reads a file of this name."""
    pipe = pathlib.Path(full.config["data_dir"], "deliverer", "pipe")
    os.mkfifo(pipe)
    pipe.chmod(0o666)
    deliverer = full.roles()["deliverer"]
    try:
        assert deliverer.can(reach.begin_asking, reach.OPEN, pipe, os.O_WRONLY)
        assert deliverer.can(reach.ask, reach.OPEN, breakable.file_of(full, "dkim.keys[].key_file"))
    finally:
        os.close(os.open(pipe, os.O_RDONLY))
        pipe.unlink()


def test_the_roles_outlast_their_scheduler(full):
    full.restart("scheduler", kill=True)
    full.submit("later@dest.example")
    full.sink.one("later@dest.example")


def test_a_role_cannot_describe_itself_as_another(full):
    ingress, run = full.roles()["ingress"], full.config["runtime_dir"]
    assert not ingress.can(reach.passes_as, run, "deliverer", {"Peer-Address": "localhost:0:0:1"})

    def claims_a_key(broker):
        with contextlib.suppress(TimeoutError):
            reach.passes_as(broker, run, "deliverer", {"User-Id": f"{'k' * 40} deliverer probe"}, timeout=0.1)

    def spoofed():
        return full.api.metrics().sum("postrider_bus_refused_total", reason="spoofed")

    before = spoofed()
    ingress.can(claims_a_key)
    wait_until(lambda: spoofed() == before + 2)


def test_a_data_directory_that_all_users_may_enter(box):
    """As mkdir and chown leave it."""
    data = box.write_config()["data_dir"]
    for path in (box.dir, data):
        os.chmod(path, 0o755)
    box.start()
    box.submit("a@dest.example")
    box.sink.one("a@dest.example")
    for role in USERS:
        assert not box.roles()[role].can(reach.opens, f"{data}/queue/identity")
        assert not box.roles()[role].can(reach.connects, f"{data}/run/scheduler.http")


def test_the_ingress_asks_the_scheduler_with_a_tenants_rights_only(box):
    token, site = os.urandom(20).hex(), Hosted(box)
    box.start(config=site.config({"admin": {"tokens": [{"name": "ops", "role": "admin", "token": token}]}}))
    site.sign_up()
    assert site.mailgun("a@dest.example")[0] == 200
    wait_until(lambda: site.events(recipient="a@dest.example"), 30, "Mailgun's events")

    def is_answered(broker, status, path, secret):
        os.fchdir(reach.ask(broker, reach.OPEN, f"{box.config['runtime_dir']}/roles/open", os.O_PATH))
        with socket.socket(socket.AF_UNIX) as s:
            s.connect("api")
            login = f"Authorization: Bearer {secret}\r\n" if secret else ""
            s.sendall(f"GET {path} HTTP/1.0\r\nHost: localhost\r\n{login}\r\n".encode())
            return int(s.makefile("rb").readline().split()[1]) == status

    ingress = box.roles()["ingress"]
    assert ingress.can(is_answered, 200, "/api/v1/suppressions", site.secret)
    assert ingress.can(is_answered, 403, "/api/v1/status", site.secret)
    for secret in (None, token):
        assert ingress.can(is_answered, 401, "/api/v1/suppressions", secret)


def test_new_files_and_secrets_at_a_reload(box):
    conf_d = pathlib.Path(box.dir, "conf.d")
    conf_d.mkdir()
    box.start(config={"include": [str(conf_d)], "reload_on_change": True})
    keys = Keys(box)
    keys.new("s", type_="ed25519")
    token = pathlib.Path(box.dir, "token")
    token.write_text(os.urandom(20).hex())
    passwords = pathlib.Path(box.dir, "passwords")
    passwords.write_text("[relay.example]:587 me:secret\n")
    box.give_files()
    (conf_d / "more.yaml").write_text(
        f"dkim: {{keys: [{{domain: src.example, selector: s, key_file: {keys.entries[0]['key_file']}}}]}}\n"
        f"admin: {{tokens: [{{name: ops, role: admin, token: '${{file:{token}}}'}}]}}\n"
        f"tables: [{{name: passwords, type: text, file: {passwords}}}]\n"
        "delivery: {credentials_table: passwords}\n"
    )
    for role in ROLES:
        wait_until(lambda role=role: box.log(role).events("config_reloaded"), 30, box.log(role).tail)
    box.submit("a@dest.example")
    assert signatures(box.sink.one("a@dest.example").content)
    assert [name for name, r in box.roles().items() if r.can(reach.opens, passwords)] == ["scheduler", "deliverer"]
    assert "denied" not in box.log("ingress").text()
    wait_until(lambda: healthy(box))


@pytest.mark.parametrize("kind", ["cdb", "lmdb"])
def test_an_indexed_table_follows_its_file(box, kind):
    source = pathlib.Path(box.dir, "aliases")

    def write(to):
        source.write_text(f"info@ours.example {to}@dest.example\n")
        Cli(box).ok("postmap", f"{kind}:{source}", config=False)
        box.give_files()

    def goes_to(name):
        box.submit("info@ours.example")
        box.queue_empty()
        return box.sink.all(f"{name}@dest.example")

    write("ann")
    table = {"name": "aliases", "type": kind, "file": f"{source}.{kind}"}
    box.start(config={"tables": [table], "rewrite": {"virtual_aliases": ["aliases"]}})
    assert goes_to("ann")
    write("bob")
    wait_until(lambda: goes_to("bob"), 30, poll=0.3)


def test_a_renewed_certificate(box):
    certificate, key = tls.make(box.dir)
    box.start(config={"ingress": {"certificates": [{"name": "main", "certificate": certificate, "key": key}]}})

    def presented():
        with box.smtp() as c:
            c.ehlo()
            c.starttls()
            return c.sock.getpeercert(True)

    before = presented()
    os.mkdir(f"{box.dir}/new")
    renewed = tls.make(f"{box.dir}/new")
    box.give_files()
    for new, old in zip(renewed, (certificate, key), strict=True):
        os.rename(new, old)
    wait_until(lambda: presented() != before, 30)


def test_under_the_supervisor(box):
    """With sendmail, the dashboard, the doctor, and crashes."""
    port = free_port()
    box.write_config({"admin": {"dashboard": f"127.0.0.1:{port}"}})
    run = box.supervisor()
    run.start()

    def roles():
        found = {reach.program_of(pid)[10:13]: pid for pid in idle.children(run.pid)}
        assert all(box.admin(role).status_of("/readyz") == 200 for role in ROLES)
        return {role: reach.Role(found[role[:3]]) for role in ROLES}

    first = wait_until(roles, 60, run.log.tail)
    assert {name: user_of(box, r.pid) for name, r in first.items()} == {"scheduler": DAEMONS, **USERS}
    assert reach.rights(first["scheduler"].pid) & 0xE0 == 0
    token = f"{box.config['data_dir']}/admin.token"
    assert [name for name, r in first.items() if r.can(reach.lists_the_queue, (port, token))] == ["scheduler"]
    said = command(box, "doctor").stdout
    assert all(f"the {role} runs as {user}" in said for role, user in USERS.items()), said

    for pid in (first["scheduler"].pid, first["ingress"].pid, first["deliverer"].broker):
        os.kill(pid, signal.SIGKILL)
    wait_until(lambda: all(roles()[name].pid != first[name].pid for name in ROLES), 60, run.log.tail)
    assert "broker_ended" in run.log.text()
    settings = str(box.spool / "sendmail.yaml")
    sent = command(box, "sendmail", "-v", "-C", settings, "a@dest.example", user="anna", stdin="Subject: x\n\nhello\n")
    assert sent.returncode == 0 and "queued as" in sent.stdout + sent.stderr, sent
    box.sink.one("a@dest.example")
    brokers = [roles()[name].broker for name in USERS]
    assert run.stop() == 0 and "daemon_killed" not in run.log.text()
    wait_until(lambda: not any(os.path.exists(f"/proc/{pid}/fd/0") for pid in brokers))


@pytest.mark.parametrize("config", [{"separate_users": False}, {"one_process": True}])
def test_without_it_nothing_changes(box, config):
    box.write_config(config)
    run = box.supervisor()
    run.start()
    wait_until(lambda: box.admin("ingress").status_of("/readyz") == 200, 60, run.log.tail)
    box.submit("a@dest.example")
    box.sink.one("a@dest.example")
    for pid in (run.pid, *idle.children(run.pid)):
        assert user_of(box, pid) == DAEMONS and reach.rights(pid) == 1 << 10
        assert not idle.children(pid) or pid == run.pid
    assert not os.path.exists(f"{box.config['runtime_dir']}/roles") and run.stop() == 0


def test_the_doctor_notices_a_service_without_the_rights(box):
    program = [f"{box.open_dir}/bin/postrider-ingress", "-c", box.config_path]
    box.processes["ingress"].argv = box.accounts.command(program, DAEMONS)
    box.start()
    box.submit("a@dest.example")
    box.sink.one("a@dest.example")
    assert "the ingress does not run as postrider-ingress" in command(box, "doctor").stdout


def start_local_agent(box):
    argv = ["setpriv", "--bounding-set", unit_capabilities(), f"{box.open_dir}/bin/postrider-local", "-c"]
    agent = box.processes["local"] = Process("local", box.accounts.command([*argv, box.config_path]), box.dir)
    agent.start()
    wait_until(lambda: "local_ready" in agent.log.text(), 30, agent.log.tail)


def test_without_it_the_socket_for_local_delivery_is_closed(box):
    path = f"{box.open_dir}/agent/socket"
    box.write_config({"separate_users": False, "local": {"socket": path}})
    start_local_agent(box)
    assert os.stat(path).st_mode & 0o7 == 0


def test_local_delivery_and_a_maildir(box):
    a = box.accounts
    boxes = a.folder("boxes", "postrider-deliverer", 0o770)
    routes = [{"domain": "ours.example", "via": "local"}, {"domain": "dest.example", "via": f"maildir:{boxes}/%u/"}]
    box.start(config={"routes": routes, "local": {"socket": f"{box.open_dir}/agent/socket"}})
    start_local_agent(box)
    box.submit(["anna@ours.example", "bob@dest.example"], mail("for both"))
    box.queue_empty()
    assert "for both" in (a.spool / "anna").read_text() and "for both" in maildir(boxes / "bob")[0]
    assert "cannot" not in box.log("ingress").text()


def test_a_cluster_that_grows_by_join(box):
    """The second machine has no scheduler, so its daemons store the roster themselves."""
    seed = f"127.0.0.1:{five_ports()}"
    box.start()
    token = Cli(box).ok("join-token", "create", "--address", seed, "-o", "name").strip()
    edge = Machine(box, "edge", {"sendmail": {"enabled": False}})
    os.mkdir(f"{edge.config_path}.cluster")
    assert edge.cli.run("join", seed, "--token", token, "--node", "edge", "--role", "ingress,deliverer").returncode == 0
    edge.roles = tuple(USERS)
    os.mkdir(edge.run_dir)
    box.give_files()
    for role in USERS:
        box.processes[f"edge-{role}"] = Process(f"edge-{role}", box.daemon(role, edge.config_path), box.dir)
        box.processes[role].stop()
    edge.start()
    wait_until(lambda: all(map(edge.is_ready, USERS)), 60)
    box.listen_port, own_port = edge.listen_port, box.listen_port
    box.submit("a@dest.example")
    box.sink.one("a@dest.example")
    assert os.path.exists(f"{edge.config_path}.cluster/deliverer.key")

    shared = pathlib.Path(edge.data, "cluster/roster")
    before = shared.read_text()

    def replaces_the_roster(broker):
        os.write(reach.ask(broker, reach.BEGIN, shared, 0o600), b"nonsense")
        return reach.ask(broker, reach.COMMIT, shared)

    def reads(broker, text):
        return os.read(reach.opens(broker, shared), 1 << 20).decode() == text

    ingress, deliverer = (reach.Role(edge.process(role).pid) for role in USERS)
    assert ingress.can(replaces_the_roster) and ingress.can(reads, "nonsense") and deliverer.can(reads, before)
    keys = {role: f"{edge.data}/cluster/{role}.key" for role in USERS}
    assert [role for role, key in keys.items() if ingress.can(reach.opens, key)] == ["ingress"]

    edge.stop()
    box.listen_port = own_port
    for role in USERS:
        box.processes[role].start()
    box.wait_ready()
    box.submit("b@dest.example")
    assert box.sink.one("b@dest.example") and user_of(box, box.processes["ingress"].pid) == USERS["ingress"]
