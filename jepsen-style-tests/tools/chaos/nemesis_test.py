"""Tests of what the nemesis does to whom and when, on members that only note it."""

import os
import tempfile
import unittest
import unittest.mock

from chaos import changes
from chaos.kinds import KINDS
from chaos.nemesis import Nemesis
from chaos.schedule import Fault, Schedule, draw
from chaos.store import NoAnswer
from chaos.target import lift_alarms


class Noted:
    """Notes every call of any method, with the time."""

    def __init__(self, bench: "Bench", name: str = ""):
        self._bench = bench
        self.name = name
        self.preload = self

    def is_running(self) -> bool:
        return True

    def __getattr__(self, method: str):
        def note(*arguments, **named) -> None:
            if method == "happened":
                return  # the records have it
            words = [argument.name if isinstance(argument, Noted) else str(argument) for argument in arguments]
            words += [name for name, value in named.items() if value]
            self._bench.calls.append(f"{self._bench.now_s:g} {' '.join(filter(None, [method, self.name, *words]))}")

        return note


class Bench:
    """A nemesis with everything around it."""

    def __init__(self, *faults: Fault, size: int = 3):
        self.now_s = 0.0
        self.calls: list[str] = []
        self.leader: str | None = "m1"
        listener = Noted(self)
        self.nemesis = Nemesis(
            Schedule(100, tuple(sorted(faults, key=lambda fault: fault.at_s))),
            Noted(self),
            [Noted(self, f"m{number}") for number in range(size)],
            [Noted(self, "worker-1")],
            lambda: self.now_s,
            lambda: self.leader,
            listener,
        )

    def play(self) -> list[str]:
        while self.nemesis.next_s is not None:
            self.now_s = self.nemesis.next_s
            self.nemesis.advance()
        return self.calls


class NemesisTest(unittest.TestCase):
    def test_a_fault_and_its_heal(self):
        bench = Bench(Fault("kill", 1, 2, ("m0",)))
        self.assertEqual(bench.play(), ["1 broken", "1 kill m0", "3 heal", "3 healed False"])
        self.assertEqual(bench.nemesis.records, [{"from_s": 1, "to_s": 3, "kind": "kill", "members": ["m0"], "text": "m0 killed"}])

    def test_a_late_heal_does_not_push_the_last_fault_out_of_the_run(self):
        bench = Bench(Fault("kill", 1, 1, ("m0",)), Fault("kill", 98, 1, ("m1",)))
        bench.now_s = 7
        bench.nemesis.advance()
        self.assertEqual((bench.nemesis.next_s, bench.nemesis.end_s), (103, 105))

    def test_follows_the_leader(self):
        bench = Bench(Fault("kill", 1, 1, ("leader",)), Fault("pause", 5, 1, ("leader", "follower1")))
        bench.now_s = 1
        bench.nemesis.advance()
        bench.leader = "m2"
        self.assertEqual([call for call in bench.play() if "kill" in call or "pause" in call], ["1 kill m1", "5 pause m2", "5 pause m0"])

    def test_processes_come_back_alone_and_links_all_at_once(self):
        bench = Bench(Fault("partition", 1, 2, ("m0",)), Fault("kill", 2, 3, ("m1",)), Fault("slow-disk", 3, 9, ("m2",), 20))
        self.assertEqual(bench.play(), ["1 broken", "1 cut m0 m1", "1 cut m0 m2", "2 kill m1", "3 slow_disk m2 20", "5 start m1", "12 heal", "12 healed False"])
        self.assertEqual([record["to_s"] for record in bench.nemesis.records], [12, 5, 12])

    def test_heals_when_only_faults_are_left_whose_time_is_over(self):
        bench = Bench(Fault("partition", 1, 1, ("m0",)), Fault("kill", 1.5, 3, ("m1",)))
        self.assertEqual(bench.play()[-2:], ["4.5 heal", "4.5 healed False"])

    def test_a_killed_program_stays_down_when_a_fault_of_its_links_ends(self):
        bench = Bench(Fault("kill-program", 1, 5, ("worker-1",)), Fault("cut-program", 2, 1, ("worker-1",)))
        bench.now_s = 4
        bench.nemesis.advance()
        self.assertIn("4 cut_program worker-1 False", bench.calls)
        self.assertEqual(bench.nemesis.down, {"worker-1"})

    def test_one_way(self):
        bench = Bench(Fault("partition", 1, 1, ("m0",), one_way=True), Fault("cut", 5, 1, ("m0", "m2"), one_way=True))
        self.assertIn("1 cut m0 m2 one_way", bench.play())
        self.assertEqual([record["text"] for record in bench.nemesis.records], ["m1 and m2 do not hear m0", "m2 does not hear m0"])

    def test_who_is_down_is_not_hit_again(self):
        bench = Bench(Fault("kill", 1, 5, ("m0",)), Fault("pause", 2, 1, ("m0",)), Fault("kill", 3, 1, ("m0", "m1")))
        self.assertEqual(bench.play(), ["1 broken", "1 kill m0", "3 kill m1", "4 start m1", "6 heal", "6 healed False"])
        self.assertEqual(bench.nemesis.skipped, 1)

    def test_says_who_may_be_down(self):
        bench = Bench(Fault("fail-disk", 1, 1, ("m0",)), Fault("kill", 1, 1, ("m2",)))
        bench.now_s = 1
        bench.nemesis.advance()
        self.assertEqual(bench.nemesis.down, {"m0", "m2"})
        bench.play()
        self.assertEqual(bench.nemesis.down, set())

    def test_a_full_disk_leaves_alarms(self):
        self.assertEqual(Bench(Fault("full-disk", 1, 1, ("m0",))).play()[-1], "2 healed True")

    def test_programs_of_the_user(self):
        bench = Bench(Fault("kill-program", 1, 1, ("worker-1",)))
        self.assertEqual(bench.play(), ["1 broken", "1 kill worker-1", "2 start worker-1", "2 heal", "2 healed False"])

    def test_leaves_as_much_calm_after_a_late_heal(self):
        bench = Bench(Fault("kill", 1, 2, ("m0",)), Fault("pause", 6, 1, ("m1",)))
        bench.now_s = 5  # something has taken long
        bench.nemesis.advance()
        self.assertEqual(bench.play()[-4:], ["8 broken", "8 pause m1", "9 heal", "9 healed False"])

    def test_ends_early(self):
        bench = Bench(Fault("pause", 1, 50, ("m0",)), Fault("kill", 40, 1, ("m1",)))
        bench.now_s = 1
        bench.nemesis.advance()
        bench.nemesis.heal()
        self.assertIsNone(bench.nemesis.next_s)
        self.assertEqual(bench.calls[-2:], ["1 heal", "1 healed False"])

    def test_every_kind_can_be_played(self):
        wait_for_election = self.enterContext(unittest.mock.patch("chaos.changes.wait_for_election"))
        self.addCleanup(wait_for_election.assert_called)
        kinds = KINDS.keys() - {"replace", "upgrade", "compact"}  # they need a cluster
        schedule = draw(2, 600, [f"m{number}" for number in range(5)], sorted(kinds), 1, ["worker-1"])
        bench = Bench(*schedule.faults, Fault("blackhole-program", 600, 1, ("worker-1",)), size=5)
        bench.play()
        self.assertEqual({record["kind"] for record in bench.nemesis.records}, kinds)
        self.assertNotIn(None, [record["to_s"] for record in bench.nemesis.records])


class Membership:
    """Answers as a cluster of m0, m1 and m2 that refuses every second change."""

    def __init__(self) -> None:
        self.urls = {"7": "http://m0", "8": "http://m1", "9": "http://m2"}
        self.changes: list[str] = []
        self.asked = 0  # whether a member has found the others

    def ask(self, address: str, method: str, *_: object, **fields) -> dict:
        if method == "cluster/member/list":
            return {"members": [{"ID": name, "peerURLs": [url]} for name, url in self.urls.items()]}
        if method == "maintenance/status":
            self.asked += 1
            return {"leader": "8"} if self.asked > 1 else {}
        self.changes.append(f"{method.rpartition('/')[2]} at {address}")
        if len(self.changes) % 2 == 1:
            raise NoAnswer("unhealthy cluster")
        if method == "cluster/member/remove":
            del self.urls[fields["ID"]]
        else:
            self.urls["10"] = fields["peerURLs"][0]
        return {}


class ReplaceTest(unittest.TestCase):
    def test_removes_wipes_and_adds(self):
        bench = Bench()
        members = [Noted(bench, f"m{number}") for number in range(3)]
        for member in members:
            member.client_address = member.name
            member.peer_url = f"http://{member.name}"
            member.cluster_flags = ["--initial-cluster=m0=http://m0", "--initial-cluster-state=new", "--quota-backend-bytes=7"]
        members[0].data_dir = tempfile.mkdtemp()
        cluster = Membership()
        with unittest.mock.patch("chaos.changes.ask", cluster.ask):
            changes.replace(members[0], members[1:])
        self.assertEqual([change.split()[0] for change in cluster.changes], ["remove", "remove", "add", "add"])
        self.assertNotIn("m0", " ".join(cluster.changes), "it asks the others")
        self.assertEqual(cluster.urls, {"8": "http://m1", "9": "http://m2", "10": "http://m0"})
        self.assertFalse(os.path.exists(members[0].data_dir))
        self.assertEqual(
            members[0].cluster_flags,
            ["--initial-cluster=m1=http://m1,m2=http://m2,m0=http://m0", "--initial-cluster-state=existing", "--quota-backend-bytes=7"],
        )
        self.assertEqual(bench.calls, ["0 kill m0", "0 start m0"])
        self.assertEqual(cluster.asked, 2, "the change is over when the member takes part")


class AlarmsTest(unittest.TestCase):
    def test_lifts_one_that_comes_back_late(self):
        slept, lifted = [], []
        clock = unittest.mock.Mock(monotonic=lambda: sum(slept), sleep=slept.append)

        def ask(_: str, __: str, action: str = "", **alarm) -> dict:
            if action:
                lifted.append(alarm["memberID"])
                return {}
            raised = ["7", "8"] if clock.monotonic() > 1 else ["7"]
            return {"alarms": [{"memberID": member, "alarm": "NOSPACE"} for member in raised if member not in lifted]}

        with unittest.mock.patch("chaos.target.ask", ask), unittest.mock.patch("chaos.target.time", clock):
            lift_alarms(["m0", "m1"])
        self.assertEqual(lifted, ["7", "8"])
