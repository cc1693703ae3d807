"""Lists as spreadsheets and services export them, from a seed, with the text that each reader must get."""

import csv
import io
import json
import random
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import date

LETTER = (
    "{{name}}|{{#if overdue}}late{{else}}fine{{/if}} {{overdue}}|{{#greaterThan points 1000}}gold{{else}}basic"
    '{{/greaterThan}} {{points}}|{{formatDate due "YYYY-MM-DD"}}|{{#if origin}}from {{origin}}{{/if}}|'
    '{{#equals paid "no"}}pay{{else}}thanks{{/equals}}|{{card}}'
)
NAMES = {
    "cp1252": ["Zoë", "Jürgen", "O’Neil", "Doe, Jane", 'Al "Junior"', "Ann; Bob", "No"],
    "cp1250": ["Michał", "Łukasz", "Jiří", "Nie"],
    "cp1251": ["Оля", "Ева", "Александр"],
    "shift_jis": ["表太郎", "ソニア"],
}
# The name of a column, and its cells for those who may get mail and for the others.
CONSENT = [
    ("Status", ["subscribed", "Active"], ["unsubscribed", "Opted out", "cleaned", "pending"]),
    ("status", ["enabled"], ["blocklisted", "disabled"]),
    ("state", ["active"], ["cancelled", "bounced", "complained"]),
    ("Subscription Status", ["SUBSCRIBED"], ["UNSUBSCRIBED", "NOT_SUBSCRIBED"]),
    ("Email Marketing Consent", ["SUBSCRIBED"], ["UNSUBSCRIBED", "NEVER_SUBSCRIBED"]),
    ("subscribed_to_emails", ["true"], ["false"]),
    ("Accepts Email Marketing", ["yes"], ["no"]),
    ("Newsletter", ["x"], [""]),
    ("Einwilligung", ["WAHR", "ja"], ["FALSCH", "nein"]),
    ("Opt-in", ["1"], ["0"]),
    ("Unsubscribed", ["FALSE", ""], ["TRUE"]),
    ("HasOptedOutOfEmail", ["0"], ["1"]),
    ("Do Not Email", ["N"], ["Y"]),
    ("EMAIL_BLACKLISTED", ["No"], ["Yes"]),
    ("unsubscribed_at", ["", "NULL"], ["2026-05-01 10:00:00"]),
    ("UNSUB_TIME", [""], ["2026-05-01"]),
    ("Unsubscribed (yes/no)", ["no"], ["yes"]),
    ("Newsletter (Y/N)", ["Y"], ["N"]),
    ("Exclude from marketing", ["no"], ["yes"]),
    ("email_disabled", ["false"], ["true"]),
    ("No newsletter", [""], ["x"]),
    ("Tags", ["vip", "", "new, vip"], ["vip, unsubscribed"]),
]
BYSTANDERS = [
    ("Accepts SMS Marketing", ["yes", "no"]),
    ("Order Status", ["paid", "pending", "cancelled"]),
    ("State", ["NE", "OK", "Ohio"]),
    ("Mailing Country", ["NO", "DE"]),
    ("Marketing emails opened", ["0", "1", "7"]),
    ("Email Type", ["html", "text"]),
    ("Unsubscribe URL", ["https://shop.example/u/1"]),
    ("OPTIN_TIME", ["", "2026-01-01 10:00:00"]),
    ("Contact by", ["email", "phone"]),
    ("Notes", ["", "first line\nsecond, line", "ask\nhelp@shop.example", '5" disk']),
]
ANSWERS = [("TRUE", "FALSE"), ("yes", "no"), ("Y", "N"), ("1", "0"), ("WAHR", "FALSCH"), ("Oui", "Non"), ("Yes", "")]
NUMBERS: list[Callable[[float], str]] = [
    lambda n: f"{n:.2f}",
    lambda n: f"${n:,.2f}",
    lambda n: f"{n:,.2f} EUR".translate(str.maketrans(",.", ".,")),
    lambda n: f"{n:,.2f}".translate(str.maketrans(",.", " ,")),
]
DATES = ["%Y-%m-%d", "%Y-%m-%d 09:30:00", "%d.%m.%Y", "%d/%m/%Y", "%m/%d/%Y 9:30 PM", "%d-%b-%Y", "%B %d, %Y"]
FLAWS = ["quotes", "encoding", "referrer", "status", "thousands", "order", "maybe"]


@dataclass
class Export:
    content: bytes = b""
    texts: dict[str, str] = field(default_factory=dict)  # of those who get mail
    settling: list[str] = field(default_factory=list)  # the options that its flaw needs; none: it is clean
    rows: int = 0
    invalid: int = 0


class Writer:
    def __init__(self, seed: int, prefix: str) -> None:
        self.r = r = random.Random(seed)
        self.prefix, self.made = prefix, Export()
        self.flaw = FLAWS[seed // 2 % len(FLAWS)] if seed % 2 else None
        self.page, self.consent = r.choice(list(NAMES)), r.sample(CONSENT, r.choice([0, 1, 1]))
        self.overdue, self.paid = r.choice([*ANSWERS, ("12.50", "0.00"), ("7,10", "0,00")]), r.choice(ANSWERS[:-1])
        self.number, self.date = r.choice(NUMBERS), r.choice(DATES)
        self.address = r.choice(["Email", "E-Mail Address", "email_address", "Customer Email", "Work Email", "Login"])
        self.bystanders = r.sample(BYSTANDERS, 3)
        if self.flaw == "referrer":
            self.address = "Work Email"
        if self.flaw == "referrer" or (self.address not in ("Work Email", "Login") and r.random() < 0.5):
            self.bystanders.append(("Referred by", [f"{prefix}.friend@dest.example"]))
        if self.flaw == "status":
            self.consent = [("Status", ["A"], ["U"])]
        if self.flaw == "thousands":
            self.number = lambda n: f"{n:,.0f}".replace(",", ".")
        if self.flaw == "order":
            self.date = "%m/%d/%Y"

    def reader(self, i: int) -> dict[str, str]:
        """The first reader stays, and has the cells that show how the columns are written."""
        r, address = self.r, f"{self.prefix}.{i}@dest.example"
        late, paid, stays = i == 0 or r.random() < 0.5, r.random() < 0.5, i == 0 or r.random() < 0.7
        points = r.choice([0, 950, 1000, 1001, 12500]) if i else 12500
        due = date(2027, r.randint(1, 12), 28 if i == 0 and self.flaw != "order" else r.randint(1, 12))
        row = {
            self.address: address,
            "Name": NAMES[self.page][0] if i == 0 else r.choice(NAMES[self.page]),
            "Overdue": self.overdue[not late],
            "Paid": self.paid[not (paid or i == 0)],
            "Points": self.number(points),
            "Origin": r.choice(["NO", "SE", ""]) if i else "DE",
            "Card": r.choice(["00123", "12345678901234567890", "1E5", "#N/A", "#1001"]),
            **{name: r.choice(yes if stays else no) for name, yes, no in self.consent},
            **{name: r.choice(cells) for name, cells in self.bystanders},
        }
        if i == 0 and self.flaw == "order":
            due = date(2027, 3, 1)
        if i == 1 and self.flaw == "maybe":
            row["Overdue"], late = "partly", True
        row["Due"] = due.strftime(self.date)
        if stays or not self.consent:
            self.made.texts[address] = (
                f"{row['Name']}|{'late' if late else 'fine'} {row['Overdue']}|"
                f"{'gold' if points > 1000 else 'basic'} {row['Points']}|{due}|"
                f"{row['Origin'] and 'from ' + row['Origin']}|{'thanks' if paid or i == 0 else 'pay'}|{row['Card']}"
            )
        return row

    def rows(self) -> list[dict[str, str]]:
        rows = [self.reader(i) for i in range(self.r.randint(6, 12))]
        for name, _, no in self.consent:
            self.made.texts.pop(rows[2][self.address], None)
            rows.append({**rows[2], self.address: rows[2][self.address].upper(), name: self.r.choice(no)})
        rows.append({**rows[0], self.address: self.r.choice(["", "dan at dest.example"])})
        self.made.rows, self.made.invalid = len(rows), 1
        return rows

    def as_csv(self, rows: list[dict[str, str]]) -> str:
        r, out = self.r, io.StringIO()
        columns, end, separator = r.sample(list(rows[0]), len(rows[0])), r.choice(["\n", "\r\n"]), r.choice(",;\t")
        quoting = r.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL])
        out.write(r.choice(["", "", f"sep={separator}{end}", f"Readers in March{end}{end}", f"# saved in May{end}"]))
        writer = csv.writer(out, delimiter=separator, lineterminator=end, quoting=quoting)
        if self.flaw == "quotes":
            columns = [c for c in columns if c != "Notes"]
        writer.writerow(columns)
        writer.writerows([row[c] for c in columns] for row in rows)
        if self.flaw == "quotes":
            return out.getvalue() + self.stray_rows(columns, separator, end)
        return out.getvalue() + r.choice(["", end, separator * (len(columns) - 1) + end])

    def stray_rows(self, columns: list[str], separator: str, end: str) -> str:
        """With --multiline no, neither gets mail: one has an open quote, and the other a date that is none."""
        lines = []
        for i, name in enumerate(['"Bobby', 'Al"']):
            cells = {self.address: f"{self.prefix}.stray{i}@dest.example", "Name": name, "Due": "soon"}
            cells.update({column: yes[0] for column, yes, _ in self.consent})
            lines.append(separator.join(cells.get(c, "") for c in columns) + end)
        self.made.rows += 2
        self.made.invalid += 2
        return "".join(lines)

    def export(self) -> Export:
        r, rows = self.r, self.rows()
        form = "csv" if self.flaw in ("quotes", "encoding") else r.choice(["csv", "csv", "csv", "json", "lines"])
        if form == "csv":
            text = self.as_csv(rows)
        elif form == "json":
            text = json.dumps(r.choice([rows, {"members": rows}]) if self.address != "Login" else rows, indent=1)
        else:
            text = "".join(json.dumps(row, ensure_ascii=False) + "\n" for row in rows)
        encoding = self.page if self.flaw == "encoding" else r.choice(["utf-8", "utf-8-sig", "utf-16"])
        self.made.content = text.encode(encoding)
        self.made.settling = {
            None: [],
            "quotes": ["--multiline", "no"],
            "encoding": ["--encoding", self.page],
            "referrer": ["--address-column", "Work Email"],
            "status": ["--send-if", "Status=A"],
            "thousands": ["--read-as", "Points=1.234,5"],
            "order": ["--read-as", "Due=MM/DD/YYYY"],
            "maybe": ["--read-as", "Overdue=yes/no"],
        }[self.flaw]
        return self.made


def export(seed: int, prefix: str) -> Export:
    """An odd seed gives a list with one thing that is ambiguous. Each address begins with the prefix."""
    return Writer(seed, prefix).export()
