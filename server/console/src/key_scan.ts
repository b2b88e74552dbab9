// Reads any number of keys in pages of bounded size, for search, folder sizes and export.
import { call, rangeOf, send, user } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64 } from "./bytes";
import type { KeyRange } from "./key_ranges";
import { intersect } from "./key_ranges";
import type { Header, KeyValue, RangeResponse } from "./messages";

const PAGE_KEYS_MAX = 4_000;
const PAGE_BYTES_MAX = 4 << 20;
const STALL_MS = 8_000;

export function isCompacted(error: unknown): boolean {
  return error instanceof Error && /compacted/.test(error.message);
}

/** Returns the number of bytes that base64 text encodes. */
export function decodedSize(base64 = ""): number {
  return (base64.length / 4) * 3 - (base64.endsWith("==") ? 2 : Number(base64.endsWith("=")));
}

export interface Counted {
  count: number;
  /** Has the revision at which the keys were counted. */
  header: Header;
}

/** Counts the keys of all ranges at one revision. The member does not scan the keys for this. */
export async function countKeys(ranges: KeyRange[]): Promise<Counted> {
  let header: Header | undefined;
  let count = 0;
  for (const { from, end } of ranges) {
    const response = await call<RangeResponse>("kv/range", { ...rangeOf(from, end), count_only: true, serializable: true, revision: header?.revision ?? "0" });
    header ??= response.header;
    count += Number(response.count ?? 0);
  }
  return { count, header: header ?? {} };
}

/**
 * Returns the first keys of a range response, and drops the connection after PAGE_BYTES_MAX. A range request can limit only the number
 * of keys, and each value may have a megabyte. Returns null if the request fails.
 */
async function readCappedPage(request: object, signal: AbortSignal): Promise<Pick<RangeResponse, "kvs" | "more"> | null> {
  const connection = new AbortController();
  const drop = (): void => connection.abort();
  let stall = window.setTimeout(drop, STALL_MS);
  signal.addEventListener("abort", drop);
  try {
    const response = await send("kv/range", JSON.stringify(request), user.value, connection.signal);
    if (!response.ok || response.body === null) return null;
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let text = "";
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      window.clearTimeout(stall);
      stall = window.setTimeout(drop, STALL_MS);
      text += chunk.value;
      // Keys and values are base64, so this text occurs only between two keys.
      const boundary = text.length > PAGE_BYTES_MAX ? text.lastIndexOf("},{") : -1;
      if (boundary >= 0) return JSON.parse(`${text.slice(0, boundary)}}],"more":true}`) as RangeResponse;
    }
    return JSON.parse(text) as RangeResponse;
  } catch {
    return null;
  } finally {
    window.clearTimeout(stall);
    signal.removeEventListener("abort", drop);
    drop();
  }
}

export interface ScanOptions {
  signal: AbortSignal;
  /** Skips the keys before this one. */
  from?: Bytes;
  keysOnly?: boolean;
  /** By default each page is read at the latest revision. */
  revision?: string;
}

/** Yields the keys of the ranges in order, a page at a time. Throws if the signal is aborted, or a page cannot be read. */
export async function* scanKeys(ranges: KeyRange[], { signal, from = "\0", keysOnly = false, revision = "0" }: ScanOptions): AsyncGenerator<KeyValue[]> {
  let limit = 100;
  for (const range of intersect(ranges, { from, end: "\0" })) {
    for (let cursor = range.from, more = true; more; ) {
      signal.throwIfAborted();
      const request = { ...rangeOf(cursor, range.end), keys_only: keysOnly, serializable: true, revision };
      const capped = await readCappedPage({ ...request, limit }, signal);
      signal.throwIfAborted();
      // After a failure, an ordinary call either gets one key further or reports the cause, such as an expired login.
      const page = capped ?? (await call<RangeResponse>("kv/range", { ...request, limit: 1 }, signal));
      signal.throwIfAborted();
      const kvs = page.kvs ?? [];
      if (kvs.length === 0) break;
      yield kvs;
      cursor = `${fromBase64(kvs.at(-1)!.key)}\0`;
      more = page.more === true;
      const chars = kvs.reduce((sum, kv) => sum + kv.key.length + (kv.value?.length ?? 0) + 100, 0);
      limit = Math.min(PAGE_KEYS_MAX, Math.ceil((kvs.length * PAGE_BYTES_MAX) / 2 / chars));
    }
  }
}
