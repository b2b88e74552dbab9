// Lists recently deleted keys, and restores one from the history.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64, showKey, toBase64 } from "./bytes";
import type { Deletions } from "./key_deletions";
import { findDeletions } from "./key_deletions";
import { writeKey } from "./key_editor";
import type { KeyRange } from "./key_ranges";
import { singleKey } from "./key_ranges";
import { countKeys, isCompacted } from "./key_scan";
import type { KeyValue, RangeResponse } from "./messages";
import { usePermissions } from "./permissions";
import { linkTo } from "./route";
import { useAction, useJob } from "./store";
import { Failure, Notice } from "./ui";
import { ValueView } from "./value_view";
import { showCount } from "./words";

const DELETIONS_SHOWN = 100;
const INCOMPLETE = "The history may not have been read to its end, so later deletions may be missing.";

/** Returns the latest deletions in all ranges. */
async function readDeletions(ranges: KeyRange[], wanted: number, signal: AbortSignal): Promise<Deletions> {
  const revision = Number((await countKeys(ranges.slice(0, 1))).header.revision);
  const all: Deletions[] = [];
  for (const range of ranges) {
    const deletions = await findDeletions(range, revision, wanted, signal);
    all.push({ ...deletions, found: deletions.found.slice(0, wanted) });
  }
  return {
    ...all.reduce((a, b) => (a.since > b.since ? a : b)),
    found: all.flatMap((each) => each.found).sort((a, b) => b.revision - a.revision).slice(0, wanted),
    isComplete: all.every((each) => each.isComplete),
  };
}

function extentOf({ found, since, isCompacted: isEnd }: Deletions): string {
  if (found.length === DELETIONS_SHOWN) return `Only ${DELETIONS_SHOWN} deletions are shown. Choose a longer prefix to see others.`;
  const what = found.length === 0 ? "No deletions were found" : "These keys were deleted";
  if (since === 1) return `${what}.`;
  return `${what} since revision ${showCount(since)}. Older revisions ${isEnd ? "are compacted" : "have too many deletions to list"}.`;
}

export function DeletedKeys({ ranges }: { ranges: KeyRange[] }): JSX.Element {
  const [deletions, setDeletions] = useState<Deletions | null>(null);
  const job = useJob();
  const find = (): void => job.run(async (signal) => setDeletions(await readDeletions(ranges, DELETIONS_SHOWN, signal)));
  return (
    <section aria-label="Deleted keys">
      <h3>Deleted keys</h3>
      <p class="quiet">
        {deletions ? extentOf(deletions) : "You can restore a deleted key until its revision is compacted."}
        {deletions?.isComplete === false && ` ${INCOMPLETE}`}
      </p>
      <Failure text={job.error} />
      <div class="buttons">
        {job.busy ? (
          <button type="button" onClick={job.stop}>Stop looking</button>
        ) : (
          <button type="button" onClick={find}>Find deleted keys</button>
        )}
      </div>
      <ol class="changes">
        {deletions?.found.map(({ key, revision }) => (
          <li key={`${revision} ${key}`}>
            <a class="mono break" href={linkTo("keys", { key: showKey(key) })}>
              {showKey(key)}
            </a>
            <small>deleted at revision {showCount(revision)}</small>
          </li>
        ))}
      </ol>
    </section>
  );
}

interface Past extends Deletions {
  /** The key just before its latest deletion; null: no deletion was found, or that revision is compacted. */
  last: KeyValue | null;
}

async function readPast(key: Bytes, signal: AbortSignal): Promise<Past> {
  const deletions = await readDeletions([singleKey(key)], 1, signal);
  const [deletion] = deletions.found;
  if (deletion === undefined) return { ...deletions, last: null };
  try {
    const { kvs } = await call<RangeResponse>("kv/range", { key: toBase64(key), revision: String(deletion.revision - 1), serializable: true });
    return { ...deletions, last: kvs?.[0] ?? null };
  } catch (error) {
    if (isCompacted(error)) return { ...deletions, last: null };
    throw error;
  }
}

function fateOf({ found: [deletion], last, since, isCompacted: isEnd, isComplete }: Past): string {
  const compacted = "so it cannot be restored here. Look for it in a backup.";
  if (deletion) {
    const when = `It was deleted at revision ${showCount(deletion.revision)}.`;
    return last ? `${when} Its last value is shown below.` : `${when} Its last value has been compacted, ${compacted}`;
  }
  if (isEnd) return `The history before revision ${showCount(since)} has been compacted. If the key existed before that, its value is gone, ${compacted}`;
  return isComplete ? "It has never existed." : "No deletion was found.";
}

/** Shows a key that does not exist, with its last value if the history still has it. */
export function MissingKey({ name }: { name: Bytes }): JSX.Element {
  const [past, setPast] = useState<Past | null>(null);
  const job = useJob();
  const restoring = useAction();
  const mayRestore = usePermissions().canWrite(singleKey(name));
  useEffect(() => job.run(async (signal) => setPast(await readPast(name, signal))), []);
  const last = past?.last;
  const restore = async (): Promise<void> => {
    const current = await readPast(name, new AbortController().signal);
    setPast(current);
    if (current.last?.mod_revision !== last?.mod_revision) throw new Error("Nothing was restored, because the key's history has changed.");
    const conflict = await writeKey(name, fromBase64(last?.value), { revision: "0", isLeased: false });
    if (conflict !== null) throw new Error("Nothing was restored, because the key has been created again.");
  };
  return (
    <>
      <Notice mood="info" title="This key does not exist">
        <p>{past ? fateOf(past) : job.error === "" && "Searching the history…"}</p>
        {past?.isComplete === false && <p>{INCOMPLETE}</p>}
        {last?.lease && mayRestore && <p>The key had a lease. It is restored without one, so it will not expire.</p>}
        {last && mayRestore && (
          <button type="button" class="primary" disabled={restoring.busy} onClick={() => restoring.run(restore)}>
            Restore this value
          </button>
        )}
      </Notice>
      <Failure text={job.error || restoring.error} />
      {last && <ValueView value={fromBase64(last.value)} />}
    </>
  );
}
