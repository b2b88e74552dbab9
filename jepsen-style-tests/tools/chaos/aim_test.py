"""Tests how faults find the leading copy and outlast its lease, without processes."""

import types
import unittest
from unittest import mock

from chaos import aim, catalogue, scenario
from chaos.evidence import Keys, Life, Write
from chaos.kinds import KINDS
from chaos.nemesis_test import Bench
from chaos.overload import AMPLE_S
from chaos.reach import Reach
from chaos.safety import OneLeader
from chaos.schedule import Fault, Schedule, draw
from chaos.service_rounds import service_rounds
from chaos.take_over import take_over_s

MEMBERS = ["m0", "m1", "m2"]
USUAL = [kind.name for kind in KINDS.values() if kind.is_default and not kind.needs_place and not kind.needs_preload]


class World:
    """Copies, a witness, a store and a clock. The leader writes ten times a second unless it is paused."""

    def __init__(self, test, copies, leader, value="by 7"):
        self.now_s, self.writes, self.paused = 0.0, [], set()
        self.leader, self.value, self.pairs, self.ttls = leader, value, [], [3, 10, 100_000]
        self.copies = [
            types.SimpleNamespace(
                name=name,
                lives=[Life(0, 0)],
                pause=lambda name=name: self.paused.add(name),
                is_running=lambda: True,
                resume=lambda name=name: self.paused.discard(name),
            )
            for name in (f"w-{number}" for number in range(1, copies + 1))
        ]
        test.enterContext(mock.patch.multiple(aim, ask_any=self.ask, time=types.SimpleNamespace(monotonic=lambda: self.now_s, sleep=self.sleep)))
        self.leadership = aim.Leadership(OneLeader("k", r"by (\d+)"), self, [], self.copies)
        self.aim = aim.Aim([self.leadership], [], self.copies)

    def sleep(self, seconds):
        self.now_s += seconds
        if self.leader not in {*self.paused, None} and (not self.writes or self.now_s - self.writes[-1].at_s >= 0.1):
            self.writes.append(Write(self.now_s, len(self.writes) + 2, self.value))

    def latest(self, _key, count):
        return self.writes[-count:]

    def catch_up(self, _within_s):
        return {Keys("k"): len(self.writes) + 1}

    def ask(self, _addresses, method, _within_s, **fields):
        return {"kvs": self.pairs, "leases": [{"ID": ttl} for ttl in self.ttls], "grantedTTL": fields.get("ID")}


class AimTest(unittest.TestCase):
    def test_a_name_is_not_part_of_another(self):
        names = ["w", "w-1", "w-10"]
        self.assertEqual([aim.named_in(text, names) for text in ("by w-10", "w-1:80", "x_w", "new", "w-1 w-10")], ["w-10", "w-1", "w", None, None])

    def test_finds_the_leader_by_its_name_without_a_pause(self):
        world = World(self, 3, "w-2", "w-2 by 7")
        self.assertEqual((world.aim.leading_copy(set()), len(world.writes)), ("w-2", 1))
        world = World(self, 3, "w-3")
        world.pairs = [{"key": "aw==", "value": "dy0z", "lease": "5"}]
        self.assertEqual((world.aim.leading_copy(set()), len(world.writes)), ("w-3", 1))

    def test_finds_a_leader_without_a_name_by_pauses(self):
        for copies in (1, 2, 7):
            for number in range(1, copies + 1):
                world = World(self, copies, f"w-{number}")
                self.assertEqual((world.aim.leading_copy(set()), world.leadership.owners, world.paused), (world.leader, {7: world.leader}, set()))

    def test_a_guess_is_not_reported_as_the_leader(self):
        world = World(self, 3, "w-3")
        world.sleep(1)
        world.leader = None
        self.assertEqual(([world.aim.leading_copy(set()) for _ in range(3)], world.leadership.owners), (["w-1", "w-2", "w-3"], {}))

    def test_waits_for_a_successor_or_the_longest_lease(self):
        world = World(self, 2, "w-1")
        world.sleep(1)
        is_outlived = world.aim.lease_outlived({"w-1"}, set())
        world.sleep(10)
        self.assertFalse(is_outlived())
        world.sleep(aim.TAKE_OVER_S)
        self.assertTrue(is_outlived())
        is_outlived = world.aim.lease_outlived({"w-1"}, set())
        world.leader, world.value = "w-2", "by 9"
        world.sleep(1)
        self.assertEqual((is_outlived(), world.leadership.owners), (True, {7: "w-1", 9: "w-2"}))

    def test_a_fault_that_requires_a_successor_outlasts_any_overload(self):
        world = World(self, 2, "w-1", "w-1 by 7")
        world.sleep(1)
        is_outlived = world.aim.lease_outlived({"w-1"}, set(), successor_s=5)
        world.sleep(take_over_s(10, 5, 0) + AMPLE_S)
        self.assertFalse(is_outlived())
        world.sleep(11)
        self.assertTrue(is_outlived())

    def test_ignores_leases_above_the_limit(self):
        World(self, 1, None)
        self.assertEqual([aim.Aim([], [], [], limit_s).lease_s() for limit_s in (2, 5, 300)], [0, 3, 10])

    def test_a_standby_and_an_outage_outlast_the_lease_despite_a_hand_over(self):
        for hit, is_outage, lasts_s in (({"w-2"}, False, 10), ({"m0"}, False, 13), (set(MEMBERS), True, 15)):
            world = World(self, 3, "w-1", "w-1 by 7")
            world.sleep(1)
            is_outlived = world.aim.lease_outlived(hit, set(), is_outage)
            world.value = "w-3 by 9"
            world.sleep(lasts_s)
            self.assertFalse(is_outlived())
            world.sleep(1)
            self.assertTrue(is_outlived())

    def test_remembers_a_lease_that_exists_only_now_and_then(self):
        world = World(self, 2, None)
        without_leader = aim.Aim([], [], world.copies)
        ttls, world.ttls = world.ttls, []
        self.assertIsNone(without_leader.lease_outlived({"w-1"}, set()))
        world.ttls = ttls
        without_leader.lease_outlived({"w-1"}, set())
        world.ttls = []
        is_outlived = without_leader.lease_outlived({"w-1"}, set())
        world.sleep(10)
        self.assertFalse(is_outlived())

    def test_the_schedule_stands_still_until_the_lease_has_expired(self):
        bench = Bench(Fault("pause-program", 1, 2, ("leading-copy",), past_lease=True), Fault("kill", 5, 1, ("m0",)))
        bench.nemesis.service = mock.Mock(reach=Reach(None))
        bench.nemesis.service.aim.leading_copy.return_value = "worker-1"
        bench.nemesis.service.outlived.return_value = lambda: bench.now_s >= 10.99
        bench.play()
        self.assertEqual([(one["members"], one["from_s"], one["to_s"]) for one in bench.nemesis.records], [(["worker-1"], 1, 13), (["m0"], 15, 16)])
        self.assertAlmostEqual(bench.nemesis.end_s, 110)


class RoundsTest(unittest.TestCase):
    def drawn(self, name, seed, kinds=USUAL, seconds=90):
        loaded = scenario.load(catalogue.path_of(name))
        copies = [copy for program in loaded.programs for copy in program.names()]
        schedule = draw(seed, seconds, MEMBERS, kinds, 7, copies, [one.faults for one in service_rounds(seed, loaded, kinds, MEMBERS)])
        self.assertEqual(Schedule.parse(schedule.to_text(), MEMBERS, copies), schedule)
        return schedule.faults

    def test_every_seed_outlasts_the_leases_of_the_leader_the_standbys_and_all(self):
        leader = ("leading-copy",)
        for seed in range(20):
            self.assertEqual(
                [(fault.kind, fault.members) for fault in self.drawn("unfenced-write", seed, seconds=200)[:9] if fault.past_lease and fault.settle],
                [
                    ("pause-program", leader),
                    ("cut-program", ("standby-copies",)),
                    ("pause-program", leader),
                    ("cut-program", leader),
                    ("pause-program", ("other-copies",)),
                    ("kill", tuple(MEMBERS)),
                    ("pause-program", leader),
                    ("kill-program", leader),
                    ("partition", ("used-member",)),
                ],
            )

    def test_the_history_is_compacted_while_a_cache_is_disconnected(self):
        _, away, compact, *_ = self.drawn("no-compaction-recovery", 1)
        self.assertEqual((away.kind, compact.kind), ("disconnect-program", "compact"))
        self.assertTrue(away.at_s < compact.at_s < away.end_s and away.members[0].startswith("router") and away.past_changes)

    def test_a_short_run_keeps_time_for_random_faults(self):
        self.assertIn("kill", [fault.kind for fault in self.drawn("unfenced-write", 1, ["kill", "pause-program", "cut-program", "kill-program"], 30)])

    def test_a_minority_is_partitioned_and_paused(self):
        parsed = scenario.parse({"w": {"command": "true", "copies": 3}}, [{"recovers": {"key": "k", "minority": True}}], ".")
        faults = [one.faults[0] for one in service_rounds(1, scenario.Scenario("", "", *parsed, {}), USUAL, MEMBERS)]
        self.assertLessEqual({(kind, (member,)) for kind in ("partition", "pause") for member in MEMBERS}, {(fault.kind, fault.members) for fault in faults})

    def test_only_the_chosen_kinds_are_used(self):
        self.assertEqual({fault.kind for fault in self.drawn("unfenced-write", 1, ["kill", "cut-program"])}, {"kill", "cut-program"})

    def test_the_gallery_has_twelve_valid_scenarios(self):
        self.assertEqual(len([scenario.load(path) for path in catalogue.gallery().values()]), 12)
