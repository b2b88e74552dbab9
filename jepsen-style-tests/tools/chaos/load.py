"""The program that loads the cluster and judges what it was answered: conclave-chaos-clients, which speaks JSON lines."""

import contextlib
import json
import os
import queue
import subprocess
import threading
import time
from typing import IO, Any, Callable, Mapping, Sequence

from cluster import HANG_LIMIT_S

from chaos.recovery import Recoveries
from chaos.store import credentials_for

LOOK_EVERY_S = 0.25
COMPARED_WITHIN_S = 120.0
# This workload runs only if it is named, because the members need a listener for it.
ZOOKEEPER = "zookeeper"


class ClientsFailed(Exception):
    """The program ended without a verdict."""


class Clients:
    """`heard` gets each of its lines, on a thread of its own, and at last {"is": "gone"}. A context manager."""

    def __init__(
        self,
        program: str,
        endpoints: Sequence[str],
        workloads: Sequence[str],
        seed: int,
        rate: int,
        heard: Callable[[dict[str, Any]], None],
        history: str | None = None,
        zookeeper: str = "",
    ):
        self._command = [
            "setpriv",
            "--pdeathsig",
            "KILL",
            "--",
            program,
            "--endpoints",
            ",".join(endpoints),
            "--workloads",
            ",".join(workloads),
            "--seed",
            str(seed),
            "--rate",
            str(rate),
        ]
        if history is not None:
            self._command += ["--history", history]
        if zookeeper:
            self._command += ["--zookeeper-endpoints", zookeeper]
        self._environment = os.environ | credentials_for(endpoints[0]).for_workloads()
        self._heard = heard
        self._errors: list[str] = []

    def __enter__(self) -> "Clients":
        # A session of its own: Ctrl-C is for this program, which then ends them.
        self._process = subprocess.Popen(
            self._command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=self._environment, start_new_session=True
        )
        self._threads = [
            threading.Thread(target=self._read, daemon=True),
            threading.Thread(target=self._read_errors, args=(self._process.stderr,), daemon=True),
        ]
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._process.kill()
        self._process.wait()
        for thread in self._threads:
            thread.join()
        for stream in (self._process.stdin, self._process.stdout, self._process.stderr):
            assert stream is not None
            with contextlib.suppress(OSError):  # what was not written any more
                stream.close()

    def say(self, command: str) -> None:
        """A line on their standard input; nobody may be there any more."""
        assert self._process.stdin is not None
        try:
            self._process.stdin.write(command + "\n")
            self._process.stdin.flush()
        except OSError:
            pass  # {"is": "gone"} tells it

    def failure(self) -> ClientsFailed:
        """Why they are gone."""
        status = self._process.wait(HANG_LIMIT_S)
        self._threads[1].join()
        return ClientsFailed(f"the clients exited with status {status}: {''.join(self._errors).strip() or 'they said nothing'}")

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            try:
                self._heard(json.loads(line))
            except ValueError:
                self._errors.append(f"no JSON: {line}")
        self._heard({"is": "gone"})

    def _read_errors(self, stream: IO[str]) -> None:
        for line in stream:
            self._errors = [*self._errors[-20:], line]


class Load:
    """Clients under way, and what they have said, as the result has it: with times since `began`. Used by one thread. A context
    manager; entering returns when they work. With `history`, `finish` saves what the checkers read in that directory.
    `zookeeper` is the connect string of the members' ZooKeeper listeners, in the order of `endpoints`."""

    def __init__(
        self,
        program: str,
        endpoints: Sequence[str],
        workloads: Sequence[str],
        seed: int,
        rate: int,
        recoveries: Recoveries,
        history: str | None = None,
        zookeeper: str = "",
    ):
        self._events: queue.Queue[dict[str, Any]] = queue.Queue()
        self._clients = Clients(program, endpoints, workloads, seed, rate, self._events.put, history, zookeeper)
        self._recoveries = recoveries
        self.is_over = False
        self.began = time.monotonic()
        self.seconds: list[dict[str, Any]] = []
        self.verdicts: list[dict[str, Any]] = []

    def __enter__(self) -> "Load":
        self._clients.__enter__()
        try:
            deadline = time.monotonic() + HANG_LIMIT_S
            while self.hear(deadline - time.monotonic()) != "started":
                if time.monotonic() > deadline:
                    raise TimeoutError(f"the clients did not report `started` within {HANG_LIMIT_S:g} s")
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self._clients.__exit__()

    def healed(self) -> None:
        """Nothing is broken any more: they say when they are served again."""
        self._clients.say("healed")

    def begin_finish(self) -> None:
        """Ends the load and starts the checks. `is_over` becomes true once `hear` has taken all verdicts."""
        self._clients.say("finish")

    def finish(self) -> None:
        """They read the final state and judge, which takes as long as it takes."""
        self.begin_finish()
        while not self.is_over:
            self.hear(LOOK_EVERY_S)

    def hear(self, within_s: float) -> str | None:
        """Takes one line, if one comes in time; returns what it is. Raises ClientsFailed if they are gone."""
        try:
            event = self._events.get(timeout=max(0.0, within_s))
        except queue.Empty:
            return None
        kind = str(event.pop("is", ""))
        if kind == "second":
            self.seconds.append({**event, "at_s": round(event["at_s"] - self.began, 3)})
        elif kind == "served":
            self._recoveries.served(event["workload"], event["at_s"] - self.began)
        elif kind == "verdict":
            self.verdicts.append(_verdict(event, self.began))
        elif kind == "end":
            self.is_over = True
        elif kind == "gone" and not self.is_over:
            raise self._clients.failure()
        return kind


def _verdict(line: dict[str, Any], began: float) -> dict[str, Any]:
    """Converts a verdict line to the form that the result has, with times since `began`."""
    verdict = {name: value for name, value in line.items() if name != "is"}
    if verdict["verdict"] == "PASS" and verdict["checked"] == 0:
        verdict |= {"verdict": "UNKNOWN", "explanation": "there was nothing to check"}
    return verdict | {"operations": [_operation(one, began) for one in line.get("operations", ())]}


def _operation(operation: dict[str, Any], began: float) -> dict[str, Any]:
    called_s, returned_s = operation.pop("called_at_s"), operation.pop("returned_at_s")
    return {**operation, "called_s": round(called_s - began, 6), "returned_s": None if returned_s is None else round(returned_s - began, 6)}


def judged_again(program: str, directory: str, began: float = 0.0) -> list[dict[str, Any]]:
    """Checks the history that a Load saved in `directory`, and returns its verdicts as Load.verdicts has them. `began` is that
    Load's `began`. Raises ClientsFailed if the history is missing, truncated or corrupt."""
    done = subprocess.run([program, "--judge", directory], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode not in (0, 1, 2) or not done.stdout:
        reason = done.stderr.strip().removeprefix("conclave-chaos-clients: ")
        raise ClientsFailed(reason or f"{program} --judge exited with status {done.returncode}")
    return [_verdict(json.loads(line), began) for line in done.stdout.split("\n") if line]


def compared(program: str, members: Mapping[str, str]) -> dict[str, Any]:
    """Whether the members, by name with their addresses, hold the same: the property as the result has it. All must serve."""
    done = subprocess.run(
        [program, "--compare", "--endpoints", ",".join(members.values())],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        timeout=COMPARED_WITHIN_S,
        env=os.environ | credentials_for(next(iter(members.values()))).for_workloads(),
    )
    if not done.stdout:
        raise ClientsFailed(f"{program} --compare exited with status {done.returncode}: {done.stderr.strip()}")
    said = json.loads(done.stdout)
    explanation = said["explanation"]
    for name, address in members.items():
        explanation = explanation.replace(address, name)
    return {
        "name": "all members hold the same",
        "verdict": said["verdict"],
        "anomaly": said["anomaly"],
        "explanation": explanation,
        "checked": said["checked"],
        "unit": said["unit"],
    }


def workloads_of(program: str) -> list[str]:
    """Returns the names that --list prints: the workloads that run by default."""
    done = subprocess.run([program, "--list"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise ClientsFailed(f"{program} --list: {done.stderr.strip()}")
    return [line.split()[0] for line in done.stdout.splitlines() if line.strip()]
