"""Steps that ask by the JSON gateway, as curl does."""

import base64
import dataclasses
import http.client
import json
import re

from cluster import HANG_LIMIT_S
from e2e.compat.differential.normalise import OWN_NUMBERS
from e2e.compat.differential.side import Side

# What a server says of itself, and the words of a parser.
WORDS = ("error", "message")


def b64(text: str) -> str:
    """Text as JSON has the bytes of a key or value."""
    return base64.b64encode(text.encode()).decode()


@dataclasses.dataclass
class Post:
    """A request, and its answer: the status, and JSON with fields in their order. Of a stream, the first `lines`. What a
    JSON parser says is its own affair: `heed_words` false leaves it out. `saves` as in steps.Run."""

    path: str
    body: str = ""
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    lines: int = 0
    heed_words: bool = True
    method: str = "POST"
    saves: dict[str, str] = dataclasses.field(default_factory=dict)

    @property
    def title(self) -> str:
        return f"{self.method} {self.path} {self.body[:200]}"

    def begin(self, side: Side) -> str:
        connection = http.client.HTTPConnection(side.endpoints[0], timeout=HANG_LIMIT_S)
        try:
            headers = {name: side.expand(value) for name, value in self.headers.items()}
            connection.request(self.method, self.path, side.expand(self.body), headers)
            response = connection.getresponse()
            parts = [response.readline() for _ in range(self.lines)] if self.lines else [response.read()]
        finally:
            connection.close()
        body = b"".join(parts).decode()
        for variable, pattern in self.saves.items():
            match = re.search(pattern, body)
            if match is None:
                return f"nothing to save as {variable}: no {pattern!r} in {body}\n"
            side.variables[variable] = match[1]
        head = f"{response.status} {response.getheader('Content-Type')}\n"
        return head + "".join(self._text(line) for line in body.splitlines())

    def finish(self, side: Side, begun: str) -> str:
        return side.normalise(begun)

    def _text(self, line: str) -> str:
        try:
            value = json.loads(line)
        except ValueError:
            return line + "\n"
        return json.dumps(self._masked(value)) + "\n"

    def _masked(self, value: object) -> object:
        if isinstance(value, list):
            return [self._masked(member) for member in value]
        if not isinstance(value, dict):
            return value
        return {name: self._mask(name, member) for name, member in value.items() if self.heed_words or name not in WORDS or not isinstance(member, str)}

    def _mask(self, name: str, member: object) -> object:
        if name == "token" and member:
            return "<token>"
        is_own = name in OWN_NUMBERS and isinstance(member, str) and int(member) > 0
        return "<own>" if is_own else self._masked(member)
