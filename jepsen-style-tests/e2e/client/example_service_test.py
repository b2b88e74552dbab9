"""Builds client/examples/service against an installation of the build, and runs it with and without faults.

python3 -m e2e example_service
"""

import contextlib
import json
import os
import pathlib
import re
import shutil
import sqlite3
import subprocess
import tempfile
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from e2e import REPOSITORY
from e2e.support.ctl import Started, run_ctl, tool_environment
from e2e.support.settings import BUILD, SERVER

EXAMPLE = REPOSITORY / "client/examples/service"
GUIDE = REPOSITORY / "docs/guides/elections-cpp.md"
LINES_MAX = 120
WARNINGS = ["-Wall", "-Wextra", "-Werror"]
# A pause falls between the leader's check and its write about nine times in ten.
PAUSES = [{"kind": "pause-program", "at_s": 1 + 4 * number, "for_s": 2, "members": ["leading-copy"], "past_lease": True} for number in range(4)]
CRASHES = [
    {"kind": "kill-program", "at_s": 17, "for_s": 1, "members": ["leading-copy"]},
    {"kind": "kill", "at_s": 20, "for_s": 1, "members": ["leader"]},
    {"kind": "cut-program", "at_s": 23, "for_s": 1, "members": ["leading-copy"], "past_lease": True},
]

# The guide's statements replace the line GUIDE.
ASIO_PROGRAM = r"""
#include <asio_await.hpp>
#include <conclave/election.h>

#include <iostream>
#include <thread>

using namespace std::chrono_literals;

asio::awaitable<void> Lead(conclave::Client client, std::thread::id loop) {
  const conclave::Election election(client, "jobs/leader");
  GUIDE
  std::cout << "put: " << put.status() << "\n";
  const absl::Status released = co_await Await(lead->Release());
  std::cout << "release: " << released << "\n";
  const auto late = co_await Await(lead->Put("jobs/owner", "late"));
  std::cout << "late put: " << late.status().code() << "\n";
  std::cout << "on the loop: " << (std::this_thread::get_id() == loop) << "\n";
}

// Blocks the loop before it can take the leadership. The rival leads only if the watchdog fires.
asio::awaitable<void> Hang(conclave::Client client) {
  const conclave::Election election(client, "hung/leader", {.ttl = 2s});
  asio::post(co_await asio::this_coro::executor, [&] {
    while (!election.Leader().Wait().value()) std::this_thread::sleep_for(10ms);
    std::cout << "rival: " << election.Campaign().WithTimeout(30s).Wait().status() << "\n";
  });
  const auto lead = co_await Await(election.CampaignWith({.watchdog = 1s}));
  std::cout << "must stop: " << lead.value().ShouldStop() << "\n";
}

int main(int, char** argv) {
  asio::io_context loop;
  const conclave::Client client(argv[1]);
  asio::co_spawn(loop, Lead(client, std::this_thread::get_id()), asio::detached);
  loop.run();
  loop.restart();
  asio::co_spawn(loop, Hang(client), asio::detached);
  loop.run();
  client.Close();
}
"""


def run(*command, **options):
    """Returns the standard output of a command that must succeed."""
    done = subprocess.run(list(map(str, command)), text=True, capture_output=True, check=False, **options)
    assert done.returncode == 0, f"{command}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


class ExampleServiceTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.prefix = cls.root / "prefix"
        run("cmake", "--install", BUILD, "--prefix", cls.prefix)
        cls.project = cls.build("fenced", (EXAMPLE / "ledger.cpp").read_text())

    @classmethod
    def build(cls, name, source):
        """Builds a copy of the example's folder with this source, and returns that folder."""
        project = shutil.copytree(EXAMPLE, cls.root / name, ignore=shutil.ignore_patterns("build"))
        (project / "ledger.cpp").write_text(source)
        settings = [f"-DCMAKE_PREFIX_PATH={cls.prefix}", f"-DCMAKE_CXX_FLAGS={' '.join(WARNINGS)}"]
        run("cmake", "-G", "Ninja", "-B", "build", *settings, cwd=project)
        run("cmake", "--build", "build", cwd=project)
        return project

    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start_cluster(self):
        (self.endpoint,) = self.enterContext(Cluster(Binary.of(SERVER))).endpoints

    def start(self, name, **variables):
        environment = {"ETCDCTL_ENDPOINTS": self.endpoint, "PATH": f"{self.prefix}/bin", "CONCLAVE_FAILOVER_DIR": f"{self.folder}/records"}
        command = [f"{self.project}/build/ledger", name, f"{self.folder}/ledger.db", f"{self.folder}/{name}"]
        service = Started(command, tool_environment() | environment | variables)
        self.addCleanup(service.close)
        service.expect("ledger/leader")  # it campaigns, so the ledger exists
        return service

    def ctl(self, *arguments):
        return run_ctl(f"--endpoints={self.endpoint}", *arguments).stdout

    def sql(self, statement):
        with contextlib.closing(sqlite3.connect(self.folder / "ledger.db", timeout=HANG_LIMIT_S, isolation_level=None)) as ledger:
            return ledger.execute(statement).fetchall()

    def wait_for_entry(self, condition):
        """Returns the token of the first entry that meets the SQL condition."""
        return wait_until(lambda: self.sql(f"SELECT token FROM entries WHERE {condition}"), HANG_LIMIT_S, f"an entry with {condition}")[0][0]

    def run_chaos(self, project, faults):
        """Returns the exit status and the output of the example's scenario."""
        done = subprocess.run(
            [self.prefix / "bin/conclave-chaos", "run", "--scenario=chaos.yaml", f"--schedule={json.dumps({'faults': faults})}", "--reduce-time=0"],
            cwd=project,
            env=os.environ | {"PATH": f"{project}/build:{self.prefix}/bin:{os.environ['PATH']}"},
            text=True,
            capture_output=True,
            check=False,
        )
        print(done.stdout + done.stderr)
        return done.returncode, done.stdout

    def test_the_source_is_short(self):
        self.assertLessEqual(len((EXAMPLE / "ledger.cpp").read_text().splitlines()), LINES_MAX)

    def test_the_source_passes_clang_tidy(self):
        # .ci/lint does not read .cpp files, because the machines of tier 2 lack SQLite.
        # The build's own command would select the default GCC's standard library, which can be too new for this Clang.
        flags = ["-std=c++20", "-isystem", f"{self.prefix}/include", *WARNINGS]
        self.assertEqual(run("clang-tidy-16", "--quiet", f"--config-file={REPOSITORY}/.clang-tidy", "ledger.cpp", "--", *flags, cwd=self.project), "")

    def test_the_leader_follows_valid_settings(self):
        self.start_cluster()
        service = self.start("a")
        token = self.wait_for_entry("amount = 1")
        (self.folder / "ledger.json").write_text('{"amount": 7}')
        self.ctl("config", "publish", self.folder / "ledger.json", "-m", "more")
        self.assertEqual(self.wait_for_entry("amount = 7"), token)
        service.expect('new settings: {"amount":7')

        (self.folder / "ledger.json").write_text('{"amount": 8, "pause_ms": -1}')
        self.ctl("config", "publish", self.folder / "ledger.json", "-m", "invalid")
        status = ("config", "status", "ledger", f"--endpoints={self.endpoint}")
        wait_until(lambda: "pause_ms must be between" in run_ctl(*status, check=False).stdout, HANG_LIMIT_S, "the rejection")
        ((last,),) = self.sql("SELECT max(id) FROM entries")
        self.wait_for_entry(f"id > {last + 1} AND amount = 7")

    def test_sigterm_resigns_and_exits_with_0(self):
        self.start_cluster()
        leader = self.start("a")
        token = self.wait_for_entry("true")
        standby, successor = self.start("b"), self.start("c")
        for service, left in ((standby, ["a", "c"]), (leader, ["c"])):
            service.terminate()
            self.assertEqual(service.wait(HANG_LIMIT_S), 0, service.output())
            self.assertEqual(sorted(self.ctl("get", "--prefix", "ledger/leader/", "--print-value-only").split()), left)
        self.wait_for_entry(f"token > {token}")
        self.assertNotIn("warning", successor.output())

    def test_it_warns_and_leads_without_conclavectl(self):
        self.start_cluster()
        self.start("a", PATH="/nonexistent").expect("warning: a failover after a crash will wait for the TTL")
        self.wait_for_entry("true")

    def test_the_ledger_passes_under_faults(self):
        status, output = self.run_chaos(self.project, PAUSES + CRASHES)
        self.assertEqual(status, 0, output)

    def test_the_ledger_fails_without_its_token_check(self):
        source, count = re.subn(r"CREATE TRIGGER.*?END;", "", (EXAMPLE / "ledger.cpp").read_text(), flags=re.DOTALL)
        self.assertEqual(count, 1)
        status, output = self.run_chaos(self.build("unfenced", source), PAUSES)
        self.assertEqual(status, 1, output)
        self.assertIn("is from a replaced leader", output)

    def test_the_guide_awaits_results_from_asio(self):
        statements = re.findall(r"`(auto \w+ = co_await Await\(.*?;)`", GUIDE.read_text())
        self.assertEqual(len(statements), 2)
        (self.folder / "main.cpp").write_text(ASIO_PROGRAM.replace("GUIDE", "\n".join(statements)))
        (package,) = self.prefix.rglob("conclave.pc")
        flags = run("pkg-config", "--cflags", "--libs", package).split()
        run("g++", "-std=c++20", *WARNINGS, f"-I{EXAMPLE}", "main.cpp", *flags, f"-Wl,-rpath,{package.parent.parent}", cwd=self.folder)
        self.start_cluster()
        output = run(self.folder / "a.out", self.endpoint, timeout=HANG_LIMIT_S)
        self.assertEqual(output, "put: OK\nrelease: OK\nlate put: FAILED_PRECONDITION\non the loop: 1\nrival: OK\nmust stop: 1\n")
