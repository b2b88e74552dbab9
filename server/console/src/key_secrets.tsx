// The keys of a configuration hold its secrets too. The Keys screen shows their values only on request.
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { call } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64, toBase64, toText } from "./bytes";
import { marksSecrets } from "./config_masking";
import { singleKey } from "./key_ranges";
import type { RangeResponse } from "./messages";
import { usePermissions } from "./permissions";
import { Notice } from "./ui";

/** The keys with the texts of a configuration: its document and layers, its rollout, and the entries of its history. */
const KEY_WITH_TEXTS = /(?:config\/|config\.stage\/|config\.log\/(?=.*@))(?=([^@]+))/g;
/** A key that could have more schemas than this is hidden without asking for them. */
const SCHEMAS_MAX = 8;

/** Returns the keys where the key's schema may be. A namespace is any prefix, and both it and a name may contain "config/". */
function schemaKeysOf(key: Bytes): Bytes[] {
  const schemaKeys: Bytes[] = [];
  for (const match of key.matchAll(KEY_WITH_TEXTS)) {
    if (schemaKeys.push(`${key.slice(0, match.index)}config.schema/${match[1]}`) > SCHEMAS_MAX) break;
  }
  return schemaKeys;
}

/** The questions in progress, by the key of the schema. The lines of a list share them. */
const asking = new Map<Bytes, Promise<boolean>>();

function hasSecrets(schemaKey: Bytes): Promise<boolean> {
  const ask = async (): Promise<boolean> => {
    const stored = (await call<RangeResponse>("kv/range", { key: toBase64(schemaKey), serializable: true })).kvs?.[0];
    return stored !== undefined && marksSecrets(toText(fromBase64(stored.value)) ?? fromBase64(stored.value));
  };
  const answer = asking.get(schemaKey) ?? ask().finally(() => asking.delete(schemaKey));
  asking.set(schemaKey, answer);
  return answer;
}

type Secrecy = "none" | "secrets" | "asking" | "unknown";

/** Returns whether the key belongs to a configuration with secrets. A schema that the user may not read does not count. */
function useSecrecy(key: Bytes): Secrecy {
  const permissions = usePermissions();
  const possible = schemaKeysOf(key);
  const schemaKeys = possible.filter((each) => permissions.canRead(singleKey(each)));
  const applies = schemaKeys.length > 0 && possible.length <= SCHEMAS_MAX;
  const [answer, setAnswer] = useState<{ key: Bytes; secrecy: Secrecy } | null>(null);
  useEffect(() => {
    if (!applies) return undefined;
    let isOver = false;
    const finish = (secrecy: Secrecy): void => {
      if (!isOver) setAnswer({ key, secrecy });
    };
    Promise.all(schemaKeys.map(hasSecrets)).then(
      (has) => finish(has.includes(true) ? "secrets" : "none"),
      () => finish("unknown"),
    );
    return () => {
      isOver = true;
    };
  }, [key, schemaKeys.length]);
  if (possible.length > SCHEMAS_MAX) return "unknown";
  if (!applies) return "none";
  return answer?.key === key ? answer.secrecy : "asking";
}

/** Shows its children, which show the key's value. If that may hold secrets, the user has to ask first. */
export function GuardedValue({ name, children }: { name: Bytes; children: ComponentChildren }): JSX.Element | null {
  const secrecy = useSecrecy(name);
  const [shownKey, setShownKey] = useState<Bytes | null>(null);
  if (secrecy === "none" || shownKey === name) return <>{children}</>;
  if (secrecy === "asking") return null;
  return (
    <Notice mood="info" title={secrecy === "secrets" ? "This key belongs to a configuration with secrets" : "The schema of this key could not be checked for secrets"}>
      <p>The Configuration screen shows its texts with the secrets masked.</p>
      <button type="button" onClick={() => setShownKey(name)}>Show secrets</button>
    </Notice>
  );
}

/** Shows a part of the key's value in a list, unless it may hold secrets. */
export function GuardedExcerpt({ name, text }: { name: Bytes; text: string }): JSX.Element {
  return <>{{ none: text, asking: "", secrets: "(may hold secrets)", unknown: "(may hold secrets)" }[useSecrecy(name)]}</>;
}
