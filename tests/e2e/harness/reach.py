"""What a role's process can reach. A child of the test takes that process's user, groups and mounts, and tries: by
itself, and with the descriptors that the process has for its broker and the bus. It needs root."""

import contextlib
import ctypes
import fcntl
import os
import pathlib
import re
import select
import signal
import socket
import stat
import struct
import termios

from .box import ROOT
from .idle import children, of_each_thread, read
from .wait import wait_until

libc = ctypes.CDLL(None, use_errno=True)
PIDFD_GETFD = 438
LOAD, KNOWS, OPEN, BIND, BEGIN, COMMIT, UNLINK, DKIM_RECORD = range(8)  # common/sys/broker.h
WIRE_ROLES = {"ingress": 0, "deliverer": 1}
FEATURE_LEVEL = int(re.search(r"FEATURE_LEVEL = (\d+)", pathlib.Path(ROOT, "common/wire/version.h").read_text())[1])
UNREAD_BYTES = termios.TIOCOUTQ


def documented():
    """SECURITY.md's table, for the package: row -> role -> bool."""
    text = pathlib.Path(ROOT, "SECURITY.md").read_text().split("## What each role can reach")[1].split("\n## ")[0]
    head, _, *rows = [[c.strip() for c in line.split("|")[1:-1]] for line in text.splitlines() if line[:1] == "|"]
    return {
        row[0]: {role: cell.startswith("yes") for role, cell in zip(head[1:], row[1:], strict=True)} for row in rows
    }


def status(pid):
    lines = pathlib.Path(f"/proc/{pid}/status").read_text().splitlines()
    return {key: value.split() for key, value in (line.split(":", 1) for line in lines)}


def rights(pid):
    """The capabilities that any thread has: each has its own, and can run the code of the others."""
    found = 0
    for thread in os.listdir(f"/proc/{pid}/task"):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            found |= int(status(f"{pid}/task/{thread}")["CapPrm"][0], 16)
    return found


def program_of(pid):
    return read(f"/proc/{pid}/comm").decode().strip()


def memory_has(pid, secret):
    with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
        for start, end in re.findall(r"^(\w+)-(\w+) rw", pathlib.Path(f"/proc/{pid}/maps").read_text(), re.M):
            size = int(end, 16) - int(start, 16)
            with contextlib.suppress(OSError, OverflowError):  # larger ones are ASan's tables
                if size < 1 << 28 and secret in os.pread(memory.fileno(), size, int(start, 16)):
                    return True
    return False


class Role:
    def __init__(self, pid):
        self.pid = pid
        self.broker = next((c for c in children(pid) if program_of(c) == "postrider-files"), None)

    def broker_socket(self):
        """A copy of the process's descriptor. Both ends of a socket pair name its maker as their peer."""
        with open(os.pidfd_open(self.pid), "rb", buffering=0) as process:
            for number in sorted(map(int, os.listdir(f"/proc/{self.pid}/fd"))):
                copy = libc.syscall(PIDFD_GETFD, process.fileno(), number, 0)
                if copy < 0:  # closed since it was listed
                    continue
                if not stat.S_ISSOCK(os.fstat(copy).st_mode):
                    os.close(copy)
                    continue
                s = socket.socket(fileno=copy)
                peer = struct.unpack("3i", s.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
                if s.type == socket.SOCK_SEQPACKET and peer[0] == self.pid:
                    return s
                s.close()
        raise AssertionError("it has no socket to its broker")

    @contextlib.contextmanager
    def stopped(self):
        """Between two of its own questions to the broker. Yields the socket for them, if it has one."""
        if self.broker is None:
            yield None
            return
        with self.broker_socket() as s:

            def rests():
                threads = [text.rpartition(b") ")[2][:1] for text in of_each_thread(self.pid, "stat")]
                unread = struct.unpack("i", fcntl.ioctl(s, UNREAD_BYTES, bytes(4)))[0]
                return set(threads) == {b"T"} and not unread and status(self.broker)["State"][0] == "S"

            try:
                while True:
                    os.kill(self.pid, signal.SIGSTOP)
                    wait_until(rests, 30, "the daemon and its broker rest")
                    if not select.select([s], [], [], 0)[0]:
                        break
                    os.kill(self.pid, signal.SIGCONT)
                yield s
            finally:
                os.kill(self.pid, signal.SIGCONT)

    def become(self):
        facts = status(self.pid)
        for kind in ("net", "mnt"):
            assert libc.setns(os.open(f"/proc/{self.pid}/ns/{kind}", os.O_RDONLY), 0) == 0
        os.setgroups(list(map(int, facts["Groups"])))
        os.setgid(int(facts["Gid"][0]))
        os.setuid(int(facts["Uid"][0]))

    def can(self, attempt, *arguments):
        """True unless attempt(broker, *arguments) is false or gets an error from the system."""
        with self.stopped() as broker:
            child = os.fork()
            if child == 0:
                code = 2
                try:
                    self.become()
                    code = 1
                    with contextlib.suppress(PermissionError, ProcessLookupError):
                        code = 0 if attempt(broker, *arguments) else 1
                except BaseException as e:
                    code = 2
                    os.write(2, f"{attempt.__name__}{arguments}: {e!r}\n".encode())
                finally:
                    os._exit(code)
            code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        assert code in (0, 1), "the attempt itself has failed"
        return code == 0


def begin_asking(broker, operation, path, flags=0):
    """Returns the socket for the result."""
    broker.send(struct.pack("ii4096s", operation, flags, os.fsencode(path)))
    return socket.socket(fileno=socket.recv_fds(broker, 4, 1)[1][0])


def ask(broker, operation, path, flags=0):
    """Returns the descriptor, if there is one."""
    with begin_asking(broker, operation, path, flags) as result:
        answer, descriptors, _, _ = socket.recv_fds(result, 4, 1)
    if error := struct.unpack("i", answer)[0]:
        raise OSError(error, os.strerror(error), path)
    return descriptors[0] if descriptors else True


def opens(broker, path, flags=os.O_RDONLY):
    try:
        return os.open(path, flags)
    except PermissionError:
        if broker is None:
            raise
    return ask(broker, OPEN, path, flags)


def connects(_, path):
    socket.socket(socket.AF_UNIX).connect(path)
    return True


def reads_memory(_, pid):
    """pid: in the role's namespace, whose /proc may hide other users' processes."""
    with contextlib.suppress(FileNotFoundError):
        return os.open(f"/proc/{pid}/mem", os.O_RDONLY)
    return False


def lists_the_queue(_, at):
    port, token_file = at
    with open(token_file, "rb") as f:
        token = f.read().strip()
    s = socket.create_connection(("127.0.0.1", port), 20)
    s.sendall(b"GET /api/v1/messages HTTP/1.0\r\nAuthorization: Bearer %s\r\n\r\n" % token)
    return s.makefile("rb").readline().split()[1] == b"200"


def short(flags, body):
    return bytes([flags, len(body)]) + body


def field(number, body):
    return bytes([number << 3 | 2, len(body)]) + body


def bus_socket(broker, runtime_dir):
    s = socket.socket(socket.AF_UNIX)
    s.settimeout(20)
    if broker is None:
        s.connect(f"{runtime_dir}/bus")
    else:
        os.fchdir(ask(broker, OPEN, f"{runtime_dir}/roles/open", os.O_PATH))
        s.connect("bus")
    return s


def passes_as(broker, runtime_dir, role, says=None, timeout=20):
    """Greets the scheduler as a thread of that role (ZeroMQ RFC 23). says: further properties of the connection.

    A heartbeat with a payload is answered with a payload, so the first answer tells whether the greeting got one."""
    s = bus_socket(broker, runtime_dir)
    properties = {"Socket-Type": "DEALER", "Identity": os.urandom(8).hex(), **(says or {})}
    ready = b"".join(
        bytes([len(name)]) + name.encode() + struct.pack(">I", len(value)) + value.encode()
        for name, value in properties.items()
    )
    answers = s.makefile("rb")
    s.sendall(b"\xff" + bytes(8) + b"\x7f\x03\x00" + b"NULL".ljust(52, b"\0"))
    answers.read(64)
    s.sendall(short(4, b"\x05READY" + ready))
    answers.read(answers.read(2)[1])
    s.settimeout(timeout)
    hello = bytes([8, WIRE_ROLES[role]]) + field(2, b"probe") + b"\x19" + os.urandom(8) + b"\x28\x01"
    hello += bytes([0x38, FEATURE_LEVEL])
    s.sendall(short(0, b"\x08\x01" + field(2, hello)) + short(1, b"\x08\x01" + field(4, b"")) + short(0, b"padding"))
    return answers.read(1) in (b"\x00", b"\x02")


def observed(roles, files, runtime_dir):
    """roles: name -> Role. files: row of the table -> paths. Returns what `documented` does."""

    def one_answer(answers):
        (answer,) = set(answers)
        return answer

    table = {
        row: {name: one_answer(r.can(opens, p) for p in paths) for name, r in roles.items()}
        for row, paths in files.items()
    }
    table["The admin socket"] = {name: r.can(connects, f"{runtime_dir}/scheduler.http") for name, r in roles.items()}
    processes = {name: [status(pid)["NSpid"][-1] for pid in (r.pid, r.broker) if pid] for name, r in roles.items()}
    table["Another role's memory"] = {
        name: any(r.can(reads_memory, pid) for other in roles if other != name for pid in processes[other])
        for name, r in roles.items()
    }
    assert all(roles[name].can(passes_as, runtime_dir, name) for name in WIRE_ROLES)
    table["Another role on the bus"] = {
        name: any(r.can(passes_as, runtime_dir, other) for other in WIRE_ROLES if other != name)
        for name, r in roles.items()
    }
    return table
