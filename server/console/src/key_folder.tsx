// All keys with one prefix: their number and size, and the actions that export or delete them.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { rangeOf } from "./api";
import type { Bytes } from "./bytes";
import { showKey } from "./bytes";
import { DeletedKeys } from "./key_deleted";
import { exportedKeys, exportFrame } from "./key_formats";
import type { KeyRange } from "./key_ranges";
import { prefixRange } from "./key_ranges";
import type { Counted } from "./key_scan";
import { countKeys, decodedSize, isCompacted, scanKeys } from "./key_scan";
import type { Header } from "./messages";
import { usePermissions } from "./permissions";
import { useAction, useJob } from "./store";
import { DialogForm, Failure, Notice, TextField } from "./ui";
import { plural, showCount, showSize } from "./words";
import { writeCall } from "./write_call";

/** A folder is measured up to these limits when it is opened, and completely on request. */
const QUICK_KEYS = 20_000;
const QUICK_BYTES = 16 << 20;
const EXPORT_BYTES_MAX = 512 << 20;
/** Deleting this many keys requires typing the prefix. */
const MANY_KEYS = 100;
/** The member rejects a transaction that compares more keys (docs/reference/limits.md). */
const DELETE_KEYS_MAX = 100_000;

export function KeyFolder({ prefix, onClose }: { prefix: Bytes; onClose: () => void }): JSX.Element {
  const may = usePermissions();
  const whole = prefixRange(prefix);
  const ranges = may.readableIn(whole);
  const [isDeleting, setIsDeleting] = useState(false);
  const [deleted, setDeleted] = useState("");
  // Without the final slash, the prefix "app" would also delete "app2/".
  const mayDelete = prefix.endsWith("/") && may.canRead(whole) && may.canWrite(whole);
  return (
    <article class="detail" aria-label="Folder">
      <div class="bar">
        <button type="button" class="back" onClick={onClose}>
          ← Keys
        </button>
        <h2>
          {prefix ? "Prefix " : "All keys"}
          <span class="mono">{showKey(prefix)}</span>
        </h2>
        {mayDelete && <button type="button" onClick={() => setIsDeleting(true)}>Delete folder…</button>}
      </div>
      {deleted && <Notice mood="good">{deleted}</Notice>}
      {ranges.length === 0 ? (
        <Notice mood="info">Your roles do not allow you to read keys with this prefix.</Notice>
      ) : (
        <div key={deleted} class="folder-parts">
          {!may.canRead(whole) && <Notice mood="info">The size and the export include only the keys that you may read.</Notice>}
          <FolderSize ranges={ranges} />
          <Export prefix={prefix} ranges={ranges} />
          <DeletedKeys ranges={ranges} />
        </div>
      )}
      {isDeleting && <DeleteFolder prefix={prefix} onDeleted={setDeleted} onClose={() => setIsDeleting(false)} />}
    </article>
  );
}

function explainCompaction(error: unknown): never {
  throw isCompacted(error) ? new Error("The revision was compacted before all keys were read. Try again.") : error;
}

interface Size extends Counted {
  measured: number;
  bytes: number;
}

async function measure(ranges: KeyRange[], isQuick: boolean, signal: AbortSignal, report: (size: Size) => void): Promise<void> {
  const size = { ...(await countKeys(ranges)), measured: 0, bytes: 0 };
  report({ ...size });
  for await (const page of scanKeys(ranges, { signal, revision: size.header.revision! })) {
    size.measured += page.length;
    for (const kv of page) size.bytes += decodedSize(kv.key) + decodedSize(kv.value);
    report({ ...size });
    if (isQuick && (size.measured >= QUICK_KEYS || size.bytes >= QUICK_BYTES)) return;
  }
}

function FolderSize({ ranges }: { ranges: KeyRange[] }): JSX.Element {
  const [size, setSize] = useState<Size | null>(null);
  const job = useJob();
  const run = (isQuick: boolean): void => job.run((signal) => measure(ranges, isQuick, signal, setSize).catch(explainCompaction));
  useEffect(() => run(true), []);
  const isPart = size !== null && size.measured < size.count;
  return (
    <section aria-label="Size">
      {size && (
        <dl class="facts">
          <div>
            <dt>Keys</dt>
            <dd>{showCount(size.count)}</dd>
          </div>
          <div>
            <dt>Size of names and values</dt>
            <dd>{isPart ? `${showSize(size.bytes)} in the first ${plural(size.measured, "key")}` : showSize(size.bytes)}</dd>
          </div>
          <div>
            <dt>At revision</dt>
            <dd>{showCount(Number(size.header.revision))}</dd>
          </div>
        </dl>
      )}
      <Failure text={job.error} />
      <div class="buttons">
        {job.busy ? (
          <button type="button" onClick={job.stop}>Stop measuring</button>
        ) : (
          <button type="button" onClick={() => run(!isPart)}>{isPart ? "Measure all keys" : "Refresh"}</button>
        )}
      </div>
    </section>
  );
}

/** Reads all keys at one revision, and returns the file only if it is complete. */
async function exportFile(ranges: KeyRange[], signal: AbortSignal, report: (text: string) => void): Promise<Counted & { file: Blob }> {
  const { count, header } = await countKeys(ranges);
  const parts: Blob[] = [];
  let keys = 0;
  let bytes = 0;
  for await (const page of scanKeys(ranges, { signal, revision: header.revision! })) {
    const part = new Blob([keys > 0 ? "," : "", exportedKeys(page)]);
    parts.push(part);
    keys += page.length;
    bytes += part.size;
    if (bytes > EXPORT_BYTES_MAX) {
      throw new Error(`The export is larger than ${showSize(EXPORT_BYTES_MAX)}. Choose a longer prefix, or use conclavectl get --prefix -w json.`);
    }
    report(`Read ${showCount(keys)} of ${plural(count, "key")}…`);
  }
  const [before, after] = exportFrame(header, keys);
  return { count: keys, header, file: new Blob([before, ...parts, after], { type: "application/json" }) };
}

function download(file: Blob, name: string): void {
  const link = Object.assign(document.createElement("a"), { href: URL.createObjectURL(file), download: name });
  link.click();
  window.setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}

function Export({ prefix, ranges }: { prefix: Bytes; ranges: KeyRange[] }): JSX.Element {
  const [progress, setProgress] = useState("");
  const [done, setDone] = useState("");
  const job = useJob();
  const run = async (signal: AbortSignal): Promise<void> => {
    setProgress("");
    setDone("");
    const { count, header, file } = await exportFile(ranges, signal, setProgress).catch(explainCompaction);
    const stem = (prefix.match(/[\w.]+/g) ?? ["keys"]).join("-").slice(0, 100);
    download(file, `${stem}-revision-${header.revision}.json`);
    setDone(`Exported ${plural(count, "key")} at revision ${showCount(Number(header.revision))} (${showSize(file.size)}).`);
  };
  return (
    <section aria-label="Export">
      <h3>Export</h3>
      <p class="quiet">
        The file has the format of <code>etcdctl get --prefix -w json</code>: all keys at one revision, with names and values in base64.
      </p>
      <Failure text={job.error} />
      <div class="buttons">
        {job.busy ? (
          <button type="button" onClick={job.stop}>Cancel export</button>
        ) : (
          <button type="button" onClick={() => job.run(run)}>Export as JSON</button>
        )}
        <span class="verdict quiet" role="status">
          {job.busy ? progress : done}
        </span>
      </div>
    </section>
  );
}

/** Deletes the range unless a key was created in it after `revision`. Returns a report, or null if nothing was deleted for that reason. */
async function deleteCounted({ from, end }: KeyRange, revision: number): Promise<string | null> {
  type Answer = { header: Header; succeeded?: boolean; responses?: { response_delete_range?: { deleted?: string } }[] };
  const range = rangeOf(from, end);
  const answer = await writeCall<Answer>("kv/txn", {
    compare: [{ ...range, target: "CREATE", result: "LESS", create_revision: String(revision + 1) }],
    success: [{ request_delete_range: range }],
  });
  if (!answer.succeeded) return null;
  const deleted = Number(answer.responses?.[0]?.response_delete_range?.deleted ?? 0);
  return `Deleted ${plural(deleted, "key")} at revision ${showCount(Number(answer.header.revision))}.`;
}

function DeleteFolder({ prefix, onDeleted, onClose }: { prefix: Bytes; onDeleted: (report: string) => void; onClose: () => void }): JSX.Element {
  const action = useAction();
  const [counted, setCounted] = useState<Counted | null>(null);
  const [typed, setTyped] = useState("");
  const range = prefixRange(prefix);
  const recount = async (): Promise<void> => setCounted(await countKeys([range]));
  useEffect(() => action.run(recount), []);
  const remove = async (): Promise<void> => {
    const report = await deleteCounted(range, Number(counted!.header.revision));
    if (report === null) {
      await recount();
      throw new Error("Nothing was deleted, because keys were added to the folder after it was counted. Check the new number.");
    }
    onDeleted(report);
    onClose();
  };
  const count = counted?.count ?? 0;
  const keys = plural(count, "key");
  const isTooLarge = count > DELETE_KEYS_MAX;
  const isBlocked = count === 0 || isTooLarge || (count >= MANY_KEYS && typed !== showKey(prefix));
  return (
    <DialogForm title="Delete the folder" submit={counted ? `Delete ${keys}` : "Delete"} danger isBlocked={isBlocked} action={action} onSubmit={remove} onClose={onClose}>
      {isTooLarge && (
        <Notice mood="warn" title={`The folder has ${keys}`}>
          <p>
            The console deletes at most {showCount(DELETE_KEYS_MAX)} keys at a time. Delete its subfolders first, or use{" "}
            <code>conclavectl del --prefix</code>.
          </p>
        </Notice>
      )}
      {counted && !isTooLarge && (
        <p>
          This deletes <strong>{keys}</strong> with the prefix <span class="mono break">{showKey(prefix)}</span>, including subfolders. You can
          restore them one at a time until the revision is compacted.
        </p>
      )}
      {count >= MANY_KEYS && !isTooLarge && <TextField label="Type the prefix to confirm" value={typed} onInput={setTyped} mono />}
    </DialogForm>
  );
}
