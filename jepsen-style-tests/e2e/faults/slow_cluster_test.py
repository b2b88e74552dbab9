"""A cluster that is slow but healthy keeps its members and its leader. Each such case has a twin in which the cluster must act.

python3 -m e2e slow_cluster_disks slow_cluster_links slow_cluster_restart slow_cluster_promotion
"""

import concurrent.futures
import contextlib
import itertools
import json
import subprocess
import time
import unittest

from cluster import HANG_LIMIT_S, Binary, Cluster, wait_until
from cluster.member import POLL_TIMEOUT_S
from cluster.status import status_of

from e2e.support import rpc
from e2e.support.ctl import run_ctl
from e2e.support.joining import Nodes
from e2e.support.settings import BENCH, SERVER

FOREVER_MS = 3_600_000
HANG_S = 15  # a member that exits for its disk does so after 10 s
WARNING = "has completed no write for"
EXIT_MESSAGE = "a WAL write has not completed"
DOCTOR_CRITICAL = 8
MBIT = 1_000_000 // 8


def hold(condition, seconds, what):
    """Fails if the condition is false at any time in these seconds."""
    ends_at = time.monotonic() + seconds
    while time.monotonic() < ends_at:
        assert condition(), f"not for {seconds} s: {what}"
        time.sleep(0.2)


def status(member):
    return wait_until(lambda: status_of(member, POLL_TIMEOUT_S), HANG_LIMIT_S, f"the status of {member.name}")


def term_of(cluster):
    return max(status(member).term for member in cluster.members if member.is_running())


def put(member):
    with rpc.Connection(member.client_address) as connection:
        connection.call_until_served("KV.Put", key=b"k", value=b"v")


def bench_command(member, *options):
    return [BENCH, f"--endpoints={member.client_address}", "--warm-up=0", "--key-space=20", "--random-values", f"--timeout={HANG_LIMIT_S}", *options]


@contextlib.contextmanager
def steady_writes(member, per_second, value_bytes):
    command = bench_command(member, f"--rate={per_second}", f"--value-size={value_bytes}", f"--duration={5 * HANG_LIMIT_S}")
    with subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "--", *command], stdout=subprocess.DEVNULL) as load:
        try:
            yield
            assert load.poll() is None, "the load has ended early"
        finally:
            load.kill()


@contextlib.contextmanager
def led_by_first(size=3, prepare=None, steady=False):
    """Runs a cluster that m0 leads. `prepare` gets it before the first start, so its members never see better links."""

    def prepare_once(member):
        if prepare is not None and member is cluster.members[0]:
            prepare(cluster)

    cluster = Cluster(Binary.of(SERVER), size, links=True, prepare=prepare_once, steady=steady)
    with cluster:
        cluster.move_leader(cluster.members[0])
        put(cluster.members[0])
        yield cluster


class HungDisksTest(unittest.TestCase):
    def hang(self, cluster, members):
        """Makes the disks hang, and gives the cluster a write."""
        for member in members:
            cluster.faults.slow_disk(member, FOREVER_MS)
        connection = self.enterContext(rpc.Connection(cluster.members[0].client_address))
        self.addCleanup(connection.call_later("KV.Put", key=b"k", value=b"waits").cancel)

    def renew(self, cluster, lease, until):
        """Renews the lease through each member in turn. No renewal may wait for a disk."""
        members = itertools.cycle(cluster.members)
        while not until():
            with rpc.Connection(next(members).client_address) as connection:
                (response,) = connection.stream("Lease.LeaseKeepAlive", iter([rpc.request_of("Lease.LeaseKeepAlive", ID=lease.ID)]), lease.TTL)
            self.assertEqual(response.TTL, lease.TTL)
            time.sleep(0.5)

    def test_members_wait_and_warn_while_all_disks_hang(self):
        with led_by_first() as cluster:
            client = self.enterContext(rpc.Connection(cluster.members[0].client_address))
            term, lease = term_of(cluster), client.call("Lease.LeaseGrant", TTL=10)
            revision = client.call("KV.Put", key=b"leased", lease=lease.ID).header.revision
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                self.hang(cluster, cluster.members)
                ends_at = time.monotonic() + HANG_S
                self.renew(cluster, lease, until=lambda: time.monotonic() > ends_at)
                doctor = pool.submit(run_ctl, f"--endpoints={','.join(cluster.endpoints)}", "--command-timeout=15s", "doctor", check=False)
                self.renew(cluster, lease, until=doctor.done)
            report = doctor.result()
            self.assertEqual(report.returncode, DOCTOR_CRITICAL, report.stdout + report.stderr)
            for member in cluster.members:
                self.assertIn(f"The disk of {member.name} {WARNING}", report.stdout)
                self.assertIn(WARNING, member.log())
                self.assertGreater(member.metric("conclave_wal_hung_seconds"), 0)

            for member in cluster.members:
                cluster.faults.slow_disk(member, 0)
            ends_at = time.monotonic() + 3
            self.renew(cluster, lease, until=lambda: time.monotonic() > ends_at)
            self.assertEqual([kv.mod_revision for kv in client.call("KV.Range", key=b"leased").kvs], [revision])
            for member in cluster.members:
                put(member)
                self.assertEqual(member.metric("conclave_wal_hung_seconds"), 0)
            self.assertEqual(term_of(cluster), term)

    def test_a_leader_with_the_only_hung_disk_hands_over_and_exits(self):
        with led_by_first() as cluster:
            hung, *others = cluster.members
            self.hang(cluster, [hung])
            wait_until(lambda: cluster.leader_now() in others, HANG_LIMIT_S, "another leader")
            self.assertTrue(hung.is_running(), "it has exited instead of handing over")
            put(others[0])
            self.assertNotEqual(hung.wait_exited(), 0)
            self.assertIn(EXIT_MESSAGE, hung.log())
            for member in others:
                put(member)
                self.assertNotIn(WARNING, member.log())

    def test_a_member_that_the_quorum_needs_waits_for_its_disk(self):
        with led_by_first(size=1) as alone, led_by_first() as degraded:
            degraded.members[2].kill()
            needed = [alone.members[0], degraded.members[0]]
            for cluster in (alone, degraded):
                self.hang(cluster, cluster.members[:1])
            hold(lambda: all(member.is_running() for member in needed), HANG_S, "both members run")
            for cluster, member in zip((alone, degraded), needed, strict=True):
                self.assertIn(WARNING, member.log())
                cluster.faults.slow_disk(member, 0)
                put(member)


class LinksTest(unittest.TestCase):
    def expect_import_without_election(self, mbit, value_bytes, in_flight, writers=(0,), follower_mbit=None):
        def narrow(cluster):
            for pair in itertools.combinations(cluster.members, 2):
                cluster.faults.slow(*pair, mbit * MBIT)
            if follower_mbit:
                cluster.faults.slow(*cluster.members[:2], follower_mbit * MBIT)

        with led_by_first(prepare=narrow) as cluster:
            term = term_of(cluster)
            puts = 25 * mbit * MBIT // value_bytes // len(writers)  # they fill the links for 25 s

            def write(position):
                command = bench_command(cluster.members[position], f"--ops={puts}", f"--value-size={value_bytes}", f"--outstanding={in_flight}", "--json")
                return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=False, timeout=3 * HANG_LIMIT_S).stdout)

            with concurrent.futures.ThreadPoolExecutor() as pool:
                results = list(pool.map(write, writers))
            self.assertEqual(term_of(cluster), term, "the import has caused an election")
            for result in results:
                self.assertEqual((result["operations"], result["errors"]), (puts, 0), result["first_error"])

    def test_an_import_over_equal_links_causes_no_election(self):
        self.expect_import_without_election(mbit=40, value_bytes=256 << 10, in_flight=40)

    def test_an_import_causes_no_election_if_one_follower_has_a_narrower_link(self):
        self.expect_import_without_election(mbit=40, value_bytes=256 << 10, in_flight=40, follower_mbit=4)

    def test_values_that_take_an_election_timeout_to_send_cause_no_election(self):
        self.expect_import_without_election(mbit=8, value_bytes=1 << 20, in_flight=4)

    def test_an_import_through_the_followers_causes_no_election(self):
        self.expect_import_without_election(mbit=8, value_bytes=1 << 20, in_flight=2, writers=(1, 2))

    def test_a_leader_is_replaced_although_the_request_queues_behind_forwarded_writes(self):
        with led_by_first() as cluster, contextlib.ExitStack() as loads:
            bad, *others = cluster.members
            for other in others:
                cluster.faults.slow(other, bad, 10_000, one_way=True)
                loads.enter_context(steady_writes(other, per_second=1, value_bytes=1 << 20))
            successor = wait_until(lambda: next((member for member in others if status(member).leads), None), HANG_LIMIT_S, "another leader")
            put(successor)
            self.assertIn("asking for the leadership", "".join(other.log() for other in others))

    def test_the_follower_with_the_longer_log_campaigns_after_the_trial_of_the_other(self):
        with led_by_first() as cluster:
            bad, behind, ahead = cluster.members
            cluster.faults.slow(bad, behind, 20_000, one_way=True)
            cluster.faults.slow(bad, ahead, 40_000, one_way=True)
            cluster.faults.slow(ahead, behind, 60_000, one_way=True)  # so the trials of `ahead` fail
            with steady_writes(bad, per_second=20, value_bytes=4096):
                wait_until(lambda: status(ahead).leads, HANG_LIMIT_S, "the longer log to lead")
            self.assertIn("but has a shorter log", ahead.log())

    def test_a_leader_stays_if_only_the_follower_with_the_shorter_log_has_a_narrow_link(self):
        with led_by_first() as cluster:
            leader, behind, ahead = cluster.members
            term = term_of(cluster)
            for peer, bytes_per_s in ((leader, 20_000), (ahead, 60_000)):
                cluster.faults.slow(peer, behind, bytes_per_s, one_way=True)
            with steady_writes(leader, per_second=20, value_bytes=4096):
                hold(lambda: status(leader).leads, 25, "the leader stays")
            self.assertEqual(term_of(cluster), term)

    def test_one_narrow_link_causes_no_election_while_all_links_lose_a_little(self):
        with led_by_first() as cluster:
            leader, narrow, other = cluster.members
            term = term_of(cluster)
            for pair in itertools.combinations(cluster.members, 2):
                cluster.faults.lose(*pair, 20)
            cluster.faults.slow(narrow, leader, 10_000, one_way=True)
            with steady_writes(narrow, per_second=1, value_bytes=256 << 10), steady_writes(other, per_second=100, value_bytes=4096):
                hold(lambda: status(leader).leads, 25, "the leader stays")
            self.assertEqual(term_of(cluster), term)

    def expect_one_replacement(self, fault, amount, priority):
        def prefer_first(cluster):
            first = cluster.members[0]
            first.cluster_flags = [*first.cluster_flags, f"--leader-priority={priority}"]

        with led_by_first(prepare=prefer_first) as cluster:
            bad, *others = cluster.members
            term = term_of(cluster)
            for other in others:
                getattr(cluster.faults, fault)(bad, other, amount)
            # The writes of one follower alone would queue on its own narrow link, and delay no other member.
            with contextlib.ExitStack() as loads:
                for writer in others if fault == "slow" else others[:1]:
                    loads.enter_context(steady_writes(writer, per_second=50, value_bytes=4096))
                successor = wait_until(lambda: next((member for member in others if status(member).leads), None), HANG_LIMIT_S, "another leader")
                hold(lambda: status(successor).leads, 5, "the successor leads under load")
            # A narrow link looks healthy once it is idle, and priority moves leadership only to a member that has caught up.
            applied = status(successor).applied_index
            wait_until(lambda: status(bad).applied_index >= applied, HANG_LIMIT_S, "the former leader to catch up")
            hold(lambda: status(successor).leads, 12, "the successor leads without load")
            self.assertEqual(term_of(cluster), term + 1)
            self.assertIn("asking for the leadership", successor.log())

    def test_a_leader_with_lossy_links_is_replaced_once(self):
        self.expect_one_replacement("lose", 50, priority=0)

    def test_a_leader_with_lossy_links_is_replaced_once_despite_its_priority(self):
        self.expect_one_replacement("lose", 50, priority=10)

    def test_a_leader_with_narrow_links_is_replaced_once(self):
        self.expect_one_replacement("slow", 100_000, priority=0)

    def test_a_leader_with_narrow_links_is_replaced_once_despite_its_priority(self):
        self.expect_one_replacement("slow", 100_000, priority=10)


class RestartTest(unittest.TestCase):
    """The election timeout is 20 s, so the followers are down for a small part of it even on a busy machine."""

    def distant_leader(self, cluster):
        for follower in cluster.members[1:]:
            cluster.faults.delay(cluster.members[0], follower, 50)

    def restart_together(self, members):
        for member in members:
            member.send_kill()
        for member in members:
            member.kill()
            member.start()
        for member in members:
            member.wait_healthy()

    def test_restarted_followers_keep_their_distant_leader(self):
        with led_by_first(prepare=self.distant_leader, steady=True) as cluster:
            term, followers = term_of(cluster), cluster.members[1:]
            for restart in range(5):
                self.restart_together(followers)
                put(followers[0])
                self.assertEqual(term_of(cluster), term, f"restart {restart} has caused an election")

    def test_restarted_followers_replace_a_dead_leader_before_the_election_timeout(self):
        with led_by_first(prepare=self.distant_leader, steady=True) as cluster:
            leader, *followers = cluster.members
            began = time.monotonic()
            leader.kill()
            self.restart_together(followers)
            self.assertIn(cluster.leader(), followers)
            self.assertLess(time.monotonic() - began, 20)


class PromotionTest(unittest.TestCase):
    def setUp(self):
        """Leaves two voters of three, and a node that has not started."""
        self.nodes = self.enterContext(Nodes(4, links=True))
        *self.voters, removed = self.nodes.form()
        self.nodes.remove(removed, stop=True)
        self.nodes.wait_voters(self.voters)
        self.new = self.nodes[3]

    def test_a_distant_member_gets_its_vote_under_steady_writes(self):
        for voter in self.voters:
            self.nodes.faults.delay(self.new, voter, 150)
        with steady_writes(self.voters[0], per_second=200, value_bytes=100):
            self.new.start()
            self.nodes.wait_voters([*self.voters, self.new])

    def test_a_member_gets_no_vote_while_it_falls_behind(self):
        first = self.voters[0]
        for voter in self.voters:
            self.nodes.faults.slow(self.new, voter, 100_000)
        begin = status(first).applied_index
        with steady_writes(first, per_second=100, value_bytes=4096):
            first.wait(lambda: status(first).applied_index > begin + 100, "writes that fill the link for four seconds")
            self.new.start()
            self.new.wait(lambda: "\netcd_server_has_leader 1" in self.new.request("/metrics")[1], "contact with the leader")
            hold(lambda: len(first.wait(first.roster, "its roster")["voters"]) == 2, 3, "the learner has no vote")
            for voter in self.voters:
                self.nodes.faults.slow(self.new, voter, 0)
            self.nodes.wait_voters([*self.voters, self.new])
