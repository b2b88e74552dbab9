"""The nodes and commands that a new server has."""

import re

from kazoo import exceptions as ex

from e2e.compat.zookeeper.checks.case import Case, check, equal, raises
from e2e.support.zookeeper.wire import Error, Op, buf, four_letters, i32, read_body


@check
def system_nodes_exist_and_stay(t: Case) -> None:
    assert "zookeeper" in t.zk.get_children("/")  # /zookeeper is listed
    equal(sorted(t.zk.get_children("/zookeeper")), ["config", "quota"])
    w = t.wire()
    for path in ("/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"):
        equal((path, w.call(Op.DELETE, buf(path) + i32(12345)).err), (path, Error.BAD_ARGUMENTS))


@check
def config_can_be_read_and_watched_but_not_written(t: Case) -> None:
    t.wire().ok(Op.GET_DATA, read_body("/zookeeper/config", True))
    equal([a.perms for a in t.zk.get_acls("/zookeeper/config")[0]], [1])
    raises(ex.NoAuthError, t.zk.set, "/zookeeper/config", b"", 12345)


@check
def srvr_tells_version_and_mode(t: Case) -> None:
    text = four_letters(t.address, "srvr")
    assert re.match(r"Zookeeper version: 3\.\d+\.\d+", text)  # the version comes first
    assert re.search(r"^Mode: (standalone|leader|follower|observer)$", text, re.M)  # there is a mode
