"""The same service on every binding, and a test class that runs it. The C++ service is `conclave-candidate --scripted`.

Its argument is the election's name, and it reads the variables TTL_MS, FAST, DELAY_MS, WATCHDOG_MS and CONCLAVE_GRACE_MS. SIGTERM begins its shutdown.
It prints `leads` in each term, and its work then obeys these lines, whether or not it should stop:

    wait      answers `ok` once the work should stop
    put       makes a fenced write, if the binding has any, and answers `ok` only if it succeeds
    own       makes a fenced write under the election's name, and answers as `put` does
    hang      lets the watchdog expire or the health check fail, and answers `ok`
    return    ends the work
    raise     ends the work with an exception, which the service catches

In Python and C, SIGUSR1 forks a worker that only sleeps, and prints its process ID. Python uses multiprocessing if START_METHOD is set.
C makes a new candidate for each term if NEW_CANDIDATES is 1.
"""

import concurrent.futures
import contextlib
import functools
import multiprocessing
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest

from cluster import HANG_LIMIT_S
from e2e import REPOSITORY
from e2e.client.lead.harness import ElectionTest, Program, eventually
from e2e.support.children import children_of
from e2e.support.ctl import LONG_TTL_S, Started
from e2e.support.process_tree import CONTAINER, freeze, kill_together, tree_of
from e2e.support.settings import BIN, CTL

HERE = pathlib.Path(__file__).parent
EXAMPLES = REPOSITORY / "client/examples/lead"
RUN = "elect run"
LIBRARIES = ("C++", "Python", "C", "Go", "Java")
BINDINGS = (*LIBRARIES, RUN)
SHORT_TTL_S = 5
HEALTH_CHECK = ("--health-check=test ! -e hung", "--health-interval=1s", "--health-retries=2")  # fails after `hang`
JAVA = ("java", "-XX:-UsePerfData", "-XX:TieredStopAtLevel=1", "-Xmx64m")
# The Go and Java examples have no parameters for these flags.
CTL_WITH_FLAGS = f'#!/bin/sh\nshift\nexec "{CTL}" candidate --ttl="$TTL_MS"ms --failover-delay="$DELAY_MS"ms "$@"\n'


@functools.cache
def service_command(binding):
    """Compiles the service if necessary, and returns its command."""
    if binding == "C++":
        return (f"{BIN}/conclave-candidate", "--scripted")
    if binding not in ("C", "Go", "Java"):
        return (sys.executable, "-S", HERE / "service.py")
    folder = unittest.enterModuleContext(tempfile.TemporaryDirectory())
    build = functools.partial(subprocess.run, cwd=folder, check=True)
    if binding == "Java":
        build(["javac", "-d", ".", EXAMPLES / "Leader.java", HERE / "Service.java"])
        return (*JAVA, "-cp", folder, "Service")
    if binding == "Go":
        shutil.copy(HERE / "service.go.in", f"{folder}/service.go")
        shutil.copy(EXAMPLES / "leader.go", folder)
        build(["go", "build", "service.go", "leader.go"])
    else:
        build(["cc", "-pthread", f"-I{REPOSITORY}", HERE / "service.c", "-o", "service"])
    return (f"{folder}/service",)


def _run_variant(kind, method, variant):
    test = kind(method)
    test.variant = variant
    try:
        test.setUp()
        test.name = f"{method}-{variant}"
        getattr(kind, method).__wrapped__(test)
    except Exception as error:
        error.add_note(test.log()[-4000:])
        raise
    finally:
        test.doCleanups()


def for_each(*variants):
    """Runs a case for each value of `self.variant` at once, by default for the class's `variants`. Forks, because a cluster needs a main thread."""

    def decorate(case):
        @functools.wraps(case)
        def run(self):
            chosen = variants or self.variants
            for binding in set(chosen) & set(BINDINGS):
                service_command(binding)
            with concurrent.futures.ProcessPoolExecutor(len(chosen), multiprocessing.get_context("fork")) as pool:
                for variant, result in [(variant, pool.submit(_run_variant, type(self), case.__name__, variant)) for variant in chosen]:
                    with self.subTest(variant):
                        result.result()

        return run

    return decorate


class Service(Program):
    """A program that is killed with all its processes."""

    def tree(self):
        return tree_of(self.process.pid)

    def guarded(self):
        """Returns the guardian of `elect run`, the command, and the command's descendants."""
        (guardian,) = filter(children_of, children_of(self.process.pid))
        return tree_of(guardian)

    def status(self):
        return self.process.wait(HANG_LIMIT_S)

    def kill_container(self):
        os.kill(self.tree()[1], signal.SIGKILL)
        self.status()

    def close(self):
        if self.process.poll() is None:
            freeze([self.process.pid])  # or it could start another helper
            kill_together(self.tree())
        super().close()


class ServiceTest(ElectionTest):
    """Each case also has a folder for lease records, and one log for its services."""

    variant = "Python"

    def setUp(self):
        super().setUp()
        # The usual temporary folder may be on overlayfs.
        self.records = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir="/dev/shm")))
        self.environment["CONCLAVE_FAILOVER_DIR"] = str(self.records)
        self._log = self.enterContext(open(self.folder / "log", "ab"))
        (self.folder / "with-flags").write_text(CTL_WITH_FLAGS)
        (self.folder / "with-flags").chmod(0o755)

    def log(self):
        return (self.folder / "log").read_text(errors="replace")

    def await_log(self, text):
        eventually(lambda: text in self.log())

    def spawn(self, *command, stderr=None, **variables):
        command = ("env", "--default-signal", *command)  # the test may run under nohup
        return self.closing(Service(command, self.environment | variables, stderr=stderr or self._log, cwd=self.folder, start_new_session=True))

    def service(self, binding=None, name=None, ttl=LONG_TTL_S, grace=LONG_TTL_S, fast=False, delay=0, wrapper=(), flags=(), **options):
        """Starts a service. Times are whole seconds, and `flags` are for `elect run`."""
        binding, name = binding or self.variant, name or self.name
        command = [*service_command(binding), name]
        options |= {"TTL_MS": f"{ttl * 1000}", "DELAY_MS": f"{delay * 1000}", "CONCLAVE_GRACE_MS": f"{grace * 1000}", **({"FAST": "1"} if fast else {})}
        if binding in ("Go", "Java"):
            options["CONCLAVECTL"] = str(self.folder / "with-flags")
        if binding == RUN:
            command = [
                CTL,
                "elect",
                "run",
                f"--ttl={ttl}",
                f"--grace={grace}",
                f"--fast-failover={str(fast).lower()}",
                f"--failover-delay={delay}",
                *flags,
                name,
                "--",
                *command,
            ]
        return self.spawn(*wrapper, *command, **options)

    def leader(self, binding=None, name=None, **options):
        """Starts a service in an empty election, and returns it with its `key` and `lease` once it leads."""
        service, name = self.service(binding, name, **options), name or self.name
        self.assertEqual(service.read(), "leads", self.log())
        service.lease = int(self.call("kv/range", key=f"{name}/", range_end=f"{name}0")["kvs"][0]["lease"])
        service.key = f"{name}/{service.lease:x}"
        return service

    def recorded_leader(self, binding=None, name=None, **options):
        """Returns a leader with fast failover, once its lease is in its `record`."""

        def find():
            for path in self.records.glob("**/leases1.*"):
                with contextlib.suppress(FileNotFoundError):
                    if service.lease.to_bytes(8, sys.byteorder) in path.read_bytes():
                        return path

        service = self.leader(binding, name, fast=True, **options)
        service.record = eventually(find)
        return service

    def container(self, **options):
        return self.recorded_leader(wrapper=CONTAINER, **options)

    def sidecar(self, wrapper=()):
        sidecar = self.closing(Started([*wrapper, CTL, "elect", "--sidecar"], self.environment))
        sidecar.expect("watching the lease records")
        return sidecar

    def step_down(self, *flags):
        """Requests a step-down without waiting for it."""
        self.spawn(CTL, "elect", "--step-down", *flags, self.name)

    def tell(self, service, *commands):
        for command in commands:
            self.assertEqual(service.ask(command), "ok", command)

    def assert_leads(self, service):
        self.assertTrue(self.values(service.key), "the leader's key is gone")

    def await_release(self, service):
        eventually(lambda: not self.values(service.key))

    def assert_sidecar_spares(self, service):
        """Checks the leader's key after the sidecar has revoked a later lease, which shows that it has scanned the folder."""
        decoy = self.recorded_leader("Python", f"decoy-{self.name}")
        decoy.close()
        self.await_release(decoy)
        self.assert_leads(service)

    @contextlib.contextmanager
    def released_after(self, service, seconds):
        """Checks that the leader's key disappears, but at least `seconds` after the start of the block."""
        began = time.monotonic()
        yield
        self.await_release(service)
        self.assertGreaterEqual(time.monotonic() - began, seconds)
