// Keeps the secrets of a configuration off the screen until the user asks for them.
import type { ComponentChildren, JSX } from "preact";
import { createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import type { Reading } from "./config_api";
import type { Formats, Texts } from "./config_masking";
import { maskTexts } from "./config_masking";
import { Failure } from "./ui";

interface Secrets {
  /** null: it marks no secrets. */
  schema: string | null;
  /** The format of the version in force. */
  format: string;
  /** True if the user has asked for the secrets. */
  isShown: boolean;
  setShown: (isShown: boolean) => void;
}

const SecretsContext = createContext<Secrets>({ schema: null, format: "", isShown: false, setShown: () => undefined });

export const useSecrets = (): Secrets => useContext(SecretsContext);

/** Masks the texts and differences among its children. The user's choice ends when it is removed. */
export function SecretsOf({ reading, children }: { reading: Reading; children: ComponentChildren }): JSX.Element {
  const [isShown, setShown] = useState(false);
  const schema = reading.hasSecrets ? reading.schema : null;
  return <SecretsContext.Provider value={{ schema, format: reading.format, isShown, setShown }}>{children}</SecretsContext.Provider>;
}

export function SecretsButton(): JSX.Element | null {
  const { schema, isShown, setShown } = useSecrets();
  if (schema === null) return null;
  return (
    <div>
      <button type="button" onClick={() => setShown(!isShown)}>
        {isShown ? "Hide secrets" : "Show secrets"}
      </button>
    </div>
  );
}

export interface Masked {
  /** null: they are not masked yet, or `error` says why they cannot be. */
  texts: Texts | null;
  error: string;
}

/** Returns the texts as they may be shown. A missing format is that of the version in force. With `isOpen` nothing is masked. */
export function useMasked(given: Partial<Texts>, formats: Partial<Formats> = {}, isOpen = false): Masked {
  const secrets = useSecrets();
  const texts = { before: {}, after: {}, value: "", ...given };
  const allFormats = { before_format: secrets.format, after_format: secrets.format, ...formats };
  const schema = isOpen || secrets.isShown ? null : secrets.schema;
  const request = schema === null ? "" : JSON.stringify([schema, texts, allFormats]);
  const [answer, setAnswer] = useState<Masked & { request: string }>({ request: "", texts: null, error: "" });
  useEffect(() => {
    if (schema === null) return undefined;
    const ended = new AbortController();
    const finish = (now: Masked): void => {
      if (!ended.signal.aborted) setAnswer({ ...now, request });
    };
    maskTexts(schema, texts, allFormats, ended.signal).then(
      (masked) => finish({ texts: masked, error: "" }),
      (reason: unknown) => finish({ texts: null, error: reason instanceof Error ? reason.message : String(reason) }),
    );
    return () => ended.abort();
  }, [request]);
  if (schema === null) return { texts, error: "" };
  return answer.request === request ? answer : { texts: null, error: "" };
}

/** Takes the place of texts that are not masked. */
export function NotMasked({ error }: { error: string }): JSX.Element {
  return error ? <Failure text={`The text is not shown, because its secrets cannot be masked: ${error}`} /> : <p class="quiet">Masking secrets…</p>;
}
