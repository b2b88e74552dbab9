"""Faults of a running cluster. None of them needs root, and all of them end with the cluster."""

import itertools
import os
import signal
import time
from collections.abc import Callable, Sequence

from cluster import interceptor
from cluster.binary import Binary
from cluster.links import CLIENTS, RELAY, ClientProgram, Impact, Links, MemberUse, Request, Sprung
from cluster.member import Member
from cluster.power_loss import roll_back
from cluster.preload import LIBRARY, Preload
from cluster.programs import find_beside, find_own
from cluster.waiting import HANG_LIMIT_S, wait_until

ENDS_WITHIN_S = 0.5  # after an error of its disk

LINK_FAULTS = (
    "cut",
    "delay",
    "slow",
    "lose",
    "cut_clients",
    "delay_clients",
    "reset",
    "lose_answers",
    "cut_program",
    "disconnect_program",
    "lose_program_answers",
    "partition_program",
    "blackhole_program",
)
DISK_FAULTS = ("slow_disk", "full_disk", "fail_disk")
CLOCK_FAULTS = ("set_clock",)
RATES = (0.1, 10.0)


class FaultRefused(Exception):
    """This cluster, or this member as it is now, cannot have the fault; the text says why."""


class Faults:
    """What can be done to the members of a cluster. Each method returns when its fault is in force."""

    def __init__(self, members: list[Member], binary: Binary, with_links: bool):
        self._members = members  # the cluster's own list
        self._binary = binary
        self._with_links = with_links
        self._links: Links | None = None
        self._preloads: dict[str, Preload] = {}  # by the member's name
        self._in_force: dict[tuple[str, ...], str] = {}

    def equip(self, directory: str, ports: list[int]) -> None:
        """Puts between and into the members what faults of links, disks and clocks need, before they start. Takes two free ports
        a member."""
        self._links = Links(find_own(RELAY) or find_beside(self._binary.path, RELAY), os.path.join(directory, "links.log"))
        for member, for_clients, for_member in zip(self._members, ports[::2], ports[1::2], strict=True):
            self._links.stand_before(member, for_clients, for_member)
            if self.why_not("slow_disk") is None:
                library = None if self._binary.kind == "etcd" else find_own(LIBRARY) or find_beside(self._binary.path, LIBRARY)
                preload = Preload(library, os.path.join(directory, f"{member.name}.faults"), member.data_dir)
                member.environment = preload.environment
                self._preloads[member.name] = preload
                if library is None:
                    member.wrapper = interceptor.WRAPPER

    def forward_zookeeper(self, member: Member, port: int, listens_at: int) -> None:
        """Puts the relay at `port`, in front of the member's ZooKeeper listener. Faults of clients then reach its connections."""
        self._relay("cut_clients").forward_one("zookeeper", member.name, (port, listens_at))

    def forward_client(self, name: str, member: Member, port: int, listens_at: int, zookeeper: bool = False) -> None:
        """Puts the relay at `port`, in front of a listener of the member. All connections there belong to `NamedClient(name)`."""
        self._relay("cut_program").forward_one("zookeeper" if zookeeper else "clients", member.name, (port, listens_at), name)

    def forward_program(self, name: str, port: int, listens_at: int) -> None:
        """Puts the relay at `port`, in front of a program's own listener."""
        self._relay("partition_program").forward_one("programs", name, (port, listens_at))

    def track(self, program: ClientProgram) -> None:
        """Identifies the program's connections even while it has no fault, which `use_of` and `partition_program` need."""
        self._relay("cut_program").set_session(program.name, program.pid)

    def forward_peers(self, member: Member, unused_port: int) -> None:
        """Puts the relay in front of a member's new peer port. The relay needs one more free port for that."""
        self._relay("cut").forward(member.name, (unused_port, member.client_port), (member.peer_port, member.listen_peer_port))

    def close(self) -> None:
        """To be called when the members have ended."""
        if self._links is not None:
            self._links.close()
            self._links = None
        while self._preloads:
            self._preloads.popitem()[1].close()

    def why_not(self, fault: str) -> str | None:
        """The reason why this cluster cannot have the fault, named as its method is; None if it can."""
        if fault in LINK_FAULTS + DISK_FAULTS + CLOCK_FAULTS and not self._with_links:
            return "the cluster was started without links"
        if fault == "power_loss" and not self._with_links:
            return "the cluster was started without links"
        if fault == "power_loss" and self._binary.kind == "etcd":
            return "etcd is written in Go, so its writes bypass the library that tracks unsynced data"
        if self._binary.kind != "etcd" or fault not in DISK_FAULTS + CLOCK_FAULTS:
            return None
        # Neither C library nor kernel is asked for the time.
        return interceptor.why_not() if fault in DISK_FAULTS else "etcd is written in Go, which reads the clocks without the C library"

    def in_force(self) -> list[str]:
        """The faults of links, disks and clocks at present, in words."""
        return list(self._in_force.values())

    # ---- Processes. ----

    def kill(self, member: Member) -> None:
        """kill -9; nothing if it does not run."""
        member.kill()

    def power_loss(self, *members: Member) -> None:
        """Kills the members together and discards everything that they have not synced, even if they were down already.
        Raises OSError if that data could not be tracked or rolled back."""
        self._must_have("power_loss")
        for member in members:
            member.send_kill()
        for member in members:
            member.kill()
            preload = self._preloads[member.name]
            preload.check_journal()
            roll_back(member.data_dir, preload.journal)

    def start(self, member: Member) -> None:
        """Starts one that does not run; Member.wait_healthy says when it serves."""
        if member.is_running():
            raise FaultRefused(f"{member.name} is already running")
        member.start()

    def pause(self, member: Member) -> None:
        """The process stands still, while its connections stay open."""
        if not member.is_running():
            raise FaultRefused(f"{member.name} is not running")
        os.kill(member.pid, signal.SIGSTOP)
        wait_until(member.is_paused, HANG_LIMIT_S, f"{member.name} to pause", every_s=0.001)

    def resume(self, member: Member) -> None:
        """Nothing if it is not paused."""
        if member.is_running():
            os.kill(member.pid, signal.SIGCONT)

    # ---- Links. ----

    def cut(self, a: Member, b: Member, one_way: bool = False) -> None:
        """Nothing of what `a` sends arrives at `b`, and the other way round unless `one_way`. Connections stay open and
        silent, new ones get no answer."""
        self._change("cut", a.name, b.name, one_way, "is cut", cut=True)

    def delay(self, a: Member, b: Member, ms: int, one_way: bool = False) -> None:
        """All takes that much longer."""
        self._change("delay", a.name, b.name, one_way, f"takes {ms} ms", delay_ms=ms)

    def slow(self, a: Member, b: Member, bytes_per_s: int, one_way: bool = False) -> None:
        """All connections together get no more than that through, each way."""
        self._change("slow", a.name, b.name, one_way, f"takes {bytes_per_s} bytes/s", bytes_per_s=bytes_per_s)

    def lose(self, a: Member, b: Member, permille: int, one_way: bool = False) -> None:
        """That share of all pieces is late by as long as TCP needs to send them again, 0.2 s and more."""
        self._change("lose", a.name, b.name, one_way, f"loses {permille} of 1000", lost_permille=permille)

    def cut_clients(self, member: Member) -> None:
        """The member and those who use the cluster's client_endpoints are cut off from each other."""
        self._change("cut_clients", CLIENTS, member.name, False, "is cut", cut=True)

    def delay_clients(self, member: Member, ms: int) -> None:
        """Requests and answers take that much longer, each."""
        self._change("delay_clients", CLIENTS, member.name, False, f"takes {ms} ms", delay_ms=ms)

    def reset(self, member: Member) -> None:
        """Resets the member's present connections with peers and clients, once. New connections succeed."""
        self._relay("reset").reset(member.name)

    def lose_answers(self, member: Member) -> None:
        """The member executes the requests of clients, but each answer is discarded and its connection is then reset."""
        self._change("lose_answers", member.name, CLIENTS, True, "loses answers", loses_answers=True)

    def cut_program(self, program: ClientProgram, begins: bool = True) -> None:
        """Cuts the program off from all members. Its connections stay open and silent, and deliver their data when the fault ends.
        Like the other faults of programs, it outlasts restarts of the program, and `begins=False` ends it."""
        self._change_program("cut_program", program, begins, "is cut off", "cut")

    def disconnect_program(self, program: ClientProgram, begins: bool = True) -> None:
        """Resets the program's connections, and each new one."""
        self._change_program("disconnect_program", program, begins, "is disconnected", "disconnected")

    def lose_program_answers(self, program: ClientProgram, begins: bool = True) -> None:
        """Members execute the program's requests, but each answer is discarded and its connection is then reset."""
        self._change_program("lose_program_answers", program, begins, "gets no answers", "loses_answers")

    def partition_program(self, program: ClientProgram, begins: bool = True) -> None:
        """Cuts the program off from the tracked programs without this fault, at the ports of `forward_program`."""
        self._change_program("partition_program", program, begins, "is cut off from its peers", "partitioned")

    def blackhole_program(self, program: ClientProgram) -> None:
        """The program's present connections to members die silently for good, as after a firewall has dropped its state. Only timeouts
        and TCP keepalive detect that. New connections work. If it has no connection, the next one dies if it comes within 2 s."""
        self._relay("blackhole_program").blackhole(program)

    def use_of(self, program: str) -> MemberUse:
        """Returns the members that the tracked program of this name has used."""
        return self._relay("cut_program").use_of(program)

    def take_impact(self, program: str) -> Impact:
        """Returns what these faults have done to the program of this name since the last call."""
        return self._relay("cut_program").take_impact(program)

    def _change_program(self, fault: str, program: ClientProgram, begins: bool, how: str, switch: str) -> None:
        if self._relay(fault).change_program(program, switch, begins):
            self._in_force[fault, program.name] = f"{program.name} {how}"
        else:
            self._in_force.pop((fault, program.name), None)

    def _relay(self, fault: str) -> Links:
        self._must_have(fault)
        assert self._links is not None, "the cluster is not running"
        return self._links

    def _change(self, fault: str, a: str, b: str, one_way: bool, how: str, **faults: int | bool) -> None:
        for source, target in ((a, b),) if one_way else ((a, b), (b, a)):
            self._relay(fault).change(source, target, **faults)
            self._in_force[*faults, source, target] = f"{source} -> {target} {how}"

    # ---- Requests of programs. ----

    def observe_requests(self) -> None:
        """Decodes the new connections from tracked programs to members, which `take_requests` and `set_trap` need.

        The relay terminates their TLS, with the certificates that the cluster has issued so far. Raises OSError."""
        self._relay("cut_program").observe(self._members)

    def take_requests(self) -> list[Request]:
        """Returns the requests that were answered since the last call, at most the first 100,000."""
        return self._relay("cut_program").take_requests()

    def set_trap(self, programs: Sequence[str], pattern: str, action: str, changed: bool = False) -> None:
        """Injects a fault at the first request of these programs whose whole name matches the pattern, where `*` is any characters.

        "hold-request" keeps the request from the member, and "hold-answer" keeps the answer from the program. Both cut the program off
        until `clear_trap`. "lose-answer" discards the answer and resets its connection. With `changed`, only an answer that shows a
        change springs the trap. Replaces the previous trap. Raises OSError for an unknown action."""
        self._relay("cut_program").set_trap(programs, pattern, action, changed)

    def sprung_trap(self) -> Sprung | None:
        """Returns the request that has sprung the trap, until the trap is cleared. Does not block."""
        return self._relay("cut_program").sprung_trap()

    def clear_trap(self) -> None:
        """Removes the trap and delivers the bytes that it has held, even if the program has closed the connection."""
        self._relay("cut_program").clear_trap()

    # ---- Disks and clocks. They stay as they are when the member is killed and started again. ----

    def slow_disk(self, member: Member, ms: int) -> None:
        """Each sync takes that much longer; writes go to the kernel's memory, as ever."""
        self._preload("slow_disk", member, f"syncs take {ms} ms more", lambda its: its.set_disk(sync_takes_s=ms / 1000))

    def full_disk(self, member: Member) -> None:
        """No file of the member can grow until others have shrunk or gone, and it is told so when it asks."""
        self._preload("full_disk", member, "the disk is full", lambda its: its.set_disk(is_full=True))

    def fail_disk(self, member: Member) -> None:
        """Each write and sync ends with an I/O error."""
        self._preload("fail_disk", member, "the disk fails", lambda its: its.set_disk(fails=True))

    def set_clock(self, member: Member, offset_s: float, rate: float = 1.0) -> None:
        """The wall clock is that much ahead, or behind. All clocks run at the rate, 0.1 to 10: monotonic ones never jump."""
        if not RATES[0] <= rate <= RATES[1]:
            raise FaultRefused(f"a clock's rate is {RATES[0]:g} to {RATES[1]:g}, not {rate:g}")
        self._preload("set_clock", member, f"the clock is {offset_s:+g} s off and runs at {rate:g}", lambda its: its.set_clock(offset_s, rate))

    def _preload(self, fault: str, member: Member, how: str, change: Callable[[Preload], None]) -> None:
        self._must_have(fault)
        change(self._preloads[member.name])
        self._in_force[fault, member.name] = f"{member.name}: {how}"

    # ---- The end of them. ----

    def _must_have(self, fault: str) -> None:
        reason = self.why_not(fault)
        if reason is not None:
            raise FaultRefused(f"{fault}: {reason}")

    def heal(self) -> None:
        """Everything at once: links are whole, paused members go on, dead ones are started, not awaited."""
        if self._links is not None:
            self._links.heal()
        for preload in self._preloads.values():
            preload.heal()
        if any("fail_disk" in fault for fault in self._in_force):
            time.sleep(ENDS_WITHIN_S)  # a member that has just met an error is about to end
        self._in_force.clear()
        for member in self._members:
            self.resume(member)
        for member in itertools.filterfalse(Member.is_running, self._members):
            member.start()
