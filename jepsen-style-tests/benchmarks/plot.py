"""Draws each row's ratios to etcd on a logarithmic scale, as SVG."""

import html
import math
from collections.abc import Iterable, Sequence

from benchmarks.judge import Verdict
from benchmarks.rows import Row
from benchmarks.tables import COLUMNS, CPU, RATE, format_ratio, group_of

WIDTH, LEFT, RIGHT, TOP, LINE = 720, 220, 605, 52, 17
RATE_COLUMN, CPU_COLUMN = 665, 712
# The background is transparent. Each colour has a contrast of about 4:1 against both white and near black.
TEXT, RATE_COLOUR, CPU_COLOUR = "#747d88", "#2b7de9", "#c9620a"


def _text(x: float, y: float, text: str, anchor: str = "start", attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y + 4:.0f}" text-anchor="{anchor}"{attributes}>{html.escape(text, quote=False)}</text>'


def _rate_mark(x: float, y: float) -> str:
    return f'<circle cx="{x:.1f}" cy="{y:.0f}" r="4" fill="{RATE_COLOUR}"/>'


def _cpu_mark(x: float, y: float) -> str:
    return f'<path d="M{x:.1f} {y - 6:.0f}l6 6-6 6-6-6z" fill="none" stroke="{CPU_COLOUR}" stroke-width="1.5"/>'


def ticks_for(ratios: Sequence[float]) -> list[float]:
    """Returns ascending ticks that enclose 1 and all ratios: 1, 2 and 5 times the powers of ten, or fewer on a long scale."""
    low, high = min(*ratios, 1) / 1.05, max(*ratios, 1) * 1.05
    steps = (1, 2, 5) if high / low < 500 else (1,)
    ticks = [step * 10.0**power for power in range(math.floor(math.log10(low)), math.ceil(math.log10(high)) + 1) for step in steps]
    return [tick for tick in ticks if max(t for t in ticks if t <= low) <= tick <= min(t for t in ticks if t >= high)]


def ratio_plot(rows: Sequence[Row], verdicts: Iterable[Verdict]) -> str:
    """Returns the plot of the rows that have a rate or a median latency. Raises ValueError if none has a ratio.

    With one call in flight, the ratio of the latencies stands for that of the rates."""
    ratios = {
        (each.row, RATE if each.figure.key == "p50_us" else each.figure.key): each.ratio
        for each in verdicts
        if each.ratio and each.figure.key in (RATE, CPU, "p50_us")
    }
    if not ratios:
        raise ValueError("no row has a rate of both servers")
    ticks = ticks_for(list(ratios.values()))

    def x_of(ratio: float) -> float:
        return LEFT + (RIGHT - LEFT) * math.log(ratio / ticks[0]) / math.log(ticks[-1] / ticks[0])

    marks, y = [], TOP
    for group in COLUMNS:
        names = [row.name for row in rows if group_of(row) == group and (row.name, RATE) in ratios]
        if names:
            marks.append(_text(4, y := y + 6, group, attributes=' font-weight="bold"'))
            y += LINE
        for name in names:
            marks += [_text(14, y, name), f'<path d="M{LEFT} {y}H{RIGHT}" stroke="{TEXT}" opacity=".15"/>']
            for key, mark, column, colour in ((CPU, _cpu_mark, CPU_COLUMN, CPU_COLOUR), (RATE, _rate_mark, RATE_COLUMN, RATE_COLOUR)):
                if ratio := ratios.get((name, key)):
                    marks += [mark(x_of(ratio), y), _text(column, y, format_ratio(ratio), "end", f' fill="{colour}"')]
            y += LINE
    axes = [
        _rate_mark(LEFT, 12),
        _text(LEFT + 10, 12, "Conclave's rate / etcd's"),
        _cpu_mark(LEFT + 180, 12),
        _text(LEFT + 192, 12, "etcd's CPU time per call / Conclave's"),
        _text(RATE_COLUMN, TOP - 14, "Rate", "end"),
        _text(CPU_COLUMN, TOP - 14, "CPU", "end"),
    ]
    for tick in ticks:
        style = 'stroke-width="1.5"' if tick == 1 else 'opacity=".25"'
        axes.append(f'<path d="M{x_of(tick):.1f} {TOP - 4}V{y - 6}" stroke="{TEXT}" {style}/>')
        axes += [_text(x_of(tick), at, f"{tick:,g}x", "middle") for at in (TOP - 14, y + 4)]
    return "\n".join(
        [
            f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{y + 16}" viewBox="0 0 {WIDTH} {y + 16}" '
            f'role="img" font-family="sans-serif" font-size="12" fill="{TEXT}">',
            "<title>Conclave's rate and CPU time compared with etcd's. Right of 1x is better.</title>",
            *axes,
            *marks,
            "</svg>\n",
        ]
    )
