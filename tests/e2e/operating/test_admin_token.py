"""Over TCP the admin API needs a token, with any configuration. Only the sandbox does without."""

import contextlib
import pathlib
import re

from harness.admin import Admin
from harness.cli import Cli
from harness.cluster import Cluster
from harness.ports import free_port
from harness.trial import Trial

PRIVATE = ("log", "suppressions", "messages", "mail?recipient=ann@dest.example", "status", "events/stream")


def test_the_scheduler_makes_its_token(box):
    """admin.loopback is retired, so it opens nothing."""
    address = f"127.0.0.1:{free_port()}"
    box.start(config={"admin": {"scheduler": address, "loopback": "admin"}})
    file = pathlib.Path(box.config["data_dir"], "admin.token")
    token = file.read_text().strip()
    assert file.stat().st_mode & 0o777 == 0o600
    assert re.fullmatch("[0-9a-f]{48}", token)

    for wrong in (None, token[:-1], "x" * 48):
        for path in PRIVATE:
            status, body, _ = Admin(address, token=wrong).request("GET", "/api/v2/" + path)
            assert status == 401, (wrong, path)
            assert b"admin.token" in body
    for path in ("/", "/metrics", "/livez", "/readyz"):
        assert Admin(address).status_of(path) == 200

    box.restart("scheduler")
    operator = Admin(address, token=token)
    operator.post("/api/v2/flush", {})
    assert [a["who"] for a in operator.get("/api/v2/audit")["audit"]] == ["admin.token"]
    Cli(box).ok("dest", "suspend", "dest.example", "--reason", "the command finds the token")
    id_ = box.submit()
    assert operator.status_of(f"/api/v2/messages/{id_}/content") == 200
    assert id_ in Cli(box).ok("mailq", config=False, env={"POSTRIDER_CONFIG": box.config_path})
    assert token not in Cli(box).ok("config", "show")

    file.unlink()
    box.restart("scheduler")
    assert operator.status_of("/api/v2/status") == 401
    assert Admin(address, token=file.read_text().strip()).status_of("/api/v2/status") == 200


def test_one_schedulers_token_shows_the_cluster(request):
    with contextlib.closing(Cluster(request.node.name, {"queue": {"shards": 2}})) as c:
        c.start()
        token = pathlib.Path(c.data_of("queue-1"), "admin.token").read_text().strip()
        assert not Admin(c.admin("queue-1").address, token=token).get("/api/v2/status").get("missing_nodes")
        assert Admin(c.admin("queue-2").address, token=token).status_of("/api/v2/status") == 401


def test_the_sandbox_is_open_to_this_machine_only(box):
    ports = {name: free_port() for name in ("smtp", "sink", "dashboard")}
    trial = Trial(box, *(f"--{name}-port={port}" for name, port in ports.items()))
    try:
        web = Admin(f"127.0.0.1:{ports['dashboard']}")
        web.post("/api/v2/flush", {})
        assert web.request("GET", "/api/v2/messages", None, {"Host": "other.example"})[0] == 403
        for proxied in ({"X-Forwarded-For": "192.0.2.1"}, {"Via": "1.1 proxy"}):
            assert web.request("GET", "/api/v2/messages", None, proxied)[0] == 401
    finally:
        trial.stop()
