"""Uses all of the package conclave as release 49524694 had it. Do not adapt it to later changes.

Its arguments are an endpoint and the path of conclavectl.
"""

import asyncio
import functools
import sys
import unittest

import conclave

raises = unittest.TestCase().assertRaisesRegex
new_candidate = functools.partial(conclave.lead, name="python", ttl=60, endpoints=sys.argv[1], program=sys.argv[2])


def use_properties(lead: conclave.Lead | conclave.AsyncLead) -> None:
    assert lead.holds is True and lead.should_stop is False and "python/" in lead.fence
    assert lead.token > 0 and lead.child_pid > 0 and lead.deadline > lead.time_left > 0


def use_blocking() -> None:
    candidate = new_candidate(value="value", fast_failover=True, failover_delay=0.001, endpoints=[sys.argv[1]],
                              user="user", password="pw", env={"ETCDCTL_COMMAND_TIMEOUT": "50s"})
    with candidate as lead:
        assert isinstance(candidate, conclave.Candidate) and isinstance(lead, conclave.Lead)
        use_properties(lead)
        revision = lead.put(key="a key", value=b"%\0\n")
        assert lead.get(key=b"a key") == b"%\0\n"
        assert lead.delete(key="a key") > revision and lead.get("a key") is None
        with raises(conclave.Rejected, "put"):
            lead.put("", "")
        with raises(conclave.Timeout, "python"), new_candidate(timeout=0.1):
            pass
        assert not lead.wait(timeout=0)
        lead.reset_watchdog(timeout=0.001)
        assert lead.wait()
    with raises(conclave.Lost, "a key"):
        lead.delete("a key")
    candidate.run(work=lambda _lead: candidate.cancel())
    with raises(conclave.Cancelled, "python"), candidate:
        pass
    with raises(conclave.Error, "python"), new_candidate(certs_dir="/missing", timeout=0.1):
        pass


async def use_asyncio() -> None:
    async with new_candidate() as lead:
        assert isinstance(lead, conclave.AsyncLead)
        use_properties(lead)
        revision = await lead.put(key="key", value="value")
        assert await lead.get(key="key") == b"value" and await lead.delete(key="key") > revision
        lead.request_stop()
        assert await lead.wait(timeout=None)


assert all(issubclass(error, conclave.RequestError) for error in (conclave.Lost, conclave.Rejected, conclave.OutcomeUnknown))
assert all(issubclass(error, conclave.Error) for error in (conclave.RequestError, conclave.Timeout, conclave.Cancelled))
assert issubclass(conclave.Timeout, TimeoutError)
use_blocking()
asyncio.run(use_asyncio())
