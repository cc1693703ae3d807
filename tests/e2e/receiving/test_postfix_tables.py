"""Table types of Postfix: `postrider table query` answers as Debian's postmap does."""

import os
import socketserver
import sqlite3
import subprocess
import threading
from contextlib import closing

import pytest

from harness.directories import Tables
from harness.milter_talk import send

# A pattern, then keys. Some match and some do not.
PATTERNS = r"""
/\<bet\>/ ; a bet here ; alphabet ; <bet> ; bets
/^sales/!/@old/ ; sales@new ; sales@old ; x
/^(s.)/!!/@(old)/ ; sales@new ; sales@old
!/a/!/b/ ; a ; b ; c
/Up/i ; Up ; up
/^a+(b)|\(c\)\{2\}$/x ; a+(b)|cc ; ab
/^*a^\|b$c/x ; *a^ ; b$c ; a
/^[\w.]+$/ ; w.\ ; abc
/^[]a-c[:digit:]-]+$/ ; ]b7- ; d
/^[^][.-.]]$/ ; ] ; a
/(com|com\.au)/ ; x.com.au.y ; org
/^(a.*?)b/ ; a1b2b ; a
/^(a*)(ab)?/!/z/ ; aab ; z
/^(x{,2})y/ ; xxy ; y ; xxxy
/(.)\10/ ; aa0 ; ab0
/^\w+\s\S\'/ ; ab c ; ab cd
/^..$/ ; é ; éé
/a)}\// ; a)}/ ; a
/^\d$/i ; d ; 1
"""


def compare(t, name, theirs, keys):
    folder = t.box.dir
    with open(f"{folder}/main.cf", "w", encoding="utf-8") as f:
        f.write("compatibility_level = 3.6\n")
    os.utime(f.name, (1, 1))  # Postfix waits for a new file to settle
    lines = "".join(f"{k}\n" for k in keys)
    r = subprocess.run(
        ["/usr/sbin/postmap", "-c", folder, "-fq", "-", theirs],
        input=lines,
        capture_output=True,
        text=True,
        check=False,
    )
    assert r.stdout and not r.stderr, (keys, r.stderr)
    assert t.run("table", "query", name, *keys).stdout == r.stdout, keys


def test_posix_patterns(tmp_path):
    t = Tables(tmp_path, [{"name": "t", "type": "regexp", "file": f"{tmp_path}/t"}])
    for row in PATTERNS.strip().splitlines():
        pattern, *keys = row.split(" ; ")
        (tmp_path / "t").write_text(f"{pattern} yes{'[$1]' * ('(' in pattern)}\n")
        compare(t, "t", f"regexp:{tmp_path}/t", keys)


def test_combined_tables(tmp_path):
    t = Tables(tmp_path, [
        {"name": "a", "entries": ["k v1", "l w"]},
        {"name": "b", "type": "regexp", "entries": ["/^[kv](.?)/ p$1"]},
        {"name": "c", "type": "static", "entries": ["all"]},
        {"name": "gone", "type": "tcp", "servers": [f"unix:{tmp_path}/gone"], "timeout": "100ms"},
        {"name": "pipe", "type": "pipe", "tables": ["a", "b"]},
        {"name": "union", "type": "union", "tables": ["pipe", "b", "c"]},
        {"name": "first", "type": "first", "tables": ["a", "gone", "c"]},
        {"name": "random", "type": "random", "entries": ["x", "z"]}])
    b = "regexp:{{/^[kv](.?)/ p$1}}"
    pipe = f"pipemap:{{inline:{{k=v1,l=w}},{b}}}"
    compare(t, "pipe", pipe, "klm")
    compare(t, "union", f"unionmap:{{{pipe},{b},static:all}}", "klmv")
    assert t.get("first", "k") == "v1" and t.fails("first", "m")
    assert [f"{tmp_path}/gone" in t.run("config", "check", *o).stdout for o in ([], ["--offline"])] == [True, False]
    assert {w for _ in range(6) for w in t.run("table", "query", "random", *"k" * 6).stdout.split()} == {"k", "x", "z"}


class Echo(socketserver.StreamRequestHandler):
    def handle(self):
        special = {b"none": b"500 no", b"busy": b"400 later", b"odd": b"200 %zz", b"two": b"200 a\n200 b"}
        for line in self.rfile:
            key = line.split()[1]
            self.wfile.write(special.get(key, b"200 " + key + b"%20" + key.replace(b"%", b"=")) + b"\n")


def test_tcp(tmp_path):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Echo) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            port = server.server_address[1]
            t = Tables(tmp_path, [{"name": "t", "type": "tcp", "servers": [f"localhost:{port}"], "timeout": "2s"}])
            compare(t, "t", f"tcp:127.0.0.1:{port}", ["SRS0=Ab+c@x.example", "none", "100% é"])
            assert "400 later" in t.fails("t", "busy") and "hexadecimal" in t.fails("t", "odd") and t.fails("t", "two")
        finally:
            server.shutdown()


def database(path, *rows):
    with closing(sqlite3.connect(f"{path}.new")) as db, db:
        db.execute("CREATE TABLE alias (name, goto)")
        db.executemany("INSERT INTO alias VALUES (?, ?)", rows)
    os.rename(f"{path}.new", path)


def test_sqlite_file(tmp_path):
    database(tmp_path / "db", ("o'neil", "a"), ("o'neil", "b"), ("none", None))
    t = Tables(tmp_path, [{"name": "t", "type": "sqlite", "file": f"{tmp_path}/t.cf"}])
    head = f"\ufeffdbpath = {tmp_path}/db\r\n"
    query = head + "query = SELECT goto /* the user's */\r\n FROM alias WHERE name = '%u'\r\n"
    (tmp_path / "t.cf").write_text(query + "result_format = %s@%D\r\ndomain = x.example\r\n")
    said = t.run("table", "query", "t", "O'Neil@x.example", "o'neil@y.example", "none@x.example").stdout
    assert said == "O'Neil@x.example\ta@x.example, b@x.example\n"
    (tmp_path / "t.cf").write_text(
        head + "table = alias\nselect_field = goto\nwhere_field = name\nadditional_conditions = AND goto > 'a'"
    )
    assert t.get("t", "o'neil") == "b"
    for text, words in (
        (query + "expansion_limit = 1", "expansion_limit"),
        (query.replace("alias", "x"), "no such table"),
        ("query = SELECT '%s'", "no dbpath"),
    ):
        (tmp_path / "t.cf").write_text(text)
        assert words in t.fails("t", "o'neil")


@pytest.mark.parametrize("table, code, words", [
    ({"type": "pcre", "entries": [r"/\<a\>/ x"]}, 0, "type: regexp"),
    ({"type": "regexp", "entries": [r"/\d/ x"]}, 0, "[0-9]"),
    ({"type": "regexp", "entries": ["/(?:a)/ x"]}, 1, "nothing to repeat"),
    ({"type": "union", "tables": ["t"]}, 1, 'no table "t" before t'),
    ({"type": "static"}, 1, "exactly one value")])
def test_mistakes(tmp_path, table, code, words):
    r = Tables(tmp_path, [{"name": "t", **table}]).run("config", "check")
    assert r.returncode == code and words in r.stdout


def test_in_the_ingress(box, tmp_path):
    """Checks from a POSIX file, a pattern that must not see `@domain`, and a database that is replaced."""
    (tmp_path / "checks").write_text("/^Subject:.*\\<bet\\>/!/fair/ REJECT\n")
    (tmp_path / "t.cf").write_text(f"dbpath = {box.open_dir}/db\nquery = SELECT goto FROM alias WHERE name = '%s'\n")
    database(f"{box.open_dir}/db", ("a@dest.example", "old@dest.example"))
    box.start(config={
        "ingress": {"checks": {"header": [f"regexp:{tmp_path}/checks"]}},
        "rewrite": {"virtual_aliases": ["pattern", "both"], "generic": ["outside"]},
        "tables": [{"name": "pattern", "type": "regexp", "entries": ["!/^[a-z]+@/ odd@dest.example"]},
                   {"name": "db", "type": "sqlite", "file": f"{tmp_path}/t.cf", "cache": {"ttl": "0s"}},
                   {"name": "outside", "type": "regexp", "entries": ["/^(.*)@src/ $1@outside.example"]},
                   {"name": "both", "type": "union", "tables": ["db"]}]})
    assert [send(box, content=b"Subject: %s\r\n\r\nx\r\n" % s).code for s in (b"a bet", b"alphabet", b"fair bet")] == [
        550,
        250,
        250,
    ]
    box.sink.wait("old@dest.example", 2)
    database(f"{box.open_dir}/db", ("a@dest.example", "new@dest.example"))
    assert send(box) == 250
    assert box.sink.one("new@dest.example").sender == "s@outside.example"
