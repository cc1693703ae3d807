"""Units, user and folders as `cmake --install` leaves them, judged by systemd's own tools."""
import os
import re
import shutil
import subprocess

import pytest

from harness.box import BIN

BUILD = os.path.dirname(os.path.abspath(BIN))
HARDENED = ("postrider", "postrider-scheduler", "postrider-ingress", "postrider-deliverer", "postrider-maildrop")
UNITS = (*HARDENED, "postrider-local")  # that one runs the commands of users
EXPOSURE_MAX = 20  # tenths; systemd calls up to 2.0 "OK", an unprotected service has 9.6

needs_systemd = pytest.mark.skipif(not shutil.which("systemd-analyze"), reason="no systemd-analyze here")


def run(*argv, env=None):
    return subprocess.run(argv, capture_output=True, text=True, timeout=100, env={**os.environ, **(env or {})})


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    """Only the service files, with links to the programs, because programs with sanitizers are large."""
    if not os.path.exists(f"{BUILD}/cmake_install.cmake"):
        pytest.skip("the programs do not come from a build folder")
    p = tmp_path_factory.mktemp("prefix")
    r = run("cmake", "--install", BUILD, "--prefix", str(p), "--component", "service")
    assert r.returncode == 0, r.stderr
    (p / "bin").mkdir()
    for name in UNITS:
        (p / "bin" / name).symlink_to(os.path.join(os.path.abspath(BIN), name))
    return p


@needs_systemd
def test_units_are_sound(prefix):
    units = [str(prefix / "lib/systemd/system" / f"{u}.service") for u in UNITS]
    r = run("systemd-analyze", "verify", "--man=no", *units)
    ours = [line for line in r.stderr.splitlines() if "postrider" in line]
    assert r.returncode == 0 and not ours, r.stderr


@needs_systemd
def test_units_are_hardened(prefix):
    for u in HARDENED:
        r = run("systemd-analyze", "security", "--offline=true", f"--threshold={EXPOSURE_MAX}", "--no-pager",
                str(prefix / "lib/systemd/system" / f"{u}.service"))
        assert r.returncode == 0, r.stdout + r.stderr


@pytest.mark.skipif(not (shutil.which("systemd-sysusers") and shutil.which("systemd-tmpfiles") and os.geteuid() == 0),
                    reason="needs root, systemd-sysusers and systemd-tmpfiles")
def test_user_and_folders(prefix, tmp_path):
    (tmp_path / "etc").mkdir()
    r = run("systemd-sysusers", f"--root={tmp_path}", str(prefix / "lib/sysusers.d/postrider.conf"))
    assert r.returncode == 0, r.stderr
    entry = next(x for x in (tmp_path / "etc/passwd").read_text().splitlines() if x.startswith("postrider:")).split(":")
    assert entry[5] == "/var/lib/postrider" and entry[6].endswith("nologin")
    r = run("systemd-tmpfiles", "--create", f"--root={tmp_path}", str(prefix / "lib/tmpfiles.d/postrider.conf"))
    assert r.returncode == 0, r.stderr
    keys = os.stat(tmp_path / "etc/postrider/keys")
    assert keys.st_mode & 0o777 == 0o700 and str(keys.st_uid) == entry[2]
    assert os.stat(tmp_path / "var/spool/postrider").st_mode & 0o7777 == 0o3733


def test_whole_install(tmp_path):
    """All that an installed Postrider consists of: the units' programs, the sendmail family, pages and documents."""
    if not os.path.exists(f"{BUILD}/cmake_install.cmake"):
        pytest.skip("the programs do not come from a build folder")
    r = run("cmake", "--install", BUILD, "--prefix", "/usr", env={"DESTDIR": str(tmp_path)})
    assert r.returncode == 0, r.stderr
    usr = tmp_path / "usr"
    for unit in UNITS:
        for line in (usr / f"lib/systemd/system/{unit}.service").read_text().splitlines():
            if line.startswith("ExecStart"):
                program = line.split("=", 1)[1].split()[0].lstrip("-")
                assert os.access(tmp_path / program.lstrip("/"), os.X_OK), f"{unit}: there is no {program}"
    assert run(str(usr / "bin/postrider"), "version").stdout.startswith("postrider ")
    assert os.path.realpath(usr / "sbin/sendmail") == str(usr / "bin/postrider")
    for name in ("share/man/man1/postrider.1", "share/doc/postrider/docs/start/install.md", "share/doc/postrider/examples/single.yaml",
                 "share/bash-completion/completions/postrider", "share/zsh/vendor-completions/_postrider"):
        assert (usr / name).stat().st_size > 1000, name
    pages = usr / "share/doc/postrider"
    dead = [f"{page}: {link}" for page in pages.rglob("*.md") for link in re.findall(r"\]\(([^)#:\s]+)", page.read_text())
            if not (page.parent / link).exists()]
    assert (pages / "README.md").exists() and not dead, dead
