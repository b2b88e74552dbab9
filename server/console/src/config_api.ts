// The member's calls for configurations (docs/reference/configuration-formats.md). The member validates and publishes with the code that
// `conclavectl config` uses. This file only fills in the fields that JSON leaves out, and converts numbers.
import { call } from "./api";
import type { Changes, Documents, Labels } from "./config_input";
import { layerOf } from "./config_input";
import type { Readers, Report } from "./config_instances";
import { byName } from "./config_instances";
import { marksSecrets } from "./config_masking";
import { compareNames } from "./words";
import { writeCall } from "./write_call";

const VERSIONS_PER_CALL = 20;

/** A validation error or a warning. */
export interface Fault {
  /** "checkout" or "checkout@eu"; none: the schema. */
  document?: string;
  line?: number;
  pointer?: string;
  message: string;
}

export interface Version {
  number: number;
  documents: Documents;
  format: string;
  author: string;
  /** The authenticated user. */
  user: string;
  time: string;
  reason: string;
  /** 0: the texts are new. */
  restores: number;
  abandoned: string;
  by_hand: boolean;
  deleted: boolean;
}

export interface Rollout {
  percent: number[];
  bake_seconds: number;
  fail_percent: number;
  only: Labels;
  force: boolean;
}

export interface Stage {
  version: Version;
  rollout: Rollout;
  percent: number;
}

/** A message as the gateway sends it: without empty fields, and with 64-bit numbers as strings. */
type Sent<T> = { [K in keyof T]?: T[K] extends number ? number | string : T[K] };
type SentStage = { version: Sent<Version>; rollout: Partial<Rollout>; percent?: number };

const toNumber = (value: number | string | undefined): number => Number(value ?? 0);

function versionOf(sent: Sent<Version>): Version {
  const empty = { documents: {}, format: "", author: "", user: "", time: "", reason: "", abandoned: "", by_hand: false, deleted: false };
  return { ...empty, ...sent, number: toNumber(sent.number), restores: toNumber(sent.restores) };
}

function stageOf(sent: SentStage | undefined): Stage | null {
  if (sent === undefined) return null;
  const rollout = { percent: [], bake_seconds: 0, fail_percent: 0, only: {}, force: false, ...sent.rollout };
  return { version: versionOf(sent.version), rollout, percent: sent.percent ?? 0 };
}

/** Names the authenticated user too, because the author is whatever the publisher has typed. */
export function showAuthor({ author, user }: Version): string {
  return user === "" || user === author ? author : `${author} (user ${user})`.trim();
}

// ---- Reading. ----

interface Contents {
  /** 0: the texts were put without a publish. */
  version: number;
  /** Of the last change to the document or a layer. */
  revision: number;
  /** Empty: none was recorded. */
  format: string;
  documents: Documents;
  not_utf8: string[];
  schema: string | null;
  /** True if the document holds feature flags. */
  feature_flags: boolean;
}

export interface Reading extends Contents {
  name: string;
  /** False if there is no document. A schema, layers and a history may be there even so. */
  exists: boolean;
  /** True if the schema marks some value writeOnly. */
  hasSecrets: boolean;
  stage: Stage | null;
  /** The newest entry of the history, without its texts. */
  latest: Version | null;
}

export async function readConfiguration(name: string): Promise<Reading> {
  const sent = await call<Sent<Contents> & { stage?: SentStage }>("config/get", { name, skip_value: true, allow_missing: true });
  const [latest] = await readHistory(name, 0, 1, true);
  const documents = Object.fromEntries(Object.entries(sent.documents ?? {}).sort(([a], [b]) => compareNames(layerOf(a), layerOf(b))));
  return {
    name,
    exists: Object.hasOwn(documents, name),
    version: toNumber(sent.version),
    revision: toNumber(sent.revision),
    format: sent.format ?? "",
    documents,
    not_utf8: sent.not_utf8 ?? [],
    schema: sent.schema ?? null,
    feature_flags: sent.feature_flags ?? false,
    hasSecrets: await marksSecrets(sent.schema ?? null),
    stage: stageOf(sent.stage),
    latest: latest ?? null,
  };
}

/** Returns up to `count` versions with numbers below `before`, the newest first. With 0 it starts at the newest. */
export async function readHistory(name: string, before: number, count: number, skipDocuments = false): Promise<Version[]> {
  const limit = Math.min(count, VERSIONS_PER_CALL);
  const page = await call<{ versions?: Sent<Version>[]; more?: boolean }>("config/history", { name, before, limit, skip_documents: skipDocuments });
  const versions = (page.versions ?? []).map(versionOf);
  const last = versions.at(-1)?.number ?? 0;
  if (!page.more || count === limit || last === 0) return versions;
  return [...versions, ...(await readHistory(name, last, count - limit, skipDocuments))];
}

export async function readReaders(name: string): Promise<Readers> {
  const sent = await call<{ instances?: Sent<Report>[]; count?: string }>("config/instances", { name });
  const empty = { name: "", state: "", reason: "", labels: {}, layers: [], health_check: false, trouble: "" };
  const reports = (sent.instances ?? []).map((each): Report => ({ ...empty, ...each, version: toNumber(each.version) }));
  const isWell = ({ state, trouble }: Report): number => Number(state === "applied" && trouble === "");
  reports.sort((a, b) => isWell(a) - isWell(b) || compareNames(a.name, b.name));
  return { instances: byName(reports), more: reports.length < toNumber(sent.count) };
}

/** Who advances a rollout. `controller` is empty while it is paused. */
export interface Progress {
  controller: "cluster" | "client" | "";
  handed_over: boolean;
  member: string;
  user: string;
  stopped: string;
  note: string;
  /** Times of this browser's clock; null while the stage is not baking. */
  ends: { stage: number; all: number } | null;
}

export async function readProgress(name: string): Promise<Progress> {
  type Answer = Partial<Omit<Progress, "ends">> & { bake_seconds_left?: string; seconds_left?: string };
  const { bake_seconds_left: stage, seconds_left: all, ...sent } = await call<Answer>("config/rollout", { name });
  const timeIn = (seconds: string | undefined): number => Date.now() + 1000 * toNumber(seconds);
  const ends = stage === undefined ? null : { stage: timeIn(stage), all: timeIn(all) };
  return { controller: "", handed_over: false, member: "", user: "", stopped: "", note: "", ...sent, ends };
}

/** Lets the cluster advance the rollout with the permissions of this page's user. */
export async function resume(name: string, version: number): Promise<void> {
  const { running } = await writeCall<{ running?: boolean }>("config/resume", { name, version });
  if (!running) throw new Error("The leader has not taken the rollout over. It may run an earlier release.");
}

interface Summary {
  name: string;
  version: number;
  revision: number;
  format: string;
  instances: number;
  failing: number;
  more_instances: boolean;
}

export interface Row extends Omit<Summary, "instances"> {
  /** null: the user may not read their reports. */
  instances: number | null;
  stage: Stage | null;
  entry: Version | null;
}

export interface List {
  rows: Row[];
  more: boolean;
}

/** The history entries of versions in force, by "NAME@REVISION". They do not change. */
const entries = new Map<string, Version | null>();

/** Returns the first configurations whose names start with the prefix. */
export async function readList(prefix: string): Promise<List> {
  const sent = await call<{ configurations?: (Sent<Summary> & { stage?: SentStage })[]; more?: boolean }>("config/list", { prefix });
  const rows: Row[] = [];
  for (const each of sent.configurations ?? []) {
    const { name = "", format = "", more_instances = false } = each;
    const [version, revision] = [toNumber(each.version), toNumber(each.revision)];
    const key = `${name}@${revision}`;
    if (version !== 0 && !entries.has(key)) entries.set(key, (await readHistory(name, version + 1, 1, true))[0] ?? null);
    const counts = { instances: toNumber(each.instances), failing: toNumber(each.failing), more_instances };
    rows.push({ name, version, revision, format, ...counts, stage: stageOf(each.stage), entry: entries.get(key) ?? null });
  }
  return { rows, more: sent.more === true };
}

// ---- Checking. ----

export interface Checked {
  /** What a service with the chosen layers gets, as JSON. */
  value?: string;
  format: string;
  faults: Fault[];
  warnings: Fault[];
}

/** Texts that would replace those of `reading`. */
export interface Candidate {
  reading: Reading;
  /** Without the document, only the schema is checked. */
  documents: Documents;
  format: string;
  schema: string | null;
  /** Errors may quote secrets. */
  showSecrets?: boolean;
}

/** The previous check. Checks wait for each other, because a member queues only a few for each client. */
let lastCheck: Promise<unknown> = Promise.resolve();

/** Validates as a publish does. With `layers`, it takes only those, and also merges them in their order. */
export async function check({ reading, documents, format, schema, showSecrets = false }: Candidate, signal: AbortSignal, layers?: string[]): Promise<Checked> {
  const { name } = reading;
  const taken = layers ?? Object.keys(documents).map(layerOf).filter(Boolean);
  const request = {
    name,
    format,
    ...(Object.hasOwn(documents, name) ? { document: documents[name] } : {}),
    layers: taken.map((layer) => ({ name: layer, text: documents[`${name}@${layer}`] ?? "" })),
    unchanged: Object.keys(documents).filter((document) => documents[document] === reading.documents[document]),
    skip_value: layers === undefined,
    show_secrets: showSecrets,
    ...(schema === null ? {} : { schema }),
    ...(reading.exists && layers === undefined ? { previous_document: reading.documents[name] } : {}),
  };
  const checking = lastCheck.then(() => {
    signal.throwIfAborted();
    return call<Partial<Checked>>("config/check", request, signal);
  });
  lastCheck = checking.catch(() => undefined);
  return { format: "", faults: [], warnings: [], ...(await checking) };
}

export function showFault({ document, line, pointer, message }: Fault): string {
  const place = [document || "the schema", line && !message.startsWith("line ") ? String(line) : ""].filter(Boolean).join(":");
  return [place, pointer, message].filter(Boolean).join(": ");
}

// ---- Changing. ----

export interface Change {
  author: string;
  reason: string;
}

export interface Publication extends Change {
  texts: Changes;
  /** Empty: the format stays. */
  format: string;
  /** The revision that the author has seen. */
  basedOn: number;
  emergency: boolean;
  rollout?: Rollout;
}

export function publish(name: string, { texts, format, basedOn, ...rest }: Publication): Promise<void> {
  return writeCall("config/publish", {
    ...rest,
    texts: Object.fromEntries(Object.entries(texts).filter(([, text]) => text !== null)),
    delete_texts: Object.keys(texts).filter((document) => texts[document] === null),
    formats: format ? { [name]: format } : {},
    based_on: { [name]: basedOn },
  });
}

/** Returns the version that a rollback would restore. */
export async function previousVersion({ name, revision }: Reading): Promise<Pick<Version, "number" | "documents" | "format">> {
  type Answer = { result: { restores?: string; after?: Documents; format?: string } };
  const { result } = await call<Answer>("config/rollback", { name, based_on: revision, dry_run: true });
  if (result.restores === undefined) throw new Error("A rollout has started meanwhile.");
  return { number: Number(result.restores), documents: result.after ?? {}, format: result.format ?? "" };
}

export function restore({ name, revision }: Reading, version: number, change: Change): Promise<void> {
  return writeCall("config/rollback", { name, version, based_on: revision, ...change });
}

/** Ends the rollout of this version, so that all instances return to the version in force. */
export function abandon(name: string, version: number, change: Change): Promise<void> {
  return writeCall("config/rollback", { name, abandon: version, ...change });
}

/** Replaces the schema `seen` with `schema`. null stands for none. */
export async function setSchema(name: string, schema: string | null, seen: string | null): Promise<void> {
  if ((await readConfiguration(name)).schema !== seen) throw new Error("The schema was not set, because it was changed after you started editing.");
  await writeCall("config/publish", schema === null ? { delete_schemas: [name] } : { schemas: { [name]: schema } });
}
