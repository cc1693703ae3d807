"""Small requests that make large messages stay within the ingress' memory."""

import os
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.cli import Cli
from harness.inject import Api, new_token, simple
from harness.ports import free_port

CLIENTS = 48
LOOPS = "{{#each rows}}{{#each ../rows}}BODY{{/each}}{{/each}}"
ROWS = {"rows": [{"n": 1}] * 100, "long": "x" * 1500}
LETTERS = {
    "loops": {"syntax": "handlebars", "html": LOOPS.replace("BODY", "<p>Für Sie</p>\n" * 100), "substitutions": ROWS},
    "values": {"syntax": "handlebars", "html": LOOPS.replace("BODY", "{{@root.long}}"), "substitutions": ROWS},
    "plain": {"html": "{{quotes}}" * 1600, "substitutions": {"quotes": '"' * 1600}},
}


@pytest.mark.parametrize("letter", LETTERS)
def test_many_large_letters_at_once(box, letter):
    api = Api(free_port(), new_token(box, "shop"))
    http = {"address": f"127.0.0.1:{api.port}", "tokens": os.path.join(box.dir, "tokens")}
    box.start(config={"ingress": {"http": http, "limits": {"memory": "64MiB"}}})
    Cli(box).ok("dest", "suspend", "*")
    before = box.processes["ingress"].memory()
    with ThreadPoolExecutor(CLIENTS) as pool:
        requests = [simple(f"{i}@dest.example", **LETTERS[letter]) for i in range(CLIENTS)]
        answers = Counter(pool.map(lambda request: api.post(request)[0], requests))
    grown = box.processes["ingress"].memory() - before
    assert grown < 500 << 20  # with AddressSanitizer's quarantine
    assert answers[200] == len(box.messages()) and set(answers) <= {200, 429, 503}
    api.ok(simple("alone@dest.example", **LETTERS[letter]))
