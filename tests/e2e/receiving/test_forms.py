"""Runs the rows of tests/forms/README.md: how the commands read files in the forms that people use."""
import codecs
import os
import re
import subprocess

import pytest
import yaml

from harness.box import ROOT, Box, program, sanitizer_env
from harness.ports import free_port

HASH = "$6$abcdefgh$BOw/nV5aU2HJ8o7otKMCN5S.MoSoxPoAUYewKjq5oSqs8UMghGB3x4G4HaPK7NZqL54npGT9hs/qRSokU.4Qt/"  # of "pw1"
TOKEN = "9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08"
PEM = ["-----BEGIN PRIVATE KEY-----", "MC4CAQAwBQYDK2VwBCIEIJ1hsZ3v/VpguoRK9JLsLMREScVpezJpGXA7rAMcrn9g", "-----END PRIVATE KEY-----"]  # of RFC 8463
KEY = "rq:rM>}U?@Lns47E1%kR.o@n%FcmmsL/@{H8]yf7"


def rows():
    kind = None
    with open(os.path.join(ROOT, "tests", "forms", "README.md"), encoding="utf-8") as f:
        for line in f:
            if line.startswith("## "):
                kind = line[3:].strip()
            m = re.fullmatch(r"\| `(.*)` \| (.*?) \| ?(.*?) ?\| (.*) \|\n", line)
            if m:
                text = m[1].replace("{H}", TOKEN if kind == "tokens" else HASH).replace("{K}", KEY)
                text = re.sub(r"\{PEM (.*?)\}", lambda end: "".join(line + end[1] for line in PEM), text)
                yield kind, codecs.escape_decode(text.encode())[0], m[2], m[3] if m[4] == "=" else m[4]


ROWS = list(rows())


class Case:
    def __init__(self, folder, content):
        self.dir, self.file = str(folder), str(folder / "file")
        with open(self.file, "wb") as f:
            f.write(content)
        os.chmod(self.file, 0o600)

    def write(self, config):
        with open(self.dir + "/c.yaml", "w", encoding="utf-8") as f:
            yaml.safe_dump({"hostname": "mail.example.com", **config}, f)

    def run(self, *words, config=None, **kw):
        if config is not None:
            self.write(config)
            words = ("-c", self.dir + "/c.yaml", *words)
        r = subprocess.run([program("postrider"), *words], capture_output=True, timeout=60, env=sanitizer_env(self.dir, "postrider"), **kw)
        return r.returncode, r.stdout.decode(), r.stderr.decode()


def table(case, kind="text"):
    return {"tables": [{"name": "t", "type": kind, "file": case.file}]}


def expand(case, setting, address):
    code, out, err = case.run("table", "expand", "-o", "name", address,
                              config={**table(case), "ingress": {"own_domains": ["ours.example"]}, "rewrite": {setting: ["t"]}})
    return " ".join(out.split()) if code == 0 else {3: "-", 4: "451", 5: "451"}.get(code, err)


def query(case, kind, key):
    code, out, err = case.run("table", "query", "t", key, config=table(case, kind))
    return out.strip() if code == 0 else {3: "-", 5: "451"}.get(code, err)


def access(case, sender):
    _, out, _ = case.run("explain", "--client", "192.0.2.1", "--helo", "h.example", "--from", sender, "--to", "a@ours.example", config={
        **table(case), "delivery": {"dns": {"servers": ["127.0.0.1:9"]}},
        "ingress": {"own_domains": ["ours.example"], "restrictions": {"rcpt": [{"if": "sender_table", "table": "t"}]}}})
    last = out.strip().splitlines()[-1]
    return "taken" if last.startswith("taken") else re.search(r": (\d\d\d) ", last)[1]


def users(case, login):
    return "yes" if case.run("passwd", "verify", "--file", case.file, login, input=b"pw1\r\n")[0] == 0 else "no"


def tokens(case, _):
    return " ".join(line.split()[0] for line in case.run("token", "list", "--file", case.file, "--no-headers")[1].splitlines())


def keys(case, _):
    os.mkdir(case.dir + "/keys", 0o700)
    os.rename(case.file, case.dir + "/keys/allowed")
    return " ".join(re.findall(r"edge-\d", case.run("keys", "list", "--dir", case.dir + "/keys")[1]))


def secrets(case, _):
    code, out, err = case.run("config", "show", "-o", "json", config={"ingress": {"banner": "${file:" + case.file + "}"}})
    return yaml.safe_load(out)["ingress"]["banner"] if code == 0 else err


def private(case, _):
    return " ".join(re.findall(r"k=\w+", case.run("dkim", "dns", "--domain", "x.example", "--selector", "s", case.file)[1]))


def domains(case, _):
    code, out, err = case.run("-c", case.file, "config", "show", "-o", "json")
    return " ".join(yaml.safe_load(out)["ingress"]["own_domains"]) if code == 0 else re.search(r"U\+\w+", err)[0]


def recipients(case, _):
    os.mkdir(case.dir + "/spool")
    case.write({"sendmail": {"spool": case.dir + "/spool"}})
    with open(case.file, "rb") as f:
        code, _, err = case.run("sendmail", "-C", case.dir + "/c.yaml", "-t", stdin=f)
    kept = [open(os.path.join(case.dir, "spool", name), "rb").read() for name in os.listdir(case.dir + "/spool")]
    return " ".join(re.findall(r"RCPT TO:<(.*?)>", b"".join(kept).decode())) if code == 0 else err


JUDGES = {"aliases": lambda c, a: expand(c, "aliases", a), "virtual": lambda c, a: expand(c, "virtual_aliases", a), "access": access,
          "cidr": lambda c, k: query(c, "cidr", k), "pcre": lambda c, k: query(c, "pcre", k), "users": users, "tokens": tokens,
          "keys": keys, "secrets": secrets, "yaml": domains, "mail": recipients, "pem": private}


@pytest.mark.parametrize("encoding, end", [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n"), ("utf-8", "\r"), ("utf-8", "")])
def test_added_lines_count(tmp_path, encoding, end):
    """Commands that add to a file of any form leave what is there."""
    case = Case(tmp_path, f"# ours{end or chr(10)}shop default {TOKEN}{end}".encode(encoding))
    assert case.run("token", "new", "--file", case.file, "fresh")[0] == 0
    assert tokens(case, None) == "shop fresh"


def test_there_are_rows_of_each_kind():
    assert {r[0] for r in ROWS} == {*JUDGES, "json"}


@pytest.mark.parametrize("kind", JUDGES)
def test_forms(kind, tmp_path):
    wrong = []
    for i, (_, content, asked, right) in enumerate(r for r in ROWS if r[0] == kind):
        folder = tmp_path / str(i)
        folder.mkdir()
        came = JUDGES[kind](Case(folder, content), asked)
        if came != right:
            wrong.append(f"{content!r}, {asked}: {came!r}, not {right!r}")
    assert not wrong, "\n" + "\n".join(wrong)


def test_json():
    from harness.inject import Api, new_token
    port, box = free_port(), Box("forms")
    try:
        secret = new_token(box, "shop")
        box.start(config={"ingress": {"http": {"address": f"127.0.0.1:{port}", "tokens": os.path.join(box.dir, "tokens")}}})
        for _, content, _, right in (r for r in ROWS if r[0] == "json"):
            status, answer, _ = Api(port, secret).post(content)
            assert status == 200, (content, answer)
            assert " ".join(r for m in answer["messages"] for r in m["recipients"]) == right
    finally:
        box.close()
