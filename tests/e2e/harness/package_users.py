"""As root, the tests' daemons start as the package starts them: as the files' owner, with the capabilities of their
units. So ingress and deliverer change to their own users, and get their files from the broker.

The users exist only for this process and its children, which have a mount namespace with another /etc/passwd.

Tests write their files as root, where an operator would give them to the owner. So it also has CAP_DAC_OVERRIDE and
CAP_FOWNER, which ingress and deliverer give up with the rest. And it is not named `postrider`, as whom `config check`
would test the files. separated.py has neither difference."""

import atexit
import ctypes
import os
import pathlib
import pwd
import shutil
import subprocess
import tempfile

ROOT = pathlib.Path(__file__).parents[3]
OWNER, INGRESS, DELIVERER = "tested", "tested-ingress", "tested-deliverer"
UID = {OWNER: 40000, INGRESS: 40001, DELIVERER: 40002}
CLONE_NEWNS = 0x20000

installed = False
wanted = True  # conftest.py clears it for a test that is marked one_user
folder = None  # which all users can read


def unit_capabilities(service="postrider-local"):
    """As setpriv takes them."""
    unit = pathlib.Path(ROOT, f"deploy/systemd/{service}.service.in").read_text()
    names = unit.split("CapabilityBoundingSet=")[1].splitlines()[0].split()
    return ",".join(["-all", *("+" + name[4:].lower() for name in names)])


def launcher(role):
    """The words before a daemon's command line. Without no_setuid_fixup, access(2) would ignore the capabilities."""
    rights = unit_capabilities(f"postrider-{role}") + ",+dac_override,+fowner"
    groups = ",".join(map(str, UID.values()))
    ids = ["--reuid", str(UID[OWNER]), "--regid", str(UID[OWNER]), "--groups", groups, "--pdeathsig", "KILL"]
    return ["setpriv", *ids, "--securebits", "+no_setuid_fixup", "--inh-caps", rights, "--ambient-caps", rights]


def why_not():
    """Empty if the users can be installed."""
    if os.geteuid() != 0:
        return "separate users need root"
    tried = subprocess.run(["unshare", "-m", *launcher("ingress"), "true"], capture_output=True, text=True, check=False)
    return tried.stderr.strip() if tried.returncode != 0 else ""


def replace_system_file(name, lines):
    system = pathlib.Path("/etc", name).read_text().splitlines()
    own = folder / name
    own.write_text("".join(f"{x}\n" for x in [*(x for x in system if x.split(":")[0] not in UID), *lines]))
    own.chmod(0o644)
    subprocess.run(["mount", "--bind", own, f"/etc/{name}"], check=True)


def install():
    """For this thread, and all that it starts from now on."""
    global installed, folder
    if why_not():
        return
    assert ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0
    subprocess.run(["mount", "--make-rslave", "/"], check=True)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="pr-users-", dir="/var/tmp"))
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    folder.chmod(0o755)
    replace_system_file("passwd", [f"{name}:x:{n}:{n}::/nonexistent:/usr/sbin/nologin" for name, n in UID.items()])
    replace_system_file("group", [f"{name}:x:{n}:{OWNER * (name != OWNER)}" for name, n in UID.items()])
    for suppressions in (ROOT / "tests/e2e/lsan.supp", ROOT / "tests/tsan.supp"):
        shutil.copyfile(suppressions, folder / suppressions.name).chmod(0o644)
    installed = True


def in_use():
    return installed and wanted


def owner():
    """For root's `postrider run --user`."""
    return pwd.getpwnam(OWNER if in_use() else "nobody")


def readable(path):
    """A file of the sanitizers, or its copy: the checkout may be closed to other users."""
    return str(folder / os.path.basename(path)) if installed else path


def give(path, user):
    """What an operator does with chown."""
    if in_use():
        os.chown(path, UID[user], UID[user])
    return path


def take_over(data_dir):
    """Root's `restore` and `join` give their files to the user `postrider`, or to `nobody`."""
    top = pathlib.Path(data_dir)
    given = {user.pw_uid for user in pwd.getpwall() if user.pw_name in ("postrider", "nobody")}
    for path in (top, top / "cluster", *top.glob("cluster/*")):
        if path.exists() and path.stat().st_uid in given:
            give(path, OWNER)


def give_to_deliverer(top):
    """With all that is in it: mailboxes, and programs of routes."""
    for path in (top, *pathlib.Path(top).rglob("*")):
        give(path, DELIVERER)
    return top
