"""The chart of RESULTS.md. It paints its own background, so it can be read whichever theme the page around it has."""
from html import escape

WIDTH, LABELS, RIGHT, TOP, ROW, BAR = 820, 350, 60, 52, 30, 18
STYLE = """
text { font: 14px sans-serif; fill: #1f2328 } .title { font-weight: bold } .ground { fill: #ffffff }
.bar { fill: #8c959f } .first { fill: #0969da } .grid { stroke: #d8dee4 } .one { stroke: #1f2328; stroke-dasharray: 4 3 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 } .ground { fill: #0d1117 }
  .bar { fill: #6e7681 } .first { fill: #4493f8 } .grid { stroke: #30363d } .one { stroke: #e6edf3 }
}
"""  # noqa: E501


def bars(title, rows):
    """rows: (label, ratio to Postfix, whether it stands out)."""
    most = max(1, *(ratio for _, ratio, _ in rows))
    bottom = TOP + ROW * len(rows)

    def x(ratio):
        return round(LABELS + ratio / most * (WIDTH - LABELS - RIGHT), 1)

    def rule(kind, ratio):
        return f'<line class="{kind}" x1="{x(ratio)}" x2="{x(ratio)}" y1="{TOP - 4}" y2="{bottom + 4}"/>'

    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{bottom + 36}" viewBox="0 0 {WIDTH} '
        f'{bottom + 36}">',
        f"<title>{escape(title)}</title><style>{STYLE}</style>",
        '<rect class="ground" width="100%" height="100%" rx="6"/>',
        f'<text class="title" x="16" y="28">{escape(title)}</text>',
        rule("grid", 0),
    ]
    for i, (label, ratio, first) in enumerate(rows):
        y = TOP + ROW * i + (ROW - BAR) // 2
        parts += [
            f'<text x="{LABELS - 10}" y="{y + 14}" text-anchor="end">{escape(label)}</text>',
            f'<rect class="{"first" if first else "bar"}" x="{LABELS}" y="{y}" width="{x(ratio) - LABELS:.1f}" '
            f'height="{BAR}"/>',
            f'<text x="{x(ratio) + 6:.1f}" y="{y + 14}">{ratio:.1f}×</text>',
        ]
    parts += [rule("one", 1), f'<text x="{x(1)}" y="{bottom + 22}" text-anchor="middle">Postfix</text>', "</svg>", ""]
    return "\n".join(parts)
