"""Spares and voters that miss a revocation or a CA rotation are reported with the cause.

python3 -m e2e forming_stale_files
"""

import os
import pathlib
import re
import signal
import tempfile
import unittest

from cluster import HANG_LIMIT_S, wait_until
from cluster.production import join_flags
from e2e.support.certs_dir import give_member_folder, tls_of
from e2e.support.ctl import run_ctl
from e2e.support.joining import Node, Nodes


class TlsNodes(Nodes):
    """Three voters and a spare, each with its own copy of the member folder."""

    def __init__(self, certs: pathlib.Path):
        super().__init__(4)
        self._certs = certs

    def _make_members(self, pairs: list[tuple[int, int]]) -> None:
        self.members = [Node(self.binary, f"n{i}", self.directory, *pair, tls_of(self._certs)) for i, pair in enumerate(pairs)]
        for node in self.members:
            node.cluster_flags = join_flags(self.members[:3])
            give_member_folder(self._certs, node)


class StaleFilesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.certs = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "certs")
        run_ctl("cert", "init", "--dir", self.certs)
        self.nodes = self.enterContext(TlsNodes(self.certs))
        *self.voters, self.spare = self.nodes
        self.nodes.start(self.voters)
        self.spare.start()
        self.spare.wait_waiting("is a spare")

    def ctl(self, *words: object) -> str:
        done = run_ctl("--endpoints", self.voters[1].client_url, "--certs-dir", self.certs / "clients/root", "--command-timeout=3s", *words, check=False)
        return " ".join((done.stdout + done.stderr).split())

    def cert(self, *words: str) -> str:
        return self.ctl("cert", *words, "--dir", self.certs)

    def install(self, *nodes: Node) -> None:
        for node in nodes:
            give_member_folder(self.certs, node)

    def wait_for(self, command: str, pattern: str) -> None:
        try:
            wait_until(lambda: re.search(pattern, self.ctl(command)), HANG_LIMIT_S, pattern, every_s=0.5)
        except TimeoutError:
            self.fail(f"no {pattern!r} in: {self.ctl(command)}")

    def test_doctor_and_rotate_name_a_spare_with_outdated_files(self) -> None:
        self.assertRegex(self.spare.request("/metrics")[1], r"(?s)conclave_tls_certificate_expiry.*\nconclave_waiting_as_spare 1\n")
        self.cert("client", "ada")
        self.cert("revoke", "ada")
        self.install(*self.voters)
        self.wait_for("doctor", "no revoked certificate on n3")
        self.cert("rotate")
        self.install(*self.voters)
        self.assertIn("the spare n3 has not loaded the current", self.cert("rotate", "--clients-updated"))
        self.install(self.spare)
        self.wait_for("doctor", "have the same CAs")
        self.assertIn("Step 2 of 3", self.cert("rotate", "--clients-updated"))
        os.kill(self.spare.pid, signal.SIGSTOP)
        self.wait_for("doctor", "[Nn]ot checked on n3")

    def test_nodes_that_missed_a_rotation_are_reported_with_the_tls_error(self) -> None:
        self.cert("rotate")
        for _ in range(2):
            self.cert("rotate", "--clients-updated", "--skip-member-check")
        self.install(*self.voters[:2])
        for node in self.voters:
            node.kill()
        for node in self.voters:
            node.start()
        for command in ("status", "doctor"):
            self.wait_for(command, "n2 does not answer.*unknown CA.*Install the current TLS files")
        self.install(self.voters[2])
        self.spare.wait(lambda: "install the current TLS files" in self.spare.log(), "the remedy in its log")
        self.install(self.spare)
        self.wait_for("doctor", "Waiting as spares: n3.*have the same CAs")
