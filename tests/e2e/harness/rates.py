"""Two ingress nodes that share rate limits."""

import os

from .admin import Admin
from .box import Box, Daemon, merge, save_yaml
from .ports import free_port
from .smtp import Smtp

RATES = [
    {"limit": "messages", "match": "127.3.0.0/16", "each": True, "rate": "10/hour"},
    {"limit": "messages", "match": "127.4.0.0/16", "rate": "4/hour", "reply": "Too much of a good thing"},
    {"limit": "recipients", "match": "127.5.0.0/16", "each": True, "rate": "6/hour burst 3"},
    {"limit": "connections", "match": "127.6.0.0/16", "each": True, "rate": "2/hour"},
    {"limit": "bytes", "match": "127.7.0.0/16", "each": True, "rate": "64KiB/hour burst 64KiB"},
    {"limit": "bytes", "match": "127.7.1.1", "rate": "1KiB/hour"},
    {"limit": "messages", "by": "sender", "rate": "3/hour"},
    {"limit": "messages", "by": "sender", "match": "free@src.example", "rate": "unlimited"},
    {"limit": "messages", "by": "sender_domain", "match": "watched.example", "rate": "1/hour", "warn_only": True},
]


class Pair(Box):
    """A second ingress process on the same queue."""

    def __init__(self):
        super().__init__(
            "rates",
            {
                "ingress": {
                    "trusted_networks": ["127.0.0.0/8"],
                    "rates": RATES,
                    "limits": {"message_size": "64KiB"},
                    "restrictions": {"rcpt": [{"if": "recipient_table", "table": "closed"}]},
                },
                "tables": [
                    {
                        "name": "aliases",
                        "entries": [
                            "one@aliases.example one@dest.example",
                            "a@loop.example b@loop.example",
                            "b@loop.example a@loop.example",
                        ],
                    },
                    {"name": "closed", "entries": ["closed.example REJECT", "later.example DEFER"]},
                ],
                "rewrite": {"virtual_domains": ["aliases.example"], "virtual_aliases": ["aliases"]},
            },
        )
        self.second_port = free_port()
        self.second_config = os.path.join(self.dir, "second.yaml")
        self.processes["second"] = Daemon("second", "ingress", self.second_config, self.dir)

    def write_config(self, extra=None):
        config = super().write_config(extra)
        second = merge(
            config,
            {
                "admin": {"ingress": "unix:" + os.path.join(self.dir, "second.http")},
                "ingress": {"listeners": [{"name": "main", "address": f"127.0.0.1:{self.second_port}"}]},
            },
        )
        save_yaml(self.second_config, second)
        return config

    def admin(self, role="scheduler"):
        return Admin("unix:" + os.path.join(self.dir, "second.http")) if role == "second" else super().admin(role)

    def stop(self):
        p = self.processes["second"]
        assert p.popen is None or p.stop() == 0, p.log.tail()
        super().stop()

    def client(self, address, second=False):
        return Smtp(("127.0.0.1", self.second_port if second else self.listen_port), source=address)
