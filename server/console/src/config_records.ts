// What the store holds of a configuration, and what follows from it. docs/configuration.md describes the keys; all readers and
// writers go by them, so this does what client/config/store/reading.cc, publisher.cc and tally.cc do.
import type { Bytes } from "./bytes";
import { fromBase64, prefixEnd, toBase64, toBytes, toText } from "./bytes";
import type { KeyValue } from "./messages";

const VERSIONS_KEPT = 100;
/** Of a document and its layers together. */
export const BYTES_MAX = 500_000;

// ---- Keys. ----

export const documentKey = (name: string): Bytes => toBytes(`config/${name}`);
export const layersPrefix = (name: string): Bytes => toBytes(`config/${name}@`);
export const schemaKey = (name: string): Bytes => toBytes(`config.schema/${name}`);
export const stageKey = (name: string): Bytes => toBytes(`config.stage/${name}`);
export const logKey = (name: string): Bytes => toBytes(`config.log/${name}`);
export const logPrefix = (name: string): Bytes => toBytes(`config.log/${name}@`);
export const entryKey = (name: string, version: number): Bytes => `${logPrefix(name)}${String(version).padStart(10, "0")}`;
export const reportsPrefix = (name: string): Bytes => toBytes(`config.seen/${name}@`);
export const conductorsPrefix = (name: string): Bytes => toBytes(`config.conductor/${name}/`);

export function versionOfEntry(key: Bytes): number {
  const digits = /@(\d+)$/.exec(key)?.[1];
  return digits === undefined ? 0 : Number(digits);
}

/** What is wrong with the name of a configuration, or of a layer; empty if nothing is. */
export function nameFault(name: string): string {
  if (name === "") return "It needs a name.";
  if (name.includes("@")) return "A name has no @: that is for layers.";
  return /[\x00-\x1f\x7f]/.test(name) ? "A name has no control characters." : "";
}

// ---- Records. ----

/** Texts by name: the document, "checkout", and its layers, "checkout@eu". */
export type Documents = Record<string, string>;
/** Texts that somebody wants to change; null: the layer is deleted. */
export type Changes = Record<string, string | null>;
export type Labels = Record<string, string>;

export interface Version {
  number: number;
  documents: Documents;
  author: string;
  time: string;
  reason: string;
  restores?: number;
  abandoned?: string;
  by_hand?: boolean;
}

export interface Stage {
  version: Version;
  base: number;
  percent: number;
  below: number;
  steps: number[];
  bake_s: number;
  fail_percent: number;
  only: Labels;
}

export interface Instance {
  key: Bytes;
  name: string;
  version: number;
  state: string;
  reason: string;
  labels: Labels;
}

type Json = Record<string, unknown>;

function objectIn(kv: KeyValue): Json {
  try {
    const value: unknown = JSON.parse(toText(fromBase64(kv.value)) ?? "");
    return typeof value === "object" && value !== null ? (value as Json) : {};
  } catch {
    return {};
  }
}

const textOf = (value: unknown): string => (typeof value === "string" ? value : "");
const numberOf = (value: unknown): number => (typeof value === "number" ? value : 0);

function textsOf(value: unknown): Record<string, string> {
  const entries = typeof value === "object" && value !== null ? Object.entries(value) : [];
  return Object.fromEntries(entries.filter((entry): entry is [string, string] => typeof entry[1] === "string"));
}

function versionOf(object: Json, number: number): Version {
  const version: Version = {
    number,
    documents: textsOf(object["documents"]),
    author: textOf(object["author"]),
    time: textOf(object["time"]),
    reason: textOf(object["reason"]),
  };
  if (numberOf(object["restores"]) !== 0) version.restores = numberOf(object["restores"]);
  if (textOf(object["abandoned"]) !== "") version.abandoned = textOf(object["abandoned"]);
  if (object["by_hand"] === true) version.by_hand = true;
  return version;
}

export function readEntry(kv: KeyValue): Version {
  return versionOf(objectIn(kv), versionOfEntry(fromBase64(kv.key)));
}

/** null: it is not what publishers write. */
export function readStage(kv: KeyValue): Stage | null {
  const object = objectIn(kv);
  const { steps } = object;
  if (typeof object["version"] !== "number" || typeof object["base"] !== "number" || !Array.isArray(steps)) return null;
  return {
    version: versionOf(object, object["version"]),
    base: object["base"],
    percent: numberOf(object["percent"]),
    below: numberOf(object["below"]),
    steps: steps.map(numberOf),
    bake_s: numberOf(object["bake_s"]),
    fail_percent: numberOf(object["fail_percent"]),
    only: textsOf(object["only"]),
  };
}

export function readReport(name: string, kv: KeyValue): Instance {
  const object = objectIn(kv);
  const key = fromBase64(kv.key);
  const instance = key.slice(reportsPrefix(name).length, key.lastIndexOf("/"));
  return {
    key,
    name: toText(instance) ?? instance,
    version: numberOf(object["version"]),
    state: textOf(object["state"]),
    reason: textOf(object["reason"]),
    labels: textsOf(object["labels"]),
  };
}

/** The number of a version is in its key. */
export function writeEntry({ number: _, ...version }: Version): string {
  return JSON.stringify(version);
}

export function writeStage({ version, ...stage }: Stage): string {
  const { number, ...texts } = version;
  return JSON.stringify({ ...texts, version: number, ...stage });
}

// ---- What was read, all of one revision. ----

export interface Reading {
  name: string;
  revision: number;
  document: KeyValue | null;
  layers: KeyValue[];
  schema: KeyValue | null;
  stage: KeyValue | null;
  log: KeyValue | null;
  lastEntry: KeyValue | null;
}

const changed = (kv: KeyValue | null): number => Number(kv?.mod_revision ?? 0);

/** The revision of the last change to the document or one of its layers. */
export function lastChange(reading: Reading): number {
  return Math.max(changed(reading.document), ...reading.layers.map(changed));
}

/** 0: somebody has changed it by hand, or nobody has published it. */
export function versionInForce(reading: Reading): number {
  const { log, document } = reading;
  if (log === null || document === null || changed(log) !== changed(document)) return 0;
  return changed(log) === lastChange(reading) ? Number(fromBase64(log.value)) || 0 : 0;
}

/** The roll-out under way. None, either, if the document has changed since it began: then it has no effect any more. */
export function stageUnderWay(reading: Reading): Stage | null {
  const stage = reading.stage && readStage(reading.stage);
  if (!stage || reading.document === null || changed(reading.document) !== stage.base) return null;
  return lastChange(reading) < Number(reading.stage?.create_revision) ? stage : null;
}

export function nextVersion(reading: Reading): number {
  const last = reading.lastEntry ? versionOfEntry(fromBase64(reading.lastEntry.key)) : 0;
  return Math.max(last, versionInForce(reading)) + 1;
}

/** The texts that are there. One that is not UTF-8 is null: no publish can keep it in the log. */
export function textsIn(reading: Reading): Record<string, string | null> {
  const all = [...(reading.document ? [reading.document] : []), ...reading.layers];
  const nameOf = (kv: KeyValue): string => toText(fromBase64(kv.key))?.slice("config/".length) ?? "";
  return Object.fromEntries(all.map((kv) => [nameOf(kv), toText(fromBase64(kv.value))]));
}

/** Without those that are there already. A browser has only one kind of line ends. */
export function changesOf(texts: Changes, present: Record<string, string | null>): Changes {
  const before = (document: string): string | null =>
    (Object.hasOwn(present, document) ? present[document] : null)?.replace(/\r\n?/g, "\n") ?? null;
  return Object.fromEntries(Object.entries(texts).filter(([document, text]) => text !== before(document)));
}

/** "eu" of "checkout@eu"; empty for the document itself. */
export function layerOf(document: string): string {
  const at = document.indexOf("@");
  return at < 0 ? "" : document.slice(at + 1);
}

// ---- Transactions, as the gateway takes them. ----

export interface Txn {
  compare: object[];
  success: object[];
}

const putOp = (key: Bytes, value: string): object => ({ request_put: { key: toBase64(key), value: toBase64(toBytes(value)) } });
const deleteOp = (key: Bytes, end: Bytes = ""): object => ({
  request_delete_range: { key: toBase64(key), range_end: toBase64(end) },
});

function unchanged(key: Bytes, kv: KeyValue | null): object {
  if (kv === null) return { key: toBase64(key), target: "CREATE", result: "EQUAL", create_revision: "0" };
  return { key: toBase64(key), target: "MOD", result: "EQUAL", mod_revision: kv.mod_revision };
}

/** Nothing of what was read has changed, there is no new layer, and nobody has taken the number. */
export function conditionsOf(reading: Reading, number: number): object[] {
  const { name } = reading;
  const prefix = layersPrefix(name);
  return [
    unchanged(documentKey(name), reading.document),
    unchanged(schemaKey(name), reading.schema),
    unchanged(stageKey(name), reading.stage),
    ...reading.layers.map((kv) => unchanged(fromBase64(kv.key), kv)),
    {
      key: toBase64(prefix),
      range_end: toBase64(prefixEnd(prefix)),
      target: "MOD",
      result: "LESS",
      mod_revision: String(reading.revision + 1),
    },
    unchanged(entryKey(name, number), null),
  ];
}

/** Puts a version in force. */
export function versionTxn(reading: Reading, version: Version): Txn {
  const { name } = reading;
  const present = textsIn(reading);
  const success: object[] = [];
  for (const [document, text] of Object.entries(version.documents)) {
    // The document is always put: its revision tells that the number belongs to it.
    if (document === name || present[document] !== text) success.push(putOp(documentKey(document), text));
  }
  for (const document of Object.keys(present)) {
    if (!Object.hasOwn(version.documents, document)) success.push(deleteOp(documentKey(document)));
  }
  success.push(putOp(logKey(name), String(version.number)), putOp(entryKey(name, version.number), writeEntry(version)));
  if (version.number > VERSIONS_KEPT) {
    success.push(deleteOp(entryKey(name, 0), entryKey(name, version.number - VERSIONS_KEPT + 1)));
  }
  if (reading.stage !== null) success.push(deleteOp(stageKey(name)));
  return { compare: conditionsOf(reading, version.number), success };
}

/** Begins a roll-out, which a conductor carries on. */
export function stageTxn(reading: Reading, stage: Stage): Txn {
  return {
    compare: conditionsOf(reading, stage.version.number),
    success: [putOp(stageKey(reading.name), writeStage(stage))],
  };
}

/** Ends a roll-out, which leaves the version that was in force. */
export function abandonTxn(reading: Reading, version: Version): Txn {
  return {
    compare: conditionsOf(reading, version.number),
    success: [putOp(entryKey(reading.name, version.number), writeEntry(version)), deleteOp(stageKey(reading.name))],
  };
}

export function schemaTxn(reading: Reading, schema: string | null): Txn {
  const key = schemaKey(reading.name);
  return {
    compare: conditionsOf(reading, nextVersion(reading)),
    success: [schema === null ? deleteOp(key) : putOp(key, schema)],
  };
}

/** Keeps what somebody has put by hand; null if the log has it, or if there is nothing of that kind. */
export function handWorkTxn(reading: Reading, time: string): { txn: Txn; entry: KeyValue } | null {
  if (reading.document === null || versionInForce(reading) !== 0) return null;
  const documents = Object.fromEntries(Object.entries(textsIn(reading)).map(([name, text]) => [name, text ?? "(not UTF-8)"]));
  const last = reading.lastEntry && readEntry(reading.lastEntry);
  if (last?.by_hand && areSame(last.documents, documents)) return null;
  const number = nextVersion(reading);
  const key = entryKey(reading.name, number);
  const value = writeEntry({ number, documents, author: "", time, reason: "", by_hand: true });
  return {
    txn: { compare: [unchanged(key, null)], success: [putOp(key, value)] },
    entry: { key: toBase64(key), value: toBase64(toBytes(value)) },
  };
}

export function areSame(a: Documents, b: Documents): boolean {
  const names = Object.keys(a);
  return names.length === Object.keys(b).length && names.every((name) => a[name] === b[name]);
}

/** Steps of a roll-out as somebody types them: "10, 50"; null if they are no rising percentages. */
export function readSteps(text: string): number[] | null {
  const steps = text.split(/[\s,%]+/).filter(Boolean).map(Number);
  const areRising = steps.every((step, i) => Number.isInteger(step) && step > (steps[i - 1] ?? 0) && step <= 100);
  return steps.length > 0 && areRising ? steps : null;
}

/** "region=eu, zone=a"; null if something has no value. */
export function readLabels(text: string): Labels | null {
  const pairs = text.split(",").map((pair) => pair.trim()).filter(Boolean);
  const entries = pairs.map((pair): [string, string] => [pair.split("=")[0]!.trim(), pair.slice(pair.indexOf("=") + 1).trim()]);
  return pairs.every((pair) => /^[^=]+=/.test(pair)) ? Object.fromEntries(entries) : null;
}
