"""The values that a schema marks writeOnly stay out of what conclavectl prints for people."""

import json
import pathlib
import re
import tempfile

from cluster import HANG_LIMIT_S, Binary, ProductionCluster, wait_until
from e2e.client.config import pages
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

MASK = "<masked secret>"
CHANGED = "<masked secret, changed>"
SCHEMA = {"$defs": {"secret": {"type": "string", "pattern": "^hunter", "writeOnly": True}}, "properties": {"password": {"$ref": "#/$defs/secret"}}}
TEXTS = {
    "app.json": '{"password": "SECRET", "port": PORT}\n',
    "app.yaml": "shared: &a |\n  SECRET\n  hunter9\npassword: *a\nport: PORT\n",
    "app.toml": 'password = """\nSECRET\nhunter9"""\nport = PORT\n',
    "app.properties": "password = SECRET\\\n  hunter9\nport = PORT\n",
    "app.env": 'password="SECRET\nhunter9"\nport=PORT\n',
}


def masked(tool, *words, **options):
    said = tool.run("config", *words, **options)
    assert not re.search(r"hunter\d|4711", said), said
    return said


def write(tool, file, secret, port):
    return tool.file(f"git/{file}", TEXTS[file].replace("SECRET", secret).replace("PORT", str(port)))


def diffs_are_masked(tool):
    folder = tool.folder / "git"
    folder.mkdir()
    for file in TEXTS:
        write(tool, file, "hunter1", 1)
        tool.file(f"git/{file.removesuffix('.json')}.schema.json", SCHEMA)
    assert MASK in masked(tool, "apply", str(folder)), "the schemas are new"
    for file in TEXTS:
        write(tool, file, "hunter1", 2)
    said = masked(tool, "apply", str(folder))
    assert MASK in said and CHANGED not in said, said
    files = {file.removesuffix(".json"): write(tool, file, "hunter2", 2) for file in TEXTS}
    for name, file in files.items():
        assert CHANGED in masked(tool, "diff", name, file, status=1)
    assert tool.run("config", "apply", str(folder), "--dry-run", "--show-secrets").count("hunter2") == len(TEXTS)
    assert masked(tool, "apply", str(folder)).count(CHANGED) == len(TEXTS)
    for name, file in files.items():
        assert CHANGED in masked(tool, "diff", name, status=1)
        assert CHANGED not in masked(tool, "diff", name, "1", "2", status=1)
        assert "hunter1" in tool.run("config", "diff", name, "--show-secrets", status=1)
        assert tool.run("config", "get", name) == pathlib.Path(file).read_text()
        assert json.loads(tool.run("config", "get", name, "-w", "json"))["password"].startswith("hunter2")
    # The schema that is being removed still counts.
    (folder / "app.schema.json").unlink()
    write(tool, "app.json", "hunter3", 2)
    assert CHANGED in masked(tool, "apply", str(folder), "--prune", "--dry-run")
    # A renamed file leaves its schema behind, in the folder or only in the store.
    (folder / "app.env").rename(folder / "new.env")
    assert "rename the schema too" in masked(tool, "apply", str(folder), "--dry-run")
    (folder / "app.env.schema.json").unlink()
    assert "rename the schema too" in masked(tool, "apply", str(folder), "--prune", "--dry-run")


def the_guide_shows_the_real_diff(tool):
    [shown] = pages.all_blocks(pages.SCHEMAS, "diff")
    tool.run("config", "schema", "db.yaml", tool.file("schema.json", SCHEMA))
    for password in ("hunter1", "hunter2"):
        tool.run("config", "publish", tool.file("db.yaml", f"user: shop\npassword: {password}\n"))
    assert shown in masked(tool, "diff", "db.yaml", status=1)


def errors_are_masked(tool):
    for name, text in {
        "app": '{"password": x4711}',
        "app@eu": '{"password": "4711"}',
        "app.yaml": "password: 04711\n",
        "app.toml": "password = 4711x\n",
        "app.env": "password=4711\n",
    }.items():
        file = tool.file("bad", text)
        for command in ("publish", "validate"):
            assert MASK in masked(tool, command, f"{name}={file}", status=3)
        if name != "app.toml":  # its parser quotes one character
            assert "4711" in tool.run("config", "validate", f"{name}={file}", "--show-secrets", status=3)
    assert "cannot be parsed" in masked(tool, "diff", "app", tool.file("bad", '{"password": "hunter5"'), status=1)
    assert MASK in masked(tool, "set", "app", "/password", "x4711", status=3)
    assert MASK in masked(tool, "set", "app", "/password", "x4711", "--type", "number", status=3)
    assert MASK in masked(tool, "set", "app", "/password/a", "1", status=3)
    for word in ("-x4711", "--x4711", "-4711"):
        assert "put -- before a value" in masked(tool, "set", "app", "/password", word, status=1)
    assert "x4711" in tool.run("config", "set", "app", "/password", "x4711", "--show-secrets", status=3)


def no_mask_is_saved(tool):
    said = masked(tool, "publish", tool.file("app.properties", f"password = hunter{MASK}\n"), status=3)
    assert "this is the mask of a secret" in said, said
    said = masked(tool, "publish", tool.file("copy.yaml", f'password: "{MASK}"\n'), status=3)
    assert "this is the mask of a secret" in said, "the name has no schema"
    editor = 'sed -i \'s/"port": 2/"port": 3/\''
    assert MASK in masked(tool, "edit", "app", VISUAL=editor, status=1), "the diff is shown, and nobody confirms it"
    masked(tool, "edit", "app", "--yes", VISUAL=editor)
    assert json.loads(tool.run("config", "get", "app")) == {"password": "hunter2", "port": 3}


def reports_are_masked(tool):
    """A service's check may quote the file that it was given."""
    with tool.start("config", "render", "app", "--to", str(tool.folder / "out.json"), "--check", 'cat "$1"; false') as renderer:
        try:
            wait_until(lambda: "see the instance's log" in tool.run("get", "--prefix", "config.seen/app@"), HANG_LIMIT_S, "a report without the output")
            assert "hunter" not in tool.run("get", "--prefix", "config.seen/app@")
        finally:
            renderer.terminate()


def main():
    with tempfile.TemporaryDirectory() as folder, ProductionCluster(Binary.of(SERVER), voters=1) as cluster:
        tool = Tool(CTL, cluster, pathlib.Path(folder))
        for test in (diffs_are_masked, the_guide_shows_the_real_diff, errors_are_masked, no_mask_is_saved, reports_are_masked):
            test(tool)
