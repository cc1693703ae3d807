"""Breaks each file, port and server of a full configuration in turn, at a reload and at the start.

`postrider status` must name it, and the problem must end with its cause."""

import contextlib
import socket

import pytest
from harness import breakable, clock
from harness.box import MX, ROLES, Box, save_yaml
from harness.breakable import CONTENT_OF, NODE_PORTS, NOT_BROKEN, PORTS, changed, mistakes
from harness.cli import Cli
from harness.cluster import Cluster
from harness.ports import free_port
from harness.receivers import Webhook
from harness.wait import wait_until

NOWHERE = "/dev/zero/nowhere"
MISTAKES = list(mistakes(0, NOWHERE))


def test_every_setting_is_covered():
    """A new file, port or server needs a row in harness/breakable.py."""
    covered = {*CONTENT_OF, *PORTS, *NODE_PORTS, *MISTAKES, *" ".join(NOT_BROKEN.values()).split()}
    assert covered == set(breakable.breakable_settings())


def user_of(setting):
    if setting.startswith(("ingress", "admin.ingress", "feedback", "forwarding", "sendmail", "tables")):
        return "ingress"
    if setting.startswith(("delivery", "admin.deliverer", "dkim", "routes", "sources", "reply_file", "local")):
        return "deliverer"
    return "scheduler"


class Site:
    def __init__(self, box, url):
        self.box, self.descriptions = box, breakable.breakable_settings()
        self.full = breakable.full_configuration(box, url)
        box.dns.mx("third.example", (10, "mx.third.example", MX))
        box.start(config=self.full)

    def reload(self, roles):
        for role in roles:
            self.box.admin(role).request("POST", "/api/v1/config", {})

    def restart(self, role):
        process = self.box.processes[role]
        process.stop()
        process.start()
        wait_until(lambda: not process.running() or self.box.admin(role).status_of("/readyz") == 200, 60)

    def use(self):
        with contextlib.suppress(AssertionError, OSError):
            self.box.api.request("GET", "/api/v2/status", headers={"Authorization": "Bearer eyJ9.e30.e30"})
            self.box.submit(["a@dest.example", "b@src.example", "c@third.example"])

    def names(self, words, by_mail):
        def named():
            result = Cli(self.box).run("status")
            said = result.stdout + result.stderr
            assert words in said and "health: good" not in said, said
            return True

        if by_mail:
            self.use()
        clock.advance(1, step=1)  # a heartbeat
        wait_until(named, 45, poll=1, advance=True)

    def is_healthy(self):
        status = self.box.api.get("/api/v2/status")
        assert status["health"]["state"] == "good", (status["health"], status["problems"])
        return True

    def check(self, setting, words, changes=None, cure=lambda: None):
        role = user_of(setting)
        roles = ROLES if changes else [role]
        needs_restart = "next start" in self.descriptions[setting]
        by_mail = changes and setting in MISTAKES
        try:
            if changes:
                save_yaml(self.box.config_path, changed(self.full, changes))
            self.reload(roles)
            if not (changes and needs_restart):
                self.names(words, by_mail)
            self.restart(role)
            self.names(words, by_mail)
        finally:
            if setting == "local.socket":  # queued mail keeps that transport
                Cli(self.box).delete("--all")
            cure()
            if changes:
                save_yaml(self.box.config_path, self.full)
            if needs_restart or not self.box.processes[role].running():
                self.restart(role)
            self.reload(roles)
        if by_mail:
            Cli(self.box).run("queue", "flush")
            self.use()
        wait_until(self.is_healthy, 45, advance=True)


@pytest.fixture(scope="module")
def site():
    with contextlib.closing(Webhook()) as hook, contextlib.closing(Box("broken")) as box:
        site = Site(box, hook.url)
        wait_until(site.is_healthy)
        yield site


@pytest.mark.parametrize("setting", CONTENT_OF)
def test_a_missing_file(site, setting):
    path = breakable.file_of(site.box, setting)
    away = path.rename(f"{path}.away")
    site.check(setting, str(path), cure=lambda: away.rename(path))


@pytest.mark.parametrize(
    "setting", [s for s, content in CONTENT_OF.items() if content in ("key", "dkim", "template", "replies")]
)
def test_a_file_with_other_content(site, setting):
    path = breakable.file_of(site.box, setting)
    content = path.read_text()
    path.write_text("}nonsense\n")
    site.check(setting, str(path), cure=lambda: path.write_text(content))


@pytest.mark.parametrize("setting", PORTS)
def test_a_port_that_is_taken(site, setting):
    with socket.socket() as other:
        other.bind(("127.0.0.1", 0))
        port = other.getsockname()[1]
        site.check(setting, str(port), {setting: f"127.0.0.1:{port}"})


@pytest.mark.parametrize("setting", MISTAKES)
def test_a_wrong_value(site, setting):
    value, further, words = mistakes(free_port(("127.0.0.1", "127.0.0.3")), NOWHERE)[setting]
    site.check(setting, words, further | {setting: value})


@pytest.mark.parametrize("setting", NODE_PORTS)
def test_a_socket_of_a_node(setting):
    key = setting.rpartition(".")[2]
    with contextlib.closing(Cluster("broken")) as c:
        c.listed[0][key] = ("unix:" if key == "admin" else "ipc://") + NOWHERE
        c.write_config()
        node = c.nodes["queue-1"]
        node.start()
        wait_until(lambda: not node.running(), 60)
        node.kill()
        result = Cli(c).run("-c", c.config_of("queue-1"), "status", "--check", config=False)
        assert result.returncode == 2 and "scheduler cannot start" in result.stdout and NOWHERE in result.stdout
