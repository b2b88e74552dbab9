"""The exceptions of the package."""


class Error(Exception):
    """The base class. A campaign or `config` raises it for a permanent failure, such as a wrong password or a missing conclavectl."""


class Timeout(Error, TimeoutError):
    """The campaign reached its time limit."""


class Cancelled(Error):
    """Candidate.cancel stopped the campaign."""


class RequestError(Error):
    """A fenced request failed."""


class Lost(RequestError):
    """The request had no effect, because this process does not lead."""


class Rejected(RequestError):
    """The request had no effect for another reason, such as its size or a missing permission."""


class OutcomeUnknown(RequestError):
    """The request may have been applied, but never after the next leader's election."""
