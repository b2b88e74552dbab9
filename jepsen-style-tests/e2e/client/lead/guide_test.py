"""Runs the programs and commands of docs/guides/elections-other-languages.md. Tier 2 runs the class Quick."""

import os
import re
import shutil
import signal
import subprocess
import sys
import zipfile

from cluster import HANG_LIMIT_S
from e2e import REPOSITORY
from e2e.client.lead.harness import ElectionTest, Program, eventually, exists
from e2e.support.children import children_of
from e2e.support.ctl import LONG_TTL_S
from e2e.support.settings import CTL
from e2e.support.shell import code_blocks

EXAMPLES = REPOSITORY / "client/examples/lead"
GUIDE = REPOSITORY / "docs/guides/elections-other-languages.md"
REFERENCE = REPOSITORY / "docs/reference/elections.md"
# The two forms of a single term that the reference names.
ONE_TERM = """\
import conclave

with conclave.lead("scheduler") as lead:  # blocks until this process leads
    print("leading with token", lead.token, flush=True)
    while not lead.should_stop:
        lead.put("jobs/owner", "python")  # rejected if the leadership is lost
        lead.wait(1)
"""
ONE_TERM_WITH_ASYNCIO = """\
import asyncio

import conclave


async def main() -> None:
    async with conclave.lead("scheduler") as lead:
        print("leading with token", lead.token, flush=True)
        while not lead.should_stop:
            await lead.put("jobs/owner", "python")
            await lead.wait(1)


asyncio.run(main())
"""


def blocks(language, page=GUIDE):
    return [text for kind, text in code_blocks(page.read_text()) if kind == language]


class GuideTest(ElectionTest):
    def setUp(self):
        super().setUp()
        self.name = "scheduler"
        self.call("kv/deleterange", key="\0", range_end="\0")

    def shell(self, commands):
        return subprocess.run(["bash", "-ec", commands], cwd=self.folder, check=True, text=True, stdout=subprocess.PIPE).stdout

    def start(self, *command):
        return self.closing(Program(command, self.environment, stderr=subprocess.STDOUT))

    def await_term(self, program, owner):
        """Waits until the program leads and has written. Returns its token."""
        output = [program.read()]
        while not output[-1].startswith("leading with token "):
            self.assertTrue(output[-1], output)
            output.append(program.read())
        eventually(lambda: self.values("jobs/owner") == [owner])
        self.call("kv/deleterange", key="jobs/owner")
        return int(output[-1].split()[-1])

    def check_service(self, owner, *command, status=0):
        """Checks a step-down, a kill and a shutdown."""
        first = self.start(*command)
        tokens = [self.await_term(first, owner)]
        second = self.start(*command)
        self.await_queue(2)
        self.ctl("elect", "--step-down", self.name)
        tokens.append(self.await_term(second, owner))
        second.process.kill()
        tokens.append(self.await_term(first, owner))
        self.assertEqual(tokens, sorted(set(tokens)))
        first.process.terminate()
        self.assertEqual(first.process.wait(HANG_LIMIT_S), status)
        self.await_queue(0)

    def check_one_term(self, python, text):
        program = self.start(python, "-c", text)
        self.await_term(program, b"python")
        self.ctl("elect", "--step-down", self.name)
        self.assertEqual(program.process.wait(HANG_LIMIT_S), 0)


class Quick(GuideTest):
    def setUp(self):
        super().setUp()
        wrapper = self.folder / "long-ttl"  # so that no expiry can stand in for a handover
        wrapper.write_text(f'#!/bin/bash\nexec "{CTL}" "${{@/#--ttl=*/--ttl={LONG_TTL_S}s}}"\n')
        wrapper.chmod(0o755)
        self.environment["CONCLAVECTL"] = str(wrapper)

    def test_python(self):
        service, background = blocks("python")
        self.assertEqual(service, (EXAMPLES / "leader.py").read_text())
        self.check_one_term(sys.executable, ONE_TERM)
        self.check_one_term(sys.executable, ONE_TERM_WITH_ASYNCIO)
        self.check_service(b"python", sys.executable, "-c", service)
        server = self.start(sys.executable, "-c", service.split("candidate =")[0] + background.replace("print", "") + "input()")
        self.await_term(server, b"python")
        server.send("")
        self.assertEqual((server.process.wait(HANG_LIMIT_S), self.queue()), (0, []))

    def test_c(self):
        for path in (EXAMPLES / "leader.c", REPOSITORY / "client/c/conclave_lead.h"):
            shutil.copy(path, self.folder)
        installation, compilation = blocks("sh")
        self.assertIn(installation.splitlines()[-1], blocks("sh", REFERENCE)[0].splitlines())  # the class Full runs those
        self.shell(compilation)
        self.check_service(b"c", self.folder / "leader")


class Full(GuideTest):
    def check_failing_child(self, owner, *command):
        program = self.start(*command)
        self.await_term(program, owner)
        for number in (signal.SIGSTOP, signal.SIGKILL):
            (child,) = children_of(program.process.pid)
            os.kill(child, number)
            self.await_term(program, owner)
            self.assertFalse(exists(child))
        self.environment["ETCDCTL_USER"] = "app"
        program = self.start(*command)
        self.assertIn("has no password", "".join(iter(program.read, "")))
        self.assertEqual(program.process.wait(HANG_LIMIT_S), 1)

    def test_go(self):
        self.shell(f"go build '{EXAMPLES}/leader.go'")
        self.check_service(b"go", self.folder / "leader")
        self.check_failing_child(b"go", self.folder / "leader")

    def test_java(self):
        self.shell(f"javac -d . '{EXAMPLES}/Leader.java'")
        self.check_service(b"java", "java", "-cp", self.folder, "Leader", status=128 + signal.SIGTERM)
        self.check_failing_child(b"java", "java", "-cp", self.folder, "Leader")

    def test_the_header_has_no_warnings_and_c_and_cpp_files_share_a_candidate(self):
        shutil.copy(REPOSITORY / "client/c/conclave_lead.h", self.folder)
        (self.folder / "a.c").write_text(
            '#include "conclave_lead.h"\nint fail(conclave_lead* lead) { return conclave_lead_delete(lead, "k") == CONCLAVE_LOST; }\n'
        )
        (self.folder / "b.cc").write_text(
            '#include <string>\n#include "conclave_lead.h"\nextern "C" int fail(conclave_lead*);\n'
            'int main() { return !fail(conclave_lead_new("a", nullptr)) || !*conclave_lead_error(); }\n'
        )
        flags = "-O2 -D_FORTIFY_SOURCE=2 -pthread -Werror -Wall -Wextra -Wpedantic -Wconversion -Wsign-conversion -Wshadow -Wcast-qual -Wformat=2"
        for c, cpp in (("gcc -fkeep-inline-functions", "g++ -fkeep-inline-functions"), ("clang-16", "clang++-16")):
            self.shell(f"{c} -std=c99 {flags} -c a.c; {cpp} -std=c++17 {flags} -Wold-style-cast -Wzero-as-null-pointer-constant b.cc a.o; ./a.out")

    def test_pip_installs_a_wheel_a_checkout_and_a_git_url(self):
        shutil.copytree(REPOSITORY / "client/python", self.folder / "client/python", ignore=shutil.ignore_patterns("__pycache__"))
        self.shell(
            "git init -q; git add .; git -c user.name=test -c user.email=test@localhost commit -qm test\n"
            f"{sys.executable} -m venv venv; venv/bin/pip wheel ./client/python"
        )
        version = re.search(r"\d+\.\d+\.\d+", self.ctl("version"))[0]
        wheel = f"conclave_lead-{version}-py3-none-any.whl"
        with zipfile.ZipFile(self.folder / wheel) as archive:
            self.assertIn("conclave/py.typed", archive.namelist())
            self.assertEqual({name.split("/")[0] for name in archive.namelist()}, {"conclave", f"conclave_lead-{version}.dist-info"})
        del self.environment["PYTHONPATH"]
        for command in (f"pip install --no-index {wheel}", *blocks("sh", REFERENCE)[0].replace("/src/conclave", str(self.folder)).splitlines()):
            self.shell(f"venv/bin/{command}")
            self.check_one_term(self.folder / "venv/bin/python", ONE_TERM)
            self.shell("venv/bin/pip uninstall --yes conclave-lead")
