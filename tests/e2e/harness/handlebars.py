"""Draws Handlebars templates with values, and renders them with Debian's handlebars.js."""

import json
import subprocess

LIBRARY = "/usr/share/nodejs/handlebars"
SCALARS = [
    "Ann",
    "",
    "0",
    "<a href='x'>&\"=`",
    "Zoë 😀",
    "a \nb ",
    "{{a}}",
    0,
    7,
    -1,
    19.99,
    1e-5,
    2.0,
    True,
    False,
    None,
]
TEXTS = [
    "",
    "\n",
    "\n",
    "\n  ",
    "\r\n",
    " \t",
    "x",
    "<p>ü = 1</p>\n",
    "\n.\n",
    "\\{{a}} ",
    "\\\\",
    "{ } ",
    "wörd " * 70,
    "a line \n" * 30,
]
NAMES = [
    "a",
    "b",
    "[c.d e]",
    "this.a",
    "./b",
    "absent",
    "user.a",
    "user/b",
    "words",
    "words.[0]",
    "words.length",
    "a.length",
    "rows.1.a",
]
LOOP_NAMES = ["@index", "@key", "@first", "@last"]


def values(draw, depth=2):
    made = {name: draw.choice(SCALARS) for name in ("a", "b", "c.d e")}
    made["words"] = draw.choices(SCALARS[:-1], k=draw.randrange(3))
    made["map"] = {key: draw.choice(SCALARS[:-1]) for key in draw.sample("z<a", draw.randrange(3))}
    if depth:
        made.update(user=values(draw, depth - 1), rows=[values(draw, depth - 1) for _ in range(draw.randrange(3))])
    return made


def name(draw):
    path = draw.choice(NAMES + LOOP_NAMES)
    # After @root, handlebars.js ends a path at an empty string.
    origins = ["", "", "", "../", "../../"] + ["@root."] * (path != "a.length")
    return path if path.startswith(("@", "this", ".")) else draw.choice(origins) + path


def tag(draw, inside, strips=True):
    left, right = ("~" * (strips and draw.random() < 0.15) for _ in range(2))
    return "{{" + left + inside + right + "}}"


def block(draw, depth):
    """A chain has no ~, which handlebars.js applies to other branches too."""
    helper, chained = draw.choice(["if", "unless", "each", "with"]), draw.choice([0, 0, 1, 2])
    choices = {"each": ["rows", "@root.rows", "words", "map", "a"], "with": ["user", "rows.[0]", "absent", "this"]}
    argument = draw.choice(choices.get(helper, [name(draw), name(draw), "map", "rows", "0", '"x"', "false"]))
    parameters = {"each": ["", "", " as |user|", " as | user b |"], "with": ["", " as |user|"]}.get(helper, [""])
    text = tag(draw, f"#{helper} {argument}" + draw.choice(parameters))
    text += (
        template(draw, 0) + "{{this}}"
        if helper == "each" and argument in ("words", "map")
        else template(draw, depth - 1)
    )
    for branch in [f"else if {name(draw)}" for _ in range(chained)] + ["else"] * draw.randrange(2):
        text += tag(draw, branch, not chained) + template(draw, depth - 1)
    return text + tag(draw, "/" + helper, not chained)


def template(draw, depth=3):
    text = draw.choice(TEXTS)
    for _ in range(draw.randrange(4)):
        simple = [name(draw), f" {name(draw)} ", "{" + name(draw) + "}", draw.choice(["! note ", "!-- {{a}}\n --"])]
        text += block(draw, depth) if depth and draw.random() < 0.5 else tag(draw, draw.choice(simple))
        text += draw.choice(TEXTS)
    return text


def rendered(cases):
    """cases: each a template with several sets of values."""
    script = f"""const {{ compile }} = require('{LIBRARY}'), cases = JSON.parse(require('fs').readFileSync(0));
        const render = (template, all) => all.map(values => template(values));
        console.log(JSON.stringify(cases.map(([text, all]) => render(compile(text), all))));"""
    env = {"PATH": "/usr/bin", "NODE_PATH": "/usr/share/nodejs"}
    return json.loads(subprocess.check_output(["node", "-e", script], input=json.dumps(cases), text=True, env=env))
