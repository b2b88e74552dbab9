// The member's calls behind the list of feature flags. The member parses, evaluates and edits the texts.
import { call, Refused } from "./api";
import type { Reading } from "./config_api";
import { compareNames } from "./words";

const FAILED_PRECONDITION = 9;

export interface Flag {
  name: string;
  enabled: boolean;
  /** Empty: the default in the caller's code. */
  default_variant: string;
  /** The values as JSON, sorted by name. */
  variants: Map<string, string>;
  /** JSON; empty: there is no rule. */
  targeting: string;
  description: string;
  /** The layers that change or remove it. */
  layers: string[];
  /** True if its state or the names of its variants are secrets. */
  masked: boolean;
  /** The result for a context. */
  variant: string;
  reason: string;
  error: string;
}

/** The texts whose flags are shown. */
export interface FlagSource {
  reading: Reading;
  /** Empty: the document alone. */
  layer: string;
}

export const documentOf = ({ reading, layer }: FlagSource): string => (layer === "" ? reading.name : `${reading.name}@${layer}`);

/** Returns the flags, with the secrets of `schema` masked. With a context, which is JSON, it also evaluates them. */
export async function listFlags({ reading, layer }: FlagSource, schema: string | null, context: string | null, signal: AbortSignal): Promise<Flag[]> {
  const { name, documents, format } = reading;
  const request = { name, documents, format, layers: layer === "" ? [] : [layer], ...(schema === null ? {} : { schema }), ...(context === null ? {} : { context }) };
  type Sent = Partial<Omit<Flag, "variants">> & { variants?: Record<string, string> };
  const { flags = [] } = await call<{ flags?: Sent[] }>("config/flags", request, signal);
  const empty = { name: "", enabled: false, default_variant: "", targeting: "", description: "", layers: [], masked: false, variant: "", reason: "", error: "" };
  return flags.map((sent) => ({ ...empty, ...sent, variants: new Map(Object.entries(sent.variants ?? {}).sort(([a], [b]) => compareNames(a, b))) }));
}

export interface FlagChange {
  flag: Flag;
  field: "state" | "defaultVariant";
  value: string;
}

/** Returns the text of the source's document or layer with the change, and with its comments and layout. */
export async function editFlag(source: FlagSource, { flag, field, value }: FlagChange, signal: AbortSignal): Promise<string> {
  const { documents, format } = source.reading;
  const pointer = `/flags/${flag.name.replaceAll("~", "~0").replaceAll("/", "~1")}/${field}`;
  const request = { name: documentOf(source), documents, format, pointer, value, type: "string" };
  try {
    return (await call<{ text: string }>("config/edit", request, signal)).text;
  } catch (error) {
    throw error instanceof Refused && error.code === FAILED_PRECONDITION ? new Error(`${error.message} Use the text editor.`) : error;
  }
}
