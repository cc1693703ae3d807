"""Daemons and commands with a directory of configuration files, laid out as the kubelet does it."""
import json
import os
import pathlib

import pytest

from harness.box import Box
from harness.cli import Cli
from harness.wait import wait_until

SOURCES = 1200  # more than fit into the first HELLO


def publish(folder, version, files):
    (folder / version).mkdir()
    for name, text in files.items():
        (folder / version / name).write_text(text)
    (folder / "..new").symlink_to(version)
    os.rename(folder / "..new", folder / "..data")
    for name in files:
        if not (folder / name).is_symlink():
            (folder / name).symlink_to(f"..data/{name}")


@pytest.fixture(scope="module")
def split(request):
    b = Box(request.module.__name__)
    b.folder = pathlib.Path(b.dir, "conf.d")
    b.folder.mkdir()
    publish(b.folder, "..1", {"queue.yaml": "queue:\n  lifetime: 3d  # ours\n"})
    b.start(
        config={
            "include": ["conf.d"],
            "reload_on_change": True,
            "log": {"level": "info"},
            "dkim": {"rotation": {"settle": "1ms"}},
        }
    )
    yield b
    b.close()


def test_commands_know_the_files(split):
    cli = Cli(split)
    assert "no difference" in cli.run("config", "diff").stderr
    cli.ok("config", "set", "queue.lifetime", "2d")
    assert (split.folder / "queue.yaml").read_text() == "queue:\n  lifetime: 2d  # ours\n"
    assert f"lifetime: 2d  # {split.folder}/queue.yaml:2" in cli.ok("config", "show", "--non-default")
    wait_until(lambda: "lifetime: 2d" in split.api.get("/api/v1/config")["yaml"], 60, "a reload")


def test_a_new_file_with_many_sources(split):
    sources = "".join(f"- {{name: s{i}, ipv4: 127.9.{i // 200}.{i % 200 + 1}}}\n" for i in range(SOURCES))
    pools = f"- {{name: rest, sources: [{', '.join(f's{i}' for i in range(SOURCES - 1))}]}}\n"
    pools += f"- {{name: default, sources: [s{SOURCES - 1}]}}\n"
    publish(split.folder, "..2", {"queue.yaml": "{}", "sources.yaml": f"sources:\n{sources}pools:\n{pools}"})
    wait_until(
        lambda: [s["state"] for s in split.api.get("/api/v1/sources")] == ["ok"] * SOURCES,
        60,
        "a deliverer for each source",
    )
    split.submit("last@dest.example")
    assert split.sink.one("last@dest.example").session.peer[0] == "127.9.5.200"


def test_a_key_rotates_in_its_own_file(split):
    cli = Cli(split)
    keys = [
        cli.json("dkim", "new", "--domain", f"{name}.example", "--selector", "old", "--type", "ed25519")
        for name in "ab"
    ]
    for name, key in zip("ab", keys, strict=True):
        text = f"dkim:\n  keys:\n    - {{domain: {name}.example, selector: old, key_file: {key['file']}}}\n"
        (split.folder / f"{name}.yaml").write_text(text)
    rotate = ("dkim", "rotate", "--domain", "b.example", "-o", "json")
    new = json.loads(cli.run(*rotate, "--selector", "new", "--timeout", "1ms").stdout)
    split.dns.zone(f'{new["name"]} TXT "{new["record"]}"')
    cli.ok(*rotate)
    assert (
        "selector: old" in (split.folder / "a.yaml").read_text()
        and new["file"] in (split.folder / "b.yaml").read_text()
    )


def test_apply_puts_a_file_into_the_directory(box):
    folder, new = pathlib.Path(box.dir, "whole.d"), pathlib.Path(box.dir, "a.yaml")
    folder.mkdir()
    box.write_config()
    os.link(box.config_path, folder / "main.yaml")
    scheduler = box.processes["scheduler"]
    scheduler.argv[scheduler.argv.index("-c") + 1] = str(folder)
    box.start(["scheduler"])

    def apply(text, *options):
        new.write_text(text)
        return Cli(box).run("config", "apply", str(new), "-c", str(folder), *options, config=False)

    assert "main.yaml" in apply("hostname: twice.example\n").stderr
    changes = json.loads(apply("queue: {lifetime: 2d}\n", "--dry-run", "-o", "json").stdout)
    assert [c["path"] for c in changes] == ["queue.lifetime"] and os.listdir(folder) == ["main.yaml"]
    for lifetime in ("2d", "3d"):
        r = apply(f"queue: {{lifetime: {lifetime}}}\n")
        assert r.returncode == 0 and f"lifetime: {lifetime}" in box.api.get("/api/v1/config")["yaml"], r.stderr
    assert (folder / "a.yaml").read_text() == new.read_text()
