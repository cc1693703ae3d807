"""Messages that need conversion for a host without 8BITMIME or SMTPUTF8."""

import email
import email.policy

TEXT = "Grüße aus Köln, {}\r\n.\r\nFrom here on \r\n"


def read(content):
    """The parts of the message that a person sees."""
    m = email.message_from_bytes(content, policy=email.policy.default)
    parts = [
        (
            p.get_content_type(),
            p.get_filename(),
            p.get_content() if p.get_content_maintype() == "text" else p.get_payload(decode=True),
        )
        for p in m.walk()
        if not p.is_multipart()
    ]
    return str(m["Subject"]), str(m["From"]), str(m["To"]), parts


def parts_of(boundary, *parts):
    return "".join(f"--{boundary}\r\n{p}\r\n" for p in parts) + f"--{boundary}--\r\n"


UTF8 = "Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit\r\n\r\n"
HEAD = (
    'From: "Jörg, der" <s@src.example>\r\nTo: Bär <r@x.example>\r\nSubject: Re: Grüße an alle\r\nMIME-Version: 1.0\r\n'
)
INNER = 'Content-Type: multipart/alternative; boundary="a b"\r\n\r\n' + parts_of(
    "a b", UTF8 + "Schön", "Content-Type: text/html; charset=utf-8\r\n\r\n<p>" + "Schön " * 900 + "</p>"
)
MESSAGES = {
    "text": HEAD + UTF8 + TEXT.format("1"),
    "japanese": HEAD + UTF8 + "日本語の文章です。" * 900 + "\r\n",
    "flowed": HEAD + UTF8.replace("utf-8", "utf-8; format=flowed") + "Schön \r\nweiter\r\n-- \r\nich\r\n",
    "nested": HEAD
    + 'Content-Type: multipart/mixed; boundary="=_x"\r\nContent-Transfer-Encoding: 8bit\r\n\r\nfür früher\r\n'
    + parts_of(
        "=_x",
        INNER,
        "Content-Type: message/rfc822\r\n\r\n" + HEAD + UTF8 + TEXT.format("2"),
        'Content-Type: text/csv; charset=utf-8; name="Übersicht.csv"\r\n'
        'Content-Disposition: attachment; filename="Übersicht.csv"\r\n\r\nä;ö\r\n',
    ),
    "no end": HEAD + "Content-Type: multipart/mixed; boundary=b\r\n\r\n--b\r\n" + UTF8 + TEXT.format("3"),
    "large": HEAD
    + 'Content-Type: multipart/mixed; boundary="=_x"\r\n\r\n'
    + parts_of("=_x", UTF8 + TEXT.format("4") * 20000, "Content-Type: text/plain\r\n\r\nplain = \r\n"),
}
