"""Tests of schedules and of the reducer, without any process."""

import json
import unittest

from chaos.kinds import KINDS
from chaos.reduce import Reducer
from chaos.schedule import LEAD_IN_S, Fault, Schedule, draw, tightened
from chaos.times import seconds_of, text_of

MEMBERS = ["m0", "m1", "m2"]
OF_MEMBERS = [kind.name for kind in KINDS.values() if kind.hits != "program"]
REST_S = 3.0


def kill(at_s: float, for_s: float = 1.0, member: str = "m0") -> Fault:
    return Fault("kill", at_s, for_s, (member,))


def calms(schedule: Schedule) -> list[float]:
    """How long nothing is in force, each time, the end included."""
    found, end_s = [], schedule.faults[0].at_s
    for fault in schedule.faults:
        if fault.at_s > end_s:
            found.append(fault.at_s - end_s)
        end_s = max(end_s, fault.end_s)
    return [*found, schedule.seconds - end_s]


class DrawTest(unittest.TestCase):
    def test_a_seed_is_a_schedule(self):
        schedules = {draw(seed, 120, MEMBERS, OF_MEMBERS, REST_S) for seed in range(50) for _ in range(2)}
        self.assertEqual(len(schedules), 50)

    def test_a_seed_stays_the_same_schedule(self):
        # Reports name seeds: a change of this line says that old ones cannot be repeated any more.
        self.assertEqual(
            json.loads(draw(7, 16, MEMBERS, ["kill", "partition"], REST_S).to_text()),
            {
                "seconds": 16,
                "faults": [
                    {"kind": "partition", "at_s": 1.0, "for_s": 2.0, "members": ["leader"]},
                    {"kind": "kill", "at_s": 6.037, "for_s": 2.0, "members": ["leader"]},
                    {"kind": "partition", "at_s": 11.864, "for_s": 1.0, "members": ["leader"], "one_way": True},
                ],
            },
        )

    def test_service_gets_time_to_return(self):
        for seed in range(200):
            schedule = draw(seed, 60, MEMBERS, OF_MEMBERS, REST_S)
            self.assertGreaterEqual(schedule.faults[0].at_s, LEAD_IN_S)
            self.assertGreater(min(fault.for_s for fault in schedule.faults), 0.1)
            self.assertGreaterEqual(min(calms(schedule)), REST_S - 0.01, schedule)

    def test_every_kind_comes_up_and_is_valid(self):
        schedule = draw(1, 600, MEMBERS, KINDS, REST_S, ["worker-1"])
        self.assertEqual({fault.kind for fault in schedule.faults}, KINDS.keys() - {"blackhole-program"})
        self.assertTrue(any(fault.members == ("leader",) for fault in schedule.faults))
        self.assertTrue(any(fault.one_way for fault in schedule.faults))
        self.assertEqual(Schedule.parse(schedule.to_text(indent=1), MEMBERS, ["worker-1"]), schedule)

    def test_a_side_is_never_everybody(self):
        for members in (MEMBERS[:2], MEMBERS, [f"m{number}" for number in range(5)]):
            for fault in draw(3, 600, members, ["partition"], REST_S).faults:
                self.assertLessEqual(len(fault.members), len(members) // 2)

    def test_a_minute_has_a_power_loss_of_all_members(self):
        sizes = set()
        for seed in range(200):
            losses = {len(fault.members) for fault in draw(seed, 60, MEMBERS, OF_MEMBERS, REST_S).faults if fault.kind == "power-loss"}
            self.assertIn(len(MEMBERS), losses, seed)
            sizes |= {len(fault.members) for fault in draw(seed, 60, MEMBERS, ["power-loss"], REST_S).faults}
        self.assertEqual(sizes, {1, 2, 3})

    def test_a_single_member(self):
        kinds = [name for name in OF_MEMBERS if KINDS[name].members_min == 1]
        self.assertEqual({fault.kind for fault in draw(1, 600, ["m0"], kinds, REST_S).faults}, set(kinds))

    def test_some_kinds_come_alone(self):
        schedule = draw(1, 3000, MEMBERS, OF_MEMBERS, REST_S)
        replaced = [fault for fault in schedule.faults if fault.kind == "replace"]
        self.assertGreater(len(replaced), 5)
        for one in replaced:
            self.assertEqual([fault for fault in schedule.faults if fault.at_s < one.end_s and fault.end_s > one.at_s], [one])
        self.assertEqual(len(draw(1, 10, MEMBERS, ["replace"], REST_S).faults), 2)

    def test_too_short_for_any_fault(self):
        self.assertEqual(draw(1, 3, MEMBERS, OF_MEMBERS, REST_S).faults, ())


class FileTest(unittest.TestCase):
    def refused(self, text: str) -> str:
        with self.assertRaises(ValueError) as caught:
            Schedule.parse(text, MEMBERS)
        return str(caught.exception)

    def test_yaml_by_hand(self):
        schedule = Schedule.parse("faults:\n- {kind: pause, at_s: 5, for_s: 1, members: [leader]}\n- {kind: delay, at_s: 2, for_s: 1, members: [m1]}", MEMBERS)
        self.assertEqual([fault.kind for fault in schedule.faults], ["delay", "pause"])
        self.assertEqual(schedule.faults[0].amount, KINDS["delay"].amounts[0])
        self.assertEqual(schedule.seconds, 6 + LEAD_IN_S)

    def test_what_cannot_be_is_named(self):
        self.assertIn("'explode'", self.refused("faults: [{kind: explode, at_s: 1, for_s: 1, members: [m0]}]"))
        self.assertIn("m7", self.refused("faults: [{kind: kill, at_s: 1, for_s: 1, members: [m7]}]"))
        self.assertIn("at_s", self.refused("faults: [{kind: kill, for_s: 1, members: [m0]}]"))
        self.assertIn("-1 s", self.refused("faults: [{kind: kill, at_s: 1, for_s: -1, members: [m0]}]"))
        self.assertIn("1 of 3", self.refused("faults: [{kind: cut, at_s: 1, for_s: 1, members: [m0]}]"))
        self.assertIn("its last fault", self.refused("{seconds: 1, faults: [{kind: kill, at_s: 1, for_s: 1, members: [m0]}]}"))
        self.assertIn("`faults`", self.refused("[]"))
        self.assertIn("not valid YAML", self.refused("{"))

    def test_a_fault_at_a_request(self):
        def parsed(*fields):
            return Schedule.parse(json.dumps({"faults": [{"at_s": 1, "for_s": 1, "members": ["w"]} | one for one in fields]}), MEMBERS, ["w"])

        pause = {"kind": "pause-program", "after": "Put a*", "changed": True, "restart": True}
        self.assertEqual(Schedule.parse(parsed(pause).to_text(), MEMBERS, ["w"]).faults[0].to_dict(), {"at_s": 1, "for_s": 1, "members": ["w"]} | pause)
        for error, *faults in (
            ("only pause-program", {"kind": "cut-program", "after": "Put a"}),
            ("only pause-program", {"kind": "lose-program-answers", "before": "Put a"}),
            ("only pause-program", pause | {"before": "Put a"}),
            ("`changed` needs", {"kind": "kill-program", "before": "Put a", "changed": True}),
            ("cannot overlap", pause, pause),
        ):
            with self.subTest(faults), self.assertRaisesRegex(ValueError, error):
                parsed(*faults)


class TightenedTest(unittest.TestCase):
    def test_idle_time_goes_and_overlaps_stay(self):
        schedule = Schedule(100, (kill(10), kill(10.5, 2), kill(50)))
        tight = tightened(schedule, schedule.faults, REST_S)
        self.assertEqual([fault.at_s for fault in tight.faults], [1, 1.5, 6.5])
        self.assertEqual(tight.seconds, 10.5)
        self.assertEqual(tightened(tight, tight.faults, REST_S), tight)


class ReducerTest(unittest.TestCase):
    def reduce(self, schedule: Schedule, needs, seconds: float = 1e9) -> tuple[Schedule, Reducer]:
        """With a failure that shows when `needs` accepts the faults, and so much time."""
        self.left_s = seconds

        def fails(candidate: Schedule) -> bool:
            self.left_s -= candidate.seconds
            return needs(candidate.faults)

        reducer = Reducer(fails, lambda run_s: run_s <= self.left_s, REST_S)
        return reducer.reduce(schedule), reducer

    def test_finds_the_two_of_many(self):
        schedule = draw(5, 300, MEMBERS, OF_MEMBERS, REST_S)
        self.assertGreater(len(schedule.faults), 30)

        def needs(faults) -> bool:
            return {"kill", "partition"} <= {fault.kind for fault in faults if fault.for_s >= 0.5}

        shortest, reducer = self.reduce(schedule, needs)
        self.assertEqual(sorted(fault.kind for fault in shortest.faults), ["kill", "partition"])
        self.assertLess(max(fault.for_s for fault in shortest.faults), 1.0)
        self.assertLess(shortest.seconds, 13)
        self.assertLess(reducer.tries, 60)

    def test_begins_with_the_round_before_the_violation(self):
        schedule = Schedule(200, tuple(kill(10 * number + 1, 0.5, f"m{number}") for number in range(16)))
        reducer = Reducer(lambda candidate: any(fault.members == ("m15",) for fault in candidate.faults), lambda _: True, REST_S)
        self.assertEqual((len(reducer.reduce(schedule, ends_at_violation=True).faults), reducer.tries), (1, 2))

    def test_finds_that_no_fault_is_needed(self):
        self.assertEqual(self.reduce(Schedule(20, (kill(2), kill(9))), lambda faults: True)[0].faults, ())

    def test_keeps_what_does_not_fail_again(self):
        schedule = draw(5, 60, MEMBERS, OF_MEMBERS, REST_S)
        self.assertEqual(self.reduce(schedule, lambda faults: False)[0], schedule)

    def test_ends_with_its_time(self):
        schedule = Schedule(200, tuple(kill(10 * number + 1, member=f"m{number}") for number in range(16)))
        shortest, _ = self.reduce(schedule, lambda faults: any(fault.members == ("m9",) for fault in faults), seconds=80)
        self.assertGreaterEqual(self.left_s, 0)
        self.assertIn(len(shortest.faults), range(2, 9))


class TimesTest(unittest.TestCase):
    def test_as_people_write_them(self):
        self.assertEqual([seconds_of(text) for text in ("90", "90s", "1m30s", "2h", "500ms", 7)], [90, 90, 90, 7200, 0.5, 7])
        for text in ("", "s", "-1s", "1 m", "2x", "nan", True):
            with self.assertRaises(ValueError):
                seconds_of(text)
        self.assertEqual([text_of(seconds) for seconds in (120, 90, 0.5)], ["2m", "90s", "0.5s"])
