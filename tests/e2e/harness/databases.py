"""Database servers from Debian: each in a directory of its own, as user nobody, on a unix socket and a port of loopback."""
import glob
import os
import shutil
import signal
import socket
import subprocess
import tempfile

from .box import die_with_parent
from .ports import free_port
from .wait import wait_until

PATH = os.environ["PATH"] + ":/usr/sbin:/usr/local/sbin:" + ":".join(sorted(glob.glob("/usr/lib/postgresql/*/bin"), reverse=True))
USER = {"user": "nobody", "group": "nogroup", "extra_groups": []} if os.getuid() == 0 else {}


class Server:
    """Subclasses say which programs they need, how the server is prepared in self.dir, and how it is started."""
    needs = ()
    options = ()  # added to its command line at the next start

    def __init__(self):
        self.dir = tempfile.mkdtemp(prefix="db-", dir="/var/tmp")
        os.chmod(self.dir, 0o755)
        if USER:
            shutil.chown(self.dir, "nobody")
        self.port, self.process = free_port(), None
        try:
            self.prepare()
            self.start()
        except BaseException:
            self.close()
            raise

    @classmethod
    def missing(cls):
        return [n for n in cls.needs if shutil.which(n, path=PATH) is None]

    def write(self, name, text):
        path = os.path.join(self.dir, name)
        with open(path, "w", encoding="utf-8") as f:
            f.write(text.replace("@DIR@", self.dir).replace("@PORT@", str(self.port)))
        os.chmod(path, 0o644)
        return path

    def certificate(self):
        """One for 127.0.0.1 that signs itself, and its key."""
        self.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=127.0.0.1",
                 "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", "tls.key", "-out", "tls.crt")
        return f"{self.dir}/tls.crt", f"{self.dir}/tls.key"

    def run(self, *argv, text=None):
        """A program that ends; its output."""
        r = subprocess.run([shutil.which(argv[0], path=PATH), *argv[1:]], input=text, capture_output=True, text=True, timeout=300,
                           check=False, cwd=self.dir, env={"PATH": PATH, "HOME": self.dir, "TMPDIR": self.dir, "LC_ALL": "C"}, **USER)
        assert r.returncode == 0, f"{argv}: {r.stdout[-2000:]}{r.stderr[-2000:]}"
        return r.stdout

    def prepare(self):
        pass

    def start(self):
        argv = [*self.argv(), *self.options]
        with open(os.path.join(self.dir, "log"), "ab") as out:
            self.process = subprocess.Popen([shutil.which(argv[0], path=PATH), *argv[1:]], stdin=subprocess.DEVNULL, stdout=out,
                                            stderr=out, cwd=self.dir, env={"PATH": PATH, "HOME": self.dir, "TMPDIR": self.dir, "LC_ALL": "C"},
                                            preexec_fn=die_with_parent, **USER)
        wait_until(self.answers, 90, lambda: f"{type(self).__name__}: {self.log()}")

    def log(self):
        with open(os.path.join(self.dir, "log"), encoding="utf-8", errors="replace") as f:
            return f.read()[-3000:]

    def answers(self):
        assert self.process.poll() is None, self.log()
        with socket.socket() as s:
            return s.connect_ex(("127.0.0.1", self.port)) == 0

    def stop(self, how=signal.SIGTERM):
        if self.process is not None and self.process.poll() is None:
            self.process.send_signal(how)
            try:
                self.process.wait(60)
            except subprocess.TimeoutExpired:
                self.process.kill()
                self.process.wait()

    def freeze(self):
        """It accepts connections and answers nothing, until thaw()."""
        self.process.send_signal(signal.SIGSTOP)

    def thaw(self):
        self.process.send_signal(signal.SIGCONT)

    def close(self):
        if self.process is not None and self.process.poll() is None:
            self.thaw()
        self.stop(signal.SIGKILL)
        shutil.rmtree(self.dir, ignore_errors=True)


class MariaDb(Server):
    needs = ("mariadbd", "mariadb-install-db", "mariadb")

    def prepare(self):
        self.path = os.path.join(self.dir, "sock")
        self.run("mariadb-install-db", "--no-defaults", f"--datadir={self.dir}/data", "--auth-root-authentication-method=normal",
                 "--skip-test-db")

    def argv(self):
        return ["mariadbd", "--no-defaults", f"--datadir={self.dir}/data", f"--socket={self.path}", f"--port={self.port}",
                "--bind-address=127.0.0.1", f"--pid-file={self.dir}/pid", "--innodb-buffer-pool-size=64M",
                "--innodb-flush-log-at-trx-commit=0", "--skip-log-bin", "--performance-schema=off", "--skip-ssl"]

    def sql(self, text):
        return self.run("mariadb", "--no-defaults", "--skip-ssl", f"--socket={self.path}", "-uroot", "--default-character-set=utf8mb4", "-N", text=text)


class Postgres(Server):
    needs = ("initdb", "postgres", "psql")

    def prepare(self):
        self.path = self.dir
        self.run("initdb", "-D", f"{self.dir}/data", "-U", "root", "-E", "UTF8", "--locale=C.UTF-8", "--no-sync", "-A", "trust")
        self.write("data/pg_hba.conf", "local all root trust\nlocal all all scram-sha-256\nhost all all 127.0.0.1/32 scram-sha-256\n")

    def argv(self):
        return ["postgres", "-D", f"{self.dir}/data", "-k", self.dir, "-p", str(self.port), "-h", "127.0.0.1", "-F"]

    def answers(self):
        assert self.process.poll() is None, self.log()
        return subprocess.run([shutil.which("pg_isready", path=PATH), "-q", "-h", self.dir, "-p", str(self.port)],
                              check=False).returncode == 0

    def stop(self, how=signal.SIGINT):
        """After SIGTERM it would wait for its clients to leave."""
        super().stop(how)

    def sql(self, text, database="postgres"):
        return self.run("psql", "-h", self.dir, "-p", str(self.port), "-U", "root", "-qAt", "-v", "ON_ERROR_STOP=1", "-d", database, text=text)


class Slapd(Server):
    """Its directory is dc=example; entries come from LDIF."""
    needs = ("slapd", "slapadd", "ldapsearch")
    ROOT, PASSWORD = "cn=admin,dc=example", "admin's"

    def __init__(self, ldif):
        self.ldif = ldif
        super().__init__()

    def prepare(self):
        self.path = os.path.join(self.dir, "ldapi")
        self.url = "ldapi://" + self.path.replace("/", "%2F")
        os.makedirs(os.path.join(self.dir, "data"))
        if USER:
            shutil.chown(os.path.join(self.dir, "data"), "nobody")
        self.secure_port, (self.authority, key) = free_port(), self.certificate()
        schemas = "".join(f"include /etc/ldap/schema/{n}.schema\n" for n in ("core", "cosine", "inetorgperson", "nis"))
        self.conf = self.write("slapd.conf", schemas + f"""
modulepath /usr/lib/ldap
moduleload back_mdb
pidfile @DIR@/pid
TLSCertificateFile {self.authority}
TLSCertificateKeyFile {key}
attributetype ( 1.3.6.1.4.1.4203.666.1.200 NAME 'maildrop' EQUALITY caseIgnoreIA5Match SYNTAX 1.3.6.1.4.1.1466.115.121.1.26 )
objectclass ( 1.3.6.1.4.1.4203.666.3.200 NAME 'mailUser' AUXILIARY MAY ( maildrop $ mail $ userPassword ) )
access to attrs=userPassword by anonymous auth by * none
access to * by users read by anonymous read
database mdb
maxsize 1073741824
suffix "dc=example"
directory @DIR@/data
rootdn "{self.ROOT}"
rootpw "{self.PASSWORD}"
index mail,uid eq
""")
        self.run("slapadd", "-q", "-f", self.conf, text="dn: dc=example\nobjectClass: domain\ndc: example\n\n" + self.ldif)

    def argv(self):
        return ["slapd", "-d", "0", "-f", self.conf, "-h", f"{self.url} ldap://127.0.0.1:{self.port} ldaps://127.0.0.1:{self.secure_port}"]


class Redis(Server):
    needs = ("redis-server", "redis-cli")

    def prepare(self):
        self.path = os.path.join(self.dir, "sock")

    def argv(self):
        return ["redis-server", "--port", str(self.port), "--bind", "127.0.0.1", "--unixsocket", self.path, "--save", "", "--dir", self.dir]

    def command(self, *words):
        return self.run("redis-cli", "-s", self.path, *words)


class RedisNode(Redis):
    """One of a cluster."""

    def prepare(self):
        super().prepare()
        self.bus_port = free_port()
        self.options = ["--cluster-enabled", "yes", "--cluster-port", str(self.bus_port)]


class Saslauthd(Server):
    """Asks an LDAP server, as the real one often does."""
    needs = ("saslauthd",)

    def __init__(self, url, base, query):
        self.settings = f"ldap_servers: {url}\nldap_search_base: {base}\nldap_filter: {query}\nldap_auth_method: bind\n"
        super().__init__()

    def prepare(self):
        self.path = os.path.join(self.dir, "mux")
        self.conf = self.write("saslauthd.conf", self.settings)

    def argv(self):
        return ["saslauthd", "-d", "-a", "ldap", "-O", self.conf, "-m", self.dir, "-n", "1"]  # more are children who outlive a SIGKILL

    def answers(self):
        assert self.process.poll() is None, self.log()
        with socket.socket(socket.AF_UNIX) as s:
            return s.connect_ex(self.path) == 0
