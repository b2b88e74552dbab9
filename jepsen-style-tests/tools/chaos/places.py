"""The placeholders in a scenario's commands. Directories and ports are new in each run, and stay the same when a copy restarts."""

import os
import re
import tempfile
from typing import Mapping, Sequence

from cluster import Faults
from cluster.ports import ReservedPort, reserve_ports

from chaos.scenario import ZOOKEEPER_VARIABLE, ProgramSpec, ScenarioError

# A shell's ${name} is no placeholder.
PLACE = re.compile(r"(?<!\$)\{(?:(endpoints|zookeeper|name|number)|(?:data-dir|(port|address|addresses):([A-Za-z][\w-]*))(?::([^{}:\s]+))?)\}")


class Places:
    """Fills in placeholders. Without `relay`, an address leads directly to its port. `close` releases the ports."""

    def __init__(self, specs: Sequence[ProgramSpec], environment: Mapping[str, str], directory: str, relay: Faults | None):
        self._specs = {name: spec for spec in specs for name in spec.names()}
        self._environment = environment
        self._relay = relay
        self._data_dirs = {name: tempfile.mkdtemp(prefix=f"{name}-", dir=directory) for name in self._specs}
        self._ports: dict[tuple[str, str], list[ReservedPort]] = {}  # by copy and name: the copy's own port, and the relay's

    def close(self) -> None:
        for ports in self._ports.values():
            for port in ports:
                port.release()

    def ports(self) -> list[int]:
        """Returns the ports that placeholders have got."""
        return [port.number for ports in self._ports.values() for port in ports]

    def endpoints(self, copy: str) -> str:
        """Each copy begins with another member, so that a fault of one member can separate them."""
        endpoints = self._environment["CONCLAVE_ENDPOINTS"].split(",")
        first = self._specs[copy].names().index(copy) % len(endpoints)
        return ",".join(endpoints[first:] + endpoints[:first])

    def data_dir(self, copy: str) -> str:
        return self._data_dirs[copy]

    def filled(self, text: str, copy: str | None = None) -> str:
        """Returns the text for this copy. Without a copy, only the placeholders that name one are filled in. Raises ScenarioError."""

        def value(match: re.Match[str]) -> str:
            word, kind, port, owner = match.groups()
            if word:
                return self._word(word, copy) if copy else match[0]
            if not kind:
                if (name := owner or copy or "") not in self._specs:
                    raise ScenarioError(f"cannot fill in {match[0]}: write {{data-dir:COPY}} with one of {', '.join(self._specs)}")
                return self.data_dir(name)
            listeners = [name for name, spec in self._specs.items() if spec.mentions(re.escape(f"{{port:{port}}}"))]
            owners = [name for name in listeners if (kind == "addresses" and not owner) or name == (owner or copy)]
            if not owners:
                raise ScenarioError(
                    f"cannot fill in {match[0]}: the copies with {{port:{port}}} in their command or env are: " + (", ".join(listeners) or "none")
                )
            ports = [self._reserved(name, port) for name in owners]
            return str(ports[0][0].number) if kind == "port" else ",".join(f"127.0.0.1:{its[-1].number}" for its in ports)

        return PLACE.sub(value, text)

    def _word(self, word: str, copy: str) -> str:
        spec = self._specs[copy]
        zookeeper = self._environment.get(ZOOKEEPER_VARIABLE) or os.environ.get(ZOOKEEPER_VARIABLE) or ""
        if word == "zookeeper" and not zookeeper:
            raise ScenarioError(f"program {spec.name}: cannot fill in {{zookeeper}}: the cluster has no {ZOOKEEPER_VARIABLE}")
        return {"endpoints": self.endpoints(copy), "zookeeper": zookeeper, "name": copy, "number": str(spec.names().index(copy) + 1)}[word]

    def _reserved(self, copy: str, name: str) -> list[ReservedPort]:
        if (copy, name) not in self._ports:
            ports = self._ports[copy, name] = reserve_ports(1 if self._relay is None else 2)
            if self._relay is not None:
                self._relay.forward_program(copy, ports[1].number, ports[0].number)
        return self._ports[copy, name]
