"""The kinds of faults: what each does to whom, and what the timeline says of it.

To add one, write a `Kind` into KINDS. Schedules draw it from then on, `--faults` takes its name, and `conclave-chaos list`
shows it.
"""

import dataclasses
from typing import Any, Callable, Sequence

from cluster import Binary, Faults
from cluster.preload import Preload

from chaos import changes
from chaos.dice import Dice
from chaos.scenario import ProgramSpec

# Whom a schedule may name beside members: decided when the fault happens.
LEADER = "leader"
FOLLOWERS = tuple(f"follower{number}" for number in range(1, 10))
LEADING_COPY = "leading-copy"  # of the user's programs
STANDBY_COPIES = "standby-copies"  # all but that one
OTHER_COPIES = "other-copies"  # all but the copy that the previous fault hit, so that it has to take over; none if it leads
USED_MEMBER = "used-member"  # the member that the leading copy uses, or else another copy
NAMES_MAX = 5  # in the text about a fault


def listed(names: Sequence[str]) -> str:
    """Returns the names for the text about a fault."""
    return " and ".join(names) if len(names) <= NAMES_MAX else f"{', '.join(names[: NAMES_MAX - 1])} and {len(names) - NAMES_MAX + 1} more"


@dataclasses.dataclass(frozen=True)
class Hit:
    """A fault as it happens: the members it hits and everybody else, and the kit's switches for them; or programs of the
    user's."""

    faults: Faults | None
    targets: Sequence[Any]
    others: Sequence[Any]
    amount: float
    one_way: bool
    versions: Sequence[Binary] = ()  # the server, and the one to exchange it for
    recorded_revision: Callable[[], int | None] = lambda: None  # up to which the history may be compacted

    @property
    def names(self) -> str:
        return listed([target.name for target in self.targets])


Action = Callable[[Hit], None]


@dataclasses.dataclass(frozen=True)
class Kind:
    """One kind of fault. `needs` is the switch of the kit that some servers cannot have. Without `end` the fault lasts until
    no other is in force either, when all is healed at once."""

    name: str
    does: str
    tells: Callable[[Hit], str]
    begin: Action
    end: Action | None = None
    needs: str = ""
    hits: str = "one"  # or "side": up to half of the members; "any": up to all; "pair": two, in order; "program": of the user's
    amounts: tuple[float, ...] = (0.0,)
    may_be_one_way: bool = False
    members_min: int = 1
    alone: bool = False  # no other fault at the same time, for the cluster may refuse it then
    needs_version: bool = False  # to exchange the server for
    ends_member: bool = False  # a process that it hits may end itself
    settle: Action | None = None  # runs after the heal, before the recovery time starts to count
    fills_disk: bool = False  # alarms are to be lifted afterwards
    needs_preload: bool = False  # hits only programs with that setting
    needs_place: str = ""  # hits only programs that use this placeholder, a regular expression
    is_default: bool = True
    is_drawn: bool = True  # for random rounds

    def targets(self, programs: Sequence[ProgramSpec]) -> list[str]:
        """Returns the copies that a generated fault of this kind can hit."""
        return [
            name
            for program in programs
            if program.faults and program.mentions(self.needs_place) and (program.preload or not self.needs_preload)
            for name in program.names()
        ]

    def draw(self, dice: Dice, members: Sequence[str], programs: Sequence[str]) -> tuple[str, ...]:
        """Whom it hits: half of the time by their part in the cluster, else by name."""
        if self.hits == "program":
            return tuple(dice.some(programs, 1))
        most = len(members) if self.hits == "any" else len(members) // 2
        count = {"one": 1, "pair": 2}.get(self.hits) or 1 + int(dice.between(0, most))
        if dice.chance(0.5):
            return (LEADER, *FOLLOWERS[: count - 1])
        return tuple(dice.some(members, count))


def _switch(hit: Hit, name: str, *arguments: Any, **options: Any) -> None:
    getattr(hit.faults, name)(*arguments, **options)


def _each(switch: str) -> Action:
    """The kit's switch for every target."""

    def act(hit: Hit) -> None:
        for target in hit.targets:
            _switch(hit, switch, target)

    return act


def _each_by(switch: str) -> Action:
    """Likewise, with the amount."""

    def act(hit: Hit) -> None:
        for target in hit.targets:
            _switch(hit, switch, target, int(hit.amount))

    return act


def _links_by(switch: str) -> Action:
    """The kit's switch for every link between the targets and the others, with the amount."""

    def act(hit: Hit) -> None:
        for target in hit.targets:
            for other in hit.others:
                _switch(hit, switch, target, other, int(hit.amount))

    return act


def _programs(method: str, **options: Any) -> Action:
    def act(hit: Hit) -> None:
        for target in hit.targets:
            getattr(target, method)(**options)

    return act


def _program_links(switch: str, begins: bool) -> Action:
    """Returns the action that begins or ends a fault between the targets, which are programs, and all members."""

    def act(hit: Hit) -> None:
        for target in hit.targets:
            _switch(hit, switch, target, begins)

    return act


def _program_link_kind(name: str, does: str, tells: str, needs_place: str = "") -> Kind:
    switch = name.replace("-", "_")
    return Kind(
        name,
        does,
        lambda hit: tells.format(hit.names),
        _program_links(switch, True),
        _program_links(switch, False),
        needs=switch,
        hits="program",
        needs_place=needs_place,
    )


def _preloads(change: Callable[[Preload, float], None]) -> tuple[Action, Action]:
    """Returns the actions that set the amount in the targets' preloaded library, and that set it back to 0."""

    def act(hit: Hit, amount: float) -> None:
        for target in hit.targets:
            change(target.preload, amount)

    return lambda hit: act(hit, hit.amount), lambda hit: act(hit, 0)


def _program_disk_kind(name: str, does: str, tells: str, begin: Action, end: Action, **more: Any) -> Kind:
    return Kind(
        name, does, lambda hit: tells.format(hit.names, hit.amount), begin, end, hits="program", needs_preload=True, needs_place=r"\{data-dir\}", **more
    )


def _wait_after_outage(hit: Hit) -> None:
    if not hit.others:
        changes.wait_for_election(hit.targets)


def _cut(hit: Hit) -> None:
    first, second = hit.targets
    _switch(hit, "cut", first, second, one_way=hit.one_way)


def _partition(hit: Hit) -> None:
    for target in hit.targets:
        for other in hit.others:
            _switch(hit, "cut", target, other, one_way=hit.one_way)


def _tells_cut(hit: Hit) -> str:
    first, second = (target.name for target in hit.targets)
    return f"{second} does not hear {first}" if hit.one_way else f"{first} and {second} do not hear each other"


def _tells_partition(hit: Hit) -> str:
    others = " and ".join(other.name for other in hit.others)
    return f"{others} do not hear {hit.names}" if hit.one_way else f"{hit.names} cut off from {others}"


def _replace(hit: Hit) -> None:
    for target in hit.targets:
        changes.replace(target, hit.others)


def _exchange(hit: Hit) -> None:
    for target in hit.targets:
        changes.exchange(target, hit.versions)


def _compact(hit: Hit) -> None:
    changes.compact([*hit.targets, *hit.others], hit.recorded_revision())


def _set_clock(hit: Hit) -> None:
    for target in hit.targets:
        _switch(hit, "set_clock", target, hit.amount)


# fmt: off
KINDS = {kind.name: kind for kind in (
    Kind("kill", "kill -9; the member restarts when the fault ends", lambda hit: f"{hit.names} killed",
         _each("kill"), _each("start"), needs="kill", settle=_wait_after_outage),
    Kind("pause", "the process is paused (SIGSTOP)", lambda hit: f"{hit.names} paused",
         _each("pause"), _each("resume"), needs="pause"),
    Kind("partition", "some members are cut off from the others, in a third of cases one way only", _tells_partition,
         _partition, needs="cut", hits="side", may_be_one_way=True, members_min=2),
    Kind("cut", "one link between two members is cut", _tells_cut,
         _cut, needs="cut", hits="pair", may_be_one_way=True, members_min=2),
    Kind("delay", "the links of a member have added latency", lambda hit: f"links of {hit.names} {hit.amount:g} ms late",
         _links_by("delay"), needs="delay", members_min=2, amounts=(10, 50, 200)),
    Kind("slow", "the links of a member have limited bandwidth", lambda hit: f"links of {hit.names} carry {hit.amount / 1000:g} kB/s",
         _links_by("slow"), needs="slow", members_min=2, amounts=(10_000, 100_000)),
    Kind("lose", "the links of a member lose data", lambda hit: f"links of {hit.names} lose {hit.amount:g} of 1000",
         _links_by("lose"), needs="lose", members_min=2, amounts=(5, 50, 200)),
    Kind("cut-clients", "clients cannot reach a member", lambda hit: f"{hit.names} cut off from clients",
         _each("cut_clients"), needs="cut_clients"),
    Kind("delay-clients", "the client connections of a member have added latency", lambda hit: f"clients reach {hit.names} {hit.amount:g} ms late",
         _each_by("delay_clients"), needs="delay_clients", amounts=(10, 50, 200)),
    Kind("reset", "a member's connections with peers and clients are reset, once", lambda hit: f"connections of {hit.names} reset",
         _each("reset"), needs="reset"),
    Kind("lose-answers", "a member executes requests, but its answers are lost", lambda hit: f"answers of {hit.names} lost",
         _each("lose_answers"), needs="lose_answers"),
    Kind("slow-disk", "the disk syncs of a member are slow", lambda hit: f"disk of {hit.names} {hit.amount:g} ms late",
         _each_by("slow_disk"), needs="slow_disk", amounts=(20, 100, 500)),
    Kind("full-disk", "a member's disk has no space", lambda hit: f"disk of {hit.names} full",
         _each("full_disk"), needs="full_disk", ends_member=True, fills_disk=True),
    Kind("fail-disk", "a member's disk fails, and the member exits", lambda hit: f"disk of {hit.names} fails",
         _each("fail_disk"), needs="fail_disk", ends_member=True),
    Kind("power-loss", "one, several or all members are killed and lose their unsynced data", lambda hit: f"{hit.names} lost power",
         lambda hit: _switch(hit, "power_loss", *hit.targets), needs="power_loss", hits="any", ends_member=True,
         settle=lambda hit: changes.wait_for_election([*hit.others, *hit.targets])),
    Kind("clock", "a member's wall clock is wrong", lambda hit: f"clock of {hit.names} {hit.amount:+g} s off",
         _set_clock, needs="set_clock", amounts=(-3600, -1, 1, 3600)),
    Kind("replace", "a member is removed, loses its data and is added again", lambda hit: f"{hit.names} replaced by an empty member",
         _replace, needs="kill", members_min=3, alone=True),
    Kind("upgrade", "a member is upgraded to the program of --upgrade-to, or rolled back", lambda hit: f"{hit.names} exchanged for another version",
         _exchange, needs="kill", needs_version=True),
    Kind("compact", "the store's revision history is compacted", lambda hit: "history compacted", _compact, alone=True),
    Kind("kill-program", "kill -9 of one of your programs and its descendants; it restarts when the fault ends", lambda hit: f"{hit.names} killed",
         _programs("kill"), _programs("start"), hits="program"),
    Kind("pause-program", "one of your programs and its descendants are paused (SIGSTOP)", lambda hit: f"{hit.names} paused",
         _programs("pause"), _programs("resume"), hits="program"),
    _program_link_kind("cut-program", "one of your programs is cut off from all members", "{} cut off from the store"),
    _program_link_kind("disconnect-program", "the connections of one of your programs are reset, new ones too", "{} disconnected"),
    _program_link_kind("lose-program-answers", "requests of one of your programs are executed, but the answers are lost",
                       "answers to {} lost"),
    _program_link_kind("partition-program", "one of your programs is cut off from the others; needs {address:NAME}", "{} cut off from the other copies",
                       r"\{address(es)?:"),
    Kind("blackhole-program", "the connections of one of your programs die silently for good; new ones work",
         lambda hit: f"connections of {hit.names} died silently", _each("blackhole_program"), needs="blackhole_program", hits="program", is_drawn=False),
    Kind("kill-program-parent", "kill -9 of only the first process of one of your programs; not a default",
         lambda hit: f"first process of {hit.names} killed", _programs("kill_parent"), _programs("start"), hits="program", is_default=False),
    _program_disk_kind("slow-disk-program", "syncs in {data-dir} are slow; needs `preload: true`", "disk of {} {:g} ms late",
                       *_preloads(lambda preload, ms: preload.set_disk(sync_takes_s=ms / 1000)), amounts=(20, 100, 500)),
    _program_disk_kind("full-disk-program", "{data-dir} has no space; needs `preload: true`", "disk of {} full",
                       _programs("break_disk", is_full=True), _programs("repair_disk"), ends_member=True, alone=True),
    _program_disk_kind("fail-disk-program", "writes in {data-dir} fail; needs `preload: true`", "disk of {} fails",
                       _programs("break_disk", fails=True), _programs("repair_disk"), ends_member=True, alone=True),
    _program_disk_kind("power-loss-program", "a copy is killed and loses its unsynced data in {data-dir}; needs `preload: true`", "{} lost power",
                       _programs("lose_power"), _programs("start")),
    Kind("clock-program", "the wall clock of one of your programs is wrong; needs `preload: true`",
         lambda hit: f"clock of {hit.names} {hit.amount:+g} s off", *_preloads(lambda preload, offset_s: preload.set_clock(offset_s, 1)),
         hits="program", amounts=(-60, -1, 1, 60), needs_preload=True),
)}
# fmt: on
