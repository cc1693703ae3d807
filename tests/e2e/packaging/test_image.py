"""The container image: built from the programs of the release build, then run as its user, with a read-only root, without rights."""
import os
import subprocess

import pytest

from harness.box import ROOT

PROGRAMS = f"{ROOT}/build/release/bin"


@pytest.mark.skipif(not os.path.exists(f"{PROGRAMS}/postrider"), reason="no release build")
@pytest.mark.deadline(300)
def test_delivers():
    tag = f"postrider-test:{os.getpid()}"
    r = subprocess.run([f"{ROOT}/deploy/container/build.sh", "--programs", PROGRAMS, tag], capture_output=True, text=True, timeout=240, check=False)
    subprocess.run(["buildah", "rmi", "--force", tag], capture_output=True, env={**os.environ, "STORAGE_DRIVER": "vfs"}, timeout=60, check=False)
    if r.returncode == 77:
        pytest.skip(r.stdout.splitlines()[-1])
    assert r.returncode == 0 and "250 2.0.0" in r.stdout, r.stdout + r.stderr
