// Finds deleted keys by replaying the history with a watch, because range requests do not return deletions.
import { memberUrl, user } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64, toBase64 } from "./bytes";
import { streamLines } from "./gateway_stream";
import type { KeyRange } from "./key_ranges";
import type { WatchResponse } from "./messages";

const FIRST_REVISIONS = 1_000;
const REVISIONS_GROWTH = 32;
const REPLAY_EVENTS_MAX = 50_000;
const REPLAY_MS_MAX = 20_000;
const ASK_PROGRESS_MS = 100;
const WITHOUT_SOCKET_MS = 2_000;

export interface Deletion {
  key: Bytes;
  revision: number;
}

export interface Deletions {
  /** The newest first. A key occurs once for each deletion. */
  found: Deletion[];
  /** The oldest revision that was searched. */
  since: number;
  /** True if the revisions before `since` are compacted. */
  isCompacted: boolean;
  /** False if the replay stopped early, so that newer deletions may be missing. */
  isComplete: boolean;
}

/** Takes one message of a watch stream, and returns true if no more are needed. */
type Receiver = (message: string) => boolean;

/** Sends the request over a WebSocket, and asks for progress until the receiver is done. Returns false if the socket does not open. */
function streamOverSocket(request: object, receive: Receiver, signal: AbortSignal): Promise<boolean> {
  const address = memberUrl("v3/watch").replace(/^http/, "ws");
  const socket = new WebSocket(address, user.value === null ? [] : ["Bearer", user.value.token]);
  return new Promise((resolve) => {
    let asking = 0;
    const finish = (): void => {
      window.clearInterval(asking);
      window.clearTimeout(late);
      signal.removeEventListener("abort", finish);
      socket.close();
      resolve(asking !== 0);
    };
    const late = window.setTimeout(finish, REPLAY_MS_MAX);
    signal.addEventListener("abort", finish);
    socket.onclose = finish;
    socket.onmessage = (message) => receive(String(message.data)) && finish();
    socket.onopen = () => {
      socket.send(JSON.stringify(request));
      // The member ignores a progress request until the watch has caught up.
      asking = window.setInterval(() => socket.send('{"progress_request":{}}'), ASK_PROGRESS_MS);
    };
  });
}

/** Sends the request as a POST, for proxies without WebSockets. It cannot ask for progress, so it ends when messages stop. */
async function streamOverPost(request: object, receive: Receiver, signal: AbortSignal): Promise<void> {
  const connection = new AbortController();
  let timer = window.setTimeout(() => connection.abort(), REPLAY_MS_MAX);
  try {
    for await (const line of streamLines("watch", [request], connection.signal)) {
      if (signal.aborted || receive(line)) return;
      window.clearTimeout(timer);
      timer = window.setTimeout(() => connection.abort(), WITHOUT_SOCKET_MS);
    }
  } catch (error) {
    if (!connection.signal.aborted) throw error;
  } finally {
    window.clearTimeout(timer);
    connection.abort();
  }
}

async function replay({ from, end }: KeyRange, since: number, signal: AbortSignal): Promise<Deletions> {
  signal.throwIfAborted();
  const watch = { key: toBase64(from), range_end: toBase64(end), start_revision: String(since), filters: ["NOPUT"], fragment: true };
  const found: Deletion[] = [];
  let last: WatchResponse | undefined;
  let isComplete = false;
  const receive: Receiver = (message) => {
    const { result, error } = JSON.parse(message) as { result?: WatchResponse; error?: { message?: string } };
    last = result ?? { canceled: true, cancel_reason: error?.message ?? "unexpected response" };
    if (result === undefined) return true;
    for (const { kv } of result.events ?? []) found.push({ key: fromBase64(kv.key), revision: Number(kv.mod_revision) });
    isComplete = !result.created && !result.canceled && !result.events;
    return isComplete || result.canceled === true || found.length >= REPLAY_EVENTS_MAX;
  };
  const request = { create_request: watch };
  if (!(await streamOverSocket(request, receive, signal))) await streamOverPost(request, receive, signal);
  signal.throwIfAborted();
  if (last?.compact_revision) return { ...(await replay({ from, end }, Number(last.compact_revision), signal)), isCompacted: true };
  if (last === undefined || last.canceled) throw new Error(`Cannot read the history: ${last?.cancel_reason ?? "the member did not start the watch"}.`);
  return { found: found.reverse(), since, isCompacted: false, isComplete };
}

/** Returns the latest deletions in the range. Goes back from `revision` in growing steps until it has `wanted`, or the history ends. */
export async function findDeletions(range: KeyRange, revision: number, wanted: number, signal: AbortSignal): Promise<Deletions> {
  let newer: Deletions | undefined;
  for (let revisions = FIRST_REVISIONS; ; revisions *= REVISIONS_GROWTH) {
    const now = await replay(range, Math.max(1, revision - revisions), signal);
    // A replay that is cut off lacks the newest deletions, which the shorter one before it has.
    if (now.found.length >= REPLAY_EVENTS_MAX && newer?.found.length) return newer;
    if (now.found.length >= wanted || now.since === 1 || now.isCompacted) return now;
    newer = now;
  }
}
