// Edits a new or existing key. A save writes nothing if the key has changed since the edit began, however long ago that was.
import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import type { Bytes } from "./bytes";
import { fromBase64, fromHex, readKey, showKey, toBase64, toBytes, toHex, toText } from "./bytes";
import { useStoredDraft } from "./drafts";
import { DraftsOverflow } from "./drafts_view";
import { jsonFault, looksLikeJson } from "./json_text";
import { showRange, singleKey } from "./key_ranges";
import type { KeyValue, TxnResponse } from "./messages";
import type { Permissions } from "./permissions";
import { usePermissions } from "./permissions";
import { linkTo } from "./route";
import { hasTree } from "./settings";
import { useAction } from "./store";
import { Failure, Field, Notice, TextField } from "./ui";
import { Difference } from "./value_view";
import { showCount } from "./words";
import { writeCall } from "./write_call";
import { isTreeKey } from "./zookeeper_keys";

const RANGES_NAMED = 5;

/** A value as a field of a form holds it, which has no line ends but \n. */
interface ValueText {
  form: "text" | "bytes";
  text: string;
  newline: "\n" | "\r\n";
}

function textOf(value: Bytes): ValueText {
  const text = toText(value);
  const hasReturns = text?.includes("\r");
  const isUneven = text !== null && hasReturns && /\r(?!\n)|(?<!\r)\n/.test(text);
  // biome-ignore lint/suspicious/noControlCharactersInRegex: it looks for control characters
  if (text === null || isUneven || /[\0-\x08\x0b\x0c\x0e-\x1f\x7f]/.test(text)) {
    return { form: "bytes", text: toHex(value), newline: "\n" };
  }
  return { form: "text", text: text.replaceAll("\r\n", "\n"), newline: hasReturns ? "\r\n" : "\n" };
}

function bytesOfDraft(draft: ValueText): Bytes | null {
  if (draft.form === "bytes") return fromHex(draft.text);
  return toBytes(draft.newline === "\n" ? draft.text : draft.text.replaceAll("\n", draft.newline));
}

/** The version of a key that an edit replaces. */
interface Base {
  /** Its mod_revision; "0" if the key does not exist. */
  revision: string;
  isLeased: boolean;
}

function baseOf(kv: KeyValue | null): Base {
  return { revision: kv?.mod_revision ?? "0", isLeased: kv?.lease !== undefined };
}

export interface KeyDraft extends ValueText {
  /** The name as it is typed. */
  name: string;
  base: Base;
  wasJson: boolean;
}

/** Starts an edit of `kv`, or of a new key if that is null. */
export function beginEdit(name: string, kv: KeyValue | null, value = fromBase64(kv?.value)): KeyDraft {
  const text = textOf(value);
  return { ...text, name, base: baseOf(kv), wasJson: looksLikeJson(text.text) };
}

/** Returns the unsaved edit of a key, or of a new key if `key` is null. */
export function useKeyDraft(key: Bytes | null): [KeyDraft | null, (draft: KeyDraft | null) => void] {
  const link = linkTo("keys", key === null ? { view: "new" } : { key: showKey(key) });
  return useStoredDraft<KeyDraft>(key === null ? "New key" : `Key ${showKey(key)}`, link);
}

/** The key as another client has left it; null: deleted. */
interface Conflict {
  other: KeyValue | null;
}

/** Writes the key if it is still at `base`, and returns null. Otherwise writes nothing. */
export async function writeKey(key: Bytes, value: Bytes, base: Base): Promise<Conflict | null> {
  const name = toBase64(key);
  const response = await writeCall<TxnResponse>("kv/txn", {
    compare: [{ key: name, target: "MOD", result: "EQUAL", mod_revision: base.revision }],
    success: [{ request_put: { key: name, value: toBase64(value), ignore_lease: base.isLeased } }],
    failure: [{ request_range: { key: name } }],
  });
  return response.succeeded ? null : { other: response.responses?.[0]?.response_range?.kvs?.[0] ?? null };
}

/** Returns why the user cannot save the key, or "" if the user can. The comparison in a save needs the read permission. */
function whyNotWritable(may: Permissions, key: Bytes): string {
  if (key === "" || (may.canRead(singleKey(key)) && may.canWrite(singleKey(key)))) return "";
  if (hasTree.value && isTreeKey(key)) return "The keys that begin with zk/ or zk. hold the ZooKeeper tree. Only ZooKeeper clients can change them.";
  const ranges = may.editable.slice(0, RANGES_NAMED).map(showRange).join(", ") + (may.editable.length > RANGES_NAMED ? " and more" : "");
  return `You may not write this key.${ranges && ` You may write ${ranges}.`}`;
}

interface EditorProps {
  /** null: a new key, whose name is asked for. */
  keyName: Bytes | null;
  /** The edit to start with, unless there is an unsaved one. */
  start: KeyDraft;
  /** The key as it is now; null: it does not exist; undefined: not known. */
  current?: KeyValue | null | undefined;
  onSaved: (key: Bytes) => void;
  onCancel: () => void;
}

export function KeyEditor({ keyName, start, current, onSaved, onCancel }: EditorProps): JSX.Element {
  const action = useAction();
  const [unsaved, setDraft] = useKeyDraft(keyName);
  const draft = unsaved ?? start;
  const [conflict, setConflict] = useState<Conflict | null>(null);
  useEffect(() => {
    // During a save, the change may be this editor's own.
    if (current !== undefined && !action.busy) setConflict(baseOf(current).revision === draft.base.revision ? null : { other: current });
  }, [current]);
  const value = useMemo(() => bytesOfDraft(draft), [draft]);
  const fault = draft.wasJson && draft.form === "text" ? jsonFault(draft.text) : "";
  const key = keyName ?? readKey(draft.name);
  const denied = whyNotWritable(usePermissions(), key);
  const canSave = !action.busy && conflict === null && denied === "";
  const save = async (): Promise<void> => {
    if (value === null) throw new Error("Write bytes as pairs of hex digits, as in 0a ff.");
    if (key === "") throw new Error("A key needs a name.");
    const lost = await writeKey(key, value, draft.base);
    if (lost !== null) return setConflict(lost);
    setDraft(null);
    onSaved(key);
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    if (canSave) action.run(save);
  };
  const rename = (name: string): void => {
    setDraft({ ...draft, name, base: baseOf(null) });
    setConflict(null);
  };
  const keepMine = (): void => {
    setDraft({ ...draft, base: baseOf(conflict?.other ?? null) });
    setConflict(null);
  };
  const discard = (): void => {
    setDraft(null);
    onCancel();
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.key === "s" && (event.ctrlKey || event.metaKey)) submit(event);
    else if (event.key === "Escape" && unsaved === null) onCancel();
  };
  return (
    <form class="editor" onSubmit={submit} onKeyDown={onKeyDown}>
      {keyName === null && <TextField label="Key" value={draft.name} onInput={rename} mono required />}
      <ValueField value={draft} isLocked={action.busy} onInput={(text) => setDraft({ ...draft, text })} />
      {fault && <Notice mood="warn">The value is no longer valid JSON: {fault}</Notice>}
      {denied && <Notice mood="warn">{denied}</Notice>}
      {conflict && <ConflictNotice conflict={conflict} isNew={draft.base.revision === "0"} mine={value ?? ""} onKeepMine={keepMine} />}
      <DraftsOverflow />
      <Failure text={action.error} />
      <div class="buttons">
        <button type="submit" class="primary" disabled={!canSave}>
          Save
        </button>
        <button type="button" onClick={discard}>
          {unsaved ? "Discard changes" : "Cancel"}
        </button>
      </div>
    </form>
  );
}

function ValueField({ value, isLocked, onInput }: { value: ValueText; isLocked: boolean; onInput: (text: string) => void }): JSX.Element {
  return (
    <Field label={value.form === "bytes" ? "Value, as bytes in hex" : "Value"}>
      {(id) => (
        <textarea
          id={id}
          class="mono"
          spellcheck={false}
          readOnly={isLocked}
          rows={Math.max(6, value.text.split("\n", 23).length + 1)}
          value={value.text}
          onInput={(event) => onInput(event.currentTarget.value)}
        />
      )}
    </Field>
  );
}

interface ConflictProps {
  conflict: Conflict;
  isNew: boolean;
  mine: Bytes;
  onKeepMine: () => void;
}

function ConflictNotice({ conflict: { other }, isNew, mine, onKeepMine }: ConflictProps): JSX.Element {
  const title = isNew ? "This key already exists" : `The key was ${other ? "changed" : "deleted"} after you started editing`;
  return (
    <Notice mood="warn" title={title}>
      <p>
        Your edit has not been saved.{" "}
        {other ? `Saving it would make these changes to revision ${showCount(Number(other.mod_revision))}:` : "Saving it would create the key again."}
      </p>
      {other && <Difference before={fromBase64(other.value)} after={mine} />}
      <button type="button" onClick={onKeepMine}>
        Keep my edit
      </button>
    </Notice>
  );
}
