"""Configuration files in a folder, and `config check` on them."""
import json
import os
import pwd
import subprocess
import tempfile

import pytest

from .box import program

NOBODY = pwd.getpwnam("nobody")


@pytest.fixture()
def folder():
    """One that others may enter (not so the folders of pytest), with data that belongs to the user of the daemons."""
    with tempfile.TemporaryDirectory(prefix="pr-check-", dir="/var/tmp") as path:
        os.chmod(path, 0o755)
        os.mkdir(os.path.join(path, "data"))
        if os.geteuid() == 0:
            os.chown(os.path.join(path, "data"), NOBODY.pw_uid, NOBODY.pw_gid)
        yield path


def write(folder, name, text, mode=0o644):
    path = os.path.join(folder, name)
    with open(path, "w", encoding="utf-8") as f:
        f.write(text)
    os.chmod(path, mode)
    return path


def write_config(folder, text="", mode=0o644):
    """The text begins in line 3."""
    whole = f"hostname: mx.test.example\ndata_dir: {folder}/data\n{text}\n"
    return write(folder, "postrider.yaml", whole, mode)


def check(folder, text, *args):
    """Without the warnings about unsafe sending, which nearly every short configuration gets."""
    return [m for m in check_all(folder, text, *args) if not m[2].startswith("mail goes straight to mail exchangers")]


def check_all(folder, text, *args):
    path = write_config(folder, text)
    r = subprocess.run(
        [program("postrider"), "config", "check", path, "-o", "json", *args], capture_output=True, text=True, timeout=60
    )
    found = json.loads(r.stdout)
    assert r.returncode == (found["errors"] > 0), r.stderr
    return [(m["severity"], m["line"], m["message"]) for m in found["messages"]]


def errors(folder, text, *args):
    return [m for severity, _, m in check(folder, text, *args) if severity == "error"]
