"""Tenants, sending domains, credentials and webhooks through the admin API."""
import json
from urllib.parse import urlencode

import dnslib

from .admin import ApiError
from .wait import wait_until


def publish(dns, records):
    """Puts the records of a domain into a Dns, in the place of those that it has of the same name and type."""
    for r in records:
        dns.remove(r["name"], r["type"])
        if r["type"] == "TXT":
            strings = [r["value"][i : i + 255] for i in range(0, len(r["value"]), 255)]
            dns.add(r["name"], "TXT", dnslib.RR(r["name"] + ".", dnslib.QTYPE.TXT, ttl=60, rdata=dnslib.TXT(strings)))
        else:
            dns.zone(f"{r['name']} {r['type']} {r['value']}")


class Customers:
    """admin: an Admin, or a box or cluster, whose first running scheduler is then asked."""

    def __init__(self, admin):
        self._admin = admin if hasattr(admin, "request") else None
        self._box = admin

    def call(self, method, path, body=None, headers=None, **query):
        """One request to /api/v1/PATH. Returns the status, and the JSON or None."""
        admin = self._admin or self._box.admin("scheduler")
        admin.timeout = max(admin.timeout, 90)  # keys are generated at low priority
        target = f"/api/v1/{path}" + ("?" + urlencode(query) if query else "")
        text = body if body is None or isinstance(body, (str, bytes)) else json.dumps(body)
        status, answer, _ = admin.request(method, target, text, {"Content-Type": "application/json", **(headers or {})})
        return status, json.loads(answer) if answer else None

    def do(self, method, path, body=None, **query):
        """Repeats the request while the answer is 503, as after a start. Raises ApiError unless it then is 2xx."""
        def answered():
            status, answer = self.call(method, path, body, **query)
            assert status != 503, answer
            return status, answer
        status, answer = wait_until(answered, 30, f"{method} {path}", poll=0.1)
        if status // 100 != 2:
            raise ApiError(status, json.dumps(answer).encode())
        return answer

    def add_tenant(self, name, domains=(), credentials=({},), webhooks=(), **fields):
        """With one credential, unless told otherwise: its secret is answer["credentials"][0]["secret"]."""
        parts = {"domains": list(domains), "credentials": list(credentials), "webhooks": list(webhooks)}
        return self.do("POST", "tenants", {"name": name, **parts, **fields})

    def add_domain(self, tenant, name, **fields):
        return self.do("POST", "domains", {"tenant": tenant, "name": name, **fields})

    def verified_domain(self, tenant, name, dns=None):
        """Adds the domain unless it exists, publishes its records (by default in the box's DNS), and has it checked."""
        status, domain = self.call("GET", f"domains/{name}")
        publish(dns or self._box.dns, (domain if status == 200 else self.add_domain(tenant, name))["records"])
        domain = self.do("POST", f"domains/{name}/verify")
        assert domain["state"] == "verified", domain
        return domain

    def add_credential(self, tenant, label, **fields):
        return self.do("POST", "credentials", {"tenant": tenant, "label": label, **fields})

    def add_webhook(self, tenant, url, **fields):
        return self.do("POST", "webhooks", {"tenant": tenant, "url": url, **fields})

    def get(self, kinds, name):
        """kinds: tenants, domains, credentials or webhooks."""
        return self.do("GET", f"{kinds}/{name}")

    def change(self, kinds, name, **fields):
        return self.do("PATCH", f"{kinds}/{name}", fields)

    def delete(self, kinds, name, **query):
        self.do("DELETE", f"{kinds}/{name}", **query)

    def list(self, kinds, **query):
        """All pages."""
        found = []
        while True:
            page = self.do("GET", kinds, **query)
            found += page[kinds]
            if not page["next"]:
                return found
            query["cursor"] = page["next"]
