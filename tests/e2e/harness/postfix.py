"""A Postfix in a directory of its own, as the smarthost of others: users of a Dovecot may relay through it, nobody else.

Three doors at one address: `port` with STARTTLS, `tls_port` with TLS from the first byte, `plain_port` without TLS. Whatever
it accepts goes on to a sink."""
import os
import shutil
import subprocess
import tempfile

from .box import die_with_parent
from .ports import free_port
from .smtp import Smtp
from .wait import wait_until

MAIN = """
compatibility_level = 3.6
myhostname = {name}
mydestination =
mynetworks =
alias_maps =
alias_database =
inet_interfaces = {host}
inet_protocols = ipv4
relayhost = [{sink[0]}]:{sink[1]}
smtp_tls_security_level = none
smtpd_relay_restrictions = permit_sasl_authenticated reject
smtpd_sasl_auth_enable = yes
smtpd_sasl_type = dovecot
smtpd_sasl_path = {auth}
smtpd_tls_auth_only = yes
smtpd_tls_security_level = may
smtpd_tls_cert_file = {cert}
smtpd_tls_key_file = {key}
smtpd_tls_loglevel = 1
smtpd_tls_received_header = yes
smtpd_error_sleep_time = 0
smtpd_client_auth_rate_limit = 0
queue_directory = {dir}/spool
data_directory = {dir}/data
command_directory = /usr/sbin
daemon_directory = /usr/lib/postfix/sbin
shlib_directory = /usr/lib/postfix
maillog_file_prefixes = {dir}
maillog_file = {dir}/log
"""

MASTER = """
{host}:{port} inet n - n - - smtpd
{host}:{tls_port} inet n - n - - smtpd
  -o smtpd_tls_wrappermode=yes
{host}:{plain_port} inet n - n - - smtpd
  -o smtpd_tls_security_level=none
  -o smtpd_tls_auth_only=no
pickup unix n - n 60 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
tlsmgr unix - - n 1000? 1 tlsmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
verify unix - - n - 1 verify
proxymap unix - - n - - proxymap
smtp unix - - n - - smtp
lmtp unix - - n - - lmtp
local unix - n n - - local
error unix - - n - - error
retry unix - - n - - error
anvil unix - - n - 1 anvil
scache unix - - n - 1 scache
postlog unix-dgram n - n - 1 postlogd
"""


def last_of_each(text):
    """One line per parameter. Postfix warns of every other one in each process, and postlogd, which has to write that down, can wait
    for itself then."""
    return "".join(f"{key} = {value}\n" for key, value in
                   {line.split("=", 1)[0].strip(): line.split("=", 1)[1].strip() for line in text.splitlines() if line}.items())


class Postfix:
    def __init__(self, sink, cert, key, auth, host="127.0.0.1", name="smart.test.example", extra="", port=None):
        self.dir = tempfile.mkdtemp(prefix="pf-", dir="/var/tmp")
        os.chmod(self.dir, 0o755)
        self.host = host
        self.port, self.tls_port, self.plain_port = port or free_port((host,)), free_port((host,)), free_port((host,))
        for d in ("spool", "data", "conf"):
            os.mkdir(os.path.join(self.dir, d))
        shutil.chown(os.path.join(self.dir, "data"), "postfix")
        values = dict(vars(self), sink=sink, cert=cert, key=key, auth=auth, name=name)
        for file, text in (("main.cf", last_of_each(MAIN.format(**values) + extra)), ("master.cf", MASTER.format(**values))):
            with open(os.path.join(self.dir, "conf", file), "w", encoding="utf-8") as f:
                f.write(text)
        for file in os.listdir("/etc/postfix"):
            if file.startswith(("postfix-files", "dynamicmaps")):
                copy = shutil.copytree if os.path.isdir(f"/etc/postfix/{file}") else shutil.copy
                copy(f"/etc/postfix/{file}", os.path.join(self.dir, "conf", file))
        conf = os.path.join(self.dir, "conf")
        with open(os.path.join(self.dir, "start.log"), "wb") as out:
            subprocess.run(["postfix", "-c", conf, "check"], stdin=subprocess.DEVNULL, stdout=out, stderr=out, check=True)
            self.popen = subprocess.Popen(["/usr/lib/postfix/sbin/master", "-c", conf, "-s"], stdin=subprocess.DEVNULL, stdout=out,
                                          stderr=out, preexec_fn=die_with_parent)
        wait_until(self.answers, 60, lambda: f"Postfix: {self.log()}")

    def answers(self):
        assert self.popen.poll() is None, self.log()
        try:
            with Smtp((self.host, self.port), timeout=3) as c:
                return c.greeting == 220
        except OSError:
            return False

    def log(self):
        text = ""
        for name in ("start.log", "log"):
            try:
                with open(os.path.join(self.dir, name), encoding="utf-8", errors="replace") as f:
                    text += f.read()
            except FileNotFoundError:
                pass
        return text

    def close(self):
        self.popen.terminate()
        try:
            self.popen.wait(20)
        except subprocess.TimeoutExpired:
            self.popen.kill()
            self.popen.wait()
        shutil.rmtree(self.dir, ignore_errors=True)
