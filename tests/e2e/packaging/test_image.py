"""The container image: built from the programs of the release build, then run as its user, with a read-only root, without rights."""
import glob
import os
import subprocess

import pytest

from harness.box import BIN, ROOT, VERSION
from harness.chart import HELM, helm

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


def test_every_library_has_its_record_and_licence(tmp_path):
    root = tmp_path / "root"
    subprocess.run([f"{ROOT}/deploy/container/rootfs.sh", BIN, root], check=True, timeout=120)
    packages = os.listdir(root / "var/lib/dpkg/status.d")
    assert all((root / "usr/share/doc" / package / "copyright").stat().st_size > 0 for package in packages)
    owned = subprocess.run(["dpkg-query", "--listfiles", *packages], capture_output=True, text=True, check=True, timeout=60).stdout
    libraries = {os.path.basename(path) for path in glob.glob(f"{root}/**/*.so*", recursive=True)}
    assert "libcurl.so.4" in libraries and libraries <= {os.path.basename(path) for path in owned.splitlines()}


@pytest.mark.soak
@pytest.mark.skipif(not os.path.exists(f"{PROGRAMS}/postrider") or not HELM, reason="no release build, or no helm")
@pytest.mark.deadline(1800)
def test_release_script(tmp_path):
    subprocess.run([f"{ROOT}/deploy/release.sh", tmp_path], env={**os.environ, "HELM": HELM, "LD_PRELOAD": ""}, check=True)
    checked = subprocess.run(["sha256sum", "-c", "SHA256SUMS"], cwd=tmp_path, capture_output=True, text=True, check=True).stdout
    assert checked.count(": OK") == 4 and "libraft0 " in (tmp_path / f"postrider-{VERSION}-image.packages").read_text()
    depends = subprocess.run(["dpkg-deb", "--field", *tmp_path.glob("*.deb"), "Depends"], capture_output=True, text=True, check=True).stdout
    assert "libcurl4" in depends
    assert helm("template", "mail", str(tmp_path / f"postrider-{VERSION}.tgz")).returncode == 0
