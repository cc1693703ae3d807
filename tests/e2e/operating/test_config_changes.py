"""The commands that change the file, so that a guide needs no editor."""

from pathlib import Path

import pytest
import yaml
from harness import tls
from harness.cli import Cli
from harness.feedback import SECRET
from harness.relay_events import SendGrid

HEAD = f"""hostname: mail.example.com
feedback:
  keys: [{{secret: {SECRET}}}]
  unsubscribe:
    url: https://mail.example.com
    address: 127.0.0.1:8444
"""
SOURCES = {
    "flow": "sources: [{name: out1, ipv4: 192.0.2.1}] # ours\npools: [{name: default, sources: [out1]}]\n",
    "block": "sources:\n- name: out1 # ours\n  ipv4: 192.0.2.1\n"
    "pools:\n  - name: default\n    sources:\n      - out1\n",
}


def test_a_certificate_and_its_key_are_set_together(box):
    cli, file = Cli(box), Path(box.config_path)
    file.write_text(HEAD)
    certificate, key = tls.make(box.dir)
    pair = ("feedback.unsubscribe.certificate", certificate, "feedback.unsubscribe.key", key)
    for wrong in (pair[:2], (*pair, "queue.lifetme", "3d")):
        assert (cli.run("config", "set", *wrong).returncode != 0, file.read_text()) == (True, HEAD)
    cli.ok("config", "set", *pair, "keep.mail[]", "{classes: [bulk], for: 45d}")
    now = yaml.safe_load(file.read_text())
    assert (now["feedback"]["unsubscribe"]["key"], now["keep"]["mail"][0]["for"]) == (key, "45d")


@pytest.mark.parametrize("style", SOURCES)
def test_a_relay_leaves_no_trace_and_the_sources_stay(box, style):
    cli, file, key = Cli(box), Path(box.config_path), str(SendGrid(box.dir).key_file)
    file.write_text(HEAD + SOURCES[style])
    cli.ok("relay", "add", "sendgrid", "--password-file", key, "--key-file", key)
    cli.ok("sources", "add", "192.0.2.2")
    assert [cli.run("sources", "add", address).returncode for address in ("192.0.2.2", "192.0.2.3}")] == [4, 2]
    cli.ok("relay", "remove", "sendgrid")
    assert [cli.run("relay", "remove", name).returncode for name in ("sendgrid", "out1")] == [3, 3]
    now = yaml.safe_load(file.read_text())
    assert ("sendgrid" in file.read_text(), "# ours" in file.read_text()) == (False, True)
    assert ([s["name"] for s in now["sources"]], "warmup" in now["sources"][1]) == (["out1", "out2"], True)
    assert now["pools"][0]["sources"] == ["out1", "out2"]
