"""Runs the test suite of kazoo or of tooz, OpenStack's coordination library, against one member.

    python3 -m e2e zookeeper_kazoo zookeeper_tooz
    python3 -m e2e zookeeper_kazoo -k test_lock_cancel

pip installs kazoo into the user's cache. tooz is Debian's package, and uses Debian's kazoo.
"""

import argparse
import dataclasses
import importlib.util
import sys

from e2e import REPOSITORY
from e2e.compat.zookeeper.programs.results import Results
from e2e.compat.zookeeper.programs.servers import add_reference_option, new_session, suite_server
from e2e.compat.zookeeper.programs.workspace import DEPENDENCIES, Workspace, skips_if_unavailable
from e2e.support import packages

LIMIT_S = 1100
KAZOO_TOPICS = "barrier cache client connection counter election lease lock partitioner party queue watchers"


@dataclasses.dataclass(frozen=True)
class Suite:
    python: str
    arguments: list[str]
    left_out: list[str]
    environment: dict[str, str]  # {server} is the server's HOST:PORT


def kazoo() -> Suite:
    # These stop servers, need kazoo's own certificates or reconfig, or connect to fixed addresses.
    left_out = ["TestClientConstructor", "TestReconfig", "TestReadOnlyMode", "TestSSLClient", "update_host_list", "request_queuing"]
    arguments = ["-p", f"{__package__}.kazoo_plugin", "--pyargs", *(f"kazoo.tests.test_{topic}" for topic in KAZOO_TOPICS.split())]
    return Suite(
        packages.python_with(DEPENDENCIES / "kazoo/requirements.txt"),
        arguments,
        left_out,
        {"ZK_SERVER": "{server}", "PYTHONPATH": str(REPOSITORY / "jepsen-style-tests")},
    )


def tooz() -> Suite:
    for module in ("tooz", "kazoo", "pytest", "fixtures", "testtools"):
        if importlib.util.find_spec(module) is None:
            raise packages.UnavailableError(f"python3-{module} is not installed; run scripts/install-deps --full")
    # The other modules test other drivers, and bad_host connects to a fixed port.
    return Suite(sys.executable, ["--pyargs", "tooz.tests.test_coordination"], ["bad_host"], {"TOOZ_TEST_URL": "kazoo://{server}?timeout=5"})


SUITES = {"kazoo": kazoo, "tooz": tooz}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--suite", required=True, choices=SUITES)
    parser.add_argument("-k", metavar="EXPRESSION", help="run only the tests that match, as in pytest")
    add_reference_option(parser)


@skips_if_unavailable
def main(options: argparse.Namespace) -> int:
    suite = SUITES[options.suite]()
    selection = f"not ({' or '.join(suite.left_out)})" + (f" and ({options.k})" if options.k else "")
    with suite_server(options) as server, Workspace() as workspace:
        report = workspace.directory / "report.xml"
        command = [suite.python, "-B", "-m", "pytest", "-v", "--tb=short", "-p", "no:cacheprovider", f"--junitxml={report}", "-k", selection]
        environment = {name: value.replace("{server}", server.connect_string) for name, value in suite.environment.items()}
        status = workspace.start("pytest", [*command, *suite.arguments], environment).wait(LIMIT_S)
        assert status in (0, 1), f"pytest could not run the tests: exit status {status}"
        new_session(server).end()
        results = Results.read(report)
    results.print_failures()
    print(f"{options.suite}: {results}")
    return results.exit_status
