import signal

import conclave


def work(lead: conclave.Lead) -> None:
    print("leading with token", lead.token, flush=True)
    while not lead.should_stop:
        lead.reset_watchdog(30)  # hands over if one round hangs
        lead.put("jobs/owner", "python")  # rejected if the leadership is lost
        lead.wait(1)


candidate = conclave.lead("scheduler", fast_failover=True, watchdog=30)
signal.signal(signal.SIGTERM, lambda *_: candidate.cancel())
candidate.run(work)
