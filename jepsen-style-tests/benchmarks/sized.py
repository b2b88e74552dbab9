"""The store of the rows and scenarios that vary the size of values: its flags, keys and initial load."""

import dataclasses
import json
import subprocess

KEY_BYTES = 64
SERVER_FLAGS = (f"--quota-backend-bytes={32 << 30}",)
COMPACT_EVERY_S = 5.0
FILL_BYTES_IN_FLIGHT = 4 << 20


@dataclasses.dataclass(frozen=True)
class Dataset:
    """Keys of 64 bytes with incompressible values that differ between puts."""

    keys: int
    value_bytes: int
    scattered: bool = False  # random overwrites follow the load, so the values are not stored in key order

    def arguments(self) -> tuple[str, ...]:
        """Returns the arguments that make conclave-bench work on this data."""
        return (f"--key-size={KEY_BYTES}", f"--key-space={self.keys}", f"--value-size={self.value_bytes}", "--random-values")

    def fill(self, bench: str, endpoints: list[str]) -> None:
        """Puts every key once in order, then as many at random if scattered. Raises CalledProcessError or RuntimeError if a put fails."""
        self._put(bench, endpoints, "--sequential")
        if self.scattered:
            self._put(bench, endpoints)

    def _put(self, bench: str, endpoints: list[str], *arguments: str) -> None:
        outstanding = max(1, min(512, FILL_BYTES_IN_FLIGHT // self.value_bytes))
        command = [
            bench,
            "--json",
            f"--endpoints={','.join(endpoints)}",
            *self.arguments(),
            "--op=put",
            *arguments,
            f"--ops={self.keys}",
            f"--outstanding={outstanding}",
            "--warm-up=0",
            "--timeout=60",
            "--seed=0",
        ]
        report = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout)
        if report["first_error"]:
            raise RuntimeError(f"cannot load {self.keys} keys: {report['first_error']}")


def compaction_period_s(seconds: float) -> float:
    """Returns the time between compactions for a load of this length, which then has at least four periods."""
    return min(COMPACT_EVERY_S, seconds / 4)
