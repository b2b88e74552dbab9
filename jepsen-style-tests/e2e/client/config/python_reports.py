"""A base for tests that need the history of the readers' reports."""

import json
import uuid

from e2e.client.config.python_test import ServiceTest
from e2e.support.ctl import Started
from e2e.support.settings import CTL

PREFIX = "config.seen/"


class ReportsTest(ServiceTest):
    def last_states(self) -> dict[str, str]:
        """Returns the last state of each process that has ever reported. The key of a report ends with "NAME@INSTANCE/LEASE"."""
        end = uuid.uuid4().hex
        self.tool.run("put", PREFIX + end, "{}")
        watch = Started([CTL, "watch", "--prefix", PREFIX, "--rev", "1"], self.tool.environment)
        try:
            watch.expect(end)
            lines = watch.output().splitlines()
        finally:
            watch.close()
        self.tool.run("del", PREFIX + end)
        events = zip(lines[0::3], lines[1::3], lines[2::3], strict=False)
        return {key: json.loads(text)["state"] for kind, key, text in events if kind == "PUT" and "@" in key}

    def names_that_left(self) -> set[str]:
        """Returns the instances of which a process has left in good order."""
        return {key.partition("@")[2].partition("/")[0] for key, state in self.last_states().items() if state == "left"}
