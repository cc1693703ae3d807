"""`postrider passwd`: the file of users."""
import os
import pty
import stat
import subprocess

import pytest

from harness.box import Box, program, sanitizer_env
from harness.users import add, passwd
from harness.wait import wait_until


@pytest.fixture
def users(request):
    b = Box("passwd", sink=False)
    b.users = os.path.join(b.dir, "users")
    yield b
    b.close()


def lines(b):
    with open(b.users, encoding="utf-8") as f:
        return f.read().splitlines()


def test_set_verify_delete(users):
    add(users, users.users, "alice@x.example", "first")
    add(users, users.users, "b\u00fcro", "second")
    assert [line.split(":")[0] for line in lines(users)] == ["alice@x.example", "b\u00fcro"]
    assert all(line.split(":", 2)[1].startswith("$y$") and line.split(":", 2)[2].startswith("SCRAM-SHA-256$") for line in lines(users))
    verify = lambda login, password: passwd(users, "verify", "--file", users.users, login, password=password).returncode
    assert verify("alice@x.example", "first") == 0
    assert verify("alice@x.example", "second") == 6
    assert verify("nobody", "x") == 3
    before = lines(users)[1]
    add(users, users.users, "alice@x.example", "third", "--no-scram")
    assert verify("alice@x.example", "third") == 0 and verify("alice@x.example", "first") == 6
    assert lines(users)[1] == before and lines(users)[0].count(":") == 1
    assert passwd(users, "list", "--file", users.users, "-o", "name").stdout.split() == ["alice@x.example", "b\u00fcro"]
    assert passwd(users, "delete", "--file", users.users, "alice@x.example").returncode == 0
    assert passwd(users, "delete", "--file", users.users, "alice@x.example").returncode == 3
    assert lines(users) == [before]


def test_another_spelling_of_the_domain_is_the_same_user(users):
    add(users, users.users, "alice@bücher.example", "old")
    add(users, users.users, "alice@XN--bcher-kva.example", "new")
    assert len(lines(users)) == 1
    assert passwd(users, "verify", "--file", users.users, "alice@bücher.example", password="old").returncode == 6
    assert passwd(users, "delete", "--file", users.users, "alice@Bücher.example").returncode == 0 and not lines(users)


def test_what_else_is_in_the_file_stays(users):
    with open(users.users, "w", encoding="utf-8") as f:
        f.write("# our people\n\nold:$2b$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW\n")
    os.chmod(users.users, 0o600)
    add(users, users.users, "new", "x")
    assert lines(users)[:3] == ["# our people", "", "old:$2b$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW"]
    assert stat.S_IMODE(os.stat(users.users).st_mode) == 0o600
    assert passwd(users, "verify", "--file", users.users, "old", password="U*U").returncode == 0  # of another program


def test_modes_of_a_new_file(users):
    add(users, users.users, "a", "x")
    assert stat.S_IMODE(os.stat(users.users).st_mode) == 0o640
    assert os.listdir(users.dir).count("users") == 1 and not [f for f in os.listdir(users.dir) if f.startswith("users.")]


def test_a_link_stays_a_link(users):
    target = os.path.join(users.dir, "real")
    add(users, target, "a", "x")
    os.symlink("real", users.users)
    add(users, users.users, "b", "x")
    assert os.path.islink(users.users) and len(lines(users)) == 2


def test_refused(users):
    for login in ("", "a b", "a:b", "#a", "a\nb", "x" * 256):
        assert passwd(users, "set", "--file", users.users, login, password="x").returncode == 2, login
    for password in ("", "x" * 512, None):
        assert passwd(users, "set", "--file", users.users, "a", password=password).returncode == 2
    assert passwd(users, "set", "a", password="x").returncode == 2  # which file?
    assert not os.path.exists(users.users)


def test_a_wrong_line_is_named_and_kept(users):
    with open(users.users, "w", encoding="utf-8") as f:
        f.write("broken\n")
    r = passwd(users, "set", "--file", users.users, "a", password="x")
    assert r.returncode == 0 and "line 1" in r.stderr
    wrong, added = lines(users)
    assert wrong == "broken" and added.startswith("a:")


def test_the_file_of_the_configuration(users):
    config = os.path.join(users.dir, "c.yaml")
    with open(config, "w", encoding="utf-8") as f:
        f.write(f"hostname: mx.test.example\ningress: {{auth: {{users: {users.users}}}}}\n")
    assert passwd(users, "-c", config, "set", "alice", password="x").returncode == 0
    assert lines(users)[0].startswith("alice:")


def test_at_once(users):
    """Concurrent changes are all kept."""
    many = [subprocess.Popen([program("postrider"), "passwd", "set", "--file", users.users, f"u{i}"], stdin=subprocess.PIPE,
                             stderr=subprocess.DEVNULL, env=sanitizer_env(users.dir, f"p{i}")) for i in range(8)]
    for p in many:
        p.communicate(b"x\n", timeout=60)
        assert p.returncode == 0
    assert sorted(line.split(":")[0] for line in lines(users)) == [f"u{i}" for i in range(8)]


def test_terminal(users):
    """On a terminal the password is asked for twice and never shown."""
    def run(*answers):
        pid, fd = pty.fork()
        if pid == 0:
            os.execve(program("postrider"), ["postrider", "passwd", "set", "--file", users.users, "alice"],
                      sanitizer_env(users.dir, "tty"))
        shown = b""

        def seen(text):
            nonlocal shown
            shown += os.read(fd, 4096)
            return text in shown

        for prompt, answer in zip((b"Password: ", b"Again: "), answers):
            wait_until(lambda: seen(prompt), 30, prompt)
            os.write(fd, answer + b"\n")
        try:
            while piece := os.read(fd, 4096):
                shown += piece
        except OSError:
            pass
        os.close(fd)
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]), shown

    code, shown = run(b"tell nobody", b"tell nobody")
    assert code == 0 and b"tell nobody" not in shown, shown
    assert passwd(users, "verify", "--file", users.users, "alice", password="tell nobody").returncode == 0
    code, shown = run(b"one", b"two")
    assert code == 2 and b"differ" in shown
    assert passwd(users, "verify", "--file", users.users, "alice", password="tell nobody").returncode == 0
