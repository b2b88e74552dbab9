"""The machines of the scenario: the production cluster, two more voters to grow it with, and one for a clone."""

import os
import shutil

from cluster import HANG_LIMIT_S, Binary, ProductionCluster
from cluster.member import HOST
from cluster.ports import reserve_ports
from cluster.production import ProductionMember, join_flags
from cluster.programs import find_beside
from e2e.support.certs_dir import give_member_folder
from e2e.support.joining import Node

# The history and the WAL reach their lasting size within about a minute, as they do in days with the default flags.
FLAGS = ("--auto-compaction-retention=1m", "--snapshot-count=2000", "--snapshot-catchup-entries=1000", "--bcrypt-cost=4")


class Machine(Node, ProductionMember):
    """`name` stays the same for the whole run, as does the address for clients, which is like a DNS name that follows the machine."""

    is_on = False  # its service is enabled, so it restarts after every exit
    generation = 0  # how often the machine was replaced
    running_join = ""  # the --join of its latest start

    @property
    def node_name(self) -> str:
        """The name in the member list."""
        return f"{self.name}-{self.generation}" if self.generation else self.name

    def start(self) -> None:
        """Starts the process, unless the machine is off."""
        if self.is_on:
            self.set_flag("--name", self.node_name)
            self.running_join = next(flag for flag in self.cluster_flags if flag.startswith("--join="))
            super().start()

    def discard_data(self) -> None:
        """Deletes the data of a machine that is off, with the record of its unsynced writes."""
        assert not self.is_running(), f"{self.name} is running"
        for folder in (self.data_dir, self.environment["PRELOADED_FAULTS_JOURNAL"]):
            if os.path.exists(folder):
                shutil.rmtree(folder)


class Fleet(ProductionCluster):
    """Starts with three voters and a read replica. Each machine has its own copy of the members' certificate folder."""

    member_type = Machine
    members: list[Machine]
    replica: Machine

    def __init__(self, binary: Binary, keep: bool):
        super().__init__(binary, 6, keep, FLAGS, links=True)
        self.voters: list[Machine] = []

    @property
    def extras(self) -> list[Machine]:
        """The machines that vote only while the cluster has five voters."""
        return self.members[3:5]

    @property
    def clone(self) -> Machine:
        return self.members[5]

    @property
    def permanent(self) -> list[Machine]:
        """The machines that clients know: three voters and the replica."""
        return [*self.members[:3], self.replica]

    @property
    def client_endpoints(self) -> list[str]:
        return [f"{HOST}:{machine.advertised_client_port}" for machine in self.permanent]

    @property
    def ctl(self) -> str:
        """The path of conclavectl of the installed release."""
        return self._ctl_path

    def switched_on(self) -> list[Machine]:
        return [machine for machine in self.members if machine.is_on]

    def install(self, binary: Binary) -> None:
        """Makes this the release of the operator's tools, and of the machines that are off."""
        self._ctl_path = find_beside(binary.path, "conclavectl")
        for machine in self.members:
            if not machine.is_on:
                machine.binary = binary

    def set_voters(self, voters: list[Machine]) -> None:
        """Writes --join and --cluster-size into the settings of every machine, for its next start."""
        self.voters = voters
        for machine in self.members:
            for flag in join_flags(voters):
                machine.set_flag(*flag.split("=", 1))

    def give_new_address(self, machine: Machine) -> None:
        """Changes the peer address of a machine that is off, and updates the settings of all."""
        public, private, unused = ports = reserve_ports(3)
        self._ports += ports
        machine.peer_port, machine.listen_peer_port, machine.peer_address = public.number, private.number, f"{HOST}:{public.number}"
        self.faults.forward_peers(machine, unused.number)
        self.set_voters(self.voters)

    def update_certificates(self, machine: Machine) -> None:
        give_member_folder(self.certs, machine)

    def start(self, timeout_s: float = HANG_LIMIT_S) -> None:
        for machine in self.permanent:
            machine.is_on = True
            machine.start()
        for machine in self.permanent:
            machine.wait_healthy(timeout_s)

    def _make_members(self, pairs: list[tuple[int, int]]) -> None:
        super()._make_members(pairs)
        self.set_voters(self.members[:3])
        for machine in self.members:
            machine.set_flag("--certs-dir", None)
            self.update_certificates(machine)

    def _add_zookeeper_listeners(self) -> None:
        super()._add_zookeeper_listeners()
        self._zookeeper_ports = [port for machine, port in zip(self.members, self._zookeeper_ports, strict=True) if machine in self.permanent]
