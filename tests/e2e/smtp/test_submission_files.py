"""An ingress whose files of users and tokens are missing or broken works otherwise, and uses the files once they are valid."""
import os
import shutil

from harness import tls
from harness.box import Box
from harness.ports import free_port
from harness.smtp import Smtp, mail
from harness.users import add, plain
from harness.wait import wait_until
from harness.inject import Api, new_token


def test_a_missing_file_of_users_keeps_nobodys_mail_away():
    b = Box("nousers")
    sub, users, tokens = free_port(), os.path.join(b.dir, "users"), os.path.join(b.dir, "tokens")
    try:
        b.start(config={"ingress": {
            "listeners": [{"name": "main", "address": f"127.0.0.1:{b.listen_port}"},
                          {"name": "sub", "address": f"127.0.0.1:{sub}", "auth": "optional", "auth_in_clear": True}],
            "auth": {"users": users, "failure_delay": "10ms"}, "http": {"address": f"127.0.0.1:{free_port()}", "tokens": tokens}}})
        b.submit("a@dest.example", mail(subject="m-still"), "x@src.example")

        def login():
            with Smtp(("127.0.0.1", sub)) as c:
                return int(c.cmd("AUTH PLAIN " + plain("ann", "secret words")).code)

        assert login() == 454  # the password cannot be checked, so the reply is temporary
        assert b.log("ingress").wait("users_failed") and b.log("ingress").wait("tokens_failed")
        add(b, users, "ann", "secret words")
        with open(users, "ab") as f:
            f.write(b"old:$1$abcdefgh$Ln2ZIRGeNDHbb5lPUBLXn1\r\n")
        wait_until(lambda: login() == 235, 30, "the file is taken, but for its bad line")
        wait_until(lambda: [e for e in b.log("ingress").events("users_failed") if "line 2: not a hash" in e["error"]], 30, "the line")
    finally:
        b.close()


def test_no_token_is_called_wrong_while_none_is_known():
    """Who is told 401 gives up; 503 is tried again."""
    b, port = Box("notokens"), free_port()
    tokens = os.path.join(b.dir, "tokens")
    message = {"from": "a@src.example", "to": "b@dest.example", "subject": "x", "text": "x"}
    try:
        api = Api(port, new_token(b, "shop"))
        os.rename(tokens, tokens + ".away")
        b.start(config={"ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": tokens}}})
        status, answer, headers = api.post(message)
        assert (status, answer["error"]["code"]) == (503, "unavailable") and int(headers["Retry-After"]) > 0
        assert "until the ingress can read the file" in b.log("ingress").wait("tokens_failed")[0]["hint"]
        assert Api(port, None).post(message)[0] == 401
        os.rename(tokens + ".away", tokens)
        wait_until(lambda: api.post(message)[0] == 200, 30, "the file is read")
        os.rename(tokens, tokens + ".away")
        wait_until(lambda: len(b.log("ingress").events("tokens_failed")) == 2, 30, "the file is gone")
        assert api.post(message)[0] == 200
        assert Api(port, "prt_" + "0" * 64).post(message)[0] == 401
    finally:
        b.close()


def test_a_broken_certificate_closes_no_other_port():
    b = Box("nocert")
    subs, port, used = free_port(), free_port(), os.path.join(b.dir, "used.pem")
    cert, key = tls.make(b.dir)
    with open(used, "w", encoding="ascii") as f:
        f.write("-----BEGIN CERTIFICATE-----\nhalf a fi")
    files = {"certificate": used, "key": key}
    try:
        b.start(config={"ingress": {"listeners": [
            {"name": "main", "address": f"127.0.0.1:{b.listen_port}", "tls": files},
            {"name": "strict", "address": f"127.0.0.1:{port}", "tls": {**files, "mode": "required"}},
            {"name": "subs", "kind": "submissions", "address": f"127.0.0.1:{subs}", "tls": files, "auth": "off"}]}})
        assert b.log("ingress").wait("certificate_failed")
        b.submit("a@dest.example", mail(subject="m-clear"), "x@src.example")
        with b.smtp() as c:
            assert "STARTTLS" not in c.extensions
        for p in (subs, port):  # nobody is talked into clear text, and nobody is told to give up
            with Smtp(("127.0.0.1", p), helo=None) as c:
                assert c.greeting == 421
        shutil.copy(cert, used + ".new")
        os.rename(used + ".new", used)

        def offered():
            with b.smtp() as c:
                return "STARTTLS" in c.extensions
        wait_until(offered, 60, "the certificate is taken when it is there")
    finally:
        b.close()
