// Asks the member to mask the values that a schema marks writeOnly, and to put them back after an edit. Masked texts are never saved.
import { call } from "./api";
import type { Fault } from "./config_api";
import type { Documents } from "./config_input";

/** The member takes two versions of this many texts in one call. */
const NAMES_PER_CALL = 100;

/** Two versions of texts, and optionally the merged value of the second, as JSON. */
export interface Texts {
  before: Documents;
  after: Documents;
  value: string;
}

export interface Formats {
  before_format: string;
  after_format: string;
  /** Numbers the masks of the only text, so that it can be edited. */
  numbered?: boolean;
}

/** The previous call. Calls wait for each other, because a member queues only a few for each client. */
let lastCall: Promise<unknown> = Promise.resolve();

function callMask(request: object, signal?: AbortSignal): Promise<Partial<Texts> & { has_secrets?: boolean }> {
  const masking = lastCall.then(() => {
    signal?.throwIfAborted();
    return call<Partial<Texts>>("config/mask", request, signal);
  });
  lastCall = masking.catch(() => undefined);
  return masking;
}

/** Every text with numbered masks has this one. */
export const FIRST_MASK = "<masked secret 1>";

/** Returns `edited` with the secrets of `original`, or the reason why that is not possible. */
export async function unmaskText(request: Record<"name" | "format" | "schema" | "original" | "edited", string>): Promise<{ text: string; fault: Fault | null }> {
  return { text: "", fault: null, ...(await call<{ text?: string; fault?: Fault }>("config/unmask", request)) };
}

let lastSchema = { schema: "", hasSecrets: false };

/** Returns true if the schema marks some value as a secret. */
export async function marksSecrets(schema: string | null): Promise<boolean> {
  if (schema === null) return false;
  if (lastSchema.schema !== schema) lastSchema = { schema, hasSecrets: (await callMask({ schema })).has_secrets === true };
  return lastSchema.hasSecrets;
}

export async function maskTexts(schema: string, texts: Texts, formats: Formats, signal: AbortSignal): Promise<Texts> {
  const names = Object.keys({ ...texts.before, ...texts.after });
  let masked: Texts = { before: {}, after: {}, value: "" };
  for (let first = 0; first === 0 || first < names.length; first += NAMES_PER_CALL) {
    const taken = new Set(names.slice(first, first + NAMES_PER_CALL));
    const part = (documents: Documents): Documents => Object.fromEntries(Object.entries(documents).filter(([name]) => taken.has(name)));
    const request = { schema, ...formats, before: part(texts.before), after: part(texts.after), value: first === 0 ? texts.value : "" };
    const sent = await callMask(request, signal);
    masked = { before: { ...masked.before, ...sent.before }, after: { ...masked.after, ...sent.after }, value: sent.value ?? masked.value };
  }
  return masked;
}
