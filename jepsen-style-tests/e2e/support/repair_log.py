"""Finds out from a member's log how it has repaired its store."""

from cluster import Member

FROM_PEER = "the state is fetched from another member"
FROM_LOG = "the whole log is applied again"


def said(member: Member, words: str) -> bool:
    with open(member.log_path, encoding="utf-8", errors="replace") as log:
        return words in log.read()
