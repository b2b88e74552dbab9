"""Tests only: results of runs that never were."""

import itertools
import random
from typing import Any

WORKLOADS = ("register", "append", "bank", "lock", "election", "watch", "lease", "exactly-once", "config")
KINDS = {"kill": "{0} killed", "pause": "{0} paused", "cut": "{0} and {1} do not hear each other", "slow-disk": "disk of {0} 100 ms late"}


def _second(random_: random.Random, at_s: int, workload: str, is_broken: bool) -> dict[str, Any]:
    usual_us = random_.randrange(250, 400)
    return {
        "at_s": at_s + random_.uniform(0, 0.004),
        "workload": workload,
        "ok": random_.randrange(100, 600) if is_broken else random_.randrange(880, 920),
        "fail": random_.randrange(40) if is_broken else 0,
        "info": random_.randrange(8) if is_broken else 0,
        "p50_us": usual_us,
        "p99_us": usual_us * (200 if is_broken else 6),
        "max_us": usual_us * (900 if is_broken else 25),
    }


def passed(seconds: int = 600, workloads: tuple[str, ...] = WORKLOADS) -> dict[str, Any]:
    """A run with a fault every twenty seconds that ended well."""
    random_ = random.Random(7)
    members = ["m0", "m1", "m2"]
    faults: list[dict[str, Any]] = []
    for begins_s in range(10, seconds - 10, 20):
        kind, members_hit = random_.choice(list(KINDS)), random_.sample(members, 2)
        faults.append(
            {
                "from_s": begins_s + 0.25,
                "to_s": begins_s + random_.uniform(2, 8),
                "kind": kind,
                "members": members_hit if kind == "cut" else members_hit[:1],
                "text": KINDS[kind].format(*members_hit),
            }
        )
    heals = [fault["to_s"] for fault in faults]
    starts = [0.0, *(fault["from_s"] + 1.2 for fault in faults[::3])]
    return {
        "format": 1,
        "title": f"3 members of conclave, {seconds} s",
        "began": "2026-01-31T12:00:00Z",
        "seconds": float(seconds),
        "seed": 2**63 + 1,
        "command": f"conclave-chaos run --seed {2**63 + 1} --time {seconds}s --members 3",
        "server": {"kind": "conclave", "version": "1.2.0"},
        "members": members,
        "verdict": "PASS",
        "clients": [
            _second(random_, at_s, workload, any(fault["from_s"] < at_s < fault["to_s"] + 1 for fault in faults))
            for at_s in range(1, seconds + 1)
            for workload in workloads
        ],
        "leaders": [
            {"from_s": start, "to_s": end - 1.1 if end < seconds else end, "member": members[number % 3]}
            for number, (start, end) in enumerate(itertools.pairwise([*starts, seconds]))
        ],
        "faults": faults,
        "recoveries": [{"healed_s": heal, "served_s": heal + random_.uniform(0.01, 0.9)} for heal in heals],
        "verdicts": [
            {
                "workload": workload,
                "checker": "linearizability",
                "verdict": "PASS",
                "anomaly": "",
                "explanation": "",
                "checked": 900 * seconds,
                "unit": "operations",
                "operations": [],
            }
            for workload in workloads
        ],
        "properties": [{"name": "one leader at a time", "verdict": "PASS", "explanation": "", "checked": 40, "unit": "hand-overs"}],
        "reduced": None,
        "resources": [{"name": "memory", "unit": "MiB", "samples": [[at_s, 80 + at_s % 90] for at_s in range(0, seconds, 3)]}],
    }


def violated(seconds: int = 120) -> dict[str, Any]:
    """A stale read, and a property that does not hold, with the schedule made shorter."""
    result = passed(seconds, WORKLOADS[:4])
    result["verdict"] = "FAIL"
    result["verdicts"][0] |= {
        "verdict": "FAIL",
        "anomaly": "stale-read",
        "explanation": 'client 5 read "4" after client 3 had replaced it by "5".',
        "operations": [
            {"process": "client 3", "called_s": 51.1, "returned_s": 51.1004, "outcome": "ok", "text": 'put register/7 = "4"'},
            {"process": "client 3", "called_s": 52.4, "returned_s": 52.4011, "outcome": "ok", "text": 'put register/7 = "5"'},
            {"process": "client 9", "called_s": 52.3, "returned_s": None, "outcome": "info", "text": 'put register/7 = "6"'},
            {"process": "client 5", "called_s": 52.9, "returned_s": 52.9003, "outcome": "ok", "text": 'get register/7 -> "4"'},
        ],
    }
    result["verdicts"][1] |= {"verdict": "UNKNOWN", "explanation": "the search took more than 60 s"}
    result["verdicts"][2] |= {"verdict": "INVALID", "explanation": "3 acknowledged transfers, at least 5 are needed", "checked": 3}
    result["properties"][0] |= {"verdict": "FAIL", "explanation": "billing-1 and billing-2 both led with token 17 from 52.1 s to 52.6 s."}
    result["reduced"] = {"command": "conclave-chaos run --schedule shortest.json", "faults": result["faults"][2:3]}
    return result


def service(seconds: int = 60, copies: int = 3) -> dict[str, Any]:
    """A service without workloads. Its leader is paused every 20 s, and the first one keeps writing after it lost its lease."""
    names = [f"worker-{number}" for number in range(1, copies + 1)]
    starts = range(0, seconds, 20)
    terms = [
        {
            "key": "worker/done",
            "copy": names[number % copies],
            "token": 100 + number,
            "from_s": from_s + 0.5,
            "to_s": from_s + 12.0 if number else 24.5,
            "writes": 115,
        }
        for number, from_s in enumerate(starts)
    ]
    pauses = [
        {
            "from_s": from_s + 12.0,
            "to_s": from_s + 22.0,
            "kind": "pause-program",
            "members": [names[number % copies]],
            "text": f"{names[number % copies]} paused",
        }
        for number, from_s in enumerate(starts[:-1])
    ]
    output = [{"at_s": tenth / 10, "copy": names[tenth // 2 % copies], "stream": "stdout", "text": f"job {tenth} done"} for tenth in range(0, 600, 2)]
    output.append({"at_s": 22.05, "copy": names[0], "stream": "stderr", "text": "keepalive failed: \x1b[31mlease not found"})
    result = passed(seconds, ())
    return result | {
        "title": f"a worker with one leader: {result['title']}",
        "verdict": "FAIL",
        "recoveries": [],
        "faults": result["faults"][1::2] + pauses,
        "service": {
            "copies": names,
            "terms": terms,
            "output": output,
            "exits": [{"at_s": 35.0, "copy": names[2], "status": 1}],
            "writes": {"worker/done": [10 if second % 20 < 12 else 0 for second in range(seconds)]},
        },
        "properties": [
            {
                "name": "one leader at a time: worker/done",
                "verdict": "FAIL",
                "checked": 345,
                "unit": "writes",
                "at_s": 22.1,
                "copies": names[:2],
                "explanation": "worker-1 wrote with token 100 after worker-2 had written with token 101",
                "events": [{"at_s": 22.0, "text": "revision 140: '131 by 101'"}, {"at_s": 22.1, "text": "revision 141: '116 by 100'"}],
            },
            {"name": "no lost update: worker/count", "verdict": "UNKNOWN", "checked": 0, "unit": "updates", "explanation": "worker/count was never written"},
        ],
    }
