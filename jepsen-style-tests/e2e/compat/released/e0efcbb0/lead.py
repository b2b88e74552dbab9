"""Uses all that release e0efcbb0 added to the package conclave. Do not adapt it to later changes.

Its arguments are an endpoint and the path of conclavectl.
"""

import json
import pathlib
import queue
import subprocess
import sys
import tempfile
import threading
import time
import unittest

import conclave

raises = unittest.TestCase().assertRaisesRegex
ENDPOINT, PROGRAM = sys.argv[1:]
CONNECTION = {"endpoints": ENDPOINT, "program": PROGRAM, "env": {"ETCDCTL_DIAL_TIMEOUT": "50s", "ETCDCTL_COMMAND_TIMEOUT": "50s"}}


def ctl(*words):
    return subprocess.check_output([PROGRAM, f"--endpoints={ENDPOINT}", "--dial-timeout=50s", "--command-timeout=50s", *words], text=True)


def wait_until(condition):
    """Waits without a limit, because the caller of this program has one."""
    while not condition():
        time.sleep(0.05)


def use_background_candidate():
    candidate = conclave.lead("python", value="value", ttl=60, grace=600, fast_failover=True, **CONNECTION)
    assert candidate.is_leader is False and candidate.leader() is None
    tokens, revisions = queue.Queue(), []

    def work(lead):
        tokens.put(lead.token)
        lead.wait()
        revisions.append(lead.put("key", "written in the grace period"))

    assert candidate.start(work=work) is candidate
    token, leader = tokens.get(), candidate.leader()
    assert candidate.is_leader is True
    assert leader == conclave.Leader("value", token) and (leader.value, leader.token) == ("value", token)
    candidate.stop()
    assert len(revisions) == 1 and not candidate.is_leader

    idle = conclave.lead("idle", ttl=60, **CONNECTION).start()
    wait_until(lambda: idle.is_leader)
    idle.stop()


def use_config(folder):
    def publish(name, value):
        path = folder / f"{name}.json"
        path.write_text(json.dumps(value))
        ctl("config", "publish", f"{name}={path}")

    def wait_for_state(state):
        wait_until(lambda: [each["state"] for each in json.loads(ctl("config", "status", "shop", "-w", "json"))["instances"]] == [state])

    publish("shop", {"rate": 1, "region": ""})
    publish("shop@eu", {"region": "eu"})
    changes, checked = queue.Queue(), threading.Event()
    with conclave.config(
        name="shop",
        layers=["eu"],
        validate=lambda value: value["rate"] > 0,
        on_change=lambda old, new: changes.put((old, new)),
        health=checked.set,
        health_interval=0.2,
        health_retries=1,
        health_start_period=0,
        cache_dir=folder / "cache",
        fallback={},
        instance="a",
        labels={"zone": "1"},
        user="user",
        password="pw",
        **CONNECTION,
    ) as settings:
        assert isinstance(settings, conclave.Config)
        wait_until(lambda: settings.value == {"rate": 1, "region": "eu"} and settings.version > 0)
        version = settings.version
        publish("shop", {"rate": 2, "region": ""})
        while (change := changes.get())[0] == {}:  # a slow start begins with the fallback
            pass
        assert change == ({"rate": 1, "region": "eu"}, {"rate": 2, "region": "eu"}) and settings.version > version
        checked.wait()
        settings.report_failing(reason="no database")
        wait_for_state("failing")
        publish("shop", {"rate": 0, "region": ""})
        wait_until(lambda: "the function returned False" in ctl("config", "status", "shop", "-w", "json"))
        assert settings.value["rate"] == 2

    absent = conclave.config("absent", health="true", fallback=7, **CONNECTION)
    assert (absent.value, absent.version) == (7, 0)
    absent.close()
    with raises(conclave.Error, "shop"):
        conclave.config("shop", certs_dir="/missing", **CONNECTION)


use_background_candidate()
with tempfile.TemporaryDirectory() as temporary:
    use_config(pathlib.Path(temporary))
