"""Leader election and dynamic configuration on Conclave or etcd, for Linux. A child process, conclavectl, talks to the cluster.

    with conclave.lead("scheduler") as lead:
        while not lead.should_stop:
            lead.put("jobs/cursor", do_some_work())
            lead.wait(1)

    with conclave.config("checkout", layers=["eu"]) as settings:
        print(settings.value["per_second"])

All times are in seconds. See docs/guides/elections.md and docs/guides/configuration.md.
"""

from ._candidate import Candidate, lead
from ._config import Config, config
from ._errors import Cancelled, Error, Lost, OutcomeUnknown, Rejected, RequestError, Timeout
from ._lead import AsyncLead, Lead
from ._program import Leader
from ._value import Stale

__all__ = [
    "AsyncLead",
    "Cancelled",
    "Candidate",
    "Config",
    "Error",
    "Lead",
    "Leader",
    "Lost",
    "OutcomeUnknown",
    "Rejected",
    "RequestError",
    "Stale",
    "Timeout",
    "config",
    "lead",
]
