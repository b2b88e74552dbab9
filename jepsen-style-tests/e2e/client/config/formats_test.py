"""Publishes, edits and reads each configuration format with conclavectl and a real server."""

import json
import os
import pathlib
import re
import subprocess
import tempfile

import dotenv

from cluster import HANG_LIMIT_S, Binary, Cluster
from e2e.client.config import pages
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool


def value(tool, name, *words):
    return json.loads(tool.run("config", "get", name, *words, "-w", "json"))


def guide_works_on_an_empty_store(tool):
    script = pages.commands(pages.REFERENCE, "Formats", "Templates")
    script = f'conclavectl() {{ "$PROGRAM" "$@"; }}\n{script}'
    done = subprocess.run(
        ["bash", "-e", "-c", script],
        cwd=tool.folder,
        text=True,
        capture_output=True,
        check=False,
        env=tool.environment | {"PROGRAM": os.path.abspath(tool.program)},
        timeout=HANG_LIMIT_S,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert re.findall(r"^\d+$", done.stdout, re.M) == ["5433", "2", "20"], done.stdout
    assert value(tool, "app.toml", "/db", "--layers", "eu") == {"host": "10", "port": "auto", "replicas": ["beta", "gamma"]}
    tool.run("config", "publish", tool.file("client.json", '{\n  "retries": 3, // per request\n}\n'), "--format", "jsonc")
    assert value(tool, "client") == {"retries": 3}


def set_keeps_comments_and_types(tool):
    files = {
        "a.yaml": "# why\nv: '1.9' # old\n",
        "a.jsonc": '// why\n{"v": "1.9",}\n',
        "a.properties": "# why\nv = 1.9\n",
        ".env.production": "# why\nexport v=1.9\n",
    }
    for name, text in files.items():
        tool.run("config", "publish", tool.file(name, text))
        tool.run("config", "set", name, "/v", "1.10")
        assert tool.run("get", f"config/{name}", "--print-value-only") == text.replace("1.9", "1.10") + "\n"
        assert value(tool, name, "/v") == "1.10"


def set_rejects_with_a_remedy(tool):
    tool.run("config", "publish", tool.file("b.yaml", "a: &a [1]\nb: *a\n"))
    assert "--type string" in tool.run("config", "set", "b.yaml", "/b/0", "x", status=3)
    assert "/- appends" in tool.run("config", "set", "b.yaml", "/b/3", "2", status=3)
    assert "also affect /b/0" in tool.run("config", "set", "b.yaml", "/a/0", "2", status=4)


def set_warns_about_a_respelled_number(tool):
    tool.run("config", "publish", tool.file("image.yaml", "tag: 1.10\n"))
    assert "1.20 is stored as the number 1.2;" in tool.run("config", "set", "image.yaml", "/tag", "1.20")
    assert "Warning" not in tool.run("config", "set", "image.yaml", "/tag", "1.30", "--type", "string")


def concurrent_sets_all_succeed(tool):
    """Each conflict means that another command has succeeded, so ten commands need at most ten attempts."""
    tool.run("config", "publish", tool.file("busy.json", {}))
    commands = [tool.start("config", "set", "busy", f"/k{n}", str(n), f"--command-timeout={HANG_LIMIT_S}s") for n in range(10)]
    outputs = [command.communicate(timeout=HANG_LIMIT_S)[0] for command in commands]
    assert [command.returncode for command in commands] == [0] * 10, outputs
    assert value(tool, "busy") == {f"k{n}": n for n in range(10)}


def a_name_that_is_not_stored_gets_a_warning(tool):
    assert "validates nothing" in tool.run("config", "schema", "values", tool.file("values.schema.json", {}))
    assert "NAME=FILE" in tool.run("config", "validate", tool.file("values.yaml", "a: 1\n"))


def set_keeps_the_meaning_of_unrecorded_yaml(tool):
    tool.run("put", "config/old.yaml", "a: 1\nfooter: 'bye\n\n\n  '\n")
    before = value(tool, "old.yaml", "/footer")
    tool.run("config", "set", "old.yaml", "/a", "2")
    assert value(tool, "old.yaml", "/footer") == before != "bye\n\n"


def files_keep_their_meaning(tool):
    tool.run("config", "publish", tool.file("latin.properties", b"a=gr\xfcn\r\n"), tool.file("Caddyfile", b"{\r\n}\r\n"))
    assert value(tool, "latin.properties", "/a") == "grün"
    assert tool.run("get", "config/Caddyfile", "--print-value-only", "--hex").strip() == r"\x7b\x0d\x0a\x7d\x0d\x0a"
    assert "--format properties" in tool.run("config", "publish", tool.file("c.yaml", "db.host=a\ndb.port=1\n"), status=3)


def rare_yaml_syntax_publishes_without_a_format(tool):
    def format_of(path):
        return re.search(r'"format": ?"(\w*)"', tool.run("config", "validate", path, "-w", "json"))[1]

    for name, text, recorded in [("rare.yaml", "hosts: [::1]\n", ""), ("usual.yaml", "hosts: ['::1']\n", "yaml")]:
        tool.run("config", "publish", tool.file(name, text))
        assert value(tool, name) == {"hosts": ["::1"]}
        assert format_of(str(tool.folder / name)) == recorded


def rendered(tool, name, target, *words):
    """Returns the file, and the warnings of the command."""
    output = tool.run("config", "render", name, "--to", str(tool.folder / target), "--once", *words)
    return (tool.folder / target).read_bytes(), [line for line in output.splitlines() if "Warning" in line]


def render_keeps_the_format_of_the_document(tool):
    tool.run("config", "publish", tool.file("d.yaml", "port: 80 # http\ndebug: no\n"), tool.file("d@eu.yaml", "port: 81\n"))
    assert rendered(tool, "d.yaml", "out.conf", "--layers", "eu") == (b"port: 81 # http\ndebug: no\n", [])
    assert json.loads(rendered(tool, "d.yaml", "out.json", "--layers", "eu")[0]) == {"port": 81, "debug": "no"}


def render_warns_about_a_dotted_key(tool):
    tool.run("config", "publish", tool.file("e.yaml", "server: {host: h}\nserver.port: 80\n"), tool.file("e@eu.yaml", "server: {port: 443}"))
    text, (warning,) = rendered(tool, "e.yaml", "out.yaml", "--layers", "eu")
    assert text == b"server.port: 80\nserver: {host: h, port: 443}\n"
    assert "/server.port" in warning


def properties_arrive_in_any_encoding(tool):
    tool.run(
        "config",
        "publish",
        tool.file("f.properties", b"a=M\xfcnchen\n"),
        tool.file("f@eu.properties", b"b=K\xf6ln\n"),
        tool.file("g.properties", "a=München\n".encode()),
    )
    assert rendered(tool, "f.properties", "out.properties", "--layers", "eu") == (b"a=M\\u00fcnchen\nb=K\\u00f6ln\n", [])
    text, (warning,) = rendered(tool, "g.properties", "out.properties")
    assert text == "a=München\n".encode() and "Latin-1" in warning


def set_writes_values_that_dotenv_and_shells_read(tool):
    target = tool.folder / "out.env"
    for number, password in enumerate(["pa$$word", "a`b`", 'a"b', "it's", "a\\b", "a #b", "$(x)\n2"]):
        tool.run("config", "publish", tool.file(f"h{number}.env", 'P="old"\nQ="q"\n'))
        assert "Warning" not in tool.run("config", "set", f"h{number}.env", "/P", password)
        rendered(tool, f"h{number}.env", target.name)
        assert dotenv.dotenv_values(target) == {"P": password, "Q": "q"}
        assert subprocess.check_output(["sh", "-c", '. "$0"; printf %s "$P"', target], text=True, timeout=HANG_LIMIT_S) == password
    assert "dotenv library may keep" in tool.run("config", "set", "h0.env", "/P", "it's $5")
    assert "interpolate=False" in tool.run("config", "set", "h0.env", "/P", "${x}")


def main():
    with tempfile.TemporaryDirectory() as folder, Cluster(Binary.of(SERVER), size=1) as cluster:
        tool = Tool(CTL, cluster, pathlib.Path(folder))
        guide_works_on_an_empty_store(tool)
        set_keeps_comments_and_types(tool)
        set_rejects_with_a_remedy(tool)
        set_warns_about_a_respelled_number(tool)
        concurrent_sets_all_succeed(tool)
        a_name_that_is_not_stored_gets_a_warning(tool)
        set_keeps_the_meaning_of_unrecorded_yaml(tool)
        files_keep_their_meaning(tool)
        render_keeps_the_format_of_the_document(tool)
        render_warns_about_a_dotted_key(tool)
        properties_arrive_in_any_encoding(tool)
        set_writes_values_that_dotenv_and_shells_read(tool)
        rare_yaml_syntax_publishes_without_a_format(tool)
