"""The service that __init__.py describes, with the Python package or as the command of `elect run`."""

import contextlib
import multiprocessing
import os
import signal
import sys
import time

# It is made before the campaign, and must still count as a worker of the term in which it starts.
METHOD = os.environ.get("START_METHOD")
WORKER = METHOD and multiprocessing.get_context(METHOD).Process(target=time.sleep, args=[1000])


def obey(**commands):
    print("leads", flush=True)
    while (line := input()) != "return":
        answer = fail() if line == "raise" else commands[line]()
        print("failed" if answer == "failed" else "ok", flush=True)


def fork():
    """The new process takes the commands."""
    if os.fork():
        os.wait()


def fork_worker(*_):
    if WORKER:
        WORKER.start()
        print(WORKER.pid, flush=True)
        return
    if not (pid := os.fork()):
        time.sleep(1000)
        os._exit(0)
    print(pid, flush=True)


def fail():
    raise TimeoutError("a request is still on its way")


def run_as_command():
    signal.pthread_sigmask(signal.SIG_BLOCK, stops := {signal.SIGTERM, signal.SIGQUIT})
    obey(wait=lambda: signal.sigwait(stops), hang=lambda: open("hung", "w").close(), put=lambda: None)


def campaign():
    import conclave

    ttl, delay, grace = (int(os.environ.pop(name)) / 1000 for name in ("TTL_MS", "DELAY_MS", "CONCLAVE_GRACE_MS"))
    watchdog = int(os.environ.get("WATCHDOG_MS", 0)) / 1000
    candidate = conclave.lead(sys.argv[1], ttl=ttl, fast_failover="FAST" in os.environ, failover_delay=delay, grace=grace, watchdog=watchdog)
    signal.signal(signal.SIGTERM, lambda *_: candidate.cancel())
    signal.signal(signal.SIGUSR1, fork_worker)

    def put(lead, key):
        try:
            lead.put(key, "Python")
        except conclave.Rejected:
            return "failed"

    def work(lead):
        obey(
            wait=lead.wait,
            hang=lambda: lead.reset_watchdog(0.001),
            put=lambda: put(lead, "owner"),
            own=lambda: put(lead, f"{sys.argv[1]}/last-run"),
            close=lambda: os.closerange(3, 1024),
            fork=fork,
        )

    while True:
        with contextlib.suppress(TimeoutError):
            return candidate.run(work)


if __name__ == "__main__":
    (run_as_command if "CONCLAVE_FENCE" in os.environ else campaign)()
