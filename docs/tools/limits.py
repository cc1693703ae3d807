#!/usr/bin/python3
"""limits.py: writes limits.md to standard output: what is bounded, read from the table of settings and from the constants in the source."""
import os
import re

ROOT = os.path.normpath(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", ".."))
UNITS = {"KIB": 1 << 10, "MIB": 1 << 20, "GIB": 1 << 30}

HEAD = """# Size and count limits

These limits keep clients and remote servers from exhausting memory, disk or time. Ordinary mail does not reach them. Postrider answers
at once when a limit is exceeded, and keeps what it accepted before.

Where a setting is named, the first value is its default and the value in parentheses is its maximum. The other limits are fixed.
For sending limits, see [connection and rate limits](../send/sites.md).
"""

# what, its value (a setting; or file and name of a constant, * for octets), the answer past it, why it is high enough
TABLES = [
    ("Mail by SMTP", [
        ("Size of a message", "ingress.limits.message_size", "552 5.3.4, at MAIL if SIZE is given", "as at Gmail and Microsoft"),
        ("Recipients of a message", "ingress.limits.recipients", "452 4.5.3: clients send the others in a second message", "RFC 5321 asks for 100"),
        ("Total size of recipient addresses (each byte counts three times)", ("ingress/core/transaction.c", "RCPT_BYTES_MAX*"), "452 4.5.3, as above", "enough for 1,000 addresses of 150 bytes"),
        ("Recipients of a message with return paths or unsubscribe links", ("common/conf/feedback.h", "PR_FEEDBACK_RCPTS_MAX"),
         "the message is sent without them, and the log says `feedback_left_out`", "each needs its own transaction"),
        ("A header field", "ingress.limits.header_field", "552 5.3.4", "enough for 1,000 addresses in To"),
        ("Received fields", "ingress.limits.hops", "554 5.4.6, a mail loop", "a long path has about ten"),
        ("A command line", "ingress.limits.command_line", "500 5.5.2; 421 4.7.0 if the line never ends", "RFC 5321 asks for 512 octets"),
        ("An AUTH line", ("ingress/core/input.c", "AUTH_LINE_MAX*"), "500 5.5.6; 421 4.7.0 if the line never ends", "as in RFC 4954"),
        ("A local part", ("common/mail/address.h", "MAIL_LOCAL_MAX"), "553 5.1.3 or 5.1.7", "RFC 5321 asks for 64; VERP and SRS need more"),
        ("A domain", ("common/mail/address.h", "MAIL_DOMAIN_MAX"), "553 5.1.3 or 5.1.7", "the limit of DNS"),
        ("Messages in one connection", "ingress.limits.messages_per_connection", "421 4.7.0", "0: no limit"),
        ("Connections of a listener", "ingress.listeners[].max_connections", "421 4.7.0, the client retries", ""),
        ("Memory for incoming content", "ingress.limits.memory", "452 4.3.1, the client retries", "content above 256 KiB is streamed to the queue"),
    ]),
    ("Mail by HTTP", [
        ("Attachments", ("ingress/inject/inject_request.c", "ATTACHMENTS_MAX"), "422", ""),
        ("Fields in `headers`", ("ingress/inject/inject_headers.c", "EXTRAS_MAX"), "422", ""),
        ("A subject; a value in `headers`", ("ingress/inject/inject_members.h", "INJECT_LINE_TEXT_MAX*"), "422", ""),
        ("Number of tags; bytes in a tag", [("common/mail/sender_data.h", "MAIL_TAGS_MAX"), ("common/mail/sender_data.h", "MAIL_TAG_MAX")], "422; by SMTP 550 5.6.0", ""),
        ("`metadata` as compact JSON", ("common/mail/sender_data.h", "MAIL_METADATA_MAX*"), "422; by SMTP 550 5.6.0", "each event repeats it"),
        ("Nesting of `metadata`", ("common/mail/sender_data.h", "MAIL_METADATA_DEPTH"), "422; by SMTP 550 5.6.0", ""),
        ("Recipients of a stream", ("ingress/shell/http/inject_stream.c", "STREAM_RECIPIENTS_MAX"), "413 with `next_line`", "send the rest in another request"),
        ("The line of a recipient in a stream", ("ingress/inject/inject_lines.h", "INJECT_LINE_MAX*"), "an error for that line", ""),
        ("Streams of one token at a time", ("ingress/shell/http/inject.c", "STREAMS_PER_TOKEN"), "429", ""),
        ("Fields of a Mailgun form", ("common/mail/mime/form.h", "MAIL_FORM_FIELDS_MAX"), "400", ""),
        ("The header of one part of that form", ("common/mail/mime/form.h", "MAIL_FORM_HEADER_MAX*"), "400", ""),
        ("JSON values of a SendGrid request, or in `recipient-variables`", ("ingress/dialects/dialect.c", "VALUES_MAX"), "400", ""),
        ("Different keys that a dialect's request replaces; bytes in one", [("ingress/dialects/literals.h", "ING_LITERALS_MAX"), ("ingress/dialects/literals.h", "ING_LITERAL_MAX")], "400", ""),
        ("`Idempotency-Key`", ("ingress/shell/http/inject_delivery.c", "KEY_MAX*"), "400", ""),
        ("Token file", ("common/auth/tokens.h", "PR_TOKENS_FILE_MAX*"), "the last good file stays in use", "enough for 100,000 tokens"),
    ]),
    ("Users and tables", [
        ("Users file", ("common/auth/users.h", "PR_USERS_FILE_MAX*"), "the last good file stays in use", "enough for 250,000 users with SCRAM keys"),
        ("A line of that file", ("common/auth/users.h", "PR_USERS_LINE_MAX*"), "the line is skipped, with a warning", "enough for a hash, SCRAM keys and Dovecot's fields"),
        ("A login", ("common/auth/users.h", "PR_LOGIN_MAX"), "the line is skipped, with a warning", "enough for an address"),
        ("A password", ("common/auth/password.h", "PR_PASSWORD_MAX"), "501 5.5.2", "the limit of crypt(3)"),
        ("Table file", ("common/table/text.h", "TABLE_FILE_MAX*"), "the last good file stays in use", "for larger tables use CDB, LMDB or SQLite"),
        ("A line of a table", ("common/table/text.h", "TABLE_LINE_MAX*"), "the line is skipped, with a warning", "enough for a list of 30,000 members"),
        ("A lookup key", ("common/table/table.h", "PR_TABLE_KEY_MAX*"), "it is not found", "an address has at most 511 bytes"),
        ("Recipients after expanding one alias", "rewrite.expansion_max", "451 4.3.5, and the address is logged", ""),
        ("Nesting depth of aliases", "rewrite.depth_max", "451 4.3.5, and the address is logged", ""),
    ]),
    ("Delivery", [
        ("MX hosts of a domain; IP addresses tried in one attempt", [("deliverer/core/route.h", "DLV_HOSTS_MAX"), ("deliverer/core/route.h", "DLV_TARGETS_MAX")], "the most preferred are tried", "as in Postfix"),
        ("Header of a message that is signed", ("common/mailauth/dkim/field.h", "DKIM_HEADER_MAX*"), "bounced, or sent unsigned with `dkim.on_error: send_unsigned`", ""),
        ("Fields in it", ("common/mailauth/dkim/field.h", "DKIM_FIELDS_MAX"), "the same", ""),
        ("Text of a remote server's reply", ("common/mail/reply.h", "MAIL_REPLY_TEXT_MAX*"), "the rest is dropped", "RFC 5321 allows 512 octets per line"),
        ("A remote server's whole reply", ("common/mail/reply.h", "MAIL_REPLY_MAX*"), "the connection is closed and the mail is deferred", ""),
    ]),
    ("Queue and bounces", [
        ("Shards", "queue.shards", "refused by `config check`", "two for each node are enough"),
        ("A bounce (DSN)", ("common/mail/dsn/dsn.h", "MAIL_DSN_MAX*"), "replies are shortened, and further recipients are only counted", ""),
        ("Original message included in a bounce", ("common/mail/dsn/dsn.h", "MAIL_DSN_CONTENT_MAX*"), "only its header is included", "as in Postfix"),
        ("Body of a request to the admin API", ("common/http/server.c", "BODY_MAX*"), "413", ""),
    ]),
    ("Tenants and their objects", [
        ("Templates of a tenant", ("scheduler/api/customers/request.h", "TENANT_TEMPLATES_MAX"), "409 `too_many`", ""),
        ("Sending domains; credentials of a tenant", [("scheduler/api/customers/request.h", "TENANT_DOMAINS_MAX"),
                                                      ("scheduler/api/customers/request.h", "TENANT_CREDENTIALS_MAX")], "409 `too_many`", ""),
        ("Domains, credentials or webhooks in one request", ("scheduler/api/customers/request.h", "REQUEST_LIST_MAX"), "400",
         "`postrider apply` splits longer lists"),
        ("Operators' requests that wait for a new DKIM key", ("scheduler/domains/key_maker.h", "KEY_MAKER_WAITING_MAX"), "503 `keys_busy`", "on each scheduler"),
        ("The name of a tenant; a label", ("scheduler/api/customers/names.c", "WORD_MAX"), "400", ""),
        ("The file of `postrider apply`", ("common/conf/parse/yaml_tree.h", "CONF_FILE_MAX*"), "refused", "use several files, each with its set"),
    ]),
    ("The configuration", [
        ("Files of a configuration", ("common/conf/files.h", "PR_CONF_FILES_MAX"), "refused; the last good one stays in use", ""),
        ("All files together", ("common/conf/files.h", "PR_CONF_TEXT_MAX*"), "refused; the last good one stays in use", ""),
        ("One file", ("common/conf/parse/yaml_tree.h", "CONF_FILE_MAX*"), "refused; the last good one stays in use", ""),
        ("Values in it", ("common/conf/parse/yaml_tree.h", "CONF_NODES_MAX"), "refused", "tables may have files of their own"),
        ("A value from `${file:...}`", ("common/conf/parse/yaml_tree.h", "CONF_VALUE_FILE_MAX*"), "refused", "keys and certificates are named, not included"),
    ]),
]


def read(path: str) -> str:
    with open(os.path.join(ROOT, path), encoding="utf-8") as f:
        return f.read()


def evaluate(text: str) -> int:
    """A constant expression of C: numbers, shifts, products, KIB(n) and the like."""
    text = re.sub(r"\b(KIB|MIB|GIB)\((\d+)\)", lambda m: str(int(m[2]) * UNITS[m[1]]), text)
    text = re.sub(r"(\d)[uUlL]+\b", r"\1", text).strip()
    if not re.fullmatch(r"[\d\s<*+()-]+", text):
        raise ValueError(text)
    return int(eval(text, {"__builtins__": {}}))  # noqa: S307  digits and operators alone


def number(n: int, octets: bool) -> str:
    if octets:
        for unit, size in (("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)):
            if n >= size and n % size == 0:
                return f"{n // size} {unit}"
        return f"{n:,} bytes"
    return f"{n:,}"


def constant(path: str, name: str) -> str:
    octets = name.endswith("*")
    found = re.search(rf"\b{name.rstrip('*')} = ([^,/}}]+)", read(path))
    if found is None:
        raise ValueError(f"{path} has no {name}")
    return number(evaluate(found[1]), octets)


def items() -> dict[str, dict[str, str]]:
    """Path of a setting -> what its line in the table says."""
    out = {}
    for name in sorted(os.listdir(os.path.join(ROOT, "common/conf/schema"))):
        if not name.endswith(".inc"):
            continue
        for item in re.split(r"(?=\{\.path = )", re.sub(r'"\s*\n\s*"', "", read(f"common/conf/schema/{name}"))):
            path = re.match(r'\{\.path = "([^"]+)"', item)
            if path:
                out[path[1]] = {k: v for k, v in re.findall(r'\.(def|max|type|flags) = ("[^"]*"|[\w()*. ]+)', item)}
    return out


def setting(known: dict[str, dict[str, str]], path: str) -> str:
    item = known[path]
    default = item["def"].strip('"')
    if default.isdigit():
        default = f"{int(default):,}"
    most = number(evaluate(item["max"]), "SIZE" in item["type"])
    return f"{re.sub(r'(?<=[0-9])(?=[A-Z])', ' ', default)} ({most}): [`{path}`](../configuration.md)"


def entries(known: dict[str, dict[str, str]]) -> list[str]:
    found = [(int(evaluate(i["max"])), path) for path, i in known.items() if i.get("type", "").strip() == "CONF_ENTRIES" and "max" in i]
    groups: dict[int, list[str]] = {}
    for most, path in found:
        groups.setdefault(most, []).append(f"`{path}`")
    return ["", "| lists | refused above |", "|---|---|", *(f"| {', '.join(sorted(groups[n]))} | {n:,} entries |" for n in sorted(groups))]


def main() -> None:
    known = items()
    print(HEAD)
    for title, rows in TABLES:
        print(f"## {title}\n\n| what | limit | when exceeded | note |\n|---|---|---|---|")
        for what, source, answer, why in rows:
            if isinstance(source, str):
                value = setting(known, source)
            else:
                value = "; ".join(constant(*s) for s in (source if isinstance(source, list) else [source]))
            print(f"| {what} | {value} | {answer} | {why} |")
        if title == "The configuration":
            print("\n".join(entries(known)))
        print()


if __name__ == "__main__":
    main()
