"""Compares the verdicts of schemas with those of python3-jsonschema, for random schemas, and with the public cases of
drafts 4, 6 and 7 (json-schema-test-suite). The argument is the program conclave-schema-judge."""

import json
import pathlib
import random
import unittest

import jsonschema

from e2e.client.schema.corpus import check_suite, judge
from e2e.support.settings import SCHEMA_JUDGE

SEED = 1
SCHEMAS = 3000
VALUES = 8
SUITE = pathlib.Path("/usr/share/json-schema-test-suite/tests")

KEYS = ["a", "b", "ab", "c1", "ä"]
PATTERNS = ["^a", "b$", "^[a-c]+$", "[0-9]", "^.{2}$", "a|c", "^(?:ab?)+$", "^(?!ab).", "(?<=a)b"]
# Python takes 1 for True in lists, so neither is there.
SCALARS = [None, "", "a", "ab", "abc", "ä", "c1", 2, 2.0, 3, -3, 2.5, 0.5, 10, 9007199254740993, 1e20]


class Generator:
    """Random values, and schemas that some of them fit."""

    def __init__(self, seed: int):
        self.random = random.Random(seed)

    def value(self, depth: int = 3):
        kind = self.random.randrange(5) if depth > 0 else 0
        if kind <= 1:
            return self.random.choice(SCALARS)
        if kind <= 2:
            return [self.value(depth - 1) for _ in range(self.random.randrange(4))]
        return {key: self.value(depth - 1) for key in self.random.sample(KEYS, self.random.randrange(4))}

    def schemas(self, depth: int) -> list:
        return [self.schema(depth) for _ in range(self.random.randint(1, 3))]

    def keyword(self, depth: int) -> dict:
        number = self.random.choice([2, 2.5, 3, -3, 10, 9007199254740992])
        size = self.random.randrange(4)
        keywords = [
            lambda: {"type": self.random.choice(["null", "string", "integer", "number", "array", "object", ["string", "null"]])},
            lambda: {"enum": [self.value(1) for _ in range(3)]},
            lambda: {"const": self.value(1)},
            lambda: {self.random.choice(["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"]): number},
            lambda: {"multipleOf": self.random.choice([2, 3, 0.5])},
            lambda: {self.random.choice(["minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties"]): size},
            lambda: {"pattern": self.random.choice(PATTERNS)},
            lambda: {"uniqueItems": True},
            lambda: {"dependentRequired": {self.random.choice(KEYS): self.random.sample(KEYS, 1)}},
            lambda: {"required": self.random.sample(KEYS, self.random.randrange(3))},
        ]
        within = [
            lambda: {"properties": {key: self.schema(depth - 1) for key in self.random.sample(KEYS, 2)}},
            lambda: {"patternProperties": {self.random.choice(PATTERNS): self.schema(depth - 1)}},
            lambda: {"additionalProperties": self.schema(depth - 1)},
            lambda: {"items": self.schema(depth - 1)},
            lambda: {"prefixItems": self.schemas(depth - 1)},
            lambda: {self.random.choice(["allOf", "anyOf", "oneOf"]): self.schemas(depth - 1)},
            lambda: {"contains": self.schema(depth - 1)},
            lambda: {"propertyNames": self.schema(depth - 1)},
            lambda: {"dependentSchemas": {self.random.choice(KEYS): self.schema(depth - 1)}},
            lambda: {"not": self.schema(depth - 1)},
            lambda: {"if": self.schema(depth - 1), "then": self.schema(depth - 1), "else": self.schema(depth - 1)},
            lambda: {"$ref": "#/$defs/" + self.random.choice(["one", "two"])},
        ]
        return self.random.choice(keywords + within if depth > 0 else keywords)()

    def schema(self, depth: int):
        if self.random.randrange(12) == 0:
            return self.random.choice([True, False])
        schema = {}
        for _ in range(self.random.randint(1, 3)):
            schema |= self.keyword(depth)
        return schema

    def case(self) -> dict:
        schema = self.schema(3)
        if isinstance(schema, dict):
            schema["$defs"] = {"one": self.schema(0), "two": self.schema(0)}
        return {"schema": schema, "values": [self.value() for _ in range(VALUES)]}


class ComparedTest(unittest.TestCase):
    def test_random_schemas(self):
        generator = Generator(SEED)
        cases = [generator.case() for _ in range(SCHEMAS)]
        fitting = 0
        for case, answer in zip(cases, judge(SCHEMA_JUDGE, cases), strict=True):
            validator = jsonschema.Draft202012Validator(case["schema"])
            expected = [validator.is_valid(value) for value in case["values"]]
            self.assertEqual(answer, expected, json.dumps(case))
            fitting += sum(expected)
        # Else the schemas would not be worth much.
        self.assertGreater(fitting, SCHEMAS * VALUES / 10)
        self.assertLess(fitting, SCHEMAS * VALUES * 9 / 10)

    def test_public_cases(self):
        self.assertTrue(SUITE.is_dir(), "json-schema-test-suite is not installed: run scripts/install-deps --tests")
        passed, failures = check_suite(SCHEMA_JUDGE, SUITE)
        self.assertEqual(failures, [])
        self.assertGreater(passed, 1000)
