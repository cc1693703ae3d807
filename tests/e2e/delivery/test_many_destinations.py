"""More destinations than anybody lists: those with most mail are found without a look at each."""
from harness.box import Box
from harness.cli import Cli

DOMAINS = 12000  # the scheduler lists up to 10,000 in full


def test_largest(request):
    b = Box(request.module.__name__, {"queue": {"shards": 2}, "log": {"level": "info"}})
    b.start()
    try:
        cli = Cli(b)
        cli.ok("dest", "suspend", "*")
        for first in range(0, DOMAINS, 1000):
            b.submit([f"u@d{i}.example" for i in range(first, first + 1000)])
        for i in range(1, 4):
            b.submit([f"u@large{k}.example" for k in range(i)])  # large0 gets three messages, large2 one
        r = cli.run("dest", "list", "--limit", "3")
        assert r.stderr == "3 destinations shown, those with most mail; there are more (--limit 0: all)\n", r.stderr
        rows = cli.lines("dest", "list", "--limit", "3")
        assert [(d["destination"], d["ready"]) for d in rows[:2]] == [("large0.example", 3), ("large1.example", 2)] and rows[2]["ready"] == 1
        assert len(b.api.get("/api/v1/destinations", top=20)) == 20
        r = cli.run("dest", "list", "--sort-by", "ready", "--limit", "1")
        assert "large0.example" in r.stdout and "of up to 10000 with most mail" in r.stderr, r.stderr
        assert "1 ready" in cli.ok("dest", "show", f"D{DOMAINS - 1}.example.")
    finally:
        b.close()
