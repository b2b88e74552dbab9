// The versions of a key, as far back as the store has them, and what each has changed.
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64 } from "./bytes";
import { isCompacted } from "./key_scan";
import type { KeyValue, RangeResponse } from "./messages";
import { useAction } from "./store";
import { Failure } from "./ui";
import { Difference } from "./value_view";
import { showCount, showSize } from "./words";

const VERSIONS_AT_A_TIME = 8;
const VERSIONS_MAX = 40; // while newer ones come in

/** The version before this one: null if it was the first, "compacted" if the store has forgotten it. */
async function versionBefore(kv: KeyValue): Promise<KeyValue | "compacted" | null> {
  if (kv.version === "1") return null;
  const revision = String(Number(kv.mod_revision) - 1);
  try {
    const response = await call<RangeResponse>("kv/range", { key: kv.key, revision, serializable: true });
    return response.kvs?.[0] ?? null;
  } catch (error) {
    if (isCompacted(error)) return "compacted";
    throw error;
  }
}

type End = "" | "first" | "compacted";

export function History({ newest, onRestore }: { newest: KeyValue; onRestore?: (value: Bytes) => void }): JSX.Element {
  const [versions, setVersions] = useState<KeyValue[]>([newest]);
  const [end, setEnd] = useState<End>("");
  const action = useAction();
  const readOlder = async (known: KeyValue[]): Promise<void> => {
    const all = [...known];
    let reached: End = "";
    while (reached === "" && all.length < known.length + VERSIONS_AT_A_TIME) {
      const older = await versionBefore(all[all.length - 1]!);
      if (older === null) reached = "first";
      else if (older === "compacted") reached = "compacted";
      else all.push(older);
    }
    setVersions(all);
    setEnd(reached);
  };
  useEffect(() => {
    if (newest === versions[0]) return;
    const others = versions.filter((kv) => kv.mod_revision !== newest.mod_revision);
    if (others.length >= VERSIONS_MAX) setEnd("");
    setVersions([newest, ...others].slice(0, VERSIONS_MAX));
  }, [newest]);
  useEffect(() => action.run(() => readOlder(versions)), []);
  return (
    <ol class="history">
      {versions.map((kv, i) => (
        <Version
          key={kv.mod_revision}
          kv={kv}
          before={versions[i + 1] ?? null}
          isFirst={end === "first" && i === versions.length - 1}
          {...(onRestore && i > 0 ? { onRestore } : {})}
        />
      ))}
      <li>
        <Failure text={action.error} />
        {end === "" && (
          <button type="button" disabled={action.busy} onClick={() => action.run(() => readOlder(versions))}>
            Older versions
          </button>
        )}
        {end === "compacted" && <p class="quiet">Older versions have been compacted.</p>}
      </li>
    </ol>
  );
}

interface VersionProps {
  kv: KeyValue;
  before: KeyValue | null;
  isFirst: boolean;
  onRestore?: (value: Bytes) => void;
}

function Version({ kv, before, isFirst, onRestore }: VersionProps): JSX.Element {
  const value = fromBase64(kv.value);
  // Versions may have come and gone unseen, when the newest is followed.
  const skipped = before ? Number(kv.version) - Number(before.version) - 1 : 0;
  return (
    <li>
      <div class="bar">
        <h3>
          Revision {showCount(Number(kv.mod_revision))} <small>version {kv.version}, {showSize(value.length)}</small>
        </h3>
        {onRestore && <button type="button" onClick={() => onRestore(value)}>Edit this version</button>}
      </div>
      {before && <Difference before={fromBase64(before.value)} after={value} />}
      {isFirst && <Difference before="" after={value} />}
      {skipped > 0 && <p class="quiet">{skipped} versions in between are not shown.</p>}
    </li>
  );
}
