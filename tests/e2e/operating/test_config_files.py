"""`config check` and `config apply` with files and entries that a daemon could not use."""
import os
import subprocess

import pytest

from harness.box import program
from harness.config_files import NOBODY, check, errors, folder, write, write_config  # noqa: F401 (folder is a fixture)


def test_files_of_tokens_and_passwords(folder):
    tokens = write(folder, "tokens", "a bad line\n")
    found = check(folder, f'ingress: {{http: {{address: "127.0.0.1:8025", tokens: {tokens}}}}}\n')
    assert [(line, "not a SHA-256" in m) for severity, line, m in found if severity == "error"] == [(1, True)]
    for text, mode, said in (("us:secret\n", 0o600, None), ("us:secret\n", 0o644, "others may read"), ("", 0o600, "not name:password"),
                             ("secret\n", 0o600, "not name:password")):
        path = write(folder, "password", text, mode)
        if os.geteuid() == 0:
            os.chown(path, NOBODY.pw_uid, NOBODY.pw_gid)
        found = check(folder, f"delivery: {{credentials: [{{next_hop: a.example, password_file: {path}}}]}}\n")
        assert [(s, said in m) for s, _, m in found] == [("error", True)] * (said is not None), (text, found)


def test_entries_that_cannot_work(folder):
    for kind, entry, said in (("inline", "a", "no address"), ("cidr", "foo x", "not a network"), ("pcre", "/( x", "the pattern has no end")):
        wrong = errors(folder, f'tables: [{{name: t, type: {kind}, entries: ["{entry}"]}}]\nrewrite: {{virtual_aliases: [t]}}\n')
        assert ["entries:1: " in m and said in m for m in wrong] == [True], wrong
    wrong = errors(folder, 'ingress: {auth: {sender_login: reject, logins: [{login: bob, senders: ["*@bob.example", a@b@c, "@"]}]}}\n')
    assert ["is not an address" in m for m in wrong] == [True] * 3, wrong


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can look as somebody else")
def test_apply_looks_as_the_user_of_the_daemons(folder):
    users = write(folder, "users", "", 0o600)
    path = write_config(folder, f"ingress: {{auth: {{users: {users}}}}}\n")
    r = subprocess.run([program("postrider"), "--config", path, "config", "apply"], capture_output=True, text=True, timeout=60)
    assert r.returncode == 1 and f"{users} cannot be read" in r.stderr and "as user nobody" in r.stderr, r.stderr
