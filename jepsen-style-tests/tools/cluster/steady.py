"""Starts clusters whose leader does not change when the machine stalls, for tests that cannot tolerate an election."""

from collections.abc import Sequence

from cluster.member import Member

# An election starts after at most twice this time, which is still within the hang limit.
LONG_ELECTION_TIMEOUT = "--election-timeout=20000"


def start_steady(members: Sequence[Member]) -> None:
    """Starts the members of a new cluster with a long election timeout and blocks until all are healthy. Raises MemberFailed.

    The first election would take as long as that timeout. The first member therefore starts with the default timeout and wins
    it. That member then restarts with the long timeout, and SIGTERM makes it transfer the leadership."""
    first, *others = members
    for member in others:
        member.cluster_flags = [*member.cluster_flags, LONG_ELECTION_TIMEOUT]
    for member in members:
        member.start()
    for member in members:
        member.wait_healthy()
    if not others:
        return
    first.terminate()
    first.cluster_flags = [*first.cluster_flags, LONG_ELECTION_TIMEOUT]
    first.start()
    for member in members:
        member.wait_healthy()
