"""Long lists: aliases, suppressed addresses and tenants."""
import json

from .. import KB
from ..clients import message
from ..world import HOOK_URL
from . import commands, smtp


def alias_file(s, count):
    file = s.folder / f"aliases{count}"
    if not file.exists():
        file.write_text("".join(f"name{n}@team.example reader{n}@d{n % 10}.example.net\n" for n in range(count)))
    return file


def with_aliases(workload):
    """The server's configuration has a table of `count` aliases."""

    def configured(s, count):
        table = {"name": "team", "type": "text", "file": str(alias_file(s, count))}
        s.configure(tables=[table], rewrite={"virtual_aliases": ["team"]})
        s.settle()
        return workload(s, count)

    return configured


def aliased_mail(s, count):
    everyone = [f"name{n * 97 % count}@team.example" for n in range(s.scaled(1000))]
    return smtp.timed_sending(s, [([to], message(to, 6 * KB)) for to in everyone])


def sendmail(s, _):
    return smtp.sendmail(s, 6 * KB)


def postmap(s, count):
    table = f"hash:{alias_file(s, count)}"
    return s.timed(count, lambda: s.command("postmap", table), settle=False)


def indexed(s, count):
    table = f"hash:{alias_file(s, count)}"
    s.command("postmap", table)
    return table


def postmap_query(s, count):
    return commands.calls(f"postmap -q name0@team.example {indexed(s, count)}", times=3)(s, count)


def postmap_list(s, count):
    return commands.prints(f"postmap -s {indexed(s, count)}")(s, count)


def suppress_import(s, count):
    file = s.write("list.csv", "email\n" + "".join(f"gone{n}@d{n % 1000}.example.net\n" for n in range(count)))
    return s.timed(count, lambda: s.command("suppress", "import", file, "--cause", "unsubscribe"))


def apply_tenants(s, count):
    """Each tenant has a credential, a webhook, and a domain whose key is supplied."""
    key = f"${{file:{s.setup.folder}/rsa.key}}"
    tenants = [
        {
            "name": f"t{n}",
            "rate": "100/min",
            "credentials": [{"label": "app"}],
            "webhooks": [{"url": f"{HOOK_URL}/t{n}"}],
            "domains": [{"name": f"t{n}.example.org", "selector": "s1", "private_key": key}],
        }
        for n in range(count)
    ]
    file = s.write("tenants.json", json.dumps({"set": "all", "tenants": tenants}))
    return s.timed(count, lambda: s.command("apply", "-f", file, "--yes"))
