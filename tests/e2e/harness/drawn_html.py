"""HTML as mail programs and template editors write it, drawn from a seed."""

STARTS = ["https://shop.example", "http://shop.example:8080", "HTTPS://Shop.Example", "https://bücher.example"]
PATHS = ["", "/", "/a/b.html", "/grüße", "/a b", "/50%25", "/it's", "/a\r\n/b", "/@shop", "/href=x", "/a--", "/(x)~"]
QUERIES = [
    *("", "?", "?a=1&amp;b=2", "?a=1&b=2", "?utm_a=1&utm_b=2", "?a&#38;b&#x26;c", "?q=&quot;x&quot;", "?a=1&copy=2"),
    *("?a&reg_id=2", "?a=1&amp", "?x=&euro;", "?x=&#8364;", "?to=https://b.example/?href=1", "?a=1&amp;amp;b", "?q=ä&"),
]
OTHERS = ["mailto:a@shop.example", "tel:+123", "#top", "", "/relative", "cid:logo", "https://shop.example/Unsubscribe"]
NOISE = [
    "<p style='a:b' title=\"<a href='https://no.example'>\">Grüße &amp; 1 < 2</p>\r\n",
    "<!-- <a href='https://no.example'>old</a> -->",
    "<!--[if !mso]><!--><br><!--<![endif]-->",
    "<style>a[href='https://no.example'] { color: red } /* </body> */</style>",
    "<textarea><a href=https://no.example></textarea>",
    '<img src="https://no.example/a.png" data-href="https://no.example">',
    "<table><tr><td>.\r\nFrom here \t\r\n--b\r\n</td></tr></table>",
    "x" * 1200,
]


def link(rng):
    target = rng.choice(STARTS) + rng.choice(PATHS) + rng.choice(QUERIES) + rng.choice(["", "", "#part", "#a b"])
    target = rng.choice(OTHERS) if rng.random() < 0.1 else target
    quotes = [q for q in "\"'" if q not in target] + ([""] if target and not set(target) & set(" \r\n") else [])
    quote, blank = rng.choice(quotes), rng.choice(["", "", " ", "\r\n "])
    pad = blank if quote else ""
    fields = [f"{rng.choice(['href', 'HREF'])}{blank}={blank}{quote}{pad}{target}{pad}{quote}"]
    fields += rng.sample(["class=x", 'title="a > b"', "download", "data-href='https://no.example'"], rng.randrange(3))
    rng.shuffle(fields)
    return f"<{rng.choice('aA')} {' '.join(fields)}>go</a>"


def letter(rng):
    def part():
        if rng.random() < 0.1:
            return '<!--[if mso]><v:roundrect href="https://shop.example/vml">go</v:roundrect><![endif]-->'
        return link(rng) if rng.random() < 0.7 else rng.choice(NOISE)

    head = rng.choice(["", "<!DOCTYPE html>\r\n<html><head><title><a href=https://no.example></title></head><body>"])
    return head + "".join(part() for _ in range(30)) + rng.choice(["", "</BODY></html>", "</body >"]) + "\r\n"
