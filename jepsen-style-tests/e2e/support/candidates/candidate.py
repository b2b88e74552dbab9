"""The Python candidate. __init__.py describes its arguments and output."""

import os
import sys
import time

import conclave

WORK_EVERY_S = 0.1
FINISH_S = 0.3


def now_us() -> int:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1000


def report(line: str) -> None:
    os.write(1, f"{line}\n".encode())  # one call, so that a kill tears no line


def work(lead: conclave.Lead, key: str) -> None:
    value = f"{lead.token} {now_us()}"
    if left_s := lead.time_left:
        report(f"holds {value} {int(left_s * 1e6)}")
    if key:
        try:
            lead.put(key, value)
            report(f"wrote {value}")
        except conclave.RequestError:
            report(f"failed {value}")


def main(election: str, ttl_s: str, failover: str, key: str = "") -> None:
    while True:
        with conclave.lead(election, ttl=int(ttl_s), value="Python", fast_failover=failover == "fast") as lead:
            work(lead, key)
            while not lead.wait(WORK_EVERY_S if key else int(ttl_s)):
                work(lead, key)
            time.sleep(FINISH_S)
            work(lead, key)
            report(f"stops {lead.token} {now_us()}")


if __name__ == "__main__":
    main(*sys.argv[1:])
