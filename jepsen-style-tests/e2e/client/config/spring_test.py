"""Spring Boot must read a rendered file as it reads the document and its layers from separate files, unless `render` warns."""

import pathlib
import random
import subprocess
import tempfile

import yaml

from cluster import HANG_LIMIT_S, Binary, Cluster
from e2e import SKIPPED
from e2e.support import packages, spring
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

ON = "spring.config.activate.on-profile"
CONDITIONS = (None, "mysql", "eu", "!mysql", "mysql & eu", "prod", "!prod", "prod | eu")
KEYS = ("db", "port", "max-size", "origins", "levels.org", "levels.org.shop")
SERVICE_PROFILES = ([], ["mysql"], ["eu"], ["mysql", "eu"])
# The extension, the document, the layer `prod`, and a part of the warning.
DIFFERENCES = (
    ("properties", "shop.origins[0]=a\nshop.origins[1]=*\n", "shop.origins[0]=b\n", "whole list"),
    ("yml", f"shop.max-size: 2\n---\n{ON}: prod\nshop.maxSize: 50\n", "{}", "one property"),
    ("yml", f"spring.profiles.group.prod: mysql\n---\n{ON}: mysql\nshop.db: mysql\n", "{}", 'the profile "mysql"'),
)


def random_document(rng, extension, condition):
    settings = {key: f"v{rng.randrange(1000)}" for key in rng.sample(KEYS, rng.randint(1, 4))}
    if "origins" in settings:
        settings["origins"] = [f"{settings['origins']}-{n}" for n in range(rng.randint(1, 3))]
    if "max-size" in settings and rng.random() < 0.3:
        settings["maxSize"] = settings.pop("max-size")
    head = {ON: condition} if condition else {}
    dotted = head | {f"shop.{key}": value for key, value in settings.items()}
    if extension == "yml":
        return yaml.safe_dump(rng.choice([dotted, head | {"shop": settings}]), sort_keys=rng.random() < 0.5)
    items = {f"shop.origins[{n}]": item for n, item in enumerate(dotted.pop("shop.origins", []))}
    lines = [f"{key}={value}\n" for key, value in (dotted | items).items()]
    rng.shuffle(lines)
    return rng.choice(["", "# note\n"]).join(lines)


def random_text(rng, extension, most):
    conditions = [None, *rng.choices(CONDITIONS, k=rng.randint(0, most))]
    rng.shuffle(conditions)
    return ("---\n" if extension == "yml" else "#---\n").join(random_document(rng, extension, each) for each in conditions)


def render(tool, name, extension, document, layers):
    """Returns the source files, the rendered file, and the output of `render`."""
    files = [tool.file(f"{name}.{extension}", document)]
    files += [tool.file(f"{name}@{layer}.{extension}", text) for layer, text in layers.items()]
    target = str(tool.folder / f"{name}-out.{extension}")
    tool.run("config", "publish", *files)
    return files, target, tool.run("config", "render", f"{name}.{extension}", "--layers", ",".join(layers), "--to", target, "--once")


def read_with_spring(requests):
    """Returns the settings for each pair of files and active profiles."""
    lines = "".join(f"{','.join(f'file:{path}' for path in files)} {','.join(profiles)}\n" for files, profiles in requests)
    command = ["java", "-XX:TieredStopAtLevel=1", "-cp", spring.class_path(), pathlib.Path(__file__).with_name("SpringSettings.java")]
    return subprocess.run(command, input=lines, stdout=subprocess.PIPE, text=True, check=True, timeout=HANG_LIMIT_S).stdout.splitlines()


def check_random_files(tool, extension, seeds):
    sources, targets = [], []
    for seed in range(seeds):
        rng = random.Random(f"{extension} {seed}")
        layers = {layer: random_text(rng, extension, 1) for layer in rng.choice([["host7"], ["prod"], ["prod", "host7"]])}
        files, target, output = render(tool, f"case{seed}", extension, random_text(rng, extension, 4), layers)
        if "the merged value" not in output:
            sources += [(files, [*layers, *profiles]) for profiles in SERVICE_PROFILES]
            targets += [([target], profiles) for profiles in SERVICE_PROFILES]
    print(f"{extension}: comparing {len(targets)} readings")
    assert len(targets) > seeds * len(SERVICE_PROFILES) / 2, "most files have a warning"
    for source, target, expected, found in zip(sources, targets, read_with_spring(sources), read_with_spring(targets), strict=True):
        texts = [pathlib.Path(path).read_text() for path in source[0] + target[0]]
        assert found == expected, "\n======\n".join([f"{source}: {found}, expected {expected}", *texts])


def check_warnings(tool):
    """Each warning is about a real difference."""
    requests = []
    for number, (extension, document, layer, warning) in enumerate(DIFFERENCES):
        files, target, output = render(tool, f"differs{number}", extension, document, {"prod": layer})
        assert warning in output, output
        requests += [(files, ["prod"]), ([target], [])]
    *settings, with_group = read_with_spring([*requests, ([target], ["prod"])])
    assert all(own != ours for own, ours in zip(settings[::2], settings[1::2], strict=True)), settings
    assert "db=mysql" in with_group, with_group


def add_options(parser):
    parser.add_argument("--seeds", type=int, default=200, help="the number of documents of each format")


def main(options):
    try:
        spring.class_path()
    except packages.UnavailableError as error:
        print(f"SKIPPED: config_spring: {error}")
        return SKIPPED
    with tempfile.TemporaryDirectory() as folder, Cluster(Binary.of(SERVER), size=1) as cluster:
        tool = Tool(CTL, cluster, pathlib.Path(folder))
        check_warnings(tool)
        for extension in ("yml", "properties"):
            check_random_files(tool, extension, options.seeds)
    return 0
