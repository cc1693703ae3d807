"""postrider mailauth: is a message from whom it says? SPF by the test suite of RFC 7208; DKIM and ARC as python3-dkim sees them."""
import os
from concurrent.futures import ThreadPoolExecutor

import dkim
import pytest

from harness import spf_suite
from harness.dns import Rule
from harness.mailauth import DOMAIN, Keys, examine, seal

MESSAGE = b"From: a@nowhere.invalid\r\n\r\nhello\r\n"


def spf_differs(box, dns, name, test):
    """What is wrong with our answer to one test of the suite."""
    _, found = examine(box, MESSAGE, "--client", test["host"], "--helo", test["helo"], f"--from={test['mailfrom']}", dns=dns)
    spf, wanted = found["spf"], test["result"]
    text = test.get("explanation")
    if spf["result"] not in ([wanted] if isinstance(wanted, str) else wanted):
        return f"{name}: {spf} instead of {wanted}"
    if text is not None and spf["explanation"] != ("" if text == "DEFAULT" else text):
        return f"{name}: {spf['explanation']!r} instead of {text!r}"
    return None


@pytest.mark.skipif(not os.path.exists(spf_suite.PATH), reason="python3-spf is not installed")
def test_spf_suite(box):
    box.write_config()
    n, wrong = 0, []
    with ThreadPoolExecutor(4) as pool:
        for scenario in spf_suite.scenarios():
            dns = spf_suite.serve(scenario["zonedata"])
            tests = scenario["tests"].items()
            wrong += [w for w in pool.map(lambda t, d=dns: spf_differs(box, d, *t), tests) if w]
            n += len(tests)
            dns.close()
    assert n > 180 and not wrong, "\n".join(wrong)


# --- agreement with python3-dkim ---

HEAD = b"From: Joe <joe@odd.example>\r\nTo: x@y.example\r\nSubject: odd\r\nDate: Mon, 1 Jan 2024 00:00:00 +0000\r\n"
MESSAGES = {
    "plain": HEAD + b"\r\nhello\r\n",
    "no body": HEAD + b"\r\n",
    "only line ends": HEAD + b"\r\n\r\n\r\n\r\n",
    "no line end": HEAD + b"\r\nhello",
    "blanks": HEAD + b"\r\n  a \t b  \r\n\t\r\n \r\n\r\nc\t\r\n \r\n\r\n",
    "8 bit": HEAD + b"X-Name: J\xc3\xb6e \xff\r\n\r\n\xe4\xf6\xfc \x00 \x7f\r\n",
    "long": HEAD + b"\r\n" + b"x" * 5000 + b"\r\n" + b"y " * 40000 + b"\r\n",
    "folds": b"From:\r\n Joe\r\n\t <joe@odd.example>\r\nSubject: a\r\n  b\r\n\t\tc  \r\nTo:\r\n x@y.example\r\n\r\nhello\r\n",
    "twice": HEAD + b"X-Note: 1\r\nX-Note: 2\r\nX-Note:  3 \r\nX-Empty:\r\nX-Blank: \r\n\r\nhello\r\n",
    "letters": HEAD.replace(b"From:", b"FROM:").replace(b"Subject:", b"sUBJECT:") + b"\r\nhello\r\n",
    "dots": HEAD + b"\r\n.\r\n..\r\n.a\r\nFrom me\r\n>From you\r\n",
    "boundary": HEAD + b"\r\n" + b"z" * 2045 + b" \t\r\n \r\n" + b"w" * 2047 + b"\r\n\r\n",
}
CHANGES = {
    "none": lambda m: m,
    "line ends behind": lambda m: m + b"\r\n\r\n",
    "text behind": lambda m: m + b"advertisement\r\n",
    "blank behind": lambda m: m[:-2] + b" \r\n",
    "blanks between": lambda m: m.replace(b"a \t b", b"a   b").replace(b"hello", b"hel lo"),
    "letters": lambda m: m.replace(b"Subject:", b"SUBJECT:"),
    "fold": lambda m: m.replace(b"Joe <joe", b"Joe\r\n\t<joe"),
    "subject": lambda m: m.replace(b"Subject: odd", b"Subject: even"),
    "no subject": lambda m: m.replace(b"Subject: odd\r\n", b""),
    "another subject": lambda m: b"Subject: even\r\n" + m,
    "another from": lambda m: b"From: eve@evil.example\r\n" + m,
    "another comment": lambda m: m.replace(b"X-Note: 1", b"X-Note: 0\r\nX-Note: 1"),
    "other order": lambda m: m.replace(b"X-Note: 1\r\nX-Note: 2", b"X-Note: 2\r\nX-Note: 1"),
    "trace": lambda m: b"Received: from a by b; Mon, 1 Jan 2024 00:00:01 +0000\r\n" + m,
    "tag": lambda m: m.replace(b"; d=odd", b"; z=From:x; d=odd"),
}


def theirs(keys, message, i):
    try:
        return bool(dkim.DKIM(message).verify(idx=i, dnsfunc=keys.txt))
    except dkim.DKIMException:
        return False


def dkim_differs(box, keys, case):
    name, change = case
    message = CHANGES[change](keys.sign(MESSAGES[name]))
    _, found = examine(box, message)
    ours = [s["result"] for s in found["dkim"]]
    wanted = [theirs(keys, message, i) for i in range(5)]
    if found["dkim"][4]["reason"].startswith("l="):  # python3-dkim accepts text behind what l= covers
        assert change.endswith("behind") and wanted.pop() and ours.pop() == "policy"
    if [r == "pass" for r in ours] == wanted:
        return None
    return f"{name}, {change}: {found['dkim']} instead of {wanted}"


def test_dkim_agrees(box):
    box.write_config()
    keys = Keys(box)
    cases = [(name, "none") for name in MESSAGES] + [(name, change) for name in ("plain", "twice", "blanks") for change in CHANGES]
    with ThreadPoolExecutor(4) as pool:
        wrong = [w for w in pool.map(lambda c: dkim_differs(box, keys, c), cases) if w]
    assert not wrong, "\n".join(wrong)


def swap(message, old, new, count=1):
    assert old in message, old
    return message.replace(old, new, count)


ARC_CHANGES = {
    "none": lambda m: m,
    "subject": lambda m: swap(m, b"Subject: odd", b"Subject: even"),
    "body": lambda m: m + b"more\r\n",
    "line ends": lambda m: m + b"\r\n",
    "results": lambda m: swap(m, b"dmarc=pass", b"dmarc=fail"),
    "oldest results": lambda m: m[::-1].replace(b"ssap=cramd", b"liaf=cramd", 1)[::-1],
    "seal twice": lambda m: m[:m.index(b"ARC-Message")] + m,
    "no seal": lambda m: m[m.index(b"ARC-Message"):],
    "status": lambda m: swap(m, b"cv=", b"cv=x"),
    "instance": lambda m: swap(m, b"ARC-Seal: i=", b"ARC-Seal: i=7"),
    "too many": lambda m: swap(m, b"i=1;", b"i=51;", 9),
    "order": lambda m: m[m.index(b"ARC-Message"):m.index(b"ARC-Auth")] + m[:m.index(b"ARC-Message")] + m[m.index(b"ARC-Auth"):],
    "letters": lambda m: swap(m, b"ARC-Seal:", b"arc-SEAL:"),
    "key": lambda m: swap(m, b"s=s;", b"s=t;"),
}


def arc_differs(box, keys, case):
    name, n, change = case
    message = MESSAGES[name]
    for i in range(n):
        message = seal(keys, message, b"pass" if i else b"none")
    message = ARC_CHANGES[change](message)
    _, found = examine(box, message)
    wanted = (dkim.arc_verify(message, dnsfunc=keys.txt)[0] or b"fail").decode()
    return None if found["arc"]["result"] == wanted else f"{name}, {n} sets, {change}: {found['arc']} instead of {wanted}"


def test_arc_agrees(box):
    box.write_config()
    keys = Keys(box)
    cases = [("plain", n, change) for n in (1, 3) for change in ARC_CHANGES] + [(name, 2, "none") for name in MESSAGES]
    with ThreadPoolExecutor(4) as pool:
        wrong = [w for w in pool.map(lambda c: arc_differs(box, keys, c), cases) if w]
    assert not wrong, "\n".join(wrong)


# --- the command ---

def test_files(box):
    """However a message was saved, its signature is valid; and the exit code says what DMARC does."""
    box.write_config()
    keys = Keys(box)
    sent = MESSAGES["dots"]
    sent = dkim.sign(sent, b"s", DOMAIN.encode(), keys.pem) + sent
    text = sent.replace(b"\r\n", b"\n")
    begin = b"From joe@odd.example Mon Jan  1 00:00:00 2024\n"
    quoted = text.replace(b"\n>From", b"\n>>From").replace(b"\nFrom me", b"\n>From me")
    for saved in (sent, text, b"\xef\xbb\xbf" + text, begin + quoted, begin + quoted + b"\n" + begin + b"Subject: another\n\n"):
        code, found = examine(box, saved)
        assert code == 3 and found["dkim"][0]["result"] == "pass" and found["spf"] is None, saved[:100]
    box.dns.zone(f'_dmarc.{DOMAIN} TXT "v=DMARC1; p=reject"')
    assert examine(box, sent)[0] == 0 and examine(box, MESSAGES["dots"])[0] == 1
    box.dns.rules[f"_dmarc.{DOMAIN}"] = Rule("SERVFAIL")
    assert examine(box, sent)[0] == 5
    code, found = examine(box, b"Return-Path: <x@odd.example>\r\n" + sent, "--client", "192.0.2.1")
    assert found["spf"]["result"] == "none" and found["spf"]["domain"] == DOMAIN
    assert examine(box, sent, "--client", "localhost")[0] == 2
