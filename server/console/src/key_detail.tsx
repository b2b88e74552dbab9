// One key, as it is now: its value follows each change.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call, silentSince } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64, showKey, toBase64 } from "./bytes";
import { MissingKey } from "./key_deleted";
import type { KeyDraft } from "./key_editor";
import { beginEdit, KeyEditor, useKeyDraft } from "./key_editor";
import { History } from "./key_history";
import { singleKey } from "./key_ranges";
import { GuardedValue } from "./key_secrets";
import type { KeyValue, RangeResponse, TxnResponse } from "./messages";
import { usePermissions } from "./permissions";
import { linkTo } from "./route";
import { hasTree } from "./settings";
import { useAction, usePolling, useStore } from "./store";
import { Choice, DialogForm, Failure, Notice } from "./ui";
import { ValueView } from "./value_view";
import { watch } from "./watching";
import { showCount, showId } from "./words";
import { writeCall } from "./write_call";
import { isTreeKey } from "./zookeeper_keys";
import { TreeKeyNotice } from "./zookeeper_view";

const SHOW_EVERY_MS = 200;
const RETRY_MS = 1_000;

/** undefined: not read yet; null: there is no such key. */
type Found = KeyValue | null | undefined;

/** The key's newest version, and why it cannot be told. */
function useKey(key: Bytes): [Found, string] {
  const [found, setFound] = useState<Found>(undefined);
  const [error, setError] = useState("");
  const isSilent = useStore(silentSince) !== 0;
  useEffect(() => {
    if (isSilent) return undefined;
    let latest: Found;
    let timer = 0;
    let retry = 0;
    let endWatch = (): void => undefined;
    let isOver = false;
    const show = (now: Found): void => {
      latest = now;
      timer ||= window.setTimeout(() => {
        timer = 0;
        setFound(latest);
      }, SHOW_EVERY_MS);
    };
    const read = async (): Promise<void> => {
      const response = await call<RangeResponse>("kv/range", { key: toBase64(key), serializable: true });
      if (isOver) return;
      setFound(response.kvs?.[0] ?? null);
      setError("");
      endWatch(); // after a gap
      endWatch = watch({
        key,
        rangeEnd: "",
        from: Number(response.header.revision) + 1,
        onEvents: (events) => {
          const last = events[events.length - 1]!;
          show(last.type === "DELETE" ? null : last.kv);
        },
        onGap: () => void read().catch(fail),
        onEnd: setError,
      });
    };
    const fail = (reason: unknown): void => {
      if (isOver) return;
      setError(reason instanceof Error ? reason.message : String(reason));
      // A member that has just started serves nobody yet.
      retry = window.setTimeout(() => void read().catch(fail), RETRY_MS);
    };
    read().catch(fail);
    return () => {
      isOver = true;
      window.clearTimeout(timer);
      window.clearTimeout(retry);
      endWatch();
    };
  }, [key, isSilent]);
  return [found, error];
}

export function KeyDetail({ name, onClose }: { name: Bytes; onClose: () => void }): JSX.Element {
  const mayRead = usePermissions().canRead(singleKey(name));
  const isInTree = useStore(hasTree) && isTreeKey(name);
  // The records are binary, and contain password hashes.
  const isRecord = isInTree && !name.startsWith("zk/");
  return (
    <article class="detail" aria-label={showKey(name)}>
      <div class="bar">
        <button type="button" class="back" onClick={onClose}>
          ← Keys
        </button>
        <h2 class="mono">{showKey(name)}</h2>
      </div>
      {isInTree && <TreeKeyNotice name={name} />}
      {mayRead && !isRecord && (
        <GuardedValue name={name}>
          <ReadableKey name={name} />
        </GuardedValue>
      )}
      {!mayRead && <UnreadableKey name={name} />}
    </article>
  );
}

/** Still shows an unsaved edit, so that the user can copy it after losing the permission. */
function UnreadableKey({ name }: { name: Bytes }): JSX.Element {
  const [unsaved] = useKeyDraft(name);
  return (
    <>
      <Notice mood="info">Your roles do not allow you to read this key.</Notice>
      {unsaved && <KeyEditor keyName={name} start={unsaved} onSaved={() => undefined} onCancel={() => undefined} />}
    </>
  );
}

function ReadableKey({ name }: { name: Bytes }): JSX.Element {
  const [found, error] = useKey(name);
  const [tab, setTab] = useState<"value" | "history">("value");
  const [unsaved] = useKeyDraft(name);
  const [begun, setBegun] = useState<KeyDraft | null>(null);
  const [deleting, setDeleting] = useState<KeyValue | null>(null);
  const mayEdit = usePermissions().canWrite(singleKey(name));
  const editing = unsaved ?? begun;
  const edit = (value?: Bytes): void => setBegun(beginEdit("", found ?? null, value));
  return (
    <>
      <Failure text={error} />
      {found && <Facts kv={found} />}
      {editing && <KeyEditor keyName={name} start={editing} current={found} onSaved={() => setBegun(null)} onCancel={() => setBegun(null)} />}
      {!editing && found === null && <MissingKey name={name} />}
      {!editing && found && (
        <>
          <div class="bar">
            <Choice
              label="Show"
              options={[
                ["value", "Value"],
                ["history", "History"],
              ]}
              value={tab}
              onChange={setTab}
            />
            {mayEdit && (
              <div class="buttons">
                <button type="button" onClick={() => edit()}>Edit</button>
                <button type="button" onClick={() => setDeleting(found)}>Delete</button>
              </div>
            )}
          </div>
          {tab === "value" ? <ValueView value={fromBase64(found.value)} /> : <History newest={found} {...(mayEdit ? { onRestore: edit } : {})} />}
        </>
      )}
      {deleting && <DeleteKey kv={deleting} onClose={() => setDeleting(null)} />}
    </>
  );
}

function Facts({ kv }: { kv: KeyValue }): JSX.Element {
  return (
    <dl class="facts">
      <div>
        <dt>Modified at revision</dt>
        <dd>{showCount(Number(kv.mod_revision))}</dd>
      </div>
      <div>
        <dt>Created at revision</dt>
        <dd>{showCount(Number(kv.create_revision))}</dd>
      </div>
      <div>
        <dt>Version</dt>
        <dd>{showCount(Number(kv.version))}</dd>
      </div>
      {kv.lease && (
        <div>
          <dt>Lease</dt>
          <dd>
            <a class="mono" href={linkTo("leases", { id: showId(kv.lease) })}>
              {showId(kv.lease)}
            </a>{" "}
            <LeaseTime id={kv.lease} />
          </dd>
        </div>
      )}
    </dl>
  );
}

function LeaseTime({ id }: { id: string }): JSX.Element {
  const [left, setLeft] = useState("");
  usePolling(
    async () => {
      const lease = await call<{ TTL?: string; grantedTTL?: string }>("lease/timetolive", { ID: id });
      setLeft(lease.TTL === "-1" ? "expired" : `${lease.TTL ?? 0} of ${lease.grantedTTL ?? 0} s left`);
    },
    2_000,
    [id],
  );
  return <small>{left}</small>;
}

function DeleteKey({ kv, onClose }: { kv: KeyValue; onClose: () => void }): JSX.Element {
  const action = useAction();
  const [known, setKnown] = useState(kv);
  const remove = async (): Promise<void> => {
    const response = await writeCall<TxnResponse>("kv/txn", {
      compare: [{ key: known.key, target: "MOD", mod_revision: known.mod_revision }],
      success: [{ request_delete_range: { key: known.key } }],
      failure: [{ request_range: { key: known.key } }],
    });
    if (response.succeeded) return onClose();
    const other = response.responses?.[0]?.response_range?.kvs?.[0];
    if (other === undefined) return onClose();
    setKnown(other);
    throw new Error("The key was not deleted, because it has just been changed. Check its new value first.");
  };
  return (
    <DialogForm title="Delete the key" submit="Delete it" danger action={action} onSubmit={remove} onClose={onClose}>
      <p class="mono break">{showKey(fromBase64(kv.key))}</p>
      <p>You can restore it until the revision is compacted.</p>
    </DialogForm>
  );
}
