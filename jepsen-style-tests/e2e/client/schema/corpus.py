"""Checks the validator with public files that are not part of the repository.

    python3 -m e2e schema_corpus --suite JSON-Schema-Test-Suite/tests --real schemastore/src/schemas/json

--suite: every case that needs no remote document must pass.
--real: 95 % of the self-contained schemas must be accepted, and python3-jsonschema must agree on generated values.
"""

import argparse
import json
import pathlib
import random
import re
import subprocess
import sys
from typing import Any

import jsonschema

from e2e.support.settings import SCHEMA_JUDGE

DRAFTS = {
    "draft4": "http://json-schema.org/draft-04/schema#",
    "draft6": "http://json-schema.org/draft-06/schema#",
    "draft7": "http://json-schema.org/draft-07/schema#",
    "draft2019-09": "https://json-schema.org/draft/2019-09/schema",
    "draft2020-12": "https://json-schema.org/draft/2020-12/schema",
}
SUITE_REMOTES = "http://localhost:1234/"
NOT_SUPPLIED = "names a schema that was not supplied"
VALUES = 100
SCALARS = [None, True, False, "", "a", "1.2.3", "a-b_c", "https://example.com/a", 0, 1, -1, 2.5, 70000]


def judge(program: str, cases: list[dict[str, Any]]) -> list[Any]:
    """Returns the answer to each case: the error of the schema, or a verdict for each value."""
    lines = "".join(json.dumps(case) + "\n" for case in cases)
    done = subprocess.run([program], input=lines, capture_output=True, text=True, check=True)
    return [json.loads(line) for line in done.stdout.split("\n")[:-1]]


def check_suite(program: str, folder: pathlib.Path) -> tuple[int, list[str]]:
    """Returns the number of cases that pass, and the groups that fail."""
    passed, failures = 0, []
    for draft, uri in DRAFTS.items():
        groups = [group for path in sorted((folder / draft).glob("*.json")) for group in json.loads(path.read_text())]
        cases = [
            {
                "schema": {"$schema": uri} | group["schema"] if isinstance(group["schema"], dict) else group["schema"],
                "values": [test["data"] for test in group["tests"]],
            }
            for group in groups
        ]
        for group, answer in zip(groups, judge(program, cases), strict=True):
            if answer == [test["valid"] for test in group["tests"]]:
                passed += len(answer)
            elif (NOT_SUPPLIED in answer and f"--ref {SUITE_REMOTES}" in answer) or f'"$schema": "{SUITE_REMOTES}' in json.dumps(group):
                print(f"needs a remote document: {draft}: {group['description']}")
            else:
                failures.append(f"{draft}: {group['description']}: {answer}")
    return passed, failures


def generate(schema: Any, root: Any, choose: random.Random, depth: int = 8) -> Any:
    """Returns a value that follows the schema roughly, so that it reaches the inner keywords."""
    if not isinstance(schema, dict) or depth == 0 or choose.random() < 0.03:
        return choose.choice([*SCALARS, [], {}])
    if str(schema.get("$ref")).startswith("#/"):
        target = root
        for token in schema["$ref"].split("/")[1:]:
            target = target.get(token) if isinstance(target, dict) else None
        return generate(target, root, choose, depth - 1)
    for keyword in ("anyOf", "oneOf", "allOf"):
        if schema.get(keyword) and ("properties" not in schema or choose.random() < 0.3):
            return generate(choose.choice(schema[keyword]), root, choose, depth - 1)
    samples = [*schema.get("enum", []), *(schema[key] for key in ("const", "default", "minimum") if key in schema)]
    if samples:
        return choose.choice(samples)
    kind = schema.get("type", "object")
    kind = choose.choice(kind) if isinstance(kind, list) else kind
    if kind == "object":
        parts = schema.get("properties", {"a": schema.get("additionalProperties")})
        return {
            key: generate(part, root, choose, depth - 1)
            for key, part in parts.items()
            if key in schema.get("required", []) or choose.random() < 2 / (len(parts) + 2)
        }
    if kind == "array":
        return [generate(schema.get("items"), root, choose, depth - 1) for _ in range(choose.randrange(3))]
    types: dict[str, type] = {"string": str, "boolean": bool, "null": type(None)}
    return choose.choice([value for value in SCALARS if type(value) is types.get(kind, int)])


class OfflineResolver(jsonschema.RefResolver):
    """Keeps python3-jsonschema from fetching anything."""

    def resolve_remote(self, uri: str) -> Any:
        raise LookupError(uri)


def check_real(program: str, folder: pathlib.Path) -> list[str]:
    """Prints how many schemas are accepted, and returns the failures."""
    failures = []
    contained = accepted = compared = valid = 0
    for path in sorted(folder.glob("*.json")):
        schema = json.loads(path.read_text(encoding="utf-8-sig"))
        choose = random.Random(1)
        values = [generate(schema, schema, choose) for _ in range(VALUES)]
        [answer] = judge(program, [{"schema": schema, "values": values}])
        if isinstance(answer, str):
            contained += NOT_SUPPLIED not in answer
            print(f"{path.name}: {'needs other files' if NOT_SUPPLIED in answer else answer}")
            continue
        contained += 1
        accepted += 1
        kind = jsonschema.validators.validator_for(schema)
        validator = kind(schema, resolver=OfflineResolver.from_schema(schema, id_of=kind.ID_OF))
        try:
            expected = [validator.is_valid(value) for value in values]
        except (jsonschema.RefResolutionError, re.error) as error:
            print(f"{path.name}: python3-jsonschema cannot use it: {error}")
            continue
        compared += len(values)
        valid += sum(expected)
        failures += [
            f"{path.name}: {json.dumps(value)} is {'valid' if ours else 'invalid'} only here"
            for value, ours, theirs in zip(values, answer, expected, strict=True)
            if ours != theirs
        ]
    print(f"{accepted} of {contained} self-contained schemas are accepted; {compared} values compared, {valid} of them valid")
    if accepted == 0 or accepted < 0.95 * contained:
        failures.append("too few schemas are accepted")
    return failures


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--suite", type=pathlib.Path, help="a folder with draft4, draft6 and so on")
    parser.add_argument("--real", type=pathlib.Path, help="a folder of schemas")


def main(arguments: argparse.Namespace) -> int:
    if not arguments.suite and not arguments.real:
        sys.exit("give --suite or --real")
    failures: list[str] = []
    if arguments.suite:
        passed, failures = check_suite(SCHEMA_JUDGE, arguments.suite)
        print(f"{passed} cases of the suite pass")
        if passed == 0:
            failures.append(f"there are no cases in {arguments.suite}")
    if arguments.real:
        failures += check_real(SCHEMA_JUDGE, arguments.real)
    for failure in failures:
        print(f"FAILED: {failure}")
    return 1 if failures else 0
