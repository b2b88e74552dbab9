"""`conclavectl config schema` with schema files as people have them."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from cluster import HANG_LIMIT_S, Binary, ProductionCluster
from e2e.client.config import pages
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool


def guide(tool):
    examples = pages.all_commands(pages.SCHEMAS) + pages.commands(pages.REFERENCE, "JSON Schema")
    script = 'conclavectl() { "$TOOL" "$@"; }\n' + examples
    subprocess.run(
        ["bash", "-ec", script],
        cwd=tool.folder,
        env=tool.environment | {"TOOL": os.path.abspath(tool.program)},
        stdout=subprocess.DEVNULL,
        check=True,
        timeout=HANG_LIMIT_S,
    )
    tool.run("config", "publish", tool.file("checkout.json", {"per_second": 20}))
    [error] = pages.all_blocks(pages.SCHEMAS, "text")
    assert error.strip() in tool.run("config", "publish", tool.file("checkout.json", {"per_secnod": 1}), status=3)
    assert "must be at most 65535" in tool.run("config", "publish", tool.file("proxy.json", {"port": 70000}), status=3)


def schema_before_its_document(tool):
    assert "early has no schema" in tool.run("config", "schema", "early", status=1)
    text = '{ "type":"object",\n  "$schema": "http://json-schema.org/draft-07/schema#" }\n'
    [warning] = tool.run("config", "schema", "early", tool.file("s.json", text)).splitlines()
    assert "there is no document early yet" in warning, warning
    assert tool.run("config", "schema", "early") == text
    tool.run("config", "schema", "early", "--delete")
    tool.run("config", "schema", "early", status=1)


def files_are_converted(tool):
    files = {
        "s.yaml": "# limits\nmaximum: 5\n",
        "s": "maximum: 5\n",
        "s.json": '// limits\n{"maximum": 5, /* more */}',
        "wide.yml": "maximum: 5\r\n".encode("utf-16"),
    }
    for name, content in files.items():
        tool.run("config", "schema", name, tool.file(name, content))
        assert json.loads(tool.run("config", "schema", name)) == {"maximum": 5}, name
    said = tool.run("config", "schema", "s", tool.file("s.yaml", "\n\nnot:\n  type: text\n"), status=3)
    assert "s.yaml:4: /not/type: type must be" in said, said
    said = tool.run("config", "schema", "s", tool.file("s.yaml", "\nrequried: [a]\n"))
    assert 's.yaml:2: /requried: the unknown keyword "requried" is ignored; do you mean "required"?' in said, said


def references_are_embedded(tool):
    for folder in ("one/app", "vendor/v1"):
        (tool.folder / folder).mkdir(parents=True)
    uri = "https://example.test/v1/port.json"
    main = tool.file("one/app/main.json", {"properties": {"port": {"$ref": "../my%20parts.yaml#/port"}}})
    tool.file("one/my parts.yaml", f"port: {{$ref: '{uri}'}}")
    port = tool.file("vendor/v1/port.json", {"$ref": "limit"})
    limit = tool.file("vendor/v1/limit.json", {"$schema": "http://json-schema.org/draft-04/schema#", "maximum": 9, "exclusiveMaximum": True})
    tool.file("vendor/renamed.json", {"$id": uri, "exclusiveMaximum": 9})
    vendor = str(tool.folder / "vendor")
    said = tool.run("config", "schema", "app", main, status=3)
    assert "my parts.yaml: /port/$ref: " in said and f"--ref {uri}=FILE" in said, said
    for number, ref in enumerate([f"{uri}={port}", f"https://example.test={vendor}", port, vendor]):
        name = f"app{number}"
        tool.run("config", "publish", f"{name}={tool.file('value.json', {'port': 8})}")
        assert tool.run("config", "schema", "--ref", ref, name, main) == "", ref
        assert "must be below 9" in tool.run("config", "publish", f"{name}={tool.file('value.json', {'port': 9})}", status=3), ref
    # The stored text does not depend on the folder.
    shutil.copytree(tool.folder / "one", tool.folder / "two")
    said = tool.run("config", "schema", "copy", str(tool.folder / "two/app/main.json"), "--ref", f"{uri}={port}", "--ref", f"urn:a={main}")
    assert f"does not need --ref urn:a={main}" in said and uri not in said, said
    assert tool.run("config", "schema", "copy") == tool.run("config", "schema", "app0")
    assert "no such file" in tool.run("config", "schema", "app", main, "--ref", f"{uri}={limit}x", status=6)
    assert "--ref needs" in tool.run("config", "schema", "app0", "--ref", port, status=128)


def validate_and_apply_take_refs(tool):
    (tool.folder / "git").mkdir()
    schema = tool.file("git/pool.schema.yaml", "properties: {size: {$ref: 'urn:size'}}")
    ref = ("--ref", "urn:size=" + tool.file("size.json", {"maximum": 9}))
    for size, status in ((10, 3), (9, 0)):
        document = tool.file("git/pool.json", {"size": size})
        for words in (("validate", document, "--schema", schema), ("apply", str(tool.folder / "git"))):
            assert ("must be at most 9" in tool.run("config", *words, *ref, status=status)) == (status != 0), words
    assert "Nothing to change" in tool.run("config", "apply", str(tool.folder / "git"), *ref)
    assert "--ref needs --schema" in tool.run("config", "validate", document, *ref, status=128)


def main():
    with tempfile.TemporaryDirectory() as folder, ProductionCluster(Binary.of(SERVER), voters=1) as cluster:
        tool = Tool(CTL, cluster, pathlib.Path(folder))
        for test in (guide, schema_before_its_document, files_are_converted, references_are_embedded, validate_and_apply_take_refs):
            test(tool)
