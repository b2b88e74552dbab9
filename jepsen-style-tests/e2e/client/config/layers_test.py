"""Renders random documents with random layers. PyYAML, tomllib and python-dotenv must see only the layers' changes."""

import io
import pathlib
import random
import re
import tempfile
import tomllib

import dotenv
import yaml

from cluster import Binary, Cluster
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool


class RandomText:
    """Writes one document or layer. Few different keys make layers meet the document's keys often."""

    def __init__(self, rng, is_layer):
        self.rng = rng
        self.is_layer = is_layer
        self.comments = 0

    def chance(self, probability):
        return self.rng.random() < probability

    def some(self, choices, least=0):
        return self.rng.sample(choices, self.rng.randint(least, min(4, len(choices))))

    def comment(self):
        return "  # note" if self.chance(0.2) else ""

    def comment_line(self):
        """Returns nothing, or a line that must be in the rendered file."""
        self.comments += 1
        return self.rng.choice(["", "", "\n", f"# keep {self.comments}\n"])


class RandomYaml(RandomText):
    KEYS = ("a", "b", "z", "404", "no", "'k k'")
    # YAML 1.1 and 1.2 disagree about many of these.
    SCALARS = (
        "no",
        "On",
        "'no'",
        '"yes"',
        "0.00001",
        "1e3",
        "1.0e+3",
        "1_000",
        "0o14",
        "0x1F",
        "0b11",
        "12:30:45",
        "2026-01-02",
        "1.10",
        "true",
        "null",
        "~",
        "/users/**",
        "two words",
        "grün",
        "'it''s'",
        '"a\\tb #c"',
        "!!str 12",
        "!!float 1",
        "''",
        "-7",
    )

    def __init__(self, rng, is_layer):
        super().__init__(rng, is_layer)
        self.anchors = []
        self.maps = []  # the anchors that "<<" may use
        self.names = 0

    def anchored(self, text, is_map=False):
        if not self.chance(0.35):
            return text
        self.names += 1
        self.anchors.append(f"*n{self.names}")
        self.maps += self.anchors[-1:] * is_map
        return f" &n{self.names}{text}"

    def keys(self, least):
        keys = self.some(self.KEYS, least)
        if self.maps and self.chance(0.5):
            keys.insert(self.rng.randint(0, len(keys)), "<<")
        return keys

    def merged(self):
        maps = self.some(self.maps, 1)
        return f" {maps[0]}" if len(maps) == 1 else f" [{', '.join(maps)}]"

    def flow(self, depth):
        if self.anchors and self.chance(0.2):
            return " " + self.rng.choice(self.anchors)
        if depth == 0 or self.chance(0.5):
            return self.anchored(" " + ("null" if self.is_layer and self.chance(0.3) else self.rng.choice(self.SCALARS)))
        if self.chance(0.3):
            return self.anchored(" [" + ",".join(self.flow(depth - 1) for _ in range(self.rng.randint(0, 3))) + "]")
        entries = [f"{key}:{self.merged() if key == '<<' else self.flow(depth - 1)}" for key in self.keys(0)]
        return self.anchored(" {" + self.rng.choice([", ", ",\n            "]).join(entries) + "}", is_map=True)

    def block(self, depth, margin):
        """Returns the text after a colon or a dash."""
        inner = margin + " " * self.rng.choice([2, 2, 3])
        if depth > 0 and self.chance(0.5):
            return self.anchored(self.comment() + "\n" + self.entries(depth - 1, inner), is_map=True)
        if depth > 0 and self.chance(0.2):
            return self.anchored("\n" + "".join(f"{inner}-{self.block(depth - 1, inner)}" for _ in range(self.rng.randint(1, 2))))
        if self.chance(0.25):
            return self.anchored(
                self.rng.choice(
                    [f" {style}\n{inner}one\n{inner}two: #\n" for style in ("|", "|-", ">", "|+")]
                    + [f" one\n{inner}two\n", " a, [b]?\n", " http://h:1/?q\n", "\n" * (not self.is_layer) or " ~\n"]
                )
            )
        return self.flow(min(depth, 2)) + self.comment() + "\n"

    def entries(self, depth, margin):
        return "".join(
            f"{'' if margin else self.comment_line()}{margin}{key}:" + (self.merged() + "\n" if key == "<<" else self.block(depth, margin))
            for key in self.keys(1 if margin else 3)
        )

    def text(self):
        return self.rng.choice(["", "---\n"]) + self.entries(3, "")


class RandomToml(RandomText):
    KEYS = ("a", "b", "z", "404", '"k.k"')
    SCALARS = (
        "1_000",
        "0x1F",
        "1e-5",
        "1.0",
        "true",
        "2026-01-02",
        "2026-01-02 03:04:05Z",
        "07:32:00",
        '"2026-01-02"',
        "'C:\\x'",
        '"a # ]"',
        '"""\none\n[two]"""',
        '"grün"',
        "[\n  1, # one\n  2,\n]",
        "[]",
    )

    def key(self, key):
        return self.rng.choice([key, key, f"'{key}'", f'"\\u{ord(key[0]):04x}{key[1:]}"']) if key.isalnum() else key

    def value(self, depth):
        if depth == 0 or self.chance(0.6):
            return self.rng.choice(self.SCALARS)
        if self.chance(0.3):
            return f"[{self.value(depth - 1)}, {self.value(depth - 1)}]"
        return "{" + ", ".join(pair for key in self.some(self.KEYS) for pair in self.pairs(key, depth - 1)) + "}"

    def pairs(self, key, depth):
        if depth > 0 and self.chance(0.3):
            return [f"{self.key(key)}.{pair}" for inner in self.some(self.KEYS, 1) for pair in self.pairs(inner, depth - 1)]
        return [f"{self.key(key)} = {self.value(depth)}"]

    def table(self, path, depth, in_array=False):
        pairs, below = [], ""
        for key in self.some(self.KEYS, 0 if path else 3):
            if depth == 0 or self.chance(0.5):
                pairs += self.pairs(key, depth)
            elif self.chance(0.7):
                below += self.table([*path, key], depth - 1)
            else:
                below += "".join(self.table([*path, key], depth - 1, in_array=True) for _ in range(self.rng.randint(1, 2)))
        self.rng.shuffle(pairs)
        body = "".join(f"{self.comment_line()}{pair}{self.comment()}\n" for pair in pairs)
        name = " . ".join(map(self.key, path))
        if in_array or not path:
            return (f"[[{name}]]\n" if path else "") + body + below
        if below and not body and self.chance(0.7):
            return below
        own = f"[{name}]{self.comment()}\n{body}"
        return below + own if self.chance(0.2) else own + below

    def text(self):
        return self.table([], 3)


class RandomEnv(RandomText):
    VALUES = (
        "1",
        "false",
        "two words",
        "pa$$word",
        "'pa$$word'",
        '"pa$$word"',
        '"a\\$b"',
        '"a\\nb"',
        "'a\\nb'",
        '"one\ntwo"',
        "a#b",
        "''",
        '"a # b"',
        '"it\'s"',
        "grün",
        "${HOME}/x",
        "a=b",
        "",
    )

    def line(self):
        value = self.rng.choice(self.VALUES)
        return (
            self.comment_line()
            + self.rng.choice(["", "", "export "])
            + self.rng.choice("ABCDEZ")
            + self.rng.choice(["=", "=", " = "])
            + value
            + (self.comment() if value else "")
            + "\n"
        )

    def text(self):
        return "".join(self.line() for _ in range(self.rng.randint(1, 6)))


FORMATS = {
    "yaml": (RandomYaml, yaml.safe_load),
    "toml": (RandomToml, tomllib.loads),
    "env": (RandomEnv, lambda text: dict(dotenv.dotenv_values(stream=io.StringIO(text), interpolate=False))),
}


def patched(value, layer):
    """RFC 7396. Does not change its arguments, whose parts aliases may share."""
    if not isinstance(layer, dict):
        return layer
    result = dict(value) if isinstance(value, dict) else {}
    for key, member in layer.items():
        if member is None:
            result.pop(key, None)
        else:
            result[key] = patched(result.get(key), member)
    return result


def typed(value):
    """Returns a value for comparisons in which 1, 1.0 and True differ."""
    if isinstance(value, dict):
        return {repr(key): typed(member) for key, member in value.items()}
    return [typed(item) for item in value] if isinstance(value, list) else repr(value)


def check_order(base, layers, rendered):
    """Keys that no layer names keep their order, in every map that no layer replaces."""
    if not all(isinstance(value, dict) for value in (base, *layers)):
        return
    untouched = [key for key in base if not any(key in layer for layer in layers)]
    assert [key for key in rendered if key in untouched] == untouched
    for key in base:
        check_order(base[key], [layer[key] for layer in layers if key in layer], rendered.get(key))


def check_case(tool, extension, seed):
    writer, parse = FORMATS[extension]
    rng = random.Random(f"{extension} {seed}")
    name = f"case{seed}.{extension}"
    base = writer(rng, is_layer=False).text()
    layers = {f"l{n}": writer(rng, is_layer=True).text() for n in range(rng.randint(1, 3))}
    if rng.random() < 0.2:
        base = base.removesuffix("\n")
    target = tool.folder / f"out.{extension}"
    target.unlink(missing_ok=True)
    try:
        tool.run("config", "publish", tool.file(name, base), *(tool.file(f"{name}@{layer}", text) for layer, text in layers.items()))
        output = tool.run("config", "render", name, "--layers", ",".join(layers), "--to", str(target), "--once")
        assert "Warning" not in output, output
        text = target.read_text()
        expected, patches, rendered = parse(base), [parse(layer) for layer in layers.values()], parse(text)
        for patch in patches:
            expected = patched(expected, patch)
        assert typed(rendered) == typed(expected)
        check_order(parse(base), patches, rendered)
        assert re.findall(r"# keep \d+", text) == re.findall(r"# keep \d+", base)
    except Exception:
        print(name, base, *layers.values(), target.read_text() if target.exists() else "", sep="\n======\n")
        raise


def add_options(parser):
    parser.add_argument("--seeds", type=int, default=25, help="the number of documents of each format")


def main(options):
    with tempfile.TemporaryDirectory() as folder, Cluster(Binary.of(SERVER), size=1) as cluster:
        tool = Tool(CTL, cluster, pathlib.Path(folder))
        for seed in range(options.seeds):
            for extension in FORMATS:
                check_case(tool, extension, seed)
