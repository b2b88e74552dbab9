// Sets of keys, as permissions and range requests describe them. These functions need no page.
import type { Bytes } from "./bytes";
import { prefixEnd, showKey } from "./bytes";

/** The keys in [from, end). As in etcd's API, the end "\0" means that there is no upper bound. */
export interface KeyRange {
  from: Bytes;
  end: Bytes;
}

export const ALL_KEYS: KeyRange = { from: "\0", end: "\0" };

export function singleKey(key: Bytes): KeyRange {
  return { from: key, end: `${key}\0` };
}

/** Returns the keys that start with the prefix. No key is empty, so the first possible key is "\0". */
export function prefixRange(prefix: Bytes): KeyRange {
  return { from: prefix || "\0", end: prefixEnd(prefix) };
}

export function isBeforeEnd(key: Bytes, end: Bytes): boolean {
  return end === "\0" || key < end;
}

const earlierEnd = (a: Bytes, b: Bytes): Bytes => (a !== "\0" && isBeforeEnd(a, b) ? a : b);
const laterEnd = (a: Bytes, b: Bytes): Bytes => (earlierEnd(a, b) === a ? b : a);

/** Returns the same keys as sorted ranges that neither overlap nor touch. */
export function merge(ranges: KeyRange[]): KeyRange[] {
  const sorted = ranges.filter(({ from, end }) => isBeforeEnd(from, end)).sort((a, b) => (a.from < b.from ? -1 : Number(a.from > b.from)));
  const merged: KeyRange[] = [];
  for (const range of sorted) {
    const last = merged.at(-1);
    if (last && (last.end === "\0" || range.from <= last.end)) last.end = laterEnd(last.end, range.end);
    else merged.push({ ...range });
  }
  return merged;
}

/** Returns the parts of the merged ranges that are inside `wanted`. */
export function intersect(merged: KeyRange[], wanted: KeyRange): KeyRange[] {
  return merged
    // biome-ignore lint/complexity/useMathMinMax: keys are strings
    .map(({ from, end }) => ({ from: from > wanted.from ? from : wanted.from, end: earlierEnd(end, wanted.end) }))
    .filter(({ from, end }) => isBeforeEnd(from, end));
}

/** Returns true if the merged ranges contain every key of `wanted`. */
export function covers(merged: KeyRange[], wanted: KeyRange): boolean {
  return merged.some(({ from, end }) => from <= wanted.from && earlierEnd(end, wanted.end) === wanted.end);
}

export function showRange({ from, end }: KeyRange): string {
  if (end === `${from}\0`) return `the key ${showKey(from)}`;
  if (end === "\0") return from <= "\0" ? "all keys" : `all keys from ${showKey(from)}`;
  if (end === prefixEnd(from)) return `the prefix ${showKey(from)}`;
  return `the range [${showKey(from)}, ${showKey(end)})`;
}
