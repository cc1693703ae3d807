"""A fresh Debian that is thrown away: a layer over what debootstrap has made, started by systemd-nspawn with its own systemd and a network
that has loopback alone. Only `fetch` reaches the package sources. The base is kept in build/fresh-debian.
POSTRIDER_DEBIAN chooses the release: bookworm (12, the default) or trixie (13)."""
import os
import shlex
import shutil
import signal
import subprocess
import tempfile

from .box import ROOT
from .wait import wait_until

RELEASE = os.environ.get("POSTRIDER_DEBIAN", "bookworm")
KEPT = f"{ROOT}/build/fresh-debian/{RELEASE}"
READER = "reader"
HOME = f"/home/{READER}"
ENV = {"PATH": "/usr/local/bin:/usr/bin:/bin", "HOME": HOME, "USER": READER, "LANG": "C.UTF-8", "TERM": "dumb"}


def lacks():
    """Why there can be no such machine here."""
    missing = [p for p in ("debootstrap", "systemd-nspawn", "nsenter") if not shutil.which(p)]
    return "needs root" if os.geteuid() != 0 else f"needs {', '.join(missing)}" if missing else None


def base():
    if not os.path.exists(f"{KEPT}/base"):
        shutil.rmtree(f"{KEPT}/unfinished", ignore_errors=True)
        subprocess.run(["debootstrap", "--variant=minbase", "--include=systemd,systemd-sysv,dbus,sudo,nano,iproute2,git", RELEASE,
                        f"{KEPT}/unfinished", "http://deb.debian.org/debian"], check=True, capture_output=True)
        os.rename(f"{KEPT}/unfinished", f"{KEPT}/base")
    return f"{KEPT}/base"


def own_cgroups(name):
    """New groups below ours in the hierarchies that systemd uses, so that the machine's systemd manages nothing else."""
    with open("/proc/self/cgroup", encoding="utf-8") as f:
        ours = dict(line.rstrip("\n").split(":", 2)[1:] for line in f)
    tops = {"": "/sys/fs/cgroup"} if os.path.exists("/sys/fs/cgroup/cgroup.procs") else \
        {"": "/sys/fs/cgroup/unified", "name=systemd": "/sys/fs/cgroup/systemd"}
    groups = [f"{top}{ours[key]}/{name}" for key, top in tops.items() if os.path.isdir(top)]
    for group in groups:
        os.mkdir(group)
    return groups


class Machine:
    def __init__(self, name, binds=()):
        self.dir = tempfile.mkdtemp(prefix="postrider-machine-", dir="/var/tmp")
        self.root, self.nspawn, self.cgroups = f"{self.dir}/root", None, []
        try:
            self.prepare(name)
            self.boot(name, binds)
        except BaseException:
            self.close()
            raise

    def prepare(self, name):
        for d in ("upper", "work", "root"):
            os.mkdir(f"{self.dir}/{d}")
        subprocess.run(["mount", "-t", "overlay", "-o", f"lowerdir={base()},upperdir={self.dir}/upper,workdir={self.dir}/work", "overlay", self.root],
                       check=True)
        subprocess.run(["chroot", self.root, "useradd", "-m", "-s", "/bin/bash", READER], check=True)
        self.write("/etc/hostname", f"{name}.example.com\n")
        self.write("/etc/hosts", f"127.0.0.1 localhost\n127.0.1.1 {name}.example.com {name}\n")
        with open("/etc/resolv.conf", encoding="utf-8") as f:
            self.write("/etc/resolv.conf", f.read())
        # The reader says yes to apt, and takes what debconf proposes.
        self.write("/etc/sudoers.d/reader", f'{READER} ALL=(ALL) NOPASSWD: ALL\nDefaults env_keep += "DEBIAN_FRONTEND"\n')
        self.write("/etc/apt/apt.conf.d/90reader", 'APT::Get::Assume-Yes "true";\n'
                                                   'Acquire::Check-Valid-Until "false";\nDpkg::Options {"--force-unsafe-io";};\n')

    def boot(self, name, binds):
        self.cgroups = own_cgroups(os.path.basename(self.dir))
        enter = "".join(f"echo $$ >{g}/cgroup.procs && " for g in self.cgroups) + 'exec "$@"'
        with open(f"{self.dir}/console", "wb") as out:
            self.nspawn = subprocess.Popen(["sh", "-c", enter, "sh", "systemd-nspawn", "--boot", f"--directory={self.root}", "--private-network",
                                            f"--machine={os.path.basename(self.dir).replace('_', '0')}", f"--hostname={name}.example.com",
                                            "--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off", "--console=read-only",
                                            *(f"--bind-ro={b}" for b in binds)],
                                           stdin=subprocess.DEVNULL, stdout=out, stderr=out)

        def console():
            with open(f"{self.dir}/console", encoding="utf-8", errors="replace") as f:
                return f.read()[-3000:]

        def runs():
            if self.nspawn.poll() is not None:
                raise RuntimeError("the machine does not start:\n" + console())
            self.init = subprocess.run(["pgrep", "-P", str(self.nspawn.pid), "-x", "systemd"], capture_output=True, text=True).stdout.strip()
            return self.init and self.run("sudo systemctl is-system-running", check=False).stdout.strip() in ("running", "degraded")
        wait_until(runs, 120, console, poll=0.5)

    def write(self, path, text):
        os.makedirs(os.path.dirname(self.root + path), exist_ok=True)
        with open(self.root + path, "w", encoding="utf-8") as f:
            f.write(text)

    def read(self, path):
        with open(self.root + path, encoding="utf-8") as f:
            return f.read()

    def argv(self, line, cwd=HOME, env=None, online=False):
        variables = [f"{k}={v}" for k, v in {**ENV, "DEBIAN_FRONTEND": "noninteractive", **(env or {})}.items()]
        return ["nsenter", "-t", self.init, "--mount", "--pid", "--uts", "--ipc", *([] if online else ["--net"]),
                "setpriv", f"--reuid={READER}", f"--regid={READER}", "--init-groups", "env", "-i", "-C", cwd, *variables,
                "bash", "-o", "pipefail", "-c", line]

    def run(self, line, check=True, stdin="", **kw):
        """A line that the reader, who is not root, types into his shell."""
        r = subprocess.run(self.argv(line, **kw), input=stdin, capture_output=True, text=True, errors="replace")
        assert r.returncode == 0 or not check, f"{line}: exit code {r.returncode}\n{r.stdout[-3000:]}\n{r.stderr[-3000:]}"
        return r

    def as_root(self, line, check=True):
        return self.run("sudo -H bash -o pipefail -c " + shlex.quote(line), check)

    def fetch(self, line, **kw):
        return self.run(line, online=True, **kw)

    def install(self, line, **kw):
        """A line with `apt install`. The packages are fetched first, so that their scripts run without a network."""
        self.fetch(line.replace("apt install", "apt install --download-only"), **kw)
        return self.run(line, **kw)

    def close(self):
        if self.nspawn and self.nspawn.poll() is None:
            self.nspawn.terminate()  # an orderly halt
            try:
                self.nspawn.wait(60)
            except subprocess.TimeoutExpired:
                os.kill(int(self.init), signal.SIGKILL)
                self.nspawn.wait()
        for group in self.cgroups:
            for below, _, _ in os.walk(group, topdown=False):
                os.rmdir(below)
        if os.path.ismount(self.root):
            subprocess.run(["umount", self.root], check=True)
        shutil.rmtree(self.dir)
