// Names, texts and rollout settings as people type them. These functions need no page.

/** Texts by name: the document, "checkout", and its layers, "checkout@eu". */
export type Documents = Record<string, string>;
/** Texts to publish; null deletes a layer. */
export type Changes = Record<string, string | null>;
export type Labels = Record<string, string>;

export const FORMATS = ["json", "jsonc", "yaml", "toml", "properties", "env", "text"];

/** What is wrong with the name of a configuration, or of a layer; empty if nothing is. */
export function nameFault(name: string): string {
  if (name === "") return "It needs a name.";
  if (name.includes("@")) return "A name has no @: that is for layers.";
  // biome-ignore lint/suspicious/noControlCharactersInRegex: it looks for control characters
  return /[\x00-\x1f\x7f]/.test(name) ? "A name has no control characters." : "";
}

/** "eu" of "checkout@eu"; empty for the document itself. */
export function layerOf(document: string): string {
  const at = document.indexOf("@");
  return at < 0 ? "" : document.slice(at + 1);
}

export const withLf = (text: string | null): string | null => text?.replace(/\r\n?/g, "\n") ?? null;

/** Returns the texts that differ from the stored ones. A browser edits with LF, so a text with CRLF line ends gets those back. */
export function changesOf(texts: Changes, stored: Documents): Changes {
  const changes = Object.entries(texts).flatMap(([document, text]): [string, string | null][] => {
    const before = Object.hasOwn(stored, document) ? stored[document]! : null;
    if (withLf(text) === withLf(before)) return [];
    const hasCrlf = before?.includes("\r\n") && !/(^|[^\r])\n/.test(before);
    return [[document, hasCrlf && text !== null ? text.replace(/\r?\n/g, "\r\n") : text]];
  });
  return Object.fromEntries(changes);
}

/** Steps of a roll-out as somebody types them: "10, 50"; null if they are no rising percentages. */
export function readSteps(text: string): number[] | null {
  const steps = text.split(/[\s,%]+/).filter(Boolean).map(Number);
  const areRising = steps.every((step, i) => Number.isInteger(step) && step > (steps[i - 1] ?? 0) && step <= 100);
  return steps.length > 0 && areRising ? steps : null;
}

/** "region=eu, zone=a"; null if something has no value. */
export function readLabels(text: string): Labels | null {
  const pairs = text.split(",").map((pair) => pair.trim()).filter(Boolean);
  const entries = pairs.map((pair): [string, string] => [pair.split("=")[0]!.trim(), pair.slice(pair.indexOf("=") + 1).trim()]);
  return pairs.every((pair) => /^[^=]+=/.test(pair)) ? Object.fromEntries(entries) : null;
}
