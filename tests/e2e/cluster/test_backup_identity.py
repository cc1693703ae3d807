"""Backups with temporary keys, from the variables of Amazon's SDKs. The issuer and the bucket are on loopback."""

import contextlib
import os
import pathlib

import pytest

from harness import clock
from harness.bucket import Bucket, error
from harness.cli import Cli
from harness.issuer import Issuer
from harness.wait import wait_until


@pytest.fixture
def issuer(box, monkeypatch):
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        monkeypatch.delenv(name)
    with contextlib.closing(Issuer()) as server, contextlib.closing(Bucket()) as bucket:

        def check_token(request):
            if server.is_valid(request.headers["x-amz-security-token"]):
                return None
            server.refusals += 1
            return error(400, "ExpiredToken")

        bucket.fault, server.refusals = check_token, 0
        server.config = {"queue": {"shards": 1}, "backup": bucket.settings(box.dir)}
        del server.config["backup"]["s3"]["credentials_file"]
        yield server


@pytest.mark.parametrize("kind", ["web identity", "container"])
def test_keys_are_renewed(box, issuer, monkeypatch, kind):
    def problems():
        return [p["text"] for p in box.api.get("/api/v2/status")["problems"] if p["kind"] == "backup_failing"]

    token = pathlib.Path(box.dir, "token")
    token.write_text(issuer.secret + "\n")
    if kind == "container":
        monkeypatch.setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", f"{issuer.url}/agent")
        monkeypatch.setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", str(token))
    else:
        monkeypatch.setenv("AWS_ENDPOINT_URL_STS", f"{issuer.url}/sts")
        monkeypatch.setenv("AWS_ROLE_ARN", issuer.role)
        monkeypatch.setenv("AWS_WEB_IDENTITY_TOKEN_FILE", str(token))
    box.start(config=issuer.config)
    cli = Cli(box)
    cli.ok("backup", "now")
    clock.advance(70)
    cli.ok("backup", "now")

    old, issuer.secret = issuer.secret, "from-the-kubelet"
    said = wait_until(problems, 400, advance=True)[0]
    assert "HTTP 400" in said and old not in said
    box.submit()
    box.sink.one()

    token.write_text(issuer.secret)
    wait_until(lambda: not problems(), 400, advance=True)
    cli.ok("backup", "verify")
    assert issuer.refusals == 0


def test_keys_in_the_environment_or_none(box, issuer, monkeypatch):
    box.write_config(issuer.config)
    assert "backup.s3.credentials_file" in Cli(box).run("backup", "list").stderr
    for name, value in {"ACCESS_KEY_ID": "RIGHT", "SECRET_ACCESS_KEY": "x", "SESSION_TOKEN": issuer.issue()}.items():
        monkeypatch.setenv(f"AWS_{name}", value)
    Cli(box).ok("backup", "list")
