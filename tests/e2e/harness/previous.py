"""The programs of an earlier release, in POSTRIDER_OLD_BIN. tests/released/build.sh builds them."""

import functools
import os
import subprocess
import tempfile

from .box import root_option

OLD = os.environ.get("POSTRIDER_OLD_BIN")


@functools.cache
def old_has(section):
    """Whether the earlier version knows these settings. Its number does not tell: 0.2.0 calls itself 0.1.0."""
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as f:
        print(f"hostname: mx.test.example\n{section}: {{}}", file=f, flush=True)
        command = [f"{OLD}/postrider-scheduler", "-c", f.name, "--check", *root_option()]
        r = subprocess.run(command, capture_output=True, text=True, check=False)
    assert r.returncode == 0 or section in r.stderr, r
    return r.returncode == 0


@functools.cache
def old_version():
    return subprocess.check_output([f"{OLD}/postrider-scheduler", "--version"], text=True).split()[-1]


def old_file():
    """What a user's file says during the upgrade. Most files before 0.5.0 had no written_for."""
    return {"written_for": None if old_version() in ("0.1.0", "0.3.0", "0.4.0") else old_version()}
