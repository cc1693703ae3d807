"""Proxies through which mail is sent: real ones, and one that answers as a script says."""
import os
import shutil
import socket
import subprocess
import tempfile
import threading

from .box import ROOT, die_with_parent
from .ports import free_port
from .texts import replaced
from .wait import wait_until

EXAMPLES = os.path.join(ROOT, "deploy", "examples", "egress")


def example(name, changes):
    """A file of the examples, with this machine's addresses."""
    with open(os.path.join(EXAMPLES, name), encoding="utf-8") as f:
        text = f.read()
    for old, _ in changes:
        assert old in text, old
    return replaced(text, changes)


class Program:
    """A proxy as a process; address is where to reach it."""

    def __init__(self, argv, address, files=()):
        self.address = address
        self.dir = tempfile.mkdtemp(prefix="egress-", dir="/var/tmp")
        for name, text in files:
            with open(os.path.join(self.dir, name), "w", encoding="utf-8") as f:
                f.write(text)
        self.log = open(os.path.join(self.dir, "log"), "wb")
        self.popen = subprocess.Popen(argv, stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log, cwd=self.dir,
                                      preexec_fn=die_with_parent)
        try:
            wait_until(self.up, 20, argv[0])
        except BaseException:
            self.close()
            raise

    def up(self):
        if self.popen.poll() is not None:
            with open(self.log.name, encoding="utf-8") as f:
                raise RuntimeError(f"{self.popen.args} ended:\n{f.read()}")
        try:
            socket.create_connection(self.address, 1).close()
            return True
        except OSError:
            return False

    def close(self):
        """Dante's child processes end only if it gets time to end them."""
        self.popen.terminate()
        try:
            self.popen.wait(10)
        except subprocess.TimeoutExpired:
            self.popen.kill()
            self.popen.wait()
        self.log.close()
        shutil.rmtree(self.dir, ignore_errors=True)


def microsocks(bind=None, login=None, port=None):
    """bind: where its connections come from; login: (name, password)."""
    port = port or free_port()
    argv = ["microsocks", "-i", "127.0.0.1", "-p", str(port)]
    argv += ["-b", bind] if bind else []
    argv += ["-u", login[0], "-P", login[1]] if login else []
    return Program(argv, ("127.0.0.1", port))


def dante(one, two, mail_port):
    """Connects from the address at which it is reached."""
    port = free_port((one, two))
    user = "root" if os.geteuid() == 0 else os.environ["USER"]
    text = example("danted.conf", [("192.0.2.11", one), ("192.0.2.12", two), ("port = 1080", f"port = {port}"), ("10.0.0.0/8", "127.0.0.0/8"),
                                   ("port = 25", f"port = {mail_port}"), ("syslog", "stderr"), ("privileged: root", f"privileged: {user}"),
                                   ("nobody", user)])
    return Program(["danted", "-f", "danted.conf"], (one, port), [("danted.conf", text)])


def haproxy(one, two, six, mail_port):
    """Connects from `one` where the header says 203.0.113.4, from `two` for 203.0.113.5, from `six` for 2001:db8::11."""
    port = free_port()
    text = example("haproxy.cfg", [("maxconn 20000", "maxconn 200"), ("bind 10.0.0.5:1080", f"bind 127.0.0.1:{port}"), ("{ src 10.0.0.0/8 }", "{ src 127.0.0.0/8 }"),
                                   ("dst_port 25", f"dst_port {mail_port}"), ("src 192.0.2.11", "src 203.0.113.4"), ("src 192.0.2.12", "src 203.0.113.5"),
                                   ("source 192.0.2.11", "source " + one), ("source 192.0.2.12", "source " + two),
                                   ("# IPv6: ", ""), ("#       server", "server"), ("source [2001:db8::11]", f"source [{six}]")])
    return Program(["haproxy", "-db", "-f", "haproxy.cfg"], ("127.0.0.1", port), [("haproxy.cfg", text)])


class Talker:
    """Says the words of a script to whoever connects, octet by octet: one after each thing it is told, then nothing. A number is a
    pause. The second connection has the second script, and so on; the last is for all that follow, and ends as a relay to `then`."""

    def __init__(self, *scripts, then=None):
        self.scripts, self.then = list(scripts), then
        self.heard = []
        self.sockets = []
        self.closed = threading.Event()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = self.listener.getsockname()
        threading.Thread(target=self._run, daemon=True).start()

    def close(self):
        self.closed.set()
        self.listener.close()
        for s in self.sockets:
            s.close()

    def _run(self):
        while True:
            try:
                s, _ = self.listener.accept()
            except OSError:
                return
            self.sockets.append(s)
            last = len(self.scripts) == 1
            script = self.scripts[0] if last else self.scripts.pop(0)
            threading.Thread(target=self._serve, args=(s, script, self.then if last else None), daemon=True).start()

    def _serve(self, s, script, then):
        s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            for word in script:
                if not isinstance(word, bytes):
                    self.closed.wait(word)
                    continue
                self.heard.append(s.recv(4096))
                for i in range(len(word)):
                    s.sendall(word[i:i + 1])
            if then is None:
                return
            out = socket.create_connection(then)
            self.sockets.append(out)
            threading.Thread(target=self._pass, args=(out, s), daemon=True).start()
            self._pass(s, out)
        except OSError:
            pass

    @staticmethod
    def _pass(source, to):
        try:
            while data := source.recv(65536):
                to.sendall(data)
            to.shutdown(socket.SHUT_WR)
        except OSError:
            pass
