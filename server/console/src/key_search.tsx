// Searches the names and values of keys. The browser reads and compares them, so the search pauses at limits and shows how far it got.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Bytes } from "./bytes";
import { fromBase64, showKey } from "./bytes";
import { excerptOf, searchPattern } from "./key_formats";
import type { KeyRange } from "./key_ranges";
import { countKeys, decodedSize, scanKeys } from "./key_scan";
import { GuardedExcerpt } from "./key_secrets";
import { useJob } from "./store";
import { Failure } from "./ui";
import { plural, showCount } from "./words";

const MATCHES_PER_PAGE = 200;
const KEYS_PER_RUN = 250_000;
const BYTES_PER_RUN = 256 << 20;

interface Query {
  ranges: KeyRange[];
  wanted: Bytes;
  inValues: boolean;
}

interface Progress {
  /** The next key to read; null: all keys have been searched. */
  cursor: Bytes | null;
  searched: number;
  /** null until the keys have been counted. */
  total: number | null;
  matches: { key: Bytes; excerpt: string }[];
  /** The number of matches on earlier pages. */
  earlier: number;
}

const START: Progress = { cursor: "\0", searched: 0, total: null, matches: [], earlier: 0 };

/** Continues a search until the page of matches is full, a limit is reached or no key is left. */
async function search({ ranges, wanted, inValues }: Query, start: Progress, signal: AbortSignal, report: (now: Progress) => void): Promise<void> {
  const pattern = searchPattern(wanted);
  const now = { ...start, matches: [...start.matches], total: start.total ?? (await countKeys(ranges)).count };
  let bytes = 0;
  for await (const page of scanKeys(ranges, { signal, from: start.cursor ?? "\0", keysOnly: !inValues })) {
    for (const kv of page) {
      const key = fromBase64(kv.key);
      const value = fromBase64(kv.value);
      const at = inValues ? value.search(pattern) : -1;
      if (at >= 0 || pattern.test(key)) {
        if (now.matches.length === MATCHES_PER_PAGE) return report(now);
        now.matches.push({ key, excerpt: at >= 0 ? excerptOf(value, at) : "" });
      }
      now.cursor = `${key}\0`;
      now.searched++;
      bytes += key.length + decodedSize(kv.value);
    }
    report({ ...now, matches: [...now.matches] });
    const isAtLimit = now.searched - start.searched >= KEYS_PER_RUN || bytes >= BYTES_PER_RUN;
    if (isAtLimit && now.searched !== now.total) return;
  }
  report({ ...now, cursor: null });
}

function summaryOf({ cursor, searched, total, matches, earlier }: Progress, inValues: boolean, isBusy: boolean): string {
  const found = plural(earlier + matches.length, "match", "matches");
  const where = inValues ? "names and values" : "names";
  if (cursor === null) return `${found}. Searched the ${where} of ${searched === 1 ? "" : "all "}${plural(searched, "key")}.`;
  if (total === null) return isBusy ? "Searching…" : "No keys were searched.";
  const part = `${found} so far. Searched the ${where} of ${showCount(searched)} of ${plural(Math.max(total, searched), "key")}`;
  return isBusy ? `${part}…` : `${part}. The rest has not been searched.`;
}

interface SearchProps extends Query {
  selected: Bytes | null;
  linkOf: (key: Bytes) => string;
}

export function KeySearch({ selected, linkOf, ...query }: SearchProps): JSX.Element {
  const [progress, setProgress] = useState(START);
  const job = useJob();
  const run = (from: Progress): void => {
    setProgress(from);
    job.run((signal) => search(query, from, signal, setProgress));
  };
  useEffect(() => run(START), []);
  const { matches, earlier, cursor } = progress;
  const isPaused = !job.busy && cursor !== null && (progress !== START || job.hasEnded);
  const isFull = matches.length === MATCHES_PER_PAGE;
  return (
    <section class="matches" aria-label="Search results">
      <div class="bar">
        <p class="quiet" role="status" aria-busy={job.busy}>
          {summaryOf(progress, query.inValues, !isPaused)}
          {earlier > 0 && ` This page starts at match ${showCount(earlier + 1)}.`}
        </p>
        {job.busy && <button type="button" onClick={job.stop}>Stop</button>}
        {isPaused && !isFull && <button type="button" onClick={() => run(progress)}>Continue searching</button>}
        {isPaused && isFull && (
          <button type="button" onClick={() => run({ ...progress, matches: [], earlier: earlier + matches.length })}>Next page</button>
        )}
      </div>
      <Failure text={job.error} />
      <ul>
        {matches.map(({ key, excerpt }) => (
          <li key={key}>
            <a class="mono" href={linkOf(key)} aria-current={key === selected}>
              <span class="cut">{showKey(key)}</span>
              {excerpt && <small class="cut"><GuardedExcerpt name={key} text={excerpt} /></small>}
            </a>
          </li>
        ))}
      </ul>
    </section>
  );
}
