"""The milters that people have, from Debian: each in a directory and a network of its own, on a unix socket."""
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import threading

from .alone import command
from .manual import block
from .package_users import INGRESS, give
from .wait import wait_until


class Filter:
    """Subclasses say which programs they need, and how they are started in self.dir with the socket self.path."""
    needs = ()

    def __init__(self, zones=""):
        self.dir = tempfile.mkdtemp(prefix="mf-", dir="/var/tmp")
        os.chmod(self.dir, 0o755)
        self.path = os.path.join(self.dir, "milter")
        self.address = "unix:" + self.path
        self.zones, self.children = zones, []
        try:
            self.start()
            wait_until(lambda: self.answers(self.path), 60, lambda: f"{type(self).__name__}:\n{self.log()}")
            give(self.path, INGRESS)
        except BaseException:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *exc):
        self.close()

    @classmethod
    def missing(cls):
        return [n for n in cls.needs if shutil.which(n, path=os.environ["PATH"] + ":/usr/sbin") is None]

    def write(self, name, text):
        path = os.path.join(self.dir, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as f:
            f.write(text.replace("@DIR@", self.dir))
        return path

    def run(self, *argv):
        with open(os.path.join(self.dir, "log"), "ab") as out:
            self.children.append(subprocess.Popen(command(self.zones, *argv), stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                                  cwd=self.dir, start_new_session=True))

    def log(self):
        with open(os.path.join(self.dir, "log"), encoding="utf-8", errors="replace") as f:
            return f.read()[-3000:]

    def answers(self, path):
        assert all(c.poll() is None for c in self.children), self.log()
        with socket.socket(socket.AF_UNIX) as s:
            try:
                s.connect(path)
                return True
            except OSError:
                return False

    def close(self):
        for c in self.children:
            if c.poll() is None:
                os.killpg(c.pid, signal.SIGKILL)  # its own session: nobody else is in there
            c.wait()
        shutil.rmtree(self.dir, ignore_errors=True)


class Rspamd(Filter):
    """Without rules: it judges by its built-in test patterns."""
    needs = ("rspamd",)
    REJECT = "XJS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X"
    MARK = "YJS*C4JDBQADN1.NSBN3*2IDNEN*GTUBE-STANDARD-ANTI-UBE-TEST-EMAIL*C.34X"

    def start(self):
        self.write("tlds", "example\n")
        conf = self.write("rspamd.conf", """
options {
  pidfile = "@DIR@/pid"; control_socket = "@DIR@/control"; hs_cache_dir = "@DIR@"; tempdir = "@DIR@"; url_tld = "@DIR@/tlds";
  filters = ""; enable_test_patterns = true; dns { nameserver = ["127.0.0.1"]; }
}
logging { type = "console"; }
metric { name = "default"; actions { reject = 15; "add header" = 6; } }
worker "rspamd_proxy" {
  bind_socket = "@DIR@/milter mode=0666"; milter = yes; count = 1;
  upstream "local" { default = yes; self_scan = yes; }
}
""")
        self.run("rspamd", "-f", "--insecure", "-c", conf)


class Opendkim(Filter):
    needs = ("opendkim",)

    def __init__(self, settings, **kw):
        self.settings = settings
        super().__init__(**kw)

    def start(self):
        own = "" if "Socket" in self.settings else "Socket local:@DIR@/milter\nUMask 000\n"
        self.run("/usr/sbin/opendkim", "-f", "-x", self.write("opendkim.conf", f"{self.settings}\n{own}RequireSafeKeys no\n"))


class Opendmarc(Filter):
    needs = ("opendmarc",)

    def start(self):
        conf = self.write("opendmarc.conf", "Socket local:@DIR@/milter\nUMask 000\nRejectFailures true\nIgnoreAuthenticatedClients true\n"
                                            "AuthservID mx.test.example\nTrustedAuthservIDs mx.test.example\nIgnoreHosts @DIR@/ignore\n")
        self.write("ignore", "192.0.2.99\n")
        self.run("/usr/sbin/opendmarc", "-f", "-c", conf)


class Clamav(Filter):
    """With a database of one signature."""
    needs = ("clamd", "clamav-milter")
    VIRUS = b"postrider-test-virus-signature"

    def start(self):
        self.write("db/test.ndb", f"Postrider.Test:0:*:{self.VIRUS.hex()}\n")
        clamd = self.write("clamd.conf", "Foreground yes\nDatabaseDirectory @DIR@/db\nLocalSocket @DIR@/clamd\nLocalSocketMode 666\nUser root\n"
                                         "SelfCheck 0\n")
        milter = self.write("milter.conf", "Foreground yes\nMilterSocket unix:@DIR@/milter\nMilterSocketMode 666\nClamdSocket unix:@DIR@/clamd\n"
                                           "User root\nOnInfected Reject\nAddHeader Replace\nOnFail Defer\n")
        self.run("clamd", "-c", clamd)
        wait_until(lambda: self.answers(os.path.join(self.dir, "clamd")), 60, lambda: f"clamd:\n{self.log()}")
        self.run("clamav-milter", "-c", milter)


class Spamass(Filter):
    """SpamAssassin with a rule of its own."""
    needs = ("spamass-milter", "spamd", "spamc")

    def start(self):
        self.write("rules/own.cf", "body OWN_TEST /postrider-test-spam/\nscore OWN_TEST 20\nrequired_score 5\nreport_safe 0\n"
                                   "add_header all Status _YESNO_, score=_SCORE_\n")
        self.write("site/init.pre", "loadplugin Mail::SpamAssassin::Plugin::Check\n")
        self.run("spamd", "--local", "--nouser-config", "--max-children=1", f"--socketpath={self.dir}/spamd", "--socketmode=0666",
                 f"--configpath={self.dir}/rules", f"--siteconfigpath={self.dir}/site", "--syslog=stderr", "-u", "nobody")
        wait_until(lambda: self.answers(os.path.join(self.dir, "spamd")), 60, lambda: f"spamd:\n{self.log()}")
        self.run("spamass-milter", "-p", self.path, "-r", "15", "--", "-U", f"{self.dir}/spamd")


class Bridge:
    """Passes bytes between a TCP port of this machine and a unix socket of a program in a network of its own. Without a port it takes
    connections at the path, and connects to `target` for each."""

    def __init__(self, path, target=None):
        self.path, self.target = path, target
        if target:
            self.listener = socket.socket(socket.AF_UNIX)
            self.listener.bind(path)
            os.chmod(path, 0o666)
            self.listener.listen()
        else:
            self.listener = socket.create_server(("127.0.0.1", 0))
            self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.run, daemon=True).start()

    def run(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            try:
                server = socket.create_connection(self.target) if self.target else socket.socket(socket.AF_UNIX)
                if not self.target:
                    server.connect(self.path)
            except OSError:
                client.close()
                continue
            for a, b in ((client, server), (server, client)):
                threading.Thread(target=self.copy, args=(a, b), daemon=True).start()

    @staticmethod
    def copy(source, to):
        try:
            while data := source.recv(1 << 16):
                to.sendall(data)
            to.shutdown(socket.SHUT_WR)
        except OSError:
            pass

    def close(self):
        self.listener.close()


class Amavis(Filter):
    """With SpamAssassin, one rule and one virus. port: where it takes mail; back: (host, port) where it returns it. Like
    Debian's it checks nothing until the lines of filters.md turn that on."""
    needs = ("amavisd", "clamd")
    VIRUS, SPAM = Clamav.VIRUS, b"postrider-test-spam"

    def __init__(self, back, more=""):
        self.back, self.more = back, more
        self.bridges = []
        super().__init__()

    def start(self):
        self.write("db/test.ndb", f"Postrider.Test:0:*:{self.VIRUS.hex()}\n")
        self.write("sa/own.cf", "body OWN_TEST /postrider-test-spam/\nscore OWN_TEST 50\nuse_bayes 0\nuse_auto_whitelist 0\nskip_rbl_checks 1\n")
        self.write("sa/init.pre", "loadplugin Mail::SpamAssassin::Plugin::Check\n")
        clamd = self.write("clamd.conf", "Foreground yes\nDatabaseDirectory @DIR@/db\nLocalSocket @DIR@/clamd\nLocalSocketMode 666\nUser root\n"
                                         "SelfCheck 0\n")
        home = os.path.join(self.dir, "home")
        for d in (home, f"{home}/tmp", f"{home}/var"):
            os.mkdir(d)
            shutil.chown(d, "amavis", "amavis")
        self.path = f"{home}/milter"
        conf = self.write("amavisd.conf", r"""
use strict;
$MYHOME = '@DIR@/home'; $TEMPBASE = "$MYHOME/tmp"; $db_home = $helpers_home = "$MYHOME/var"; $QUARANTINEDIR = undef;
$pid_file = "$MYHOME/var/pid"; $lock_file = "$MYHOME/var/lock"; $enable_db = 0; $enable_zmq = 0; $max_servers = 2;
$daemon_user = 'amavis'; $daemon_group = 'amavis'; $myhostname = 'filter.test.example'; $mydomain = 'test.example';
$do_syslog = 0; $logfile = "$MYHOME/amavis.log"; $log_level = 2; $enable_dkim_verification = 0;
$inet_socket_port = undef; $unix_socketname = "$MYHOME/milter"; $unix_socket_mode = 0666;
$interface_policy{'SOCK'} = 'IN'; $policy_bank{'IN'} = {protocol => 'SMTP'};
$forward_method = $notify_method = "smtp:$MYHOME/back"; @local_domains_maps = (1);
$sa_local_tests_only = 1; $sa_tag_level_deflt = -999; $sa_tag2_level_deflt = 5; $sa_kill_level_deflt = 15; $sa_siteconfigpath = $sa_configpath = "@DIR@/sa";
@bypass_virus_checks_maps = @bypass_spam_checks_maps = (1); $final_bad_header_destiny = D_PASS; $warnbadhsender = 0;
$spam_quarantine_method = $virus_quarantine_method = $bad_header_quarantine_method = undef; $virus_admin = undef;
@av_scanners = (['ClamAV', \&ask_daemon, ["CONTSCAN {}\n", "@DIR@/clamd"], qr/\bOK$/m, qr/\bFOUND$/m, qr/^.*?: (?!Infected Archive)(.*) FOUND$/m]);
""" + block("filters.md", "D_REJECT") + self.more + "\n1;\n")
        self.bridges = [Bridge(f"{home}/back", self.back)]
        self.run("clamd", "-c", clamd)
        wait_until(lambda: self.answers(os.path.join(self.dir, "clamd")), 60, lambda: f"clamd:\n{self.log()}")
        self.run("amavisd", "-u", "amavis", "-g", "amavis", "-c", conf, "foreground")
        self.bridges.append(Bridge(self.path))
        self.port = self.bridges[1].port

    def log(self):
        text = super().log()
        try:
            with open(os.path.join(self.dir, "home", "amavis.log"), encoding="utf-8", errors="replace") as f:
                return text + f.read()[-6000:]
        except OSError:
            return text

    def close(self):
        for b in self.bridges:
            b.close()
        super().close()


class Postgrey(Filter):
    """A policy server for greylisting."""
    needs = ("postgrey",)

    def __init__(self, *options, **kw):
        self.options = options
        super().__init__(**kw)

    def start(self):
        os.mkdir(os.path.join(self.dir, "db"))
        self.run("postgrey", f"--unix={self.path}", f"--dbdir={self.dir}/db", "--user=root", "--group=root", *self.options)


class PolicySpf(Filter):
    """A policy server that is started for each connection."""
    needs = ("policyd-spf", "systemd-socket-activate")

    def start(self):
        conf = self.write("spf.conf", "debugLevel = 1\nTestOnly = 1\nHELO_reject = Fail\nMail_From_reject = Fail\nPermError_reject = False\n"
                                      "TempError_Defer = False\nskip_addresses = 127.0.0.0/8\n")
        self.run("systemd-socket-activate", "--accept", "--inetd", "-l", self.path, "policyd-spf", conf)
