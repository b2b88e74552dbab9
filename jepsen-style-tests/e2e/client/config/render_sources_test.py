"""Tests `config render` with keys, groups and elections, with several files, and with secrets."""

import contextlib
import http.client
import http.server
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import threading
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, ProductionCluster, wait_until
from cluster.ports import reserve_ports
from e2e.support.ctl import Started
from e2e.support.nginx import nginx_command, nginx_configuration
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

NO_LIMIT = "--exec-timeout=0"


def text_of(path):
    with contextlib.suppress(FileNotFoundError):
        return pathlib.Path(path).read_bytes().decode()
    return None


class RenderTest(unittest.TestCase):
    """Each test has its own cluster, and its own folder as the working directory."""

    def new_cluster(self):
        return Cluster(Binary.of(SERVER), steady=True)

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.folder)
        self.addCleanup(os.umask, os.umask(0o022))
        self.cluster = self.enterContext(self.new_cluster())
        self.tool = Tool(CTL, self.cluster, self.folder)

    def start(self, *words, environment=None):
        process = Started([CTL, *words], self.tool.environment | (environment or {}))
        self.addCleanup(process.close)
        return process

    def stop(self, process):
        process.terminate()
        self.assertEqual(process.wait(HANG_LIMIT_S), 0, process.output())

    def publish(self, value, *flags):
        self.tool.run("config", "publish", self.tool.file("app.json", value), *flags)

    def render(self, *words, status=0):
        return self.tool.run("config", "render", *words, status=status)

    def wait_text(self, text, path="out"):
        wait_until(lambda: text_of(path) == text, HANG_LIMIT_S, f"{path} to hold {text!r}")


class Sources(RenderTest):
    def test_follows_keys_members_and_the_leader_without_a_configuration(self):
        self.tool.file("t", "{{#app.@entries}}{{@key}}={{.}} {{/app.@entries}}|{{#web}}{{id}}={{value}} {{/web}}|{{#db}}{{value}}{{/db}}")
        self.tool.run("put", "ns/app/a/b", "1")
        inside = ("--namespace", "ns/")
        self.start(*inside, "config", "render", "--prefix", "app/", "--group", "services/web", "--leader", "db=primary", "--file", "t:out")
        self.wait_text("a/b=1 ||")
        member = self.start(*inside, "group", "join", "services/web", "w1", "addr", "--ttl", "600")
        first = self.start(*inside, "elect", "primary", "one")
        self.wait_text("a/b=1 |w1=addr |one")
        self.start(*inside, "elect", "primary", "two")
        heir = self.start(*inside, "group", "join", "services/web", "w1", "--ttl", "600")
        heir.expect("waiting until it expires")
        self.stop(first)
        self.stop(member)
        self.tool.run("del", "ns/app/a/b")
        self.wait_text("|w1=w1 |two")

    def test_follows_the_sources_with_the_last_accepted_version(self):
        self.publish({"n": 1})
        self.tool.file("t", "{{n}} {{k | length}}")
        render = self.start("config", "render", "app", "--prefix", "k/", "--file", "t:out", "--reload", "cp out seen", NO_LIMIT)
        self.wait_text("1 0", "seen")
        self.publish({"n": 2, "k": 0})
        render.expect("also the name of a source")
        self.tool.run("put", "k/a", "")
        self.wait_text("1 1", "seen")

    def instance(self):
        [instance] = json.loads(self.tool.run("config", "status", "app", "-w", "json"))["instances"]
        return instance["version"], instance["state"], instance["reason"]

    def test_a_rejected_source_is_reported_and_not_blamed_on_a_version(self):
        self.publish({"n": 1})
        self.tool.run("put", "web/a", "good")
        self.tool.file("t", "{{n}}{{#if not hide}}{{#web}} {{value}}{{/web}}{{/if}}")
        self.start("config", "render", "app", "--group", "web", "--file", "t:out", "--check", '! grep BAD "$1"', NO_LIMIT)
        self.wait_text("1 good")
        self.tool.run("put", "web/b", "BAD")
        self.assertRegex(wait_until(lambda: self.instance()[2], HANG_LIMIT_S, "a reason"), r"(?s)the latest sources fail: .*1 good BAD")

        self.publish({"n": 2}, "--stages", "50", "--bake", "0s")
        self.assertEqual(text_of("out"), "2 good")
        wait_until(lambda: re.search(r" 2 +applied .*the latest sources fail", self.tool.run("config", "status", "app")), HANG_LIMIT_S, "the report")
        os.unlink("out")
        self.wait_text("2 good")
        said = self.tool.run("config", "publish", self.tool.file("app.json", {"n": "BAD"}), "--stages", "50", "--bake", "0s", status=1)
        self.assertIn("abandoned", said)

        self.publish({"n": 4, "hide": True})  # this version passes with the latest sources
        wait_until(lambda: self.instance() == (4, "applied", ""), HANG_LIMIT_S, "the reason to go")
        self.assertEqual(text_of("out"), "4")

    def test_a_change_of_a_single_source_needs_no_read(self):
        self.tool.run("put", "ns/web/b", "2")
        self.tool.run("put", "ns/web/c", "5")
        self.tool.file("t", "{{#web}}{{id}}={{value}} {{/web}}")
        self.start("--namespace", "ns/", "config", "render", "--group", "web", "--file", "t:out")
        member = self.cluster.members[0]
        wait_until(lambda: member.metric("etcd_debugging_mvcc_watcher_total") == 1, HANG_LIMIT_S, "the watch")
        self.wait_text("b=2 c=5 ")
        ranges = member.metric("etcd_mvcc_range_total")
        for command, text in (("put ns/web/a 1", "a=1 b=2 c=5 "), ("put ns/web/b 0", "a=1 b=0 c=5 "), ("del ns/web/b ns/web/d", "a=1 ")):
            self.tool.run(*command.split())
            self.wait_text(text)
        self.assertEqual(member.metric("etcd_mvcc_range_total"), ranges)

    def test_names_the_key_that_json_cannot_hold(self):
        self.tool.run("put", "k/a", "café")
        self.tool.run("put", "k/bin", os.fsdecode(b"caf\xe9"))
        self.assertIn("the key k.bin as JSON", self.render("--prefix", "k/", "--to", "-", status=3))
        self.assertIn("the key k.bin.value as JSON", self.render("--group", "k", "--to", "-", status=3))

    def test_a_source_that_cannot_be_read_is_not_empty(self):
        for command in (
            "put k/a 1",
            "user add root:root",
            "user grant-role root root",
            "user add web:web",
            "role add web",
            "user grant-role web web",
            "auth enable",
        ):
            self.tool.run(*command.split())
        words = ("--prefix", "k/", "--file", self.tool.file("t", "{{k | json}}") + ":out", "--user", "web:web")
        for once in ((), ("--once",)):
            self.assertIn("cannot read the keys under k/", self.render(*words, *once, status=1))
        self.assertIsNone(text_of("out"))

        def as_root(command):
            self.tool.run(*command.split(), "--user", "root:root")

        as_root("role grant-permission web --prefix read k/")
        render = self.start("config", "render", *words)
        self.wait_text('{"a":"1"}')
        as_root("role revoke-permission web --prefix k/")
        as_root("put k/a 2")
        render.expect("cannot read the keys under k/")
        self.assertEqual(text_of("out"), '{"a":"1"}')
        as_root("role grant-permission web --prefix read k/")
        self.wait_text('{"a":"2"}')
        self.stop(render)

        self.cluster.kill()
        self.render(*words, "--once", "--command-timeout", "100ms", status=2)
        render = self.start("config", "render", *words, "--command-timeout", "100ms")
        render.expect("cannot read the keys under k/")
        self.stop(render)
        self.assertEqual(text_of("out"), '{"a":"2"}')

    def test_debounces_sources_and_versions(self):
        self.publish({"n": 0})
        self.tool.file("t", "{{n}} {{k | length}}")
        words = ("config", "render", "app", "--prefix", "k/", "--file", "t:out")
        slow = self.start(*words, "--debounce", "1h")
        self.wait_text("0 0")
        self.start(*words[:-1], "t:quick", "--debounce", "100ms", "--instance", "quick")
        self.wait_text("0 0", "quick")
        for number in (1, 2, 3):
            self.tool.run("put", f"k/{number}", "")
            self.publish({"n": number})
        self.wait_text("3 3", "quick")
        self.stop(slow)
        self.assertEqual(text_of("out"), "0 0")

    def test_reports_flags_that_would_have_no_effect(self):
        self.publish({"n": 1})
        self.tool.run("config", "publish", self.tool.file("app@prod.json", {"n": 2}))
        self.tool.file("t", "x")
        for words, message in (
            ("--prefix k/ --file t:out --layers eu", "need the name"),
            ("--prefix k/ --to out app", "only a template"),
            ("--prefix k/ --group a/k --to out", "two sources"),
            ("--group web/ --to out", "final /"),
            ("app --file t:out --file t:./out", "same file"),
            ("app --file t", "TEMPLATE:TARGET"),
            ("app --to - --reload true", "only prints"),
            ("app --to out --show-secrets", "--dry-run"),
            ("app --to out --debounce-max 1", "needs --debounce"),
            ("app --to out --owner no-such-user", "no user"),
            ("app --file t:out --template t", "needs --to"),
            ("app --template t --to ./t", "overwrite a template"),
        ):
            self.assertIn(message, self.render(*words.split(), status=128))
        self.assertRegex(self.render("app", "--layers", "prdo", "--to", "out", "--once"), 'no layer "prdo".*prod')
        self.assertIn("repeat --file", self.render("app", "--to", "a", "--to", "b", "--once", status=128))
        self.assertIn("with commas", self.render("app", "--layers", "prod", "--layers", "eu", "--to", "out", "--once", status=128))
        self.assertIn("does not use $2", self.render("app", "--file", "t:a", "--file", "t:b", "--check", 'test -e "$1"', "--once"))


class Templates(RenderTest):
    def expand(self, template, words, status=0):
        """Renders over a file that holds "good", and returns the messages."""
        self.tool.file("t", template)
        self.tool.file("out", "good")
        return self.render(*words.split(), "--file", "t:out", "--once", status=status)

    def test_a_mistake_with_a_source_keeps_the_file_or_warns(self):
        self.publish({"n": 1})
        self.tool.run("put", "web/a", "1")
        self.tool.file("other", "{{web | length}}")
        for template, words, message in (
            ("{{web.a | default 0}}", "--prefix web", "misses its key"),
            ("{{#web}}{{#a}}x{{/a}}{{/web}}", "--prefix web", "misses its key"),
            ("web {{#wbe}}x{{/wbe}}", "--group web", "which are: web"),
            ("{{#web}}x{{/web}}\n", "--group web=wbe", "would become blank"),
            ("{{#if wbe}}x{{/if}}\n", "app --group web", "which are: web"),
            ("{{#wbe}}x{{/wbe}}", "--group web --file other:b", "which are: web"),
        ):
            self.assertIn(message, self.expand(template, words, status=3))
            self.assertEqual(text_of("out"), "good")
        for template, words, warning in (
            ("{{web | length}}", "--prefix web", "lacks the final /"),
            ("{{web | length}}", "--group web=wbe", "has no keys"),
            ("{{n}}{{#tls}}x{{/tls}}", "app --group web", "no template uses the source web"),
            ("{{n}}{{#n.@entires}}x{{/n.@entires}}", "app", "unknown name after @"),
            ("{{#web}}x{{/web}}{{#db}}x{{/db}}", "--group web", "{{db}} names no source"),
        ):
            self.assertIn(warning, self.expand(template, words))
        for template, words in (
            ("{{@json}}", "--group web"),
            ("#{{#web}}{{#port}}x{{/port}}{{/web}}{{#web.b}}x{{/web.b}}", "--prefix web/"),
            ("#{{#tls}}{{web.a}}{{/tls}}", "app --prefix web/"),
        ):
            self.assertNotIn("Warning", self.expand(template, words))

    def test_warns_of_a_respelled_number_without_quoting_it(self):
        self.tool.run("put", "k/a", '{"v": 7.70}')
        files = {
            "a.yaml": 'same: 2.5\ntext: "2.50"\npin: 9876e54\nlist: [3.1, 3.10]\n',
            "a@eu.yaml": "phone: +49876\n",
            "b.toml": "n = 9_876\n",
            "c.json": '{"n":0.00009876}',
        }
        self.tool.run("config", "publish", *(self.tool.file(name, text) for name, text in files.items()))
        for template, words, place in (
            ("{{pin}}", "a.yaml", "3 of a.yaml"),
            ('{{list | join ","}}', "a.yaml", "4 of a.yaml"),
            ("{{phone | shell}}", "a.yaml --layers eu", "1 of a.yaml@eu"),
            ("{{n}}", "b.toml", "1 of b.toml"),
            ("{{@json}}", "c", "1 of c"),
            ("{{#k.a | fromjson}}{{v}}{{/k.a}}", "--prefix k/", "1 of the input of fromjson"),
        ):
            said = self.expand(template, words)
            self.assertIn(f"line {place} spells differently", said)
            self.assertNotIn("876", said)
        self.assertNotIn("Warning", self.expand("{{same}} {{text}} {{list | length}} {{#if pin > 1}}x{{/if}}", "a.yaml"))

    def test_reads_only_the_named_environment_variables(self):
        self.publish({"env": "prod", "password": "hidden"})
        self.tool.run("config", "schema", "app", self.tool.file("schema", {"properties": {"password": {"writeOnly": True}}}))
        self.tool.environment |= {"ZONE": "a b", "VERBOSE": "false"}
        said = self.expand("{{env}} {{@env.ZONE | shell}} {{@env.UNSET | default 1}}{{#if @env.VERBOSE}}x{{/if}}", "app --env ZONE,UNSET --env VERBOSE")
        self.assertEqual(text_of("out"), "prod 'a b' 1")
        self.assertNotIn("secret", said)
        self.assertIn("no --env names", self.expand("{{@env.ZONE | default 1}}", "app", status=3))
        self.assertIn("not set in the environment", self.expand("{{@env.UNSET}}", "app --env UNSET", status=3))
        self.assertNotIn("hidden", self.expand("", "app --env A=hidden", status=128))
        self.assertIn("needs a template", self.render("app", "--env", "ZONE", "--to", "-", status=128))


class Files(RenderTest):
    def test_names_a_target_that_is_a_mount_point(self):
        self.publish("1")
        for name in ("mounted", "out", "first"):
            self.tool.file(name, "old")
        mounted = ["unshare", "--user", "--map-root-user", "--mount", "sh", "-c", 'mount --bind mounted out && exec "$@"', "sh"]
        if subprocess.run([*mounted, "true"], capture_output=True, check=False).returncode != 0:
            self.skipTest("this user cannot create a mount namespace")
        done = subprocess.run(
            [*mounted, CTL, "config", "render", "app", "--once", "--to", "first", "--file", ":out"],
            env=self.tool.environment,
            capture_output=True,
            text=True,
            timeout=HANG_LIMIT_S,
            check=False,
        )
        self.assertIn("mount its folder", done.stderr)
        self.assertEqual((text_of("first"), sorted(os.listdir())), ("old", ["app.json", "first", "mounted", "out"]))

    def test_replaces_all_files_or_none(self):
        self.publish({"n": 1})
        self.tool.file("t", "{{n}}\r\n")
        words = ("app", "--once", "--file", "t:a", "--file", "t:new/b:600", "--reload", 'cat "$@" >>reloads', NO_LIMIT)
        self.render(*words, "--check-in-place", "false", status=3)
        self.assertEqual((text_of("a"), os.listdir("new")), (None, []))
        self.render(*words, "--check", 'cat "$1" "$2" >checked')
        self.assertEqual((text_of("checked"), text_of("reloads"), os.stat("new/b").st_mode & 0o777), ("1\r\n1\r\n", "1\r\n1\r\n", 0o600))
        self.publish({"n": 2})
        self.render(*words, "--check", 'grep 1 "$@"', status=3)
        self.render(*words, "--check", 'rm "$2"', status=3)  # the second rename fails
        self.render(*words, "--check-in-place", "cat a new/b >checked; false", status=3)
        self.assertEqual([text_of(path) for path in ("checked", "a", "new/b", "reloads")], ["2\r\n2\r\n", "1\r\n", "1\r\n", "1\r\n1\r\n"])

        self.render(*words, "--check-in-place", "kill -9 $PPID", status=-9)
        self.assertEqual(text_of("a"), "2\r\n")
        self.assertIn("restoring the old files", self.render(*words, "--check-in-place", "false", status=3))
        self.assertEqual((text_of("a"), text_of("new/b")), ("1\r\n", "1\r\n"))
        self.assertEqual((sorted(os.listdir()), os.listdir("new")), (["a", "app.json", "checked", "new", "reloads", "t"], ["b"]))

    def test_writes_a_deleted_file_again_with_its_mode(self):
        self.publish("1")
        os.mkdir("folder")
        os.chmod(self.tool.file("folder/out", "old"), 0o600)
        self.start("config", "render", "app", "--to", "folder/out").expect("wrote")
        os.rename("folder", "gone")
        self.wait_text("1", "folder/out")
        self.assertEqual(os.stat("folder/out").st_mode & 0o777, 0o600)
        self.assertIn("another process", self.render("app", "--to", "folder/out", "--once", status=6))

    def test_prints_the_content_or_the_differences(self):
        self.tool.run("config", "publish", self.tool.file("app.properties", "debug=false\n"))
        self.tool.file("t", "{{#if debug}}on{{else}}off{{/if}}\n")
        self.assertEqual(self.render("app.properties", "--template", "t", "--to", "-"), "off\n")
        self.tool.file("out", "on\n")
        self.tool.file("old", "{{#debug}}on{{/debug}}\n")
        output = self.render("app.properties", "--file", "t:out", "--file", "old:new/out", "--dry-run", "--reload", "touch x", "--cache-dir", "c")
        for part in ("-on\n+off\n", "new/out would be created", "no reload", "old:1: {{debug}} is a string that spells false"):
            self.assertIn(part, output)
        self.assertEqual((sorted(os.listdir()), text_of("out")), (["app.properties", "old", "out", "t"], "on\n"))

    def test_sets_the_owner(self):
        self.publish("1")
        owner = (1, 2) if os.geteuid() == 0 else (os.getuid(), os.getgid())
        self.tool.file("same", "1")
        self.render("app", "--once", "--to", "out", "--file", ":same", "--owner", f"{owner[0]}:{owner[1]}")
        self.assertEqual({(os.stat(path).st_uid, os.stat(path).st_gid) for path in ("out", "same")}, {owner})
        if os.geteuid() != 0:
            return  # only root can create the file of another user
        self.folder.chmod(0o777)
        os.chown(self.tool.file("shared", "old"), 0, 65534)
        command = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", shutil.copy(CTL, "."), "config", "render", "app", "--once", "--to", "shared"]
        for mode, status, text in ((0o644, 3, "old"), (0o664, 0, "1")):
            os.chmod("shared", mode)
            done = subprocess.run(
                command, env=self.tool.environment | {"XDG_CONFIG_HOME": str(self.folder)}, capture_output=True, text=True, timeout=HANG_LIMIT_S, check=False
            )
            self.assertEqual((done.returncode, text_of("shared"), os.stat("shared").st_mode & 0o777), (status, text, mode), done.stderr)

    def test_protects_secrets(self):
        self.publish({"user": "ada", "password": "first-secret"})
        self.tool.run("config", "schema", "app", self.tool.file("schema", {"properties": {"password": {"writeOnly": True}}}))
        self.tool.file("private", "user {{user}}\npassword {{password | base64}}\n")
        self.tool.file("public", "user {{user}}\n")
        words = ("app", "--file", "private:a", "--file", "public:b", "--file", ":c.json", "--file", "private:d:644")
        self.assertIn("a holds a secret", self.render(*words, "--once"))
        self.assertEqual([os.stat(path).st_mode & 0o777 for path in ("a", "b", "c.json", "d")], [0o640, 0o644, 0o640, 0o644])
        self.assertEqual(json.loads(text_of("c.json"))["password"], "first-secret")
        self.publish({"user": "bob", "password": "second-secret"})
        masked, shown = self.render(*words, "--dry-run"), self.render(*words, "--dry-run", "--show-secrets")
        self.assertIn("+user bob\n+password <masked secret>\n", masked)
        for secret in ("first-secret", "second-secret", "Zmlyc3Qtc2VjcmV0", "c2Vjb25kLXNlY3JldA"):
            self.assertNotIn(secret, masked)
            self.assertIn(secret, shown)
        self.assertNotIn("second-secret", self.render("app", "--to", "c.json", "--once", "--check", 'cat "$1"; false', status=3))
        for check in (("--check", 'diff a "$1"; diff c.json "$3"'), ("--check-in-place", "cat old; false")):
            self.tool.file("old", text_of("a") + text_of("c.json"))
            said = self.render(*words, "--once", *check, status=3)
            self.assertIn("password <masked secret>", said)
            self.assertNotRegex(said, "first-secret|Zmlyc3Qtc2VjcmV0")
        self.assertIn("every user can read it", self.render("app", "--file", "private:d", "--once"))


UPSTREAM = """\
upstream web {
{{#web}}
  server {{value | nginx}} max_fails=0;
{{/web}}
{{#if not web}}
  server 127.0.0.1:1 down;
{{/if}}
}
"""


class Backend(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.server.label.encode())

    def log_message(self, *_):
        pass


class Nginx(RenderTest):
    def new_cluster(self):
        return ProductionCluster(Binary.of(SERVER))

    def reserve_port(self):
        port = reserve_ports(1)[0]
        self.addCleanup(port.release)
        return port.number

    def start_backend(self, label, ttl):
        """Returns an HTTP server that answers with the label, and the process that keeps it in the group."""
        server = http.server.ThreadingHTTPServer(("127.0.0.1", self.reserve_port()), Backend)
        server.label = label
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        address = f"127.0.0.1:{server.server_port}"
        return server, self.start(
            "group",
            "join",
            "services/web",
            label,
            address,
            "--ttl",
            ttl,
            "--health-interval",
            "500ms",
            "--health-retries",
            "1",
            "--health-check",
            f"curl -fsS --noproxy '*' http://{address}/",
            environment=self.users["backend"],
        )

    def answer(self):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=HANG_LIMIT_S)) as connection:
            try:
                connection.request("GET", "/")
                response = connection.getresponse()
                return response.read().decode() if response.status == 200 else str(response.status)
            except (OSError, http.client.HTTPException) as error:
                return repr(error)

    def wait_answers(self, *wanted):
        wait_until(lambda: {self.answer() for _ in range(8)} == set(wanted), HANG_LIMIT_S, f"nginx to answer with exactly {wanted}")

    def test_nginx_follows_backends_that_join_and_die(self):
        self.users = {}
        for user, access in (("backend", "readwrite"), ("proxy", "read")):
            for command in (
                f"user add {user} --no-password",
                f"role add {user}",
                f"user grant-role {user} {user}",
                f"role grant-permission {user} --prefix {access} services/web/",
            ):
                self.tool.run(*command.split())
            self.cluster.issue_certificate(user)
            self.users[user] = self.cluster.environment_of(user)
        self.port = self.reserve_port()
        # Without proxy_next_upstream, a dead backend in the list shows as 502.
        main = nginx_configuration(self.port, "    location / { proxy_pass http://web; proxy_next_upstream off; }\n", "notice")
        self.tool.file("main", main.replace("http {\n", "http {\n  include upstream.conf;\n"))
        self.tool.file("upstream", UPSTREAM)
        nginx = [*nginx_command(str(self.folder)), "-c", str(self.folder / "nginx.conf")]
        render = self.start(
            "config",
            "render",
            "--group",
            "services/web",
            "--file",
            "main:nginx.conf",
            "--file",
            "upstream:upstream.conf",
            "--debounce",
            "50ms",
            "--check-in-place",
            " ".join(nginx) + " -t",
            NO_LIMIT,
            "--reload",
            f"test ! -s nginx.pid || {' '.join(nginx)} -s reload",
            environment=self.users["proxy"],
        )
        render.expect("reloaded")
        server = Started(nginx, dict(os.environ))
        self.addCleanup(server.close)
        self.addCleanup(self.stop, server)
        server.expect("start worker process ")
        self.wait_answers("502")

        a, _ = self.start_backend("a", "600")
        _, b_member = self.start_backend("b", "2")
        self.wait_answers("a", "b")
        self.cluster.leader_now().kill()
        _, c_member = self.start_backend("c", "600")
        self.wait_answers("a", "b", "c")
        a.shutdown()  # the service dies, and its health check fails
        a.server_close()
        b_member.kill()  # the machine dies, and its lease expires
        self.wait_answers("c")

        self.tool.run("put", "services/web/wrong", "127.0.0.1:no-port")
        render.expect("keeping the old files")
        self.tool.run("del", "services/web/wrong")
        self.stop(c_member)
        self.wait_answers("502")
        self.stop(render)
        self.assertNotIn("[emerg]", server.output())
