"""Finds out from a member's log how it has repaired its store."""

from cluster import Member

FROM_PEER = "fetching a snapshot from another member"
FROM_LOG = "rebuilding the store from the WAL"


def said(member: Member, words: str) -> bool:
    with open(member.log_path, encoding="utf-8", errors="replace") as log:
        return words in log.read()
