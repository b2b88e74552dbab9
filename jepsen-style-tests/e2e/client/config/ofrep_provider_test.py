"""Evaluates flags with OpenFeature's own OFREP provider, which it installs from PyPI into the user's cache.

python3 -m e2e ofrep_provider
"""

import hashlib
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from cluster import HANG_LIMIT_S, Binary, Cluster, ProductionCluster
from e2e.client.config.flags_test import FLAGS, PAGE, post
from e2e.client.config.pages import all_blocks, blocks, commands
from e2e.support import user_cache
from e2e.support.settings import CTL, SERVER
from e2e.support.shell import Shell
from e2e.support.tool import Tool

PACKAGES = ("openfeature-provider-ofrep==0.3.0", "openfeature-sdk==0.11.0", "requests==2.34.2")


def install() -> pathlib.Path:
    """Makes the packages importable, and returns their Python. Installs them unless the cache has these versions."""

    def fetch(venv: pathlib.Path) -> None:
        subprocess.run([sys.executable, "-m", "venv", venv], check=True)
        subprocess.run([venv / "bin/pip", "install", "--quiet", "--disable-pip-version-check", *PACKAGES], check=True)

    versions = hashlib.sha256(repr((sys.version, PACKAGES)).encode()).hexdigest()[:8]
    folder = user_cache.cached_tool(f"ofrep-provider-{versions}", fetch)
    sys.path.insert(0, str(next(folder.glob("lib/python*/site-packages"))))
    return folder / "bin/python"


def run_example(python: pathlib.Path, tool: Tool, heading: str, url: str, **variables: str) -> str:
    """Runs the Python code of a section of the guide, with only the member's URL replaced. Returns its output."""
    [code] = blocks(PAGE, heading, "python")
    code, replaced = re.subn(r"https?://[\d.]+:2379", url, code)
    assert replaced == 1, code
    environment = os.environ | {"no_proxy": "*"} | variables
    return subprocess.run([python, "-c", code], cwd=tool.folder, env=environment, text=True, stdout=subprocess.PIPE, check=True, timeout=HANG_LIMIT_S).stdout


def the_guide_without_authentication(python: pathlib.Path, tool: Tool, cluster: Cluster) -> None:
    tool.run("config", "publish", tool.file("flags.json", all_blocks(PAGE, "json")[0]))
    assert run_example(python, tool, "In any language: OFREP", cluster.members[0].client_url) == "True\n"


def the_guide_on_the_production_cluster(python: pathlib.Path, tool: Tool, cluster: ProductionCluster) -> None:
    heading = "OFREP on the production cluster"
    url = cluster.members[0].client_url
    tool.run("config", "publish", tool.file("flags.json", all_blocks(PAGE, "json")[0]))
    (tool.folder / "certs").symlink_to(cluster.certs)
    with Shell(tool.folder, tool.environment) as shell:
        shell.run(commands(PAGE, heading))
    said = run_example(python, tool, heading, url, REQUESTS_CA_BUNDLE=str(tool.folder / "another-ca.crt"))
    assert said == "True TARGETING_MATCH\n", said
    tool.run("user", "revoke-role", "shop", "flag-readers")
    said = run_example(python, tool, heading, url)
    assert said == "False forbidden\n", said


def evaluate(tool: Tool, cluster: Cluster) -> None:
    from openfeature import api
    from openfeature.contrib.provider.ofrep import OFREPProvider
    from openfeature.evaluation_context import EvaluationContext

    member = cluster.members[0]
    headers: dict[str, str] = {}
    provider = OFREPProvider(member.client_url, headers_factory=lambda: headers, timeout=60)
    provider.session.trust_env = False  # no proxy for loopback
    api.set_provider_and_wait(provider)
    client = api.get_client()

    tool.run("config", "publish", tool.file("flags.json", FLAGS))
    beta = client.get_boolean_details("beta", False, EvaluationContext("ada", {"groups": ["beta"]}))
    assert (beta.value, beta.variant, beta.reason, beta.flag_metadata) == (True, "on", "TARGETING_MATCH", {"team": "web"}), beta
    assert client.get_string_value("choice", "", EvaluationContext("ada", {"user": {"choice": "b"}})) == "B"
    assert client.get_object_value("shop/größe", {}) == {"px": 12}
    retired = client.get_boolean_details("retired", True)
    assert (retired.value, retired.reason, retired.error_code) == (True, "DISABLED", None), retired
    assert client.get_boolean_details("absent", True).error_code == "FLAG_NOT_FOUND"
    assert client.get_integer_details("beta", 1).error_code == "TYPE_MISMATCH"
    assert client.get_boolean_details("beta", True, EvaluationContext("ada", {"a": "x" * 70_000})).error_code == "INVALID_CONTEXT"
    users = [f"user{number}" for number in range(20)]
    split = [client.get_boolean_value("split", False, EvaluationContext(user)) for user in users]
    assert set(split) == {True, False}
    assert split == [json.loads(tool.run("flag", "eval", "split", "--targeting-key", user, "-w", "json"))["value"] for user in users]

    numbers = {"count": {"variants": {"few": 3, "many": 9}, "defaultVariant": "few"}, "ratio": {"variants": {"all": 1.0}, "defaultVariant": "all"}}
    tool.run("config", "publish", tool.file("numbers.json", {"flags": numbers}), tool.file("numbers@eu.json", {"flags": {"count": {"defaultVariant": "many"}}}))
    headers["Conclave-Config"] = "numbers"
    assert (client.get_integer_value("count", 0), client.get_float_value("ratio", 0.5)) == (3, 1.0)
    headers["Conclave-Layers"] = "eu"
    assert client.get_integer_value("count", 0) == 9
    tool.run("put", "config/numbers@eu", "{")
    assert client.get_integer_details("count", 0).error_code == "PARSE_ERROR"
    del headers["Conclave-Layers"]

    tool.run("user", "add", "root:secret")
    tool.run("user", "grant-role", "root", "root")
    tool.run("auth", "enable")
    assert client.get_integer_details("count", 0).error_message == "unauthorized"
    headers["Authorization"] = "Bearer " + post(member, "/v3/auth/authenticate", {"name": "root", "password": "secret"})[1]["token"]
    assert client.get_integer_value("count", 0) == 3


def main() -> int:
    python = install()
    with tempfile.TemporaryDirectory() as folder, Cluster(Binary.of(SERVER)) as cluster:
        tool = Tool(CTL, cluster, pathlib.Path(folder))
        the_guide_without_authentication(python, tool, cluster)
        evaluate(tool, cluster)
    with tempfile.TemporaryDirectory() as folder, ProductionCluster(Binary.of(SERVER)) as cluster:
        the_guide_on_the_production_cluster(python, Tool(CTL, cluster, pathlib.Path(folder)), cluster)
    return 0
