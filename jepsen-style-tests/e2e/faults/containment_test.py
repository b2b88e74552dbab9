"""A member with a full disk or without a leader sends its clients to the others, and voters are spread over zones.

python3 -m e2e containment
"""

import queue
import unittest

import grpc
from cluster import HANG_LIMIT_S

from e2e.support import http2, rpc
from e2e.support.joining import Nodes


class ContainmentTest(unittest.TestCase):
    def connect(self, node):
        return self.enterContext(rpc.Connection(node.client_address))

    def open_stream(self, connection, method, **fields):
        """Returns the responses of a stream that stays open, after the first one."""
        requests = queue.Queue()
        self.addCleanup(requests.put, None)
        requests.put(rpc.request_of(method, **fields))
        responses = connection.stream(method, iter(requests.get, None), 3 * HANG_LIMIT_S)
        next(responses)
        return responses

    def assert_ends(self, responses):
        with self.assertRaises(grpc.RpcError) as ended:
            next(responses)
        self.assertEqual(ended.exception.code(), grpc.StatusCode.UNAVAILABLE)

    def use_up_wal(self, leader):
        writer = self.connect(leader)
        for _ in range(60):
            writer.call_until_served("KV.Put", key=b"k", value=bytes(1 << 20))

    def test_a_spare_replaces_a_stalled_voter(self):
        nodes = self.enterContext(Nodes(4, flags=["--replace-after=3s"], links=True))
        first, second, full = nodes.form()
        nodes.faults.full_disk(full)
        self.use_up_wal(first)
        nodes.start([nodes[3]])
        nodes.wait_voters([first, second, nodes[3]])

    def test_a_full_leader_hands_over_stalls_and_returns(self):
        nodes = self.enterContext(Nodes(3, links=True))
        nodes.form()
        full = nodes.leader()
        watch = self.open_stream(self.connect(full), "Watch.Watch", create_request={"key": b"idle"})
        nodes.faults.full_disk(full)
        full.wait(lambda: nodes.leader() is not full, "another leader")
        full.wait_ready()
        self.assertEqual(full.metric("conclave_disk_short"), 1)

        leader = nodes.leader()
        self.use_up_wal(leader)
        full.wait_waiting("[-]disk_space failed")
        self.assert_ends(watch)
        self.assertEqual((full.metric("conclave_disk_stalled"), leader.metric("conclave_alarm_nospace")), (1, 0))
        self.assertIn("serves no clients", nodes.ctl("--command-timeout=15s", "doctor", via=[leader], status=8))
        self.assertIn("unhealthy", leader.request("/v3/cluster/member/remove", {"ID": str(leader.ids()[1])})[1])
        self.assertIn("its disk is full", nodes.ctl("--command-timeout=2s", "get", "k", via=[full], status=1))
        self.assertIn("down: its disk is full", nodes.ctl("cluster", "status", via=[leader]))
        nodes.ctl("put", "k", "last", via=[full, leader])

        self.assertTrue(full.is_running())
        nodes.faults.heal()
        full.wait_ready()
        self.assertEqual(nodes.ctl("get", "k", via=[full]), "k\nlast\n")

    def test_a_cut_off_member_ends_only_what_must_move(self):
        nodes = self.enterContext(Nodes(3, links=True))
        nodes.form()
        leader = nodes.leader()
        alone = next(node for node in nodes if node is not leader)
        client = self.connect(alone)
        lease = client.call_until_served("Lease.LeaseGrant", TTL=600).ID
        renewals = self.open_stream(client, "Lease.LeaseKeepAlive", ID=lease)
        candidates_watch = self.open_stream(client, "Watch.Watch", create_request={"key": b"lock/%x" % lease})
        watch = self.open_stream(client, "Watch.Watch", create_request={"key": b"k"})
        nodes.faults.cut(alone, leader)
        for _ in range(2):  # a client that comes back is asked again
            with http2.RawConnection(alone.client_address) as raw:
                raw.open_http2()
                self.assertIn(http2.GOAWAY, (frame[0] for frame in raw.read_frames(HANG_LIMIT_S)))
            self.assertEqual(client.call_until_served("KV.Range", key=b"k", serializable=True).count, 0)
        self.assert_ends(renewals)
        self.assert_ends(candidates_watch)
        self.assertIn("a peer has a leader", alone.log())
        self.assertEqual(client.call_until_served("Maintenance.Status").leader, 0)
        nodes.faults.heal()
        nodes.ctl("put", "k", "v", via=[leader])
        self.assertEqual(next(watch).events[0].kv.value, b"v")

    def test_forming_and_healing_spread_the_voters_over_zones(self):
        nodes = self.enterContext(Nodes(5, size=5, flags=["--replace-after=5s"]))
        for node, zone in zip(nodes, "aabcc", strict=True):
            node.set_flag("--cluster-size", 3)
            node.set_flag("--zone", zone)
            node.start()
        for dead, third in ((None, 3), (3, 4), (4, 1)):
            if dead:
                nodes[dead].kill()
            nodes.wait_voters([nodes[0], nodes[2], nodes[third]])
        self.assertIn("Zone a has 2 of the 3 voters", nodes.ctl("doctor", via=[nodes[0]], status=7))
