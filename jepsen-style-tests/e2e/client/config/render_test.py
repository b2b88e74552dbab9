"""Tests `conclavectl config render` and `config watch` with real processes, and with a real nginx."""

import http.client
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import threading
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from cluster.ports import reserve_ports
from e2e.support.ctl import Started, is_unlocked, restore_flags, wait_unlocked
from e2e.support.nginx import nginx_command, nginx_configuration
from e2e.support.settings import CTL, SERVER
from e2e.support.tool import Tool

NO_LIMIT = "--exec-timeout=0"


class ReaderTest(unittest.TestCase):
    """Each test has its own server, and its own folder as the working directory."""

    NAME = "app"

    def make_cluster(self):
        return Cluster(Binary.of(SERVER), steady=True)

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.folder)
        self.cluster = self.enterContext(self.make_cluster())
        self.tool = Tool(CTL, self.cluster, self.folder)
        self.out = self.folder / "out"

    def start(self, *words):
        process = Started([CTL, "config", *words], self.tool.environment)
        self.addCleanup(process.close)
        return process

    def stop(self, process):
        process.terminate()
        self.assertEqual(process.wait(HANG_LIMIT_S), 0, process.output())

    def publish(self, value, *flags, status=0):
        return self.tool.run("config", "publish", self.tool.file(self.NAME + ".json", value), *flags, status=status)

    def once(self, *flags, to="out", status=0):
        return self.tool.run("config", "render", "app", "--once", "--to", to, *flags, status=status)

    def instances(self):
        return json.loads(self.tool.run("config", "status", self.NAME, "-w", "json"))["instances"]

    def wait_state(self, state, version):
        """Returns the report of the only instance, once it has this state."""
        found = []

        def reported():
            found[:] = [each for each in self.instances() if (each["state"], each["version"]) == (state, version)]
            return bool(found)

        wait_until(reported, HANG_LIMIT_S, f"version {version} to be {state}")
        return found[0]

    def wait_text(self, text):
        wait_until(lambda: self.out.exists() and self.out.read_text() == text, HANG_LIMIT_S, f"the file to hold {text}")


class Files(ReaderTest):
    def test_replaces_a_linked_file_and_keeps_its_mode_and_owner(self):
        real = pathlib.Path(self.tool.file("real", "old"))
        real.chmod(0o640)
        owner = (1, 1) if os.geteuid() == 0 else (os.getuid(), os.getgid())
        os.chown(real, *owner)
        self.out.symlink_to("real")
        self.publish({"n": "$(touch injected)"})
        flags = ("--template", self.tool.file("t", "{{n}}"), "--check", 'cat real "$1" >checked', "--reload", "echo >>reloads")
        with real.open() as reader:
            self.once(*flags)
            self.assertEqual(reader.read(), "old")
        self.assertEqual((self.folder / "checked").read_text(), "old$(touch injected)")
        self.assertTrue(self.out.is_symlink())
        after = real.stat()
        self.assertEqual((after.st_mode & 0o777, after.st_uid, after.st_gid), (0o640, *owner))
        self.assertIn("up to date", self.once(*flags, "--mode", "600"))
        self.assertEqual((real.stat().st_ino, real.stat().st_mode & 0o777), (after.st_ino, 0o600))
        self.assertEqual((self.folder / "reloads").read_text(), "\n")
        self.assertEqual(sorted(os.listdir()), ["app.json", "checked", "out", "real", "reloads", "t"])

    def test_renders_again_after_sighup_and_keeps_a_good_template(self):
        self.publish({"n": 1})
        render = self.start("render", "app", "--to", "out", "--template", self.tool.file("t", "{{n}}"))
        self.wait_state("applied", 1)
        for rejected, template in enumerate(("n={{n}}", "{{#n}}", "{{zz}}", "")):
            self.tool.file("t", template)
            self.out.write_text("by hand")
            render.send_signal(signal.SIGHUP)
            # The previous signal can still repair the file, so only the warning shows that this one was handled.
            render.expect("keeping the old templates", rejected)
            self.wait_text("n=1")
        self.stop(render)

    def test_writes_opaque_text_byte_for_byte(self):
        text = "a {{b}} \u00e9\r\n\tno line end"
        self.tool.run("config", "publish", self.tool.file("site.conf", "recorded as text"))
        self.tool.run("put", "config/site.conf", text)
        self.tool.run("config", "render", "site.conf", "--once", "--to", "out")
        self.assertEqual(self.out.read_bytes(), text.encode())

    def test_reports_mistakes(self):
        self.assertIn("config/app is not in the store", self.once(status=3))
        self.publish({"n": 1})
        self.assertIn("$1", self.once("--check", "nginx -t", status=128))
        self.assertIn("--mode", self.once("--mode", "rw", status=128))
        self.assertIn("--labels", self.once("--labels", "a=b", status=128))
        self.assertIn("not a regular file", self.once(to=".", status=6))
        self.assertIn("Not a directory", self.once(to="app.json/out", status=6))
        self.assertIn("--template", self.once(to="app.env", status=3))
        self.assertIn("t:1: {{m}} is not", self.once("--template", self.tool.file("t", "{{m}}"), status=3))
        self.assertEqual(sorted(os.listdir()), ["app.json", "t"])
        self.start("render", "app", "--to", "out").expect("wrote version 1")
        self.assertIn("another process", self.once(status=6))

    def test_starts_from_the_cache_without_servers(self):
        self.publish({"db": "base"})
        self.tool.run("config", "publish", self.tool.file("app@eu.json", {"db": "eu"}))
        self.once("--layers", "eu", "--cache-dir", "cache")
        self.out.unlink()
        self.cluster.kill()
        offline = ("--cache-dir", "cache", "--command-timeout", "100ms")
        self.once("--layers", "us", *offline, status=2)
        self.assertFalse(self.out.exists())
        render = self.start("render", "app", "--to", "out", "--layers", "eu", "--reload", "true", *offline)
        render.expect("reloaded version 2")
        self.assertEqual(json.loads(self.out.read_text()), {"db": "eu"})
        self.stop(render)

    def test_names_the_key_that_the_user_may_not_read(self):
        for command in ("user add root:root", "user grant-role root root", "user add web:web", "auth enable"):
            self.tool.run(*command.split())
        self.assertIn("cannot read the key config/app", self.once("--user", "web:web", status=1))
        self.assertIn("cannot read the key config/app", self.tool.run("config", "watch", "app", "--user", "web:web", status=1))

    def test_warns_if_it_may_not_report(self):
        self.publish("1")
        for command in (
            "user add root:root",
            "user grant-role root root",
            "user add web:web",
            "role add web",
            "role grant-permission web --prefix read config",
            "user grant-role web web",
            "auth enable",
        ):
            self.tool.run(*command.split())
        self.start("render", "app", "--to", "out", "--user", "web:web").expect("missing from status and rollouts")
        self.wait_text("1")

    def test_exits_if_access_is_denied_after_a_start_from_the_cache(self):
        self.publish("1")
        self.once("--cache-dir", "cache")
        for command in ("user add root:root", "user grant-role root root", "auth enable"):
            self.tool.run(*command.split())
        self.cluster.kill()
        watch = self.start("watch", "app", "--cache-dir", "cache", "--command-timeout", "100ms")
        watch.expect("from the cache")
        self.cluster.members[0].start()
        self.assertEqual(watch.wait(HANG_LIMIT_S), 1, watch.output())

    def test_only_warns_if_the_folder_cannot_be_synced(self):
        self.publish("1")
        os.mkdir("unreadable", 0o300)
        self.addCleanup(os.chmod, "unreadable", 0o700)
        obey_modes = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
        done = subprocess.run(
            [*obey_modes, CTL, "config", "render", "app", "--once", "--to", "unreadable/out"],
            env=self.tool.environment,
            capture_output=True,
            text=True,
            timeout=HANG_LIMIT_S,
            check=False,
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("cannot sync its folder", done.stderr)
        self.assertEqual((self.folder / "unreadable/out").read_text(), "1")


class Commands(ReaderTest):
    def test_reports_a_failed_check_and_retries_it(self):
        self.publish("1")
        self.start(
            "render",
            "app",
            "--to",
            "out",
            "--instance",
            "web1",
            "--labels",
            "region=eu",
            "--check",
            'grep -q 1 "$1" || test -e ready || { echo no certificate >&2; exit 7; }',
        )
        report = self.wait_state("applied", 1)
        self.assertEqual((report["name"], report["labels"]), ("web1", {"region": "eu"}))
        self.publish("2")
        self.assertIn("the check ended with status 7: no certificate", self.wait_state("rejected", 2)["reason"])
        self.assertEqual(self.out.read_text(), "1")
        self.tool.file("ready", "")
        self.wait_state("applied", 2)
        self.assertEqual(self.out.read_text(), "2")

    def test_retries_a_failed_reload_also_after_a_restart(self):
        self.publish("1")
        words = ("render", "app", "--to", "out", "--reload", "cat ready")
        first = self.start(*words)
        self.assertIn("No such file", self.wait_state("failing", 1)["reason"])
        first.close()
        self.assertEqual(self.out.read_text(), "1")
        second = self.start(*words)
        second.expect("the reload ended with status 1")
        self.tool.file("ready", "")
        self.wait_state("applied", 1)
        second.expect("reloaded ")

    def test_runs_a_pending_reload_without_servers_or_cache(self):
        self.publish("1")
        self.once("--reload", "false", status=1)
        self.cluster.kill()
        offline = ("--command-timeout", "100ms", "--reload", "cat ready")
        self.assertIn("the reload ended with status 1", self.once(*offline, status=1))
        render = self.start("render", "app", "--to", "out", *offline)
        render.expect("the reload ended with status 1")
        self.tool.file("ready", "")
        render.expect("reloaded out")
        self.stop(render)
        self.assertEqual(sorted(os.listdir()), ["app.json", "out", "ready"])

    def test_is_not_applied_during_the_reload_and_exits_on_sigterm(self):
        self.publish("1")
        lock = self.tool.file("lock", "")
        render = self.start("render", "app", "--to", "out", NO_LIMIT, "--reload", "flock lock sh -c 'touch began; sleep 100' & wait")
        wait_until((self.folder / "began").exists, HANG_LIMIT_S, "the reload")
        self.wait_state("trying", 1)
        # The reader still talks to the store while the command runs: it replaces a lost lease.
        lease = self.tool.run("lease", "list").split()[-1]
        self.tool.run("lease", "revoke", lease)
        self.wait_state("trying", 1)
        self.assertFalse(is_unlocked(lock))
        self.stop(render)
        wait_unlocked(lock)
        self.assertIn("reloaded", self.once("--reload", "true"))

    def test_kills_the_process_group_at_the_time_limit(self):
        self.publish("1")
        lock = self.tool.file("lock", "")
        output = self.once("--exec-timeout", "200ms", "--check", """(trap '' TERM; flock lock sleep 100) & wait; : "$1" """, status=3)
        self.assertIn("the check timed out after 0.2 s", output)
        wait_unlocked(lock)
        self.assertFalse(self.out.exists())

    def test_a_slow_check_passes_within_the_time_limit(self):
        self.publish("1")
        self.once("--exec-timeout", "1m", "--check", 'sleep 1; : "$1"')
        self.assertTrue(self.out.exists())

    def test_leaves_a_daemon_of_the_reload_running(self):
        self.publish("1")
        os.mkfifo("go")
        render = self.start("render", "app", "--to", "out", "--once", "--reload", "(timeout 60 cat go; touch alive) &")
        self.assertEqual(render.wait(HANG_LIMIT_S), 0)
        self.tool.file("go", "late output")
        wait_until(lambda: "late output" in render.output() and os.path.exists("alive"), HANG_LIMIT_S, "the daemon")


class Watch(ReaderTest):
    def test_retries_a_failed_command(self):
        self.publish({"n": 1})
        watch = self.start("watch", "app", "--", "sh", "-c", "test -e ready && cat >out")
        self.wait_state("failing", 1)
        watch.expect("Warning: sh ended with status 1\n")
        self.tool.file("ready", "")
        self.wait_state("applied", 1)
        self.assertEqual(self.out.read_text(), '{"n":1}')
        self.stop(watch)

    def test_prints_values_without_becoming_an_instance(self):
        watch = self.start("watch", "app")
        watch.expect("is not in the store")
        self.publish({"n": 1})
        watch.expect('{\n  "n": 1\n}\n')
        self.tool.run("put", "config/app", "{")
        watch.expect("Warning: refused: app: ")
        self.assertEqual(self.instances(), [])
        self.stop(watch)

    def test_follows_a_restored_cluster(self):
        member = self.cluster.members[0]
        self.publish("1")
        self.tool.run("snapshot", "save", "backup")
        watch = self.start("watch", "app", "--", "sh", "-c", "cat >out")
        for extra_writes in (0, 12):  # the restored revision is lower, then higher, than the lost one
            self.publish("2")
            self.wait_text("2")
            watch.send_signal(signal.SIGSTOP)
            member.kill()
            shutil.rmtree(member.data_dir)
            self.tool.run("snapshot", "restore", "backup", *restore_flags(member))
            member.start()
            member.wait_healthy()
            for _ in range(extra_writes):
                self.tool.run("put", "other", "value")
            watch.send_signal(signal.SIGCONT)
            self.wait_text("1")
            self.wait_state("applied", 1)


NGINX_LOCATIONS = """\
    location / { {{directive}} 200 "{{answer}}"; }
    location /health { return {{health}} "{{answer}}"; }
"""
# Signals nginx, waits until it serves the new file, and fails if it is unhealthy then.
NGINX_RELOAD = """\
NGINX -c "$1" -s reload || exit
answer=$(sed -n 's/.*health.*"\\(.*\\)".*/\\1/p' "$1")
until reply=$(curl -s --noproxy '*' -w ' %{http_code}' http://127.0.0.1:PORT/health) && [ "${reply% *}" = "$answer" ]; do sleep 0.02; done
echo "health: $reply"; [ "${reply#* }" = 200 ]
"""


class Nginx(ReaderTest):
    def get(self):
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=HANG_LIMIT_S)
        try:
            connection.request("GET", "/", headers={"Connection": "close"})
            response = connection.getresponse()
            return f"{response.status} {response.read().decode()}"
        except (OSError, http.client.HTTPException) as error:
            return repr(error)
        finally:
            connection.close()

    def start_nginx(self):
        """Starts nginx without privileges, and returns it with the arguments of its renderer."""
        reserved = reserve_ports(1)[0]
        self.addCleanup(reserved.release)
        self.port = reserved.number
        prefix = self.folder / "nginx"
        prefix.mkdir()
        nginx = nginx_command(str(prefix))
        if os.geteuid() == 0:
            self.folder.chmod(0o755)
            os.chown(prefix, 65534, 65534)
            nginx = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", *nginx]
        flags = (
            "--template",
            self.tool.file("template", nginx_configuration(self.port, NGINX_LOCATIONS, "notice")),
            "--mode=644",
            "--check",
            " ".join(nginx) + ' -t -c "$1"',
            NO_LIMIT,
        )
        target = str(prefix / "nginx.conf")
        self.once(*flags, to=target)
        server = Started([*nginx, "-c", target], dict(os.environ))
        self.addCleanup(server.close)
        self.addCleanup(self.stop, server)
        server.expect("start worker process ")
        reload = NGINX_RELOAD.replace("NGINX", " ".join(nginx)).replace("PORT", str(self.port))
        return server, ("render", "app", "--to", target, *flags, "--reload", reload)

    def load(self, answers, done):
        while not done.is_set():
            answers.add(self.get())

    def test_reconfigures_nginx_under_load(self):
        def version(answer, directive="return", health=200):
            return {"answer": answer, "directive": directive, "health": health}

        def wait_served(answer):
            wait_until(lambda: f"200 {answer}" in answers, HANG_LIMIT_S, f"the load to get {answer}")

        self.publish(version("v1"))
        server, words = self.start_nginx()
        render = self.start(*words)
        self.addCleanup(self.stop, render)
        self.wait_state("applied", 1)
        answers, done = set(), threading.Event()
        clients = [threading.Thread(target=self.load, args=(answers, done)) for _ in range(3)]
        for client in clients:
            client.start()
            self.addCleanup(client.join)
        self.addCleanup(done.set)
        wait_served("v1")
        for number in range(2, 6):
            self.publish(version(f"v{number}"))
            self.wait_state("applied", number)
            wait_served(f"v{number}")

        self.publish(version("broken", directive="retrun"))
        self.assertIn('unknown directive "retrun"', self.wait_state("rejected", 6)["reason"])
        self.publish(version("v7"))
        self.wait_state("applied", 7)
        wait_served("v7")

        staged = ("--stages", "50", "--bake", "1h")
        self.assertIn("retrun", self.publish(version("broken", directive="retrun"), *staged, status=1))
        self.wait_state("applied", 7)
        self.assertIn("health: unhealthy 503", self.publish(version("unhealthy", health=503), *staged, status=1))
        self.wait_state("applied", 7)
        wait_until(lambda: self.get() == "200 v7", HANG_LIMIT_S, "the old version")
        self.publish(version("v10"), "--stages", "50", "--bake", "1s")
        wait_served("v10")

        done.set()
        for client in clients:
            client.join()
        self.assertEqual(answers - {"200 unhealthy"}, {f"200 v{number}" for number in (1, 2, 3, 4, 5, 7, 10)})
        self.assertNotIn("[emerg]", server.output())
