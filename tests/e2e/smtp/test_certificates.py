"""Certificates: which one is used, changes of the files, certificates of clients, resumption."""
import os
import socket
import ssl
import subprocess

import pytest

from harness import tls
from harness.box import Box
from harness.ports import free_port
from harness.smtp import Smtp, insecure, mail
from harness.wait import wait_until

pytestmark = pytest.mark.shares_queue


def shown(port, name=None, context=None):
    """Subject of the certificate that the server shows for this name."""
    with Smtp(("127.0.0.1", port), greet=True, helo=None) as c:
        c.ehlo("x.example")
        c.expect("STARTTLS", 220)
        s = (context or insecure()).wrap_socket(c.sock, server_hostname=name)
        der = s.getpeercert(binary_form=True)
        c.sock = s
    text = subprocess.run(["openssl", "x509", "-inform", "DER", "-noout", "-subject", "-nameopt", "multiline"], input=der,
                          capture_output=True, check=True).stdout.decode()
    return text.split("commonName")[1].split("=", 1)[1].strip()


def pair(b, name):
    cert, key = tls.make(b.dir, name)
    return {"certificate": cert, "key": key}


def copy(to, files, folder):
    """Certificate and key as Kubernetes mounts them: FOLDER/tls.crt -> ..data/tls.crt, ..data -> ..VERSION."""
    data = os.path.join(folder, f"..{to}")
    os.makedirs(data)
    for name, source in (("tls.crt", files["certificate"]), ("tls.key", files["key"])):
        with open(source, "rb") as f, open(os.path.join(data, name), "wb") as g:
            g.write(f.read())
    os.symlink(f"..{to}", os.path.join(folder, "..tmp"))
    os.replace(os.path.join(folder, "..tmp"), os.path.join(folder, "..data"))


def test_two_types_of_key_for_one_name(box):
    rsa = {"name": "rsa", "certificate": f"{box.dir}/rsa.crt", "key": f"{box.dir}/rsa.key"}
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=rsa", "-addext",
                    "subjectAltName=DNS:one.example", "-keyout", rsa["key"], "-out", rsa["certificate"]], check=True)
    ecdsa = [{"name": n, **pair(box, n + ".example")} for n in ("one", "two")]
    box.start(config={"ingress": {"certificates": [*ecdsa, rsa]}})
    for ciphers, subject in (("ECDHE+aECDSA", "one.example"), ("ECDHE+aRSA", "rsa")):
        client = insecure()
        client.maximum_version = ssl.TLSVersion.TLSv1_2
        client.set_ciphers(ciphers)
        assert {shown(box.listen_port, name, client) for name in (None, "one.example", "other.example")} == {subject}
    with pytest.raises(OSError):
        shown(box.listen_port, "two.example", client)


def test_server_name_chooses(box):
    box.start(config={"ingress": {
        "certificates": [{"name": n, **pair(box, n + ".example")} for n in ("one", "two", "three")],
        "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}"},
                      {"name": "few", "address": f"127.0.0.1:{free_port()}", "tls": {"certificates": ["three", "two"]}}]}})
    few = int(box.config["ingress"]["listeners"][1]["address"].rsplit(":", 1)[1])
    assert shown(box.listen_port, "two.example") == "two.example"
    assert shown(box.listen_port, "TWO.example") == "two.example"
    assert shown(box.listen_port, "two.example.") == "two.example"
    assert shown(box.listen_port, "three.example") == "three.example"
    assert shown(box.listen_port, "other.example") == "one.example"
    assert shown(box.listen_port) == "one.example"
    assert shown(few, "one.example") == "three.example"
    assert shown(few, "two.example") == "two.example"
    ends = {ls["name"] for n, ls, v in box.admin("ingress").metrics().samples
            if n == "postrider_tls_certificate_not_after_timestamp_seconds" and v > 1.7e9}
    assert ends == {"one", "two", "three"}


def test_wildcards_cover_one_label(box):
    cert, key = tls.make(box.dir, "*.wild.example")
    box.start(config={"ingress": {
        "certificates": [{"name": "one", **pair(box, "one.example")}, {"name": "wild", "certificate": cert, "key": key}],
        "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}"}]}})
    assert shown(box.listen_port, "a.wild.example") == "*.wild.example"
    assert shown(box.listen_port, "a.b.wild.example") == "one.example"
    assert shown(box.listen_port, "wild.example") == "one.example"


def test_two_swaps(box):
    """Kubernetes replaces a link in the middle of the path; a watch on the file itself would notice only the first change."""
    folder = os.path.join(box.dir, "mounted")
    os.makedirs(folder)
    copy("v1", pair(box, "first.example"), folder)
    for name in ("tls.crt", "tls.key"):
        os.symlink(f"..data/{name}", os.path.join(folder, name))
    box.start(config={"ingress": {"listeners": [
        {"name": "main", "address": f"127.0.0.1:{box.listen_port}",
         "tls": {"certificate": os.path.join(folder, "tls.crt"), "key": os.path.join(folder, "tls.key")}}]}})
    assert shown(box.listen_port) == "first.example"
    with box.smtp() as before:
        before.starttls()
        before.ehlo()
        for version, name in (("v2", "second.example"), ("v3", "third.example")):
            copy(version, pair(box, name), folder)
            wait_until(lambda: shown(box.listen_port) == name, 20, name)
        before.message("s@src.example", "kept@dest.example", mail())  # sessions go on
    box.log("ingress").wait("files_reloaded", 2)


def test_a_broken_certificate_changes_nothing(box):
    files = pair(box, "good.example")
    other = pair(box, "other.example")
    box.start(config={"ingress": {"listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}", "tls": files}]}})
    with open(other["certificate"], "rb") as f:
        text = f.read()
    # The certificate first, its key a while later, as a careless script does.
    with open(files["certificate"], "wb") as f:
        f.write(text)
    wait_until(lambda: box.log("ingress").events("certificate_failed"), 20, "a line in the log")
    assert shown(box.listen_port) == "good.example"
    with open(other["key"], "rb") as f, open(files["key"], "wb") as g:
        g.write(f.read())
    wait_until(lambda: shown(box.listen_port) == "other.example", 20, "the pair")
    os.unlink(files["key"])
    wait_until(lambda: len(box.log("ingress").events("certificate_failed")) >= 2, 20, "a line in the log")
    assert shown(box.listen_port) == "other.example"
    assert box.ready("ingress")


def test_certificates_of_clients(box, fresh):
    """No client is refused because of its certificate; the trace field and the log say whether it was verified."""
    ca = os.path.join(box.dir, "ca.crt")
    good, bad = pair(box, "known-client"), pair(box, "unknown (client)")
    with open(good["certificate"], "rb") as f, open(ca, "wb") as g:
        g.write(f.read())
    box.start(config={"ingress": {"listeners": [
        {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "tls": {**pair(box, "mx.test.example"), "client_ca": ca}}]}})
    for i, (files, words) in enumerate(((good, "client certificate known-client verified"),
                                        (bad, "client certificate unknown ?client? not verified"), (None, ""))):
        context = insecure()
        if files:
            context.load_cert_chain(files["certificate"], files["key"])
        with box.smtp() as c:
            c.starttls(context)
            c.ehlo()
            c.message("s@src.example", f"{i}-{fresh}", mail())
        head = b" ".join(box.sink.one(f"{i}-{fresh}").header.split())
        assert (words.encode() in head) if words else b"client certificate" not in head, f"{words}: {head.decode()}"
    for name, verified in (("known-client", "yes"), ("unknown (client)", "no")):
        wait_until(lambda: box.log("ingress").events("tls", certificate=name, verified=verified), 20, "a line in the log")


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
def test_sessions_resume(box, version):
    box.start(config={"ingress": {
        "certificates": [{"name": n, **pair(box, n + ".example")} for n in ("one", "two")],
        "listeners": [{"name": "main", "address": f"127.0.0.1:{box.listen_port}"}]}})
    context = insecure()
    context.minimum_version = context.maximum_version = version

    def connect(name, session):
        with box.smtp() as c:
            c.expect("STARTTLS", 220)
            c.sock = context.wrap_socket(c.sock, server_hostname=name, session=session)
            c.ehlo()  # with TLS 1.3 the ticket comes behind the handshake
            return c.sock.session, c.sock.session_reused

    session, reused = connect("one.example", None)
    assert not reused
    assert connect("one.example", session)[1]
    assert not connect("two.example", session)[1]  # not across names
    wait_until(lambda: box.log("ingress").events("tls", resumed="yes", name="one.example"), 20, "a line in the log")


def test_min_version(box):
    box.start(config={"ingress": {"listeners": [
        {"name": "main", "address": f"127.0.0.1:{box.listen_port}",
         "tls": {**pair(box, "mx.test.example"), "min_version": "TLSv1.3"}}]}})
    context = insecure()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    with pytest.raises((ssl.SSLError, OSError)):
        shown(box.listen_port, context=context)
    assert shown(box.listen_port) == "mx.test.example"


def test_injection_is_not_read(box):
    """Clear text after STARTTLS is not read, even if it arrives during the handshake."""
    box.start(config={"ingress": {"listeners": [
        {"name": "main", "address": f"127.0.0.1:{box.listen_port}", "tls": pair(box, "mx.test.example")}]}})
    c = box.smtp()
    c.expect("STARTTLS", 220)
    c.send(b"EHLO evil.example\r\nMAIL FROM:<evil@src.example>\r\n")
    c.sock.settimeout(10)
    got = b""
    try:
        while (piece := c.sock.recv(4096)):
            got += piece
    except (ConnectionError, socket.timeout):
        pass
    assert b"250" not in got
    c.close()
