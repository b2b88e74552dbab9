// A value as text, as indented JSON or as bytes.
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import type { Bytes } from "./bytes";
import { hexDump, toText } from "./bytes";
import type { DiffLine } from "./diff";
import { aroundChanges, diffLines } from "./diff";
import { indentJson, looksLikeJson } from "./json_text";
import { Choice } from "./ui";
import { showSize } from "./words";

type Format = "text" | "json" | "bytes";

const CHARS_SHOWN = 100_000;

/** The forms that the value can be shown in, the one that suits it best first. */
function formatsOf(value: Bytes): Format[] {
  const text = toText(value);
  if (text === null) return ["bytes"];
  return looksLikeJson(text) ? ["json", "text", "bytes"] : ["text", "bytes"];
}

const NAMES: Record<Format, string> = { json: "JSON", text: "Text", bytes: "Bytes" };

export function ValueView({ value }: { value: Bytes }): JSX.Element {
  const formats = useMemo(() => formatsOf(value), [value]);
  const [wanted, setWanted] = useState<Format | null>(null);
  const [showAll, setShowAll] = useState(false);
  const format = wanted !== null && formats.includes(wanted) ? wanted : formats[0]!;
  const most = showAll ? Infinity : CHARS_SHOWN;
  const whole = useMemo(() => {
    if (format === "bytes") return hexDump(value.slice(0, most / 4), 16);
    const text = toText(value) ?? "";
    return format === "json" ? (indentJson(text) ?? text) : text;
  }, [value, format, most]);
  const isCut = whole.length > most || (format === "bytes" && value.length > most / 4);
  return (
    <div class="value">
      <div class="bar">
        <Choice
          label="Show the value as"
          options={formats.map((each) => [each, NAMES[each]] as const)}
          value={format}
          onChange={setWanted}
        />
        <span class="quiet">{showSize(value.length)}</span>
      </div>
      <pre class={format === "bytes" ? "mono" : "mono wrap"} role="group" tabIndex={0} aria-label="Value">
        {whole.slice(0, most) || <span class="quiet">(empty)</span>}
      </pre>
      {isCut && <button type="button" onClick={() => setShowAll(true)}>Show all of it</button>}
    </div>
  );
}

/** Both in the same form, or every line would differ. */
function comparable(before: Bytes, after: Bytes): [string, string] {
  const [a, b] = [toText(before), toText(after)];
  if (a === null || b === null) return [hexDump(before, 16), hexDump(after, 16)];
  const areJson = [a, b].every((text) => text === "" || looksLikeJson(text));
  return areJson ? [indentJson(a) ?? a, indentJson(b) ?? b] : [a, b];
}

const SPOKEN: Record<DiffLine["mark"], string> = { "+": "added: ", "-": "removed: ", " ": "" };

/** What has changed from one value to another. */
export function Difference({ before, after }: { before: Bytes; after: Bytes }): JSX.Element {
  const [a, b] = useMemo(() => comparable(before, after), [before, after]);
  return before === after ? <p class="quiet">The same value.</p> : <LineDifference before={a} after={b} />;
}

export function LineDifference({ before, after }: { before: string; after: string }): JSX.Element {
  const lines = useMemo(() => aroundChanges(diffLines(before, after)), [before, after]);
  return (
    <pre class="mono wrap diff">
      {lines.slice(0, 500).map((line, i) =>
        line === null ? (
          <div key={i} class="quiet">
            ⋯
          </div>
        ) : (
          <div key={i} class={{ "+": "added", "-": "removed", " ": "" }[line.mark]}>
            <span class="unseen">{SPOKEN[line.mark]}</span>
            <span aria-hidden="true">{line.mark} </span>
            {line.text}
          </div>
        ),
      )}
      {lines.length > 500 && <div class="quiet">…and {lines.length - 500} lines more</div>}
    </pre>
  );
}
