"""queue shape with more domains than one would look at by hand."""
import os

import pytest
from harness.box import Box
from harness.cli import Cli
from harness.ports import free_port

DOMAINS = 600  # in one shard it used to end after 488


def test_all_domains_are_counted(request):
    b = Box(request.module.__name__, {"queue": {"shards": 1, "retry": ["1h"]}, "routes": [{"domain": "*", "via": f"[127.0.0.1]:{free_port()}"}]})
    b.start()
    try:
        for first in range(0, DOMAINS, 100):
            b.submit([f"u@d{i}.example" for i in range(first, first + 100)])
        shape = b.api.get("/api/v1/shape", top=DOMAINS)
        assert shape["complete"]
        assert shape["all"]["total"] == DOMAINS == len(shape["destinations"])
    finally:
        b.close()


@pytest.mark.skipif(not os.environ.get("POSTRIDER_SOAK"), reason="needs 31,000 domains; set POSTRIDER_SOAK")
def test_a_part_is_called_a_part(request):
    b = Box(request.module.__name__ + "_part", {"queue": {"shards": 1, "retry": ["1h"]}, "routes": [{"domain": "*", "via": f"[127.0.0.1]:{free_port()}"}]})
    b.start()
    try:
        cli = Cli(b)
        cli.ok("dest", "suspend", "*")
        b.submit("u@first.example")
        assert "only a part" not in cli.run("queue", "shape").stderr
        for first in range(0, 31000, 500):
            b.submit([f"u@d{i}.example" for i in range(first, first + 500)])
        assert "only a part" in cli.run("queue", "shape").stderr
    finally:
        b.close()
