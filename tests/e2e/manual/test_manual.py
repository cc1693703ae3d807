"""Examples of the manual, as they are printed. Blocks of YAML whose first members are settings go through `config check`. Lines that begin
with `postrider` run on one machine that has the names of the pages; its folder takes the place of /etc/postrider, /var/lib/postrider,
/backup and /tmp. Lines that begin with `curl` and blocks of JSON go to its ports, with its tokens. A line with a word in capitals is a pattern, not an example: test_docs.py looks at its command and options.
Every other block is named in BLOCKS.md."""
import glob
import json
import os
import re
import shutil
import signal
import subprocess

import pytest
import yaml

from harness.box import ROOT, die_with_parent, program, sanitizer_env
from harness.cli import Cli
from harness.manual import PAGES, block, blocks_of, typed
from harness.ports import free_port
from harness.scenes import ALONE, FOLLOWED, SHARED
from harness.smtp import mail
from harness.inject import Api

pytestmark = pytest.mark.deadline(400)
WITH_EXAMPLES = [page for page in PAGES if page != "commands.md"]  # its blocks are lists that the help prints
ANSWERS = (0, 3, 4, 5, 7)  # "nothing matches", "refused", "unavailable" and "partly done" are answers about this machine
UNTIL_CTRL_C = re.compile(r"postrider trace |curl -N ")
SHELL = ("", "console", "sh")
ADMIN = "0123456789abcdef0123"
# Daemons in the foreground, and what only a trial has.
OF_THEIR_OWN = ("run", "dev", "bench", "chaos", "sink")
STORIES = ("from-hosted.md", "leaving-a-service.md", "tenants.md", "service/README.md", "protections.md")  # their commands build on each other
CONFIG = {"providers": [{"name": "google", "domains": ["gmail.com", "googlemail.com"]}],
          "sources": [{"name": "out1", "ipv4": "127.0.0.1"}], "pools": [{"name": "default", "sources": ["out1"]}],
          "tables": [{"name": "aliases", "type": "inline", "entries": ["info@example.com anna@campus.example"]}]}


def own_blocks(page):
    """Without those that test_examples.py follows."""
    return [(language, text) for language, text in blocks_of(page) if language not in FOLLOWED or page not in {**ALONE, **SHARED}]


def blocks(kind):
    return [(page, text) for page in WITH_EXAMPLES for language, text in own_blocks(page) if language in kind]


def settings_in(text):
    """None: it is Prometheus', Kubernetes', a chart's, or a piece."""
    with open(f"{ROOT}/deploy/examples/postrider.schema.json", encoding="utf-8") as f:
        known = set(json.load(f)["properties"])
    members = yaml.safe_load(text)
    return members if isinstance(members, dict) and set(members) <= known and not text.startswith("# my-values.yaml") else None


def moved(text, folder):
    return re.sub(r"(?<![\w.])/(etc/postrider|var/lib/postrider|backup|tmp)(?=[/\s'\"}\]]|$)", lambda m: f"{folder}/{m[1]}", text)


def merged(a, b):
    """Members of both; those of b win."""
    return {**a, **{k: merged(a[k], v) if isinstance(v, dict) and isinstance(a.get(k), dict) else v for k, v in b.items()}}


def check(path, text):
    """Errors; what it says about files, tables, pools, users, keys and certificates that only the reader has does not count."""
    if not re.search("^hostname:", text, re.M):
        text += "\nhostname: mail.example.com\n"
    path.write_text(text, encoding="utf-8")
    r = subprocess.run([program("postrider"), "config", "check", str(path)], capture_output=True, text=True, timeout=60)
    theirs = "no such file|cannot (be )?read|there is no (table|pool|source .out1)|TLS needs a certificate|needs feedback.keys"
    return [line for line in (r.stdout + r.stderr).splitlines() if " error: " in line and not re.search(theirs, line, re.I)]


def test_settings(tmp_path):
    """Alone, or with what else its page configures: tables, lists."""
    pages, wrong = {}, []
    for page, text in blocks(("yaml",)):
        if members := settings_in(text):
            pages.setdefault(page, []).append((text, members))
    path = tmp_path / "postrider.yaml"
    for page, examples in pages.items():
        for text, members in examples:
            rest = {}
            for _, others in examples:
                rest = merged(rest, others)
            if check(path, moved(text, tmp_path)):
                errors = check(path, moved(yaml.safe_dump(merged(rest, members)), tmp_path))
                wrong += [(page, text, errors)] if errors else []
    assert not wrong and sum(map(len, pages.values())) > 20, "\n".join(map(str, wrong))


def runs_here(line):
    return line.startswith("curl ") or line.startswith("postrider ") and line.split()[1] not in OF_THEIR_OWN and \
        not re.search(r"(?<![-\w./<@])[A-Z]{2,}[A-Z-]*\b(?!=)|\.\.\.", line)


def commands():
    for page, text in blocks(SHELL):
        if page in STORIES:
            continue
        for line in filter(runs_here, (line.removeprefix("sudo ") for line in typed(text))):
            yield page, line.replace("&& sudo ", "&& ")


def test_each_block_is_run_or_named():
    """A row of BLOCKS.md names one block that the tests of this file do not run, and a test that exists or a reason."""
    def is_run(page, language, text):
        return language == "json" or language == "yaml" and settings_in(text) or \
            language in SHELL and page not in STORIES and all(runs_here(line.removeprefix("sudo ")) for line in typed(text))

    left = [(page, text) for page in WITH_EXAMPLES for language, text in own_blocks(page) if not is_run(page, language, text)]
    with open(f"{ROOT}/tests/e2e/BLOCKS.md", encoding="utf-8") as f:
        rows = re.findall(r"^\| (\S+\.md) \| `([^`]+)` \| (\S.*) \|$", f.read(), re.M)
    for page, words, how in rows:
        found = [b for b in left if b[0] == page and words in b[1]]
        assert len(found) == 1, f"BLOCKS.md: {len(found)} blocks of {page} that are not run have {words}"
        left.remove(found[0])
        for file, test in re.findall(r"`(test_\w+\.py)::(\w+)`", how):
            with open(glob.glob(f"{ROOT}/tests/e2e/**/{file}", recursive=True)[0], encoding="utf-8") as f:
                source = f.read()
            assert f"def {test}(" in source and page in source, f"{file} has no {test} that reads {page}"
    assert not left, "run these in a test, or name the reason in tests/e2e/BLOCKS.md"


def addressed(line, box, ports, secret):
    """A call of an API as its reader types it, with his addresses and tokens."""
    for theirs, ours in (("127.0.0.1:8025", f"127.0.0.1:{ports[0]}"), ("mail.example.com:8080", f"127.0.0.1:{ports[1]}"),
                         ("/var/lib/postrider/run/scheduler.http", box.api.address.removeprefix("unix:"))):
        line = line.replace(theirs, ours)
    return re.sub(r"Bearer [\w.]+", f"Bearer {secret}", line).replace("curl ", "curl -sSf ", 1)


def test_commands(box, request):
    folder = box.dir + "/reader"
    for name in ("etc/postrider/keys", "backup", "tmp"):
        os.makedirs(f"{folder}/{name}", mode=0o700)
    tokens = folder + "/etc/postrider/tokens"
    secret = Cli(box).ok("token", "new", "--file", tokens, "reader", config=False).strip()
    ports = free_port(), free_port()
    box.start(config={**CONFIG, "ingress": {"http": {"address": f"127.0.0.1:{ports[0]}", "tokens": tokens}},
                      "admin": {"dashboard": f"127.0.0.1:{ports[1]}", "tokens": [{"name": "me", "role": "admin", "token": ADMIN}]}})
    for domain in ("example.com", "bigmail.example"):
        box.dns.mx(domain, (10, f"mx.{domain}", box.sink.host))
    with open(box.dir + "/message.eml", "wb") as f:
        f.write(mail())
    with open(box.dir + "/mailing.ndjson", "w", encoding="utf-8") as f:
        f.write(block("inject.md", "News for {{name}}"))
    box.submit("anna@campus.example")
    env = {**sanitizer_env(box.dir, "postrider"), "POSTRIDER_CONFIG": box.config_path, "TOKEN": ADMIN,
           "PATH": os.path.dirname(program("postrider")) + ":/usr/bin:/bin"}
    seen, wrong, following = 0, [], []

    def judge(page, line, process, good):
        error = process.communicate("a password\n", timeout=150)[1]
        if process.returncode not in good or "anitizer" in error:
            wrong.append((page, line, process.returncode, error[-300:]))

    for page, line in commands():
        seen += 1
        curl = line.startswith("curl ")
        finds = line.startswith(("postrider doctor", "postrider config diff"))  # exit code 1: there is something
        good = (0,) if curl else (*ANSWERS, 1) if finds else ANSWERS
        process = subprocess.Popen(["bash", "-c", moved(addressed(line, box, ports, secret) if curl else line, folder)], text=True, env=env,
                                   cwd=box.dir, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE,
                                   preexec_fn=die_with_parent)
        request.addfinalizer(process.kill)
        if UNTIL_CTRL_C.match(line):  # it runs beside the others
            following.append((page, line, process, (*good, -signal.SIGKILL)))
        else:
            judge(page, line, process, good)
    for page, line, process, good in following:
        process.kill()
        judge(page, line, process, good)
    for page, text in blocks(("json",)):
        if "token_uri" in text:  # a file, not a request
            continue
        status, answer, _ = Api(ports[0], secret).post(text.encode())
        if status != 200:
            wrong.append((page, text, status, answer))
    assert not wrong and seen > 40, "\n".join(map(str, wrong))


def test_before_port_25_opens():
    """install.md asks the configuration that it has installed whom it lets in."""
    with open(f"{ROOT}/docs/start/install.md", encoding="utf-8") as f:
        command, answer = re.search(r"`sudo postrider (explain [^`]+)` says `([^`]+)`", f.read()).groups()
    for words, expected in ((command, answer), (command.replace("two.example", "example.com"), "taken")):
        r = subprocess.run([program("postrider"), "-c", f"{ROOT}/deploy/examples/single.yaml", *words.split()], capture_output=True, text=True, timeout=60)
        assert expected in r.stdout, r.stdout + r.stderr


def test_prometheus(tmp_path):
    """monitoring.md: a whole file, and single jobs."""
    shutil.copy(f"{ROOT}/deploy/prometheus/postrider.rules.yaml", tmp_path)
    (tmp_path / "postrider.token").write_text("x")
    seen = 0
    for page, text in blocks(("yaml",)):
        config = yaml.safe_load(text.replace("/etc/prometheus/", ""))
        if isinstance(config, list) and "job_name" in config[0]:
            config = {"scrape_configs": config}
        if page != "monitoring.md" or "scrape_configs" not in config:
            continue
        seen += 1
        (tmp_path / "prometheus.yml").write_text(yaml.safe_dump(config))
        r = subprocess.run(["promtool", "check", "config", "prometheus.yml"], capture_output=True, text=True, timeout=60, cwd=tmp_path)
        assert r.returncode == 0, text + r.stdout + r.stderr
    assert seen == 3
