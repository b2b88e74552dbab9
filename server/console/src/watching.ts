// Watches of keys, all over one connection, because a browser opens at most six to a member. That is a WebSocket, or an HTTP stream
// behind a proxy without WebSockets. If neither works, watchers are told to read again whenever the revision changes.
// An interrupted watch resumes after the last revision that it reported. Nothing is watched while the page is hidden.
import { inWords, user } from "./api";
import type { Bytes } from "./bytes";
import { toBase64 } from "./bytes";
import { cluster } from "./cluster";
import type { WatchEvent, WatchResponse } from "./messages";
import { pageSeen, Store } from "./store";
import type { Link } from "./watch_links";
import { openSocket, openStream } from "./watch_links";

/** How changes reach the page. */
export const delivery = new Store<"socket" | "stream" | "polling">("socket");

export interface Watcher {
  key: Bytes;
  /** Empty: only the key. */
  rangeEnd: Bytes;
  /** The first revision to tell of; 0: whatever comes next. */
  from: number;
  /** The member watches from now on. */
  onBegin?: () => void;
  onEvents: (events: WatchEvent[]) => void;
  /** Events have been lost: they were compacted or too many, or the page is polling. The watch goes on from now. */
  onGap: () => void;
  /** It was refused, or ended by the member, and does not go on. */
  onEnd: (reason: string) => void;
}

const RETRY_MS = 1_000;
const RETRY_WHILE_POLLING_MS = 10_000;
const ANSWER_MS = 5_000;
// A stream cannot be probed, so it is replaced. That is also sooner than nginx's default timeout of 60 s.
const STREAM_MS = 30_000;
/** Polling starts after this many status responses in a row during which no link worked. */
const MISSES_MAX = 3;
// The member makes JSON of each event, which costs it more than the change itself. Who gets more than this within a second sees a
// part of what happens: it rests for a while, so that a page costs the same however much is written.
const EVENTS_A_SECOND_MAX = 100;
const BYTES_A_SECOND_MAX = 1 << 20;
const REST_MS = 2_000;

/** A watcher, and the watch on the member's side that it has now. */
interface Watch {
  watcher: Watcher;
  id: number;
  second: number;
  events: number;
  bytes: number;
  rest: number;
}

function createRequest({ id, watcher }: Watch): object {
  return {
    create_request: {
      watch_id: String(id),
      key: toBase64(watcher.key === "" ? "\0" : watcher.key),
      range_end: toBase64(watcher.rangeEnd),
      start_revision: String(watcher.from),
    },
  };
}

class Watching {
  private readonly watches = new Map<number, Watch>();
  private link: Link | null = null;
  private kind: "socket" | "stream" = "socket";
  /** True once the link has delivered a response. */
  private works = false;
  private misses = 0;
  private nextId = 1;
  /** The watches that the member has yet to confirm on this link, in the order of its answers. */
  private unconfirmed: number[] = [];
  /** The timer that opens the next link. */
  private opening = 0;
  /** The timer that gives up a link which does not answer. */
  private deadline = 0;

  constructor() {
    pageSeen.subscribe(() => this.reopen(0));
    user.subscribe(() => this.reopen(0));
    cluster.subscribe(() => this.onStatus(cluster.value?.revision ?? 0));
  }

  /** Returns a function that ends the watch. */
  add(watcher: Watcher): () => void {
    const watch: Watch = { watcher, id: 0, second: 0, events: 0, bytes: 0, rest: 0 };
    this.begin(watch);
    return () => {
      window.clearTimeout(watch.rest);
      this.end(watch);
    };
  }

  private begin(watch: Watch): void {
    watch.id = this.nextId++;
    this.watches.set(watch.id, watch);
    this.unconfirmed.push(watch.id);
    if (this.link?.send(createRequest(watch))) this.expectAnswer();
    else if (this.link !== null || this.opening === 0) this.reopen(0);
  }

  private end(watch: Watch): void {
    if (!this.watches.delete(watch.id) || this.link === null) return;
    if (this.watches.size === 0 || !this.link.send({ cancel_request: { watch_id: String(watch.id) } })) this.reopen(0);
  }

  /** Closes the link, and opens another after `pause` ms if there is anything to watch then. */
  private reopen(pause: number): void {
    this.link?.close();
    this.link = null;
    this.works = false;
    window.clearTimeout(this.deadline);
    this.deadline = 0;
    window.clearTimeout(this.opening);
    this.opening = window.setTimeout(() => this.open(), pause);
  }

  private open(): void {
    this.opening = 0;
    if (this.watches.size === 0 || !pageSeen.value) return;
    this.link = (this.kind === "socket" ? openSocket : openStream)({
      requests: () => {
        this.unconfirmed = [...this.watches.keys()];
        return [...this.watches.values()].map(createRequest);
      },
      onMessage: (text) => this.onAnswer(text),
      onClose: () => this.onFailure(),
    });
    this.expectAnswer();
    if (this.kind === "socket") return;
    this.opening = window.setTimeout(() => {
      this.kind = "socket";
      this.reopen(0);
    }, STREAM_MS);
  }

  private expectAnswer(): void {
    this.deadline ||= window.setTimeout(() => this.onFailure(), ANSWER_MS);
  }

  private onFailure(): void {
    this.kind = this.kind === "socket" && !this.works ? "stream" : "socket";
    if (this.kind === "stream") this.reopen(0);
    else this.reopen(delivery.value === "polling" ? RETRY_WHILE_POLLING_MS : RETRY_MS);
  }

  /** Runs whenever the member has reported its revision, so the member is reachable. */
  private onStatus(revision: number): void {
    const watches = [...this.watches.values()];
    const outdated = watches.filter(({ watcher }) => watcher.from <= revision);
    if (watches.length === 0) {
      this.misses = 0;
    } else if (this.works) {
      // A proxy can drop a connection without closing it. The member ignores this probe while a watch starts in the future.
      if (outdated.length === watches.length && this.link?.send({ progress_request: {} })) this.expectAnswer();
    } else if (++this.misses >= MISSES_MAX) {
      delivery.set("polling");
      for (const { watcher } of outdated) {
        if (watcher.from === 0) watcher.onBegin?.();
        watcher.from = revision + 1;
        watcher.onGap();
      }
    }
  }

  private onAnswer(text: string): void {
    const { result } = JSON.parse(text) as { result?: WatchResponse };
    if (result === undefined) return;
    window.clearTimeout(this.deadline);
    this.deadline = 0;
    this.misses = 0;
    this.works = true;
    delivery.set(this.kind);
    // A rejected creation has the id -1, like a progress response.
    const watch = this.watches.get(Number(result.created ? this.unconfirmed.shift() : result.watch_id));
    if (result.watch_id === "-1" && !result.canceled) {
      this.onProgress(Number(result.header?.revision ?? 0));
      return;
    }
    if (watch === undefined) return;
    if (result.canceled) {
      this.onCanceled(watch, result);
      return;
    }
    if (result.created) {
      watch.watcher.from ||= Number(result.header?.revision ?? 0) + 1;
      watch.watcher.onBegin?.();
    }
    if (!result.events) return;
    watch.watcher.from = Number(result.events[result.events.length - 1]!.kv.mod_revision) + 1;
    watch.watcher.onEvents(result.events);
    this.restIfTooMuch(watch, result.events.length, text.length);
  }

  /** The member has sent all events up to the revision. A watch that was added after the probe may not be included. */
  private onProgress(revision: number): void {
    for (const { id, watcher } of this.watches.values()) {
      if (!this.unconfirmed.includes(id)) watcher.from = Math.max(watcher.from, revision + 1);
    }
  }

  private onCanceled(watch: Watch, result: WatchResponse): void {
    this.watches.delete(watch.id);
    if (result.compact_revision === undefined) {
      const reason = result.cancel_reason?.replace(/^rpc error: .*? desc = /, "") ?? "the member has cancelled the watch";
      watch.watcher.onEnd(inWords(reason));
      return;
    }
    this.goOnFromNow(watch);
  }

  private restIfTooMuch(watch: Watch, events: number, bytes: number): void {
    const second = Math.floor(performance.now() / 1000);
    if (second !== watch.second) Object.assign(watch, { second, events: 0, bytes: 0 });
    watch.events += events;
    watch.bytes += bytes;
    if (watch.events <= EVENTS_A_SECOND_MAX && watch.bytes <= BYTES_A_SECOND_MAX) return;
    this.end(watch);
    watch.rest = window.setTimeout(() => this.goOnFromNow(watch), REST_MS);
  }

  private goOnFromNow(watch: Watch): void {
    watch.watcher.from = 0;
    this.begin(watch);
    watch.watcher.onGap();
  }
}

const watching = new Watching();

export function watch(watcher: Watcher): () => void {
  return watching.add(watcher);
}
