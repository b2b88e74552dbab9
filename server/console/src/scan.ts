// Searches that take many requests. They run in small steps with pauses, which limits the load on the member, and report their progress.
import { useRef, useState } from "preact/hooks";
import { call, rangeOf } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64 } from "./bytes";
import type { KeyRange } from "./key_ranges";
import type { RangeResponse } from "./messages";
import { usePolling } from "./store";

export const KEYS_PER_STEP = 2_000;
const STEP_PAUSE_MS = 100;
const REPEAT_PAUSE_MS = 3_000;
/** Repeated reads pause for long enough to stay below this average rate. */
const KEYS_PER_SECOND = 2_500;

export interface Progress {
  unit: "key" | "lease";
  checked: number;
  total: number;
}

export interface Step extends Progress {
  found: string[];
  /** The member's work for this step, as a number of keys. */
  cost: number;
}

export interface Scan {
  /** Sorted and without duplicates. Includes the results of the previous pass until the current one is complete. */
  found: string[];
  /** The progress of the first pass, and afterwards the last complete pass. */
  progress: Progress | null;
  /** The start time of the last complete pass; null during the first. */
  completeAsOf: Date | null;
  error: string;
}

const NOT_STARTED: Scan = { found: [], progress: null, completeAsOf: null, error: "" };

const sleep = (ms: number): Promise<void> => new Promise((done) => window.setTimeout(done, ms));

/** Waits for as long as is needed before work of this cost may be repeated. */
export const pauseAfter = (cost: number): Promise<void> => sleep((1000 * cost) / KEYS_PER_SECOND);

export const messageOf = (reason: unknown): string => (reason instanceof Error ? reason.message : String(reason));

export async function countKeys(ranges: KeyRange[]): Promise<number> {
  let count = 0;
  for (const { from, end } of ranges) {
    const response = await call<RangeResponse>("kv/range", { ...rangeOf(from, end), count_only: true, serializable: true });
    count += Number(response.count ?? 0);
  }
  return count;
}

/** Reads the keys without their values, and yields what `pick` returns for those that have a lease. */
export async function* scanLeasedKeys(ranges: KeyRange[], pick: (key: Bytes, lease: string) => string | null): AsyncGenerator<Step> {
  const total = await countKeys(ranges);
  let checked = 0;
  for (const range of ranges) {
    for (let from: Bytes | null = range.from; from !== null; ) {
      const request: object = { ...rangeOf(from, range.end), keys_only: true, limit: String(KEYS_PER_STEP), serializable: true };
      const { kvs = [], more }: RangeResponse = await call<RangeResponse>("kv/range", request);
      const found = kvs.flatMap(({ key, lease }) => (lease === undefined ? null : pick(fromBase64(key), lease)) ?? []);
      checked += kvs.length;
      yield { found, unit: "key", checked, total: Math.max(total, checked), cost: kvs.length };
      from = more ? `${fromBase64(kvs.at(-1)!.key)}\0` : null;
    }
  }
}

/** Runs the search repeatedly while the page is visible. Starts from scratch when `search` changes, so memoize it. */
export function useScan(search: () => AsyncGenerator<Step>): Scan & { restart: () => void } {
  const [state, setState] = useState({ search, scan: NOT_STARTED });
  const [restarts, setRestarts] = useState(0);
  const scan = state.search === search ? state.scan : NOT_STARTED;
  const latest = useRef(scan);
  latest.current = scan;
  const update = (change: Partial<Scan>): void => {
    latest.current = { ...latest.current, ...change };
    setState({ search, scan: latest.current });
  };
  const pass = async (signal: AbortSignal): Promise<void> => {
    const started = new Date();
    const found = new Set<string>();
    let progress: Progress | null = null;
    let cost = 0;
    for await (const step of search()) {
      if (signal.aborted) return;
      for (const each of step.found) found.add(each);
      progress = step;
      cost += step.cost;
      const known = [...new Set([...latest.current.found, ...step.found])].sort();
      update(latest.current.completeAsOf === null ? { found: known, progress } : { found: known });
      if (step.checked < step.total) await sleep(STEP_PAUSE_MS);
    }
    if (signal.aborted) return;
    update({ found: [...found].sort(), progress, completeAsOf: started, error: "" });
    await pauseAfter(cost);
  };
  usePolling(
    (signal) => pass(signal).catch((reason: unknown) => (signal.aborted ? undefined : update({ error: messageOf(reason) }))),
    REPEAT_PAUSE_MS,
    [search, restarts],
  );
  const restart = (): void => {
    update({ completeAsOf: null, progress: null });
    setRestarts(restarts + 1);
  };
  return { ...scan, restart };
}
