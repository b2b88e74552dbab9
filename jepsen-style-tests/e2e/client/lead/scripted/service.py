"""The service that __init__.py describes, with the Python package or as the command of `elect run`."""

import os
import signal
import sys


def obey(**commands):
    print("leads", flush=True)
    while (line := input()) != "return":
        commands[line]()
        print("ok", flush=True)


def fork():
    """The new process takes the commands."""
    if os.fork():
        os.wait()


def run_as_command():
    signal.pthread_sigmask(signal.SIG_BLOCK, stops := {signal.SIGTERM, signal.SIGQUIT})
    obey(wait=lambda: signal.sigwait(stops), hang=lambda: open("hung", "w").close(), put=lambda: None)


def campaign():
    import conclave

    ttl, delay, grace = (int(os.environ.pop(name)) / 1000 for name in ("TTL_MS", "DELAY_MS", "CONCLAVE_GRACE_MS"))
    candidate = conclave.lead(sys.argv[1], ttl=ttl, fast_failover="FAST" in os.environ, failover_delay=delay, grace=grace)
    signal.signal(signal.SIGTERM, lambda *_: candidate.cancel())
    candidate.run(
        lambda lead: obey(
            wait=lead.wait, hang=lambda: lead.reset_watchdog(0.001), put=lambda: lead.put("owner", "Python"), close=lambda: os.closerange(3, 1024), fork=fork
        )
    )


if __name__ == "__main__":
    (run_as_command if "CONCLAVE_FENCE" in os.environ else campaign)()
