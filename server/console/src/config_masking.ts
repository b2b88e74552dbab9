// Asks the member to mask the values that a schema marks writeOnly. Masked texts are only shown: they are never edited or saved.
import { call } from "./api";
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
