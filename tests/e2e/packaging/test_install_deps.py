"""deploy/install-deps.sh on a system without apt."""

import shutil
import subprocess

from harness.box import ROOT


def test_without_apt_it_lists_what_is_missing_or_too_old(tmp_path):
    def run():
        env = {"PATH": str(tmp_path), "PKG_CONFIG_PATH": str(tmp_path)}
        return subprocess.run([f"{ROOT}/deploy/install-deps.sh"], env=env, capture_output=True, text=True, check=False)

    for name in ("dirname", "grep", "sort", "gcc", "cmake", "ninja", "pkg-config", "protoc-c"):
        (tmp_path / name).symlink_to(shutil.which(name, path="/usr/bin"))
    complete = run()
    assert (complete.returncode, complete.stderr) == (0, "")

    (tmp_path / "ninja").unlink()
    (tmp_path / "raft.pc").write_text("Name: raft\nDescription: raft\nVersion: 0.15.0\n")
    lacking = run()
    assert lacking.returncode == 1
    assert [line.split()[:2] for line in lacking.stderr.splitlines()[1:]] == [["ninja", "1.10"], ["raft", "0.22.1"]]
