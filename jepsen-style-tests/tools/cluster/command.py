"""conclave-cluster: Runs a local cluster of real servers for your tests, and injects faults."""

import argparse
import contextlib
import ctypes
import json
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence

from cluster.binary import Binary
from cluster.cluster import Cluster
from cluster.control import ALL_OTHERS, COMMANDS, ONE_WAY, OTHERS, Command
from cluster.control_socket import END, Server, ask, running_clusters
from cluster.guard import VARIABLE
from cluster.help import HelpParser
from cluster.member import MemberFailed
from cluster.named_clients import addresses
from cluster.production import ProductionCluster
from cluster.programs import find_beside
from cluster.stale_variables import remove_stale_variables
from cluster.waiting import HANG_LIMIT_S, wait_until

NAME = "conclave-cluster"
MEMBERS_MAX = 9
CHILD_ENDS_WITHIN_S = 10
SYS_PIDFD_OPEN = 434  # on both x86-64 and arm64
# What `env` and others end with when it is not the command that failed.
FAILED_ITSELF, NOT_EXECUTABLE, NOT_FOUND = 125, 126, 127

INTRODUCTION = """\
Runs a local cluster of real servers for your tests, and injects faults.

Examples:
  conclave-cluster run -- ctest                    run the tests on a cluster of three members
  conclave-cluster run --server etcd -- sh         open a shell with a temporary etcd cluster
  conclave-cluster run --production -- ctest       add mutual TLS, authentication and a replica
  eval "$(conclave-cluster start)"                 start a cluster that runs until `stop`
  conclave-cluster cut leader; conclave-cluster heal
  (eval "$(conclave-cluster client a)"; ./worker)  run a client that `cut-off a` can cut off
"""
EPILOG = """\
Member commands find the cluster automatically inside `run`, or if only one cluster is running.
A member is m0, m1, ..., leader, follower or, with --production, replica."""


class Trouble(Exception):
    """The text is for the user."""


# ---- The cluster's own process. ----


def _cluster_of(options: argparse.Namespace) -> Cluster:
    try:
        binary = Binary.of(options.server or find_beside(sys.argv[0], "conclave"))
    except FileNotFoundError as missing:
        raise Trouble(f"{missing}; --server takes the path of conclave or etcd") from None
    if not 1 <= options.members <= MEMBERS_MAX:
        raise Trouble(f"a cluster has 1 to {MEMBERS_MAX} members, not {options.members}")
    if options.port != 0 and not 1024 <= options.port <= 65536 - options.members - int(options.production):
        raise Trouble(f"cannot use client ports from {options.port}: choose one above 1023")
    if options.production:
        if options.zookeeper:
            raise Trouble("cannot combine --zookeeper with --production, which already serves ZooKeeper clients, but only with TLS")
        try:
            return ProductionCluster(binary, options.members, options.keep, tuple(options.flag), links=True, client_port=options.port)
        except ValueError as error:
            raise Trouble(str(error)) from None
    if options.zookeeper and binary.kind != "conclave":
        raise Trouble(f"--zookeeper needs conclave as the server, not {binary.kind}")
    return Cluster(binary, options.members, options.keep, tuple(options.flag), links=True, client_port=options.port, zookeeper=options.zookeeper)


def _run(options: argparse.Namespace) -> int:
    """Starts a command beside the cluster; its exit status."""
    command = options.command[1:] if options.command[:1] == ["--"] else options.command
    if not command:
        raise Trouble("run needs a command, as in: conclave-cluster run -- ctest")
    remove_stale_variables(identities=options.production)
    with _cluster_of(options) as cluster:
        server = Server(cluster)
        try:
            child = subprocess.Popen(command, env=os.environ | cluster.environment)
        except OSError as failure:
            print(f"{NAME}: {command[0]}: {failure.strerror}", file=sys.stderr)
            return NOT_FOUND if isinstance(failure, FileNotFoundError) else NOT_EXECUTABLE
        _pass_on_signals(child)
        server.call_when_ready(_pidfd_open(child.pid), server.end)
        server.run()
        status = child.wait()
    return status if status >= 0 else 128 - status


def _pidfd_open(pid: int) -> int:
    """Replaces `os.pidfd_open`, which conda-forge's Python lacks."""
    descriptor: int = ctypes.CDLL(None, use_errno=True).syscall(SYS_PIDFD_OPEN, pid, 0)
    if descriptor < 0:
        raise OSError(f"cannot wait for the command: pidfd_open: {os.strerror(ctypes.get_errno())}")
    return descriptor


def _pass_on_signals(child: subprocess.Popen[bytes]) -> None:
    """The command decides what Ctrl-C means; who is told to end has some time for it."""

    def interrupt(*_: object) -> None:
        if not os.isatty(0):  # a terminal has told them both
            child.send_signal(signal.SIGINT)

    def end(number: int, _: object) -> None:
        child.send_signal(number)
        signal.alarm(CHILD_ENDS_WITHIN_S)

    signal.signal(signal.SIGINT, interrupt)
    signal.signal(signal.SIGTERM, end)
    signal.signal(signal.SIGHUP, end)
    signal.signal(signal.SIGALRM, lambda *_: child.kill())


def _first_line(cluster: Cluster) -> str:
    return json.dumps(addresses(cluster.environment) | {"members": [member.name for member in cluster.members], "directory": cluster.directory})


def _serve(options: argparse.Namespace) -> int:
    """Speaks JSON lines."""
    with _cluster_of(options) as cluster, contextlib.suppress(KeyboardInterrupt):
        server = Server(cluster)
        server.serve_standard_input()
        print(_first_line(cluster), flush=True)
        server.run()
    return 0


def _hold(options: argparse.Namespace) -> int:
    """What `start` leaves behind: says its first line and serves until it is told to end."""
    with _cluster_of(options) as cluster:
        server = Server(cluster, may_be_ended=True)
        print(_first_line(cluster), flush=True)
        # Whoever reads what `start` says must not wait for this process.
        nowhere = os.open(os.devnull, os.O_RDWR)
        os.dup2(nowhere, 1)
        os.dup2(nowhere, 2)
        server.run()
    return 0


# ---- From outside. ----


def _start(options: argparse.Namespace) -> int:
    if options.member is not None:
        if options.production:
            raise Trouble(f"cannot restart {options.member} with --production: that option is for a new cluster")
        return _tell(options, {"do": "start", "member": options.member})
    given = ["hold", f"--members={options.members}", f"--port={options.port}", *(f"--flag={flag}" for flag in options.flag)]
    given += [f"--server={options.server}"] if options.server else []
    given += ["--keep"] if options.keep else []
    given += ["--zookeeper"] if options.zookeeper else []
    given += ["--production"] if options.production else []
    with subprocess.Popen([sys.executable, sys.argv[0], *given], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, start_new_session=True) as holder:
        assert holder.stdout is not None
        try:
            line = holder.stdout.readline()
        except KeyboardInterrupt:  # Ctrl-C does not reach the holder's session
            holder.terminate()
            holder.wait()
            raise
        if not line:
            return holder.wait() or 1
        holder.returncode = 0  # it goes on without this process
    if stale := remove_stale_variables(identities=options.production):
        print("unset", *stale)
    return _export(json.loads(line)["environment"])


def _client(options: argparse.Namespace) -> int:
    return _export(_ask(_directory(options), {"do": "client", "client": options.name})["environment"])


def _export(environment: object) -> int:
    assert isinstance(environment, dict)
    for name, value in environment.items():
        print(f"export {name}={shlex.quote(value)}")
    return 0


def _stop(options: argparse.Namespace) -> int:
    if options.member is not None:
        return _tell(options, {"do": "stop", "member": options.member})
    directory = _directory(options)
    _ask(directory, END)
    wait_until(lambda: not os.path.exists(directory), HANG_LIMIT_S, f"the end of the cluster {directory}")
    return 0


def _directory(options: argparse.Namespace) -> str:
    """The cluster that is meant."""
    named = options.cluster or os.environ.get("CONCLAVE_CLUSTER")
    if named:
        return str(named)
    found = running_clusters()
    if not found:
        raise Trouble("no cluster runs here: `conclave-cluster start` starts one")
    if len(found) > 1:
        raise Trouble("several clusters run here; choose one with --cluster:\n  " + "\n  ".join(found))
    return found[0]


def _ask(directory: str, request: Mapping[str, object]) -> dict[str, object]:
    try:
        answer = ask(directory, request)
    except OSError as failure:
        raise Trouble(f"no cluster answers in {directory}: {failure.strerror or failure}") from None
    if not answer.pop("ok"):
        raise Trouble(str(answer["error"]))
    return answer


def _tell(options: argparse.Namespace, request: Mapping[str, object]) -> int:
    _ask(_directory(options), request)
    return 0


def _status(options: argparse.Namespace) -> int:
    said = _ask(_directory(options), {"do": "status"})
    members, faults = said["members"], said["faults"]
    assert isinstance(members, list) and isinstance(faults, list)
    for member in members:
        role = "".join(f"  {role}" for role in ("leader", "replica") if member["name"] == said.get(role))
        print(f"{member['name']}  {member['endpoint']:<15}  {member['state']}{role}")
    print("\n".join(faults) or "no faults of links, disks or clocks")
    return 0


def _other(options: argparse.Namespace) -> int:
    return _tell(options, {"do": options.do})


def _fault(options: argparse.Namespace) -> int:
    command: Command = options.fault
    request = {"do": options.do} | {field.name: getattr(options, field.name) for field in command.fields}
    return _tell(options, {name: value for name, value in request.items() if value is not None})


# ---- The command line. ----


def _add_cluster_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--members", type=int, default=3, metavar="N", help="number of members (default 3)")
    parser.add_argument("--server", metavar="PROGRAM", help="conclave or etcd, by path or name (default: this conclave)")
    parser.add_argument("--port", type=int, default=0, help="first client port (default: free ports)")
    parser.add_argument("--flag", action="append", default=[], help="pass a flag to each server, as in --flag=--quota-backend-bytes=1000000")
    parser.add_argument("--zookeeper", action="store_true", help="also serve ZooKeeper clients, at the addresses in CONCLAVE_ZOOKEEPER")
    parser.add_argument(
        "--production", action="store_true", help="use --join, mutual TLS, authentication and I/O threads, and add a replica and the ZooKeeper port"
    )
    parser.add_argument("--keep", action="store_true", help="keep the data and logs, and print their directory")


def _add_fault(commands: "argparse._SubParsersAction[HelpParser]", do: str, command: Command) -> None:
    name = do.replace("_", "-")
    short = name.removesuffix("s") if name.endswith("-clients") else name
    parser = commands.add_parser(short, help=command.does, description=command.does, aliases=[name] if name != short else [])
    parser._negative_number_matcher = re.compile(r"-\d")  # so that -30s is no option
    for field in command.fields:
        if field is ONE_WAY:
            parser.add_argument("--one-way", action="store_true", help="affect only traffic from the first member to the second")
        elif field is ALL_OTHERS or field.default is not None:
            kind = "all other members" if field is ALL_OTHERS else field.default
            parser.add_argument(field.name, nargs="?", type=_checked(field.parse), metavar=field.shown, help=f"default: {kind}")
        else:
            parser.add_argument(field.name, type=_checked(field.parse), metavar=field.shown)
    parser.set_defaults(act=_fault, do=do, fault=command)


def _checked(parse: Callable[[str], object]) -> Callable[[str], object]:
    """argparse shows its own words for a ValueError."""

    def run(text: str) -> object:
        try:
            return parse(text)
        except ValueError as wrong:
            raise argparse.ArgumentTypeError(str(wrong)) from None

    return run


def _parser() -> argparse.ArgumentParser:
    parser = HelpParser(prog=NAME, epilog=EPILOG, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.introduction = INTRODUCTION
    commands = parser.add_subparsers(required=True, metavar="COMMAND")
    run = commands.add_parser("run", help="runs a command with a temporary cluster, and exits with its status")
    run.set_defaults(act=_run)
    serve = commands.add_parser("serve", help="runs a cluster controlled by JSON lines, until the input ends")
    serve.set_defaults(act=_serve)
    hold = commands.add_parser("hold")
    hold.set_defaults(act=_hold)
    start = commands.add_parser("start", help="starts a cluster that runs until `stop`, or restarts MEMBER")
    start.set_defaults(act=_start)
    stop = commands.add_parser("stop", help="stops the cluster, or stops MEMBER with SIGTERM")
    stop.set_defaults(act=_stop)
    for one in (run, serve, hold, start):
        _add_cluster_options(one)
    run.add_argument("command", nargs=argparse.REMAINDER, metavar="-- COMMAND", help="gets CONCLAVE_ENDPOINTS and ETCDCTL_ENDPOINTS")
    for one in (start, stop):
        one.add_argument("member", nargs="?", metavar="MEMBER")
    client = commands.add_parser("client", help="gives a client its own endpoints, and prints them as shell variables")
    client.add_argument("name", metavar="NAME")
    client.set_defaults(act=_client)
    for do, command in COMMANDS.items():
        if do not in ("start", "stop"):
            _add_fault(commands, do, command)
    for do, does in OTHERS.items():
        one = commands.add_parser(do, help=does, description=does)
        one.set_defaults(act=_status if do == "status" else _other, do=do)
    for one in set(commands.choices.values()) - {run, serve, hold}:  # some have two names
        one.add_argument("--cluster", metavar="DIRECTORY", help="the cluster to use, if several are running")
    return parser


def main(arguments: Sequence[str]) -> int:
    options = _parser().parse_args(arguments)
    # Programs of one cluster may start another one, which must not end with the first by that name.
    os.environ.pop(VARIABLE, None)
    # If the parent ignores SIGCHLD, the kernel would discard every exit status.
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    try:
        status: int = options.act(options)
        return status
    except KeyboardInterrupt:
        return 128 + signal.SIGINT
    except (Trouble, MemberFailed, OSError, TimeoutError) as trouble:
        print(f"{NAME}: {trouble}", file=sys.stderr)
        return FAILED_ITSELF if options.act is _run else 1
