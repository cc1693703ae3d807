"""Places for backups: a directory, or a bucket of a real SeaweedFS on loopback (tests/e2e/seaweedfs.sh installs it)."""

import contextlib
import json
import os
import pathlib
import re
import secrets
import select
import socket
import subprocess
import threading
import time

import pytest

from .box import ROOT, die_with_parent
from .ports import free_port
from .wait import wait_until

WEED = f"{ROOT}/build/tools/weed"


def recovery_key(directory, name="recovery.key"):
    path = pathlib.Path(directory, name)
    path.write_text(secrets.token_urlsafe(24) + "\n", encoding="ascii")
    return str(path)


def in_directory(directory):
    """The section `backup`."""
    os.mkdir(f"{directory}/storage")
    return {"to": f"{directory}/storage", "key_file": recovery_key(directory)}


class Seaweed:
    def __init__(self, directory):
        if not os.access(WEED, os.X_OK):
            pytest.skip("no SeaweedFS: tests/e2e/seaweedfs.sh build/tools")
        self.dir, self.port = pathlib.Path(directory, "weed"), free_port()
        self.id, self.secret = "BACKUPS", secrets.token_hex(20)
        self.dir.mkdir()
        user = {
            "name": "backups",
            "credentials": [{"accessKey": self.id, "secretKey": self.secret}],
            "actions": ["Admin", "Read", "Write", "List"],
        }
        (self.dir / "s3.json").write_text(json.dumps({"identities": [user]}), encoding="ascii")
        self.credentials = self.dir / "credentials"
        self.credentials.write_text(
            f"aws_access_key_id = {self.id}\naws_secret_access_key = {self.secret}\n", encoding="ascii"
        )
        argv = [
            WEED,
            "server",
            f"-dir={self.dir}",
            "-ip=127.0.0.1",
            "-ip.bind=127.0.0.1",
            "-master.telemetry=false",
            "-master.peers=none",
        ]
        argv += [
            "-master.volumeSizeLimitMB=64",
            "-volume.max=50",
            "-volume.minFreeSpace=0",
            "-filer",
            f"-filer.localSocket={self.dir}/filer",
        ]
        argv += [
            "-s3",
            f"-s3.config={self.dir}/s3.json",
            f"-s3.port={self.port}",
            "-s3.port.iceberg=0",
            f"-s3.localSocket={self.dir}/s3",
        ]
        argv += [f"-{part}.port={free_port()}" for part in ("master", "volume", "filer")]
        argv += [f"-{part}.port.grpc={free_port()}" for part in ("master", "volume", "filer", "s3")]
        with open(self.dir / "log", "wb") as log:
            env = {"HOME": str(self.dir), "TMPDIR": str(self.dir)}
            self.process = subprocess.Popen(
                argv,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self.dir,
                env=env,
                preexec_fn=die_with_parent,
            )

    def wait_ready(self, *bucket_options):
        """An object would create a missing bucket without the options, so the probe waits for the bucket."""

        def takes_objects():
            self.curl("", "-X", "PUT", *bucket_options)
            return self.curl("", "-I").returncode == 0 and self.curl("/probe", "-X", "PUT", "-d", "x").returncode == 0

        wait_until(takes_objects, 120, lambda: (self.dir / "log").read_text(errors="replace")[-2000:], poll=0.3)

    def curl(self, path, *options):
        signed = [
            "--aws-sigv4",
            "aws:amz:us-east-1:s3",
            "-u",
            f"{self.id}:{self.secret}",
            "-H",
            "x-amz-content-sha256: UNSIGNED-PAYLOAD",
        ]
        argv = ["curl", "-sf", "--noproxy", "*", *signed, *options, f"http://127.0.0.1:{self.port}/mail{path}"]
        return subprocess.run(argv, capture_output=True, text=True, timeout=300, check=False)

    def names(self, prefix):
        answer = self.curl("?list-type=2&prefix=" + prefix.replace("/", "%2F"))
        assert answer.returncode == 0
        return re.findall("<Key>(.*?)</Key>", answer.stdout)

    def settings(self, directory, port=None):
        s3 = {"endpoint": f"http://127.0.0.1:{port or self.port}", "credentials_file": str(self.credentials)}
        return {"to": "s3://mail/one/two", "key_file": recovery_key(directory), "s3": s3}

    def close(self):
        self.process.kill()
        self.process.wait()


class Stall:
    """Passes connections on to a port, but no request that has the bytes `at`: its connection just hangs."""

    def __init__(self, to):
        self.to, self.at, self.port = to, None, free_port()
        self.hangs = threading.Event()
        self.listener = socket.create_server(("127.0.0.1", self.port))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.relay, args=(self.listener.accept()[0],), daemon=True).start()

    def relay(self, client):
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.to)) as server:
            hangs = False
            while True:
                for side in select.select([client, server], [], [])[0]:
                    if not (data := side.recv(1 << 20)):
                        return
                    if side is client and (at := self.at) and at in data:
                        hangs = True
                        self.hangs.set()
                    if not hangs:
                        (server if side is client else client).sendall(data)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


def wait_restorable(box):
    """Until the cluster says that a restore would know all that has happened so far."""
    now_ms = time.time() * 1000
    wait_until(lambda: (box.api.get("/api/v2/backups")["restorable_ms"] or 0) > now_ms, 200, "restorable", advance=True)
