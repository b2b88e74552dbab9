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
const KEY_WITH_TEXTS = /^(?:config\/|config\.stage\/|config\.log\/(?=.*@))([^@]+)/;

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
  const name = KEY_WITH_TEXTS.exec(key)?.[1];
  const schemaKey = `config.schema/${name}`;
  const applies = usePermissions().canRead(singleKey(schemaKey)) && name !== undefined;
  const [answer, setAnswer] = useState<{ key: Bytes; secrecy: Secrecy } | null>(null);
  useEffect(() => {
    if (!applies) return undefined;
    let isOver = false;
    const finish = (secrecy: Secrecy): void => {
      if (!isOver) setAnswer({ key, secrecy });
    };
    hasSecrets(schemaKey).then(
      (has) => finish(has ? "secrets" : "none"),
      () => finish("unknown"),
    );
    return () => {
      isOver = true;
    };
  }, [key, applies]);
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
