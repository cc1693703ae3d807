#!/usr/bin/python3
"""dialects.py: writes dialects.md to standard output, from the table of options."""

import re
from pathlib import Path

TABLE = Path(__file__).resolve().parents[2] / "ingress/dialects/options.inc"
ROW = re.compile(r'^OPTION\((\w+), "([^"]+)", (\w+),\s+"([^"]*)"\)$', re.MULTILINE)
HEAD = """# Options of Mailgun and SendGrid

<!-- made by generate.sh -->

[Applications switch](../start/from-hosted.md) to these calls. An option that is refused, or not listed, gets a 400 that names it;
by SMTP, 550. A refused option passes if it is empty or switched off. `*` stands for any other ending.
See also the [limits](limits.md#mail-by-http).

The subject and header fields may be folded, and may have encoded words (RFC 2047). Postrider composes the message itself, so it ignores
the header fields `MIME-Version`, `Content-Type`, `Content-Transfer-Encoding` and `Content-Disposition`."""  # noqa: E501
CALLS = {
    "Mailgun": """`POST /v3/DOMAIN/messages` and `messages.mime` take a form, with Basic authentication.

- The form may be multipart or URL-encoded, with text in UTF-8 or ISO-8859-1. `to[]` and `to[0]` mean `to`, and likewise for all
  names but those of `v:`.
- Fields may also be in the query. If both have a field, the form's value counts; recipients and tags are added up, and either one
  can switch on test mode.

`GET /v3/DOMAIN/events` takes `begin`, `end`, `ascending=yes`, `limit`, `event` (with OR), `tags` (with AND), `recipient`,
`message-id` and `severity`. `DELETE /v3/DOMAIN/bounces/ADDRESS` lifts a suppression of that cause, and so do
`complaints` and `unsubscribes`.""",  # noqa: E501
    "SendGrid": """`POST /v3/mail/send` takes JSON, also with gzip, and a bearer token.

| calls below `/v3/` | work on |
|---|---|
| `asm/groups`, with their `suppressions` and `search`; `asm/suppressions` | the tenant's [lists](../events/lists.md), and who has left them |
| `asm/suppressions/global`, `suppression/unsubscribes` | who has left all mail |
| `suppression/bounces`, `suppression/spam_reports` | bounces and complaints, which you can list and delete |
| `suppression/blocks`, `suppression/invalid_emails` | nothing: blocks suppress nobody, and invalid addresses are bounces |""",  # noqa: E501
    "Other": "The control fields of Amazon SES, Mandrill, Mailjet, Postmark and SparkPost, and Mailgun's other fields.",
}


def main() -> None:
    rows = ROW.findall(TABLE.read_text(encoding="utf-8"))
    print(HEAD)
    for service, calls in CALLS.items():
        names: dict[tuple[str, str], list[str]] = {}
        for dialect, name, treatment, note in rows:
            if dialect == service.upper() and treatment != "GROUP":
                names.setdefault((treatment.lower(), note), []).append(f"`{name}`")
        print(f"\n## {service}\n\n{calls}\n\n| option or header field | is | note |\n|---|---|---|")
        for (treatment, note), group in names.items():
            print(f"| {', '.join(group)} | {treatment} | {note[:1].upper()}{note[1:]} |")


if __name__ == "__main__":
    main()
