"""Pages that are made from the table of settings are those of these programs, and what pages name is there: other pages, commands, settings."""
import fnmatch
import functools
import glob
import json
import os
import re
import subprocess

from harness.box import ROOT, program
from harness.manual import RETIRED

DOCS = f"{ROOT}/docs"


def read(path):
    with open(path, encoding="utf-8") as f:
        return f.read()


def test_generated_pages_are_fresh(tmp_path):
    subprocess.run([f"{DOCS}/tools/generate.sh", str(tmp_path)], env={**os.environ, "POSTRIDER": program("postrider")}, check=True, timeout=60)
    for name, folder in (("configuration.md", DOCS), ("postfix-parameters.md", f"{DOCS}/reference"), ("log-events.md", f"{DOCS}/reference"),
                         ("limits.md", f"{DOCS}/reference"), ("commands.md", f"{DOCS}/reference"), ("api.md", f"{DOCS}/reference"),
                         ("postrider.schema.json", f"{ROOT}/deploy/examples"),
                         ("restart-settings.txt", f"{ROOT}/deploy/helm/postrider/files")):
        assert read(f"{folder}/{name}") == read(tmp_path / name), "run docs/tools/generate.sh"


PAGES = [*glob.glob(f"{ROOT}/*.md"), *glob.glob(f"{DOCS}/**/*.md", recursive=True),
         *(p for top in ("common", "ingress", "scheduler", "deliverer", "tests") for p in glob.glob(f"{ROOT}/{top}/**/*.md", recursive=True))]
CODE = re.compile(r"^ *```.*?^ *```", re.M | re.S)


def anchors(page):
    """Of its headings, as GitHub and others make them."""
    heads = re.findall(r"^#+ (.*)$", CODE.sub("", read(page)), re.M)
    return {re.sub(r"[^\w\- ]", "", h.lower()).replace(" ", "-") for h in heads}


def test_links():
    broken = []
    for page in PAGES:
        for link, anchor in re.findall(r"\]\(([^)#:\s]*)(?:#([^)]*))?\)", read(page)):
            to = os.path.normpath(os.path.join(os.path.dirname(page), link)) if link else page
            if not os.path.exists(to) or anchor and anchor not in anchors(to):
                broken.append((page, link, anchor))
    assert not broken


SOURCE = re.compile(r".*[\w*]\.(c|h|inc|proto|py|sh|cmake|scn|js|md)")
NOT_IN_THE_TREE = {"Chart.js", "Node.js", "libjs-chart.js", "mailgun.js", "sysexits.h", "tests/bench/results.jsonl"}  # a header of libc; written by the benchmark
NOT_IN_THE_TREE |= {"make-keys.sh"}  # the changelog has the step for its Secrets


def alternatives(name):
    """a/{b,c}.h -> a/b.h, a/c.h"""
    m = re.search(r"\{(.*?)\}", name)
    return [n for part in m[1].split(",") for n in alternatives(name[:m.start()] + part + name[m.end():])] if m else [name]


def missing_files(page, text, tree):
    """The source files and folders that a page names and the tree lacks. A name may omit leading folders; on a daemon's pages a path
    like shell/link.c must then be that daemon's. * and words in capitals (cmd_VERB.c) match anything."""
    top = page.split("/")[0]
    home = f"{top}/" if top in ("ingress", "scheduler", "deliverer") else ""
    starts = {path.split("/")[0] for path in tree if "/" in path}
    starts |= {path.split("/")[1] for path in tree if path.startswith(f"{top}/") and path.count("/") > 1} if top != "docs" else set()
    missing = set()
    for word in set(re.findall(r"(?:[\w./*$%~@:<>-]|\{[\w,]+\})+", re.sub(r"\]\([^)]*\)", "", text))):
        for name in alternatives(word.rstrip(".:")):
            if not re.match(r"[\w*]", name) or re.search(r"[$%~@:<>]", name) or name in NOT_IN_THE_TREE:
                continue
            if not SOURCE.fullmatch(name) and not ("/" in name and name.split("/")[0] in starts):
                continue
            pattern = re.sub(r"[A-Z]{2,}(?![A-Z]*\.md)", "*", name.rstrip("/"))
            places = (pattern, f"*/{pattern}") if "/" not in pattern or not home else (pattern, home + pattern, f"{home}*/{pattern}")
            ending = pattern.rpartition("*")[2]
            near = [path for path in tree if path.endswith(ending)]
            if not any(fnmatch.filter(near, place) for place in places):
                missing.add(name)
    return sorted(missing)


def test_named_files_exist():
    files = subprocess.run(["git", "ls-files"], cwd=ROOT, capture_output=True, text=True, check=True).stdout.splitlines()
    tree = {"/".join(parts[:n + 1]) for parts in (f.split("/") for f in files) for n in range(len(parts))}
    sample = "See `core/gone.c`, shell/gone/, `common/base/{buf,gone}.h`, `shell/worker.c`, `core/cmd_VERB.c` and gate/gate.c."
    assert missing_files("ingress/README.md", sample, tree) == ["common/base/gone.h", "core/gone.c", "gate/gate.c", "shell/gone/"]
    missing = [f"{f}: {name}" for f in files if f.endswith(".md") for name in missing_files(f, read(f"{ROOT}/{f}"), tree)]
    assert not missing, "\n".join(missing)


def said(page):
    """What stands there as code: lines of blocks, and words within the text."""
    text = read(page)
    return [line for block in CODE.findall(text) for line in block.splitlines()] + re.findall(r"`([^`]+)`", CODE.sub("", text))


@functools.cache
def help_of(name):
    return subprocess.run([program("postrider"), "help", *name], capture_output=True, text=True, timeout=60)


def options_of(words):
    """What `postrider help` says of a command; None: there is none."""
    for name in (words[:2], words[:1]):
        r = help_of(name)
        if r.returncode == 0:
            return None if " VERB " in r.stdout.splitlines()[0] and len(words) > 1 else set(re.findall(r"(?<![\w-])--?[a-z][a-z-]*", r.stdout))
    return None


def test_commands_exist():
    """Each command of the pages, with its options. (Those of the sendmail family are not in the help.)"""
    known, wrong = {}, []
    for page in PAGES:
        for text in said(page):
            if text.removeprefix("$ ").startswith(("helm ", "docker ", "podman ")):
                continue
            for call in re.findall(r"(?:^|[ /(])postrider ([a-z][^|;&]*)", text.replace("\n", " ").split(" #")[0]):
                words = tuple(w for w in call.split() if not w.startswith("-"))[:2]
                if words[0] in ("sendmail", "postqueue", "postsuper"):
                    continue
                if words not in known:
                    known[words] = options_of(words)
                unknown = set(re.findall(r"(?<= )--?[a-z][a-z-]*", call)) - (known[words] or set())
                if known[words] is None or unknown:
                    wrong.append((page, call, unknown))
    assert not wrong and len(known) > 50


def strings(path):
    """Texts that a program may show: literals of C with their parts joined, else lines."""
    text = read(path)
    if path.endswith((".c", ".h", ".inc")):
        text = re.sub(r'"\s*\n\s*"', "", re.sub(r"/\*.*?\*/", "", text, flags=re.S))
        return [s.replace("\\n", " ") for s in re.findall(r'"((?:[^"\\\n]|\\.)*)"', text)]
    return text.splitlines()


def test_commands_of_messages_exist():
    """What errors, hints, help, alerts, examples and the page tell people to type."""
    out = subprocess.run(["git", "ls-files", "common", "ingress", "scheduler", "deliverer", "deploy"], cwd=ROOT, capture_output=True, text=True,
                         check=True).stdout
    files = [f for f in out.split() if f.endswith((".c", ".h", ".inc", ".js", ".yaml", ".service", ".timer", ".tpl"))]
    prose = {"command", "running", "autoload"}  # "the postrider command", "no postrider running"; a word of zsh
    seen, wrong = set(), []
    for f in files:
        for text in strings(f"{ROOT}/{f}"):
            for call in re.findall(r"(?<![\w./@-])postrider ([a-z][\w-]*(?: [a-z][\w-]*)?)", text):
                words = tuple(call.split())
                if words[0] in prose or words in seen:
                    continue
                seen.add(words)
                if options_of(words) is None:
                    wrong.append((f, call))
    assert not wrong and len(seen) > 40


def test_settings_exist():
    """What looks like a setting is one."""
    known = set()

    def walk(node, path):
        known.add(path)
        for name, of in node.get("properties", {}).items():
            walk(of, f"{path}.{name}".strip("."))
        for of in [*filter(None, [node.get("items")]), *node.get("anyOf", []), *node.get("oneOf", [])]:
            walk(of, path)

    walk(json.loads(read(f"{ROOT}/deploy/examples/postrider.schema.json")), "")
    roots = {k for k in known if "." not in k}
    known |= set(RETIRED)  # test_present.py says where these may appear
    wrong = [(page, text) for page in PAGES if not page.endswith("kubernetes.md") for text in (re.sub(r":( .*)?$", "", t) for t in said(page))
             if re.fullmatch(r"[a-z_]+(\[\])?(\.[a-z0-9_]+(\[\])?)+", text) and re.match("[a-z_]+", text)[0] in roots
             and text.replace("[]", "") not in known and not text.endswith((".c", ".h", ".proto", ".py", ".yaml"))]
    assert not wrong
