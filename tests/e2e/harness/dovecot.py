"""Dovecot in its own directory: the authentication server alone, or mailboxes that get their mail by LMTP."""
import getpass
import grp
import os
import pwd
import shutil
import signal
import socket
import subprocess
import tempfile

from .box import die_with_parent
from .wait import wait_until

CONF = """
base_dir = {dir}/run
state_dir = {dir}/state
log_path = {dir}/log
auth_verbose = yes
protocols =
ssl = no
default_internal_user = {user}
default_login_user = {user}
default_internal_group = {group}
disable_plaintext_auth = {disable}
auth_mechanisms = {mechanisms}
auth_failure_delay = 0
passdb {{
  driver = passwd-file
  args = scheme=PLAIN {dir}/users
}}
userdb {{
  driver = static
  args = uid=65534 gid=65534 home=/nonexistent
}}
service anvil {{
  chroot =
}}
service stats {{
  chroot =
}}
service auth {{
  user = {user}
  unix_listener {dir}/client {{
    mode = 0666
  }}
{inet}
}}
"""


# Any user may own mailboxes but root.
MAILBOXES = """
protocols = lmtp
mail_location = maildir:~/Maildir
first_valid_uid = 1
userdb {{
  driver = passwd-file
  args = username_format=%u {dir}/mailboxes
}}
service lmtp {{
  user = root
  unix_listener {dir}/lmtp {{
    mode = 0666
  }}
}}
service auth {{
  unix_listener auth-userdb {{
    mode = 0666
    user = {user}
  }}
}}
"""

# How Dovecot 2.4 spells the same.
SINCE_2_4 = {
    "base_dir =": "dovecot_config_version = 2.4.0\ndovecot_storage_version = 2.4.0\nbase_dir =",
    "disable_plaintext_auth = yes": "auth_allow_cleartext = no",
    "disable_plaintext_auth = no": "auth_allow_cleartext = yes",
    "passdb {\n  driver = passwd-file\n  args = scheme=PLAIN": "passdb passwd-file {\n  default_password_scheme = PLAIN\n  passwd_file_path =",
    "userdb {\n  driver = static\n  args = uid=65534 gid=65534 home=/nonexistent": "userdb static {",
    "userdb {\n  driver = passwd-file\n  args = username_format=%u": "userdb passwd-file {\n  passwd_file_path =",
    "mail_location = maildir:": "mail_driver = maildir\nmail_path = ",
    "inet_listener {\n    address =": "inet_listener tcp {\n    listen =",
}


def for_this_version(conf):
    if subprocess.check_output(["/usr/sbin/dovecot", "--version"], text=True).startswith("2.3."):
        return conf
    for old, new in SINCE_2_4.items():
        conf = conf.replace(old, new)
    return conf


class Dovecot:
    def __init__(self, users, mechanisms="plain login scram-sha-256", port=None, disable_plaintext="yes"):
        self.dir = tempfile.mkdtemp(prefix="dc-", dir="/var/tmp")
        os.chmod(self.dir, 0o755)
        self.path = os.path.join(self.dir, "client")
        self.port = port
        inet = f"  inet_listener {{\n    address = 127.0.0.1\n    port = {port}\n  }}" if port else ""
        user = getpass.getuser()
        group = grp.getgrgid(os.getegid()).gr_name
        with open(os.path.join(self.dir, "users"), "w", encoding="utf-8") as f:
            f.writelines(f"{name}:{password}\n" for name, password in users.items())
        with open(os.path.join(self.dir, "conf"), "w", encoding="utf-8") as f:
            conf = self.conf().format(dir=self.dir, user=user, group=group, mechanisms=mechanisms, inet=inet, disable=disable_plaintext)
            f.write(for_this_version(conf))
        self.popen = None
        self.start()

    def conf(self):
        return CONF

    def start(self):
        self.popen = subprocess.Popen(["/usr/sbin/dovecot", "-F", "-c", os.path.join(self.dir, "conf")], stdin=subprocess.DEVNULL,
                                      stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, preexec_fn=die_with_parent)
        wait_until(self.answers, 30, lambda: f"Dovecot: {self.log()}")

    def answers(self):
        assert self.popen.poll() is None, self.popen.stderr.read().decode() + self.log()
        with socket.socket(socket.AF_UNIX) as s:
            s.settimeout(5)
            s.connect(self.path)
            s.sendall(b"VERSION\t1\t2\nCPID\t%d\n" % os.getpid())
            got = b""
            while b"\nDONE\n" not in got:
                piece = s.recv(4096)
                assert piece
                got += piece
            return True

    def stop(self):
        left = self.children()
        if self.popen.poll() is None:
            self.popen.terminate()
            try:
                self.popen.wait(10)
            except subprocess.TimeoutExpired:
                self.popen.kill()
                self.popen.wait()
        # The auth process outlives the master as long as it has clients.
        for pid in left:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass

    def children(self):
        out = subprocess.run(["pgrep", "-P", str(self.popen.pid)], capture_output=True, text=True, check=False).stdout
        return [int(p) for p in out.split()]

    def log(self):
        try:
            with open(os.path.join(self.dir, "log"), encoding="utf-8", errors="replace") as f:
                return f.read()[-3000:]
        except FileNotFoundError:
            return ""

    def close(self):
        self.stop()
        shutil.rmtree(self.dir, ignore_errors=True)


class Mailboxes(Dovecot):
    """Mailboxes for these addresses, and logins with the same names. `lmtp` is the socket."""

    def __init__(self, users, **kw):
        self.users = users
        super().__init__(users, **kw)
        self.lmtp = os.path.join(self.dir, "lmtp")

    def conf(self):
        self.write_mailboxes()
        static = CONF[CONF.index("userdb"):CONF.index("service anvil")]
        return CONF.replace(static, "").replace("protocols =\n", "") + MAILBOXES

    def write_mailboxes(self):
        nobody = pwd.getpwnam("nobody").pw_uid
        with open(os.path.join(self.dir, "mailboxes"), "w", encoding="utf-8") as f:
            for user in self.users:
                home = os.path.join(self.dir, "mail", user)
                os.makedirs(home, exist_ok=True)
                os.chown(home, nobody, 65534)
                f.write(f"{user}::{nobody}:65534::{home}::\n")

    def add(self, user):
        """A new mailbox."""
        self.users = {**self.users, user: "x"}
        self.write_mailboxes()

    def mails(self, user):
        folder = os.path.join(self.dir, "mail", user, "Maildir", "new")
        names = sorted(os.listdir(folder)) if os.path.isdir(folder) else []
        return [open(os.path.join(folder, n), "rb").read() for n in names]
