"""The same candidate for an election in C++, C and Python. It connects with the ETCDCTL_* variables, and runs until it is killed.

    CANDIDATE ELECTION TTL_SECONDS fast|ttl [WORK_KEY]

Its value in the election is the name of its language. While it leads, it writes "TOKEN NOW" to WORK_KEY every 100 ms. When it is asked
to stop, it takes 300 ms to finish, writes once more without checking its leadership, resigns, and campaigns again.
It prints these lines, with times in microseconds of CLOCK_BOOTTIME:

    holds TOKEN NOW LEFT    the library granted LEFT; NOW was read first, so a pause cannot make the sum too late
    wrote TOKEN NOW         the write that began at NOW was acknowledged
    failed TOKEN NOW        it was not
    stops TOKEN NOW         the work has ended, and the resignation follows
"""

import pathlib
import subprocess
import sys
from collections.abc import Callable

from e2e import REPOSITORY

LANGUAGES = ("C++", "C", "Python")
_FOLDER = pathlib.Path(__file__).parent


class Candidates:
    """Compiles the C candidate into `directory`, or raises CalledProcessError. `find` returns the path of one of Conclave's programs."""

    def __init__(self, find: Callable[[str], str], directory: str):
        self.ctl = find("conclavectl")
        self.environment = {
            "CONCLAVECTL": self.ctl,
            "PYTHONPATH": str(REPOSITORY / "client/python"),
            "PYTHONPYCACHEPREFIX": f"{directory}/pycache",
            "PYTHONDONTWRITEBYTECODE": "",
        }
        self._programs = {"C++": [find("conclave-candidate")], "C": [f"{directory}/candidate"], "Python": [sys.executable, "-S", str(_FOLDER / "candidate.py")]}
        subprocess.run(["cc", "-pthread", f"-I{REPOSITORY}", str(_FOLDER / "candidate.c"), "-o", *self._programs["C"]], check=True)

    def command(self, language: str, election: str, ttl_s: int, fast: bool = True, work_key: str = "") -> list[str]:
        """Returns a candidate's command, which needs `environment`. Without a work key it writes nothing, and wakes only once a TTL."""
        return [*self._programs[language], election, str(ttl_s), "fast" if fast else "ttl", *([work_key] if work_key else [])]
