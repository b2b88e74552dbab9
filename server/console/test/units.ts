// The parts of the console that need no page. Run by run.ts before all else.
import assert from "node:assert/strict";
import { fromHex, hexDump, prefixEnd, readKey, showKey, toBytes, toHex, toText } from "../src/bytes";
import * as config from "../src/config_input";
import { aroundChanges, diffLines } from "../src/diff";
import { showTargeting } from "../src/flag_rules";
import { indentJson, looksLikeJson } from "../src/json_text";
import { parseMetrics, quantileOf, rateOf } from "../src/metrics";
import { compareNames, showCount, showSize, showSpan } from "../src/words";

function keysAreShownAndReadBack(): void {
  assert.equal(showKey("config/port"), "config/port");
  assert.equal(showKey(" a b  c/ d /e "), "\\x20a b\\x20\\x20c/\\x20d\\x20/e\\x20");
  assert.equal(showKey(toBytes("größe/日本")), "größe/日本");
  assert.equal(showKey("a\\b\n\xff"), "a\\\\b\\x0a\\xff");
  assert.equal(showKey(toBytes("a\u202eb")), "a\\xe2\\x80\\xaeb", "text that would turn the line around");
  const every = Array.from({ length: 256 }, (_, byte) => String.fromCharCode(byte)).join("");
  for (const key of [every, every.slice(0, 128), toBytes("ü\\x41\u200b")]) assert.equal(readKey(showKey(key)), key);
}

function prefixesEnd(): void {
  assert.equal(prefixEnd("a/"), "a0");
  assert.equal(prefixEnd("a\xff\xff"), "b");
  assert.equal(prefixEnd(""), "\0");
  assert.equal(prefixEnd("\xff"), "\0");
}

function bytesAreWrittenInHex(): void {
  assert.equal(toText("\xff"), null);
  assert.equal(toText(toBytes("\ufeffmark")), "\ufeffmark", "a byte order mark is part of the value");
  assert.equal(fromHex(toHex("\0\x01\xfe")), "\0\x01\xfe");
  assert.equal(fromHex("0"), null);
  assert.equal(fromHex("xy"), null);
  assert.equal(hexDump("Ab\n", 4), "000000  41 62 0a     Ab.");
}

function jsonKeepsItsText(): void {
  assert.equal(indentJson('{"a":12345678901234567890,"b":[],"c":[1,"x, y: {"]}'),
    '{\n  "a": 12345678901234567890,\n  "b": [],\n  "c": [\n    1,\n    "x, y: {"\n  ]\n}');
  assert.equal(indentJson("{"), null);
  assert.equal(looksLikeJson("17"), false, "a number is shown as the text that it is");
}

function differencesAreFew(): void {
  const before = Array.from({ length: 50 }, (_, i) => `line ${i}`);
  const after = [...before.slice(0, 20), "another", ...before.slice(21, 40), ...before.slice(41)];
  const lines = diffLines(before.join("\n"), after.join("\n"));
  assert.deepEqual(lines.filter((line) => line.mark !== " ").map((line) => line.mark + line.text),
    ["-line 20", "+another", "-line 40"]);
  assert.equal(aroundChanges(lines).length, 3 + 8 + 7);
  assert.equal(diffLines("", "x").length, 1);
  // Too much to compare: all of the one, then all of the other.
  const many = Array.from({ length: 2000 }, (_, i) => `a${i}`).join("\n");
  assert.equal(diffLines(many, many.replaceAll("a", "b")).length, 4000);
}

function metricsTellRatesAndTimes(): void {
  const page = (puts: number, fast: number, slow: number): string =>
    `etcd_mvcc_put_total ${puts}\netcd_disk_wal_fsync_duration_seconds_bucket{le="0.001"} ${fast}\n` +
    `etcd_disk_wal_fsync_duration_seconds_bucket{le="0.002"} ${fast + slow}\n` +
    `etcd_disk_wal_fsync_duration_seconds_bucket{le="+Inf"} ${fast + slow}\n`;
  const before = parseMetrics(page(100, 10, 0), 1000);
  const after = parseMetrics(page(300, 20, 10), 3000);
  assert.equal(rateOf("puts", before, after), 100);
  assert.equal(quantileOf(0.5, before.syncs, after.syncs), 0.001);
  assert.equal(quantileOf(0.75, before.syncs, after.syncs), 0.0015);
  assert.equal(quantileOf(0.5, after.syncs, after.syncs), null);
}

function numbersAreForPeople(): void {
  assert.equal(showSize(1536), "1.5 KiB");
  assert.equal(showSpan(3_725_000), "1 h 2 min");
  assert.deepEqual([0, 999, 1000, 1234567, -1000].map(showCount), ["0", "999", "1,000", "1,234,567", "-1,000"]);
  assert.deepEqual(["m10", "M2", "m1", "a"].sort(compareNames), ["a", "m1", "M2", "m10"]);
}

function onlyDifferencesAreChanges(): void {
  const present = { shop: "a\r\nb\r\n", "shop@us": "{}" };
  const texts = { shop: "a\nb\n", "shop@eu": null, "shop@us": null, "shop@new": "{}" };
  assert.deepEqual(config.changesOf(texts, present), { "shop@us": null, "shop@new": "{}" });
  const edited = config.changesOf({ shop: "a\nc\n" }, present);
  assert.deepEqual(edited, { shop: "a\r\nc\r\n" }, "an edit keeps the line ends");
  assert.deepEqual(config.changesOf(edited, present), edited);
}

function stepsAndLabelsAreRead(): void {
  assert.deepEqual(config.readSteps("10 %, 50"), [10, 50]);
  for (const text of ["", "50, 10", "0", "10, 101", "1.5", "ten"]) assert.equal(config.readSteps(text), null, text);
  assert.deepEqual(config.readLabels(" region=eu, rack=a=b "), { region: "eu", rack: "a=b" });
  assert.deepEqual(config.readLabels(""), {});
  assert.equal(config.readLabels("region"), null);
}

function rulesAreInWords(): void {
  const cases: [unknown, string][] = [
    [{ if: [{ var: "vip" }, "on", { "!": { var: "new" } }, null, "off"] }, "if vip then on, else if not new then the default, else off"],
    [{ and: [{ or: [{ var: "a" }, { var: "b" }] }, { "<": [1, { "+": [{ var: "n" }, 1] }, 9] }] }, "(a or b) and 1 < (n + 1) < 9"],
    [{ "!": { ends_with: [{ var: "mail" }, "@x.org"] } }, 'not (mail ends with "@x.org")'],
    [{ in: [{ var: "id" }, [1, 2, 3, 4, 5, 6, 7]] }, "id in [1, 2, 3, 4, 5, 2 more]"],
    [{ fractional: [["a"], ["b", 2]] }, "a 33.33\u00a0%, b 66.67\u00a0%"],
    [{ fractional: [{ var: "firm" }, ["a", { var: "n" }], ["b", 5]] }, "by firm: a with weight n, b with weight 5"],
    [{ if: [{ $ref: "staff" }, { fractional: [["a", 1]] }, "b"] }, "if staff then (a 100\u00a0%), else b"],
    [{ some: [{ var: "groups" }, { "==": [{ var: "" }, "beta"] }] }, 'some(groups, item == "beta")'],
    [{ var: "😀".repeat(200) }, `${"😀".repeat(159)}…`],
  ];
  for (const [rule, words] of cases) assert.equal(showTargeting(JSON.stringify(rule)), words);
}

export function checkUnits(): void {
  rulesAreInWords();
  onlyDifferencesAreChanges();
  stepsAndLabelsAreRead();
  keysAreShownAndReadBack();
  prefixesEnd();
  bytesAreWrittenInHex();
  jsonKeepsItsText();
  differencesAreFew();
  metricsTellRatesAndTimes();
  numbersAreForPeople();
}
