"""Leader election on Conclave or etcd, for Linux. A child process, `conclavectl candidate`, talks to the cluster.

    with conclave.lead("scheduler") as lead:
        while not lead.should_stop:
            lead.put("jobs/cursor", do_some_work())
            lead.wait(1)

All times are in seconds. See docs/guides/elections.md.
"""

from ._candidate import Candidate, lead
from ._errors import Cancelled, Error, Lost, OutcomeUnknown, Rejected, RequestError, Timeout
from ._lead import AsyncLead, Lead
from ._program import Leader

__all__ = ["AsyncLead", "Cancelled", "Candidate", "Error", "Lead", "Leader", "Lost", "OutcomeUnknown",
           "Rejected", "RequestError", "Timeout", "lead"]
