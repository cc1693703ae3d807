"""A machine that costs next to nothing: this system in namespaces of its own, with its own name, network, processes, /etc, /run, /var/lib and
/var/spool. Postrider's user and folders are made as the package makes them. It has no systemd; machine.py has one that does."""
import os
import shutil
import subprocess
import tempfile

from .box import BIN, ROOT, SANITIZER, die_with_parent
from .logs import Log
from .netns import why_not

BOOT = """set -e
hostname "$1"
mkdir etc work postrider lib spool
mount -t overlay -o "lowerdir=/etc,upperdir=$PWD/etc,workdir=$PWD/work" overlay /etc
mkdir -p /etc/postrider
mount --bind postrider /etc/postrider
mount --bind lib /var/lib
mount --bind spool /var/spool
mount --bind "$2" /usr/local/bin
mount -t tmpfs -o mode=755 none /run
mkdir -m 1777 "$TMPDIR"
cp "$3/tests/e2e/lsan.supp" /run
systemd-sysusers "$3/deploy/systemd/postrider.sysusers.conf"
systemd-tmpfiles --create "$3/deploy/systemd/postrider.tmpfiles.conf"
echo up
read -r until_closed
"""
# TMPDIR: in the shared /tmp the command would find the trial of another test, and speak to that.
ENV = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8", "TMPDIR": "/run/tmp",
       "LSAN_OPTIONS": "suppressions=/run/lsan.supp:print_suppressions=0"}


def lacks():
    """Why there can be no such machine here."""
    if reason := why_not():
        return reason
    with tempfile.TemporaryDirectory(dir="/var/tmp") as d:
        r = subprocess.run(["unshare", "--mount", "--pid", "--fork", "--mount-proc", "sh", "-c",
                            f"mkdir {d}/a {d}/b && mount -t overlay -o lowerdir=/etc,upperdir={d}/a,workdir={d}/b overlay /etc"],
                           capture_output=True, text=True, check=False)
    return r.returncode and f"no overlay over /etc here: {r.stderr.strip()}"


class Host:
    def __init__(self, name):
        self.dir = tempfile.mkdtemp(prefix="postrider-host-", dir="/var/tmp")
        self.log, self.daemons = Log(f"{self.dir}/log"), []
        self.unshare = subprocess.Popen(["unshare", "--net", "--mount", "--uts", "--pid", "--kill-child", "--mount-proc", "sh", "-c", BOOT, "sh",
                                         name, os.path.abspath(BIN), ROOT], cwd=self.dir, env=ENV, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT, text=True, umask=0o022, preexec_fn=die_with_parent)
        said = []
        for line in self.unshare.stdout:
            said.append(line)
            if line == "up\n":
                break
        assert said[-1:] == ["up\n"], "".join(said)
        self.init = subprocess.run(["pgrep", "-P", str(self.unshare.pid)], capture_output=True, text=True, check=True).stdout.strip()
        self.root = f"/proc/{self.init}/root"

    def argv(self, line):
        return ["nsenter", "-t", self.init, "--mount", "--pid", "--uts", "--net", "bash", "-o", "pipefail", "-c", line]

    def as_root(self, line, check=True):
        r = subprocess.run(self.argv(line), stdin=subprocess.DEVNULL, capture_output=True, text=True, env=ENV, umask=0o022, check=False)
        assert r.returncode == 0 or not check, f"{line}: exit code {r.returncode}\n{r.stdout}\n{r.stderr}\n{self.log.tail()}"
        return r

    def leave_running(self, line):
        """In a terminal of its own."""
        with open(self.log.path, "ab") as out:
            self.daemons.append(subprocess.Popen(self.argv(f"echo $$ >/run/terminal.pid; exec {line}"), stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                                 env=ENV))

    def hang_up(self, role=None):
        """SIGHUP to what was left running, or to its child of that role."""
        pid = "$(cat /run/terminal.pid)"
        self.as_root("kill -HUP " + (f"$(pgrep -P {pid} -f postrider-{role})" if role else pid))

    def close(self):
        """As a power cut: the end of the first process ends all."""
        self.unshare.communicate()
        for p in self.daemons:
            p.wait()
        text = self.log.text()
        shutil.rmtree(self.dir)
        assert not any(s in text for s in SANITIZER), text[-6000:]
