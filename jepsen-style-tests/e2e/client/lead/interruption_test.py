"""Leaders on every binding keep their terms through late answers and through interruptions of half their TTL. They stop after a longer one."""

import select
import time

from cluster import Binary, Cluster
from e2e.client.lead.scripted import BINDINGS, ServiceTest, service_command
from e2e.support.ctl import Started
from e2e.support.settings import CTL, SERVER

TTL_S = 10


class Interruptions(ServiceTest):
    def setUp(self):
        super().setUp()
        for binding in BINDINGS:
            service_command(binding)
        self.cluster = self.enterContext(Cluster(Binary.of(SERVER), 3, links=True))
        self.member = self.cluster.members[0]
        self.environment["ETCDCTL_ENDPOINTS"] = ",".join(self.cluster.client_endpoints)

    def start_leaders(self):
        self.leaders = {binding: self.leader(binding, f"{self.name}-{number}", ttl=TTL_S) for number, binding in enumerate(BINDINGS)}
        for leader in self.leaders.values():
            leader.send("wait")
        lease = int(self.call("lease/grant", TTL=TTL_S)["ID"])
        self.keeper = self.closing(Started([CTL, "lease", "keep-alive", f"{lease:x}"], self.environment))
        self.keeper.expect("keepalived")

    def assert_terms_last(self, seconds):
        """Fails if a leader is asked to stop within that time, or was before."""
        ready = select.select([leader.socket for leader in self.leaders.values()], [], [], seconds)[0]
        self.assertEqual([binding for binding, leader in self.leaders.items() if leader.socket in ready], [], self.log())
        self.assertIsNone(self.keeper.poll(), self.keeper.output())

    def delay_answers(self):
        for member in self.cluster.members:
            self.cluster.faults.delay_clients(member, TTL_S * 1000 // 10)  # each way

    def test_leaders_outlast_answers_that_become_late(self):
        self.start_leaders()
        self.delay_answers()
        self.assert_terms_last(2 * TTL_S)

    def test_candidates_win_and_lead_while_answers_are_late(self):
        self.delay_answers()
        self.start_leaders()
        self.assert_terms_last(TTL_S)

    def test_leaders_outlast_half_the_ttl_and_stop_after_a_whole_one(self):
        self.start_leaders()
        faults = self.cluster.faults
        for interrupt in (faults.pause, faults.cut_clients) * 2:
            with self.subTest(interrupt.__name__):
                for member in self.cluster.members:
                    interrupt(member)
                time.sleep(TTL_S / 2)
                faults.heal()
                self.assert_terms_last(TTL_S / 2)
        for member in self.cluster.members:
            faults.cut_clients(member)
        time.sleep(TTL_S * 3 / 4)
        for binding, leader in self.leaders.items():
            leader.socket.settimeout(TTL_S / 10)
            self.assertEqual(leader.read(), "ok", binding)
