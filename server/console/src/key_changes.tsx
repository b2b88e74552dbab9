// What changes below a prefix, as it happens.
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { silentSince } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64, showKey, toText } from "./bytes";
import type { KeyRange } from "./key_ranges";
import { GuardedExcerpt } from "./key_secrets";
import type { WatchEvent } from "./messages";
import { linkTo } from "./route";
import { useStore } from "./store";
import { Notice } from "./ui";
import { watch } from "./watching";
import { plural, showCount, showSize } from "./words";

const SHOW_EVERY_MS = 500;
const EVENTS_SHOWN = 100;

/** What is shown of an event: values may be long. */
interface Change {
  name: Bytes;
  key: string;
  revision: number;
  kind: "created" | "changed" | "deleted";
  value: string;
  at: string;
}

function changeOf(event: WatchEvent, at: string): Change {
  const { kv, type } = event;
  const size = (kv.value ?? "").length;
  const value = fromBase64(size > 300 ? "" : kv.value);
  return {
    name: fromBase64(kv.key),
    key: showKey(fromBase64(kv.key)),
    revision: Number(kv.mod_revision),
    kind: type === "DELETE" ? "deleted" : kv.version === "1" ? "created" : "changed",
    value: type === "DELETE" ? "" : ((size > 300 ? null : toText(value)) ?? showSize((size * 3) / 4)),
    at,
  };
}

export function KeyChanges({ prefix, ranges, onClose }: { prefix: Bytes; ranges: KeyRange[]; onClose: () => void }): JSX.Element {
  const recent = useRef<Change[]>([]);
  const total = useRef(0);
  const [, render] = useState({});
  const [ended, setEnded] = useState("");
  const [isWatching, setIsWatching] = useState(false);
  const [isPart, setIsPart] = useState(false);
  const isSilent = useStore(silentSince) !== 0;
  useEffect(() => {
    if (ended !== "" || isSilent) return undefined;
    const onEvents = (events: WatchEvent[]): void => {
      const at = new Date().toLocaleTimeString();
      total.current += events.length;
      const newest = events.slice(-EVENTS_SHOWN).map((event) => changeOf(event, at)).reverse();
      recent.current = [...newest, ...recent.current].sort((a, b) => b.revision - a.revision).slice(0, EVENTS_SHOWN);
    };
    const ends = ranges.map(({ from, end }) =>
      watch({ key: from, rangeEnd: end, from: 0, onBegin: () => setIsWatching(true), onEvents, onGap: () => setIsPart(true), onEnd: setEnded }),
    );
    const timer = window.setInterval(() => render({}), SHOW_EVERY_MS);
    return () => {
      window.clearInterval(timer);
      for (const endWatch of ends) endWatch();
    };
  }, [prefix, ended, isSilent]);
  return (
    <article class="detail" aria-label="Changes">
      <div class="bar">
        <h2>
          Changes {prefix ? <span class="mono">{showKey(prefix)}</span> : "of all keys"}
        </h2>
        <button type="button" onClick={onClose}>Close</button>
      </div>
      {ended ? (
        <Notice mood="warn">
          <p>{ended}</p>
          <button type="button" onClick={() => setEnded("")}>Watch again</button>
        </Notice>
      ) : (
        <p class="quiet">
          {total.current > 0 && `${plural(total.current, "change")} seen, the newest first.`}
          {total.current === 0 && (isWatching ? "Waiting for changes…" : "…")}
          {isPart && " Some changes were skipped. Choose a longer prefix to see all of them."}
        </p>
      )}
      <ol class="changes">
        {recent.current.map((change) => (
          <ChangeLine key={`${change.revision} ${change.key}`} change={change} />
        ))}
      </ol>
    </article>
  );
}

function ChangeLine({ change }: { change: Change }): JSX.Element {
  return (
    <li>
      <small>
        {change.at} · {showCount(change.revision)}
      </small>
      <span class={change.kind === "deleted" ? "tag bad" : "tag"}>{change.kind}</span>
      <a class="mono break" href={linkTo("keys", { key: change.key })}>
        {change.key}
      </a>
      <span class="mono quiet cut">{change.value && <GuardedExcerpt name={change.name} text={change.value} />}</span>
    </li>
  );
}
