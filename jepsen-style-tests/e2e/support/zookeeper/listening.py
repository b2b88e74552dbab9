"""Conclave clusters whose members listen for ZooKeeper's clients."""

import ssl
from typing import Any

from cluster import HANG_LIMIT_S, Binary, Cluster, Member, wait_until
from cluster.member import HOST
from cluster.ports import reserve_ports
from e2e.support.settings import SERVER
from e2e.support.zookeeper.wire import Address, Wire, four_letters


class ListeningCluster(Cluster):
    """Takes the options of Cluster. Entering blocks until every member serves ZooKeeper's protocol.

    With `listening=False` the members start without the listener, and `add_listener` adds it for their next start.
    The listener uses TLS if the client port does. Its connections bypass the relay of `links`."""

    def __init__(self, size: int = 3, binary: Binary | None = None, listening: bool = True, **options: Any):
        super().__init__(binary or Binary.of(SERVER), size=size, **options)
        self._listening = listening
        self._listener_ports: dict[str, int] = {}

    def __enter__(self) -> "ListeningCluster":
        super().__enter__()
        try:
            if self._listening:
                self.wait_serving()
        except BaseException as error:
            self.__exit__(type(error))
            raise
        return self

    def _lay_out(self) -> None:
        super()._lay_out()
        ports = reserve_ports(self.size)
        self._ports += ports
        for member, port in zip(self.members, ports, strict=True):
            self._listener_ports[member.name] = port.number
            if self._listening:
                self.add_listener(member)

    def add_listener(self, member: Member) -> None:
        member.cluster_flags = [*member.cluster_flags, f"--listen-zookeeper-urls={member.client_scheme}://{self.host_port(member)}"]

    def address(self, member: Member) -> Address:
        return HOST, self._listener_ports[member.name]

    def host_port(self, member: Member) -> str:
        return f"{HOST}:{self._listener_ports[member.name]}"

    @property
    def connect_string(self) -> str:
        """The addresses of all members, in the form that ZooKeeper's clients take."""
        return ",".join(map(self.host_port, self.members))

    def followers(self) -> list[Member]:
        leader = self.leader()
        return [member for member in self.members if member is not leader]

    def client_context(self) -> ssl.SSLContext | None:
        """Returns the TLS context with the cluster's client certificate, or None without TLS."""
        if (tls := self.members[0].client_tls) is None:
            return None
        context = ssl.create_default_context(cafile=tls.authority)
        context.load_cert_chain(tls.client.cert, tls.client.key)
        return context

    def word(self, member: Member, word: str) -> str:
        """Returns the member's answer to a four-letter word, or an empty string if it does not listen."""
        try:
            return four_letters(self.address(member), word, self.client_context())
        except ConnectionError:
            return ""

    def wait_serving(self, *members: Member) -> None:
        """Blocks until these members, by default all, accept sessions. Raises TimeoutError."""
        for member in members or self.members:
            self.session(member).end()

    def session(self, member: Member, **handshake_fields: Any) -> Wire:
        """Opens or resumes a session, and retries while the member rejects the connection. Raises TimeoutError."""

        def answered() -> Wire | None:
            if not member.is_running():
                raise member.failure(f"exited with status {member.exit_status}")
            try:
                wire = Wire(self.address(member), self.client_context(), **handshake_fields)
            except ConnectionError:
                return None
            if wire.hello is None:
                wire.drop()
                return None
            return wire

        return wait_until(answered, HANG_LIMIT_S, f"{member.name} to answer a ZooKeeper handshake")

    def resume(self, wire: Wire, member: Member) -> Wire:
        """Closes the connection, and resumes its session on the member. The session must not have expired."""
        wire.drop()
        resumed = self.session(member, timeout_ms=wire.timeout_ms, session=wire.session, password=wire.password, zxid=wire.zxid)
        assert resumed.session == wire.session, f"session {wire.session:#x} has expired"
        return resumed
