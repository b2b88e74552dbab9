// A text that somebody writes, with the numbers of its lines, and what is wrong with it beside them.
import type { JSX } from "preact";
import { useEffect, useId, useMemo, useRef, useState } from "preact/hooks";
import type { Checked, Fault } from "./config_api";
import { showFault } from "./config_api";
import { Notice } from "./ui";
import { plural } from "./words";

const TYPING_MS = 250;
const LINES_SHOWN_MIN = 8;
const LINES_SHOWN_MAX = 26;

export interface Findings {
  /** Of the texts as they are now; while they are checked, null. */
  checked: Checked | null;
  /** Why they could not be checked. */
  error: string;
}

/** Has the texts checked once somebody rests. `inputs` are what they depend on. */
export function useFindings(find: (signal: AbortSignal) => Promise<Checked>, inputs: readonly unknown[]): Findings {
  const [findings, setFindings] = useState<Findings>({ checked: null, error: "" });
  useEffect(() => {
    const ended = new AbortController();
    const finish = (now: Findings): void => {
      if (!ended.signal.aborted) setFindings(now);
    };
    setFindings((before) => (before.checked === null ? before : { checked: null, error: "" }));
    const timer = window.setTimeout(() => {
      const found = Promise.resolve().then(() => find(ended.signal));
      found.then(
        (checked) => finish({ checked, error: "" }),
        (error: unknown) => finish({ checked: null, error: error instanceof Error ? error.message : String(error) }),
      );
    }, TYPING_MS);
    return () => {
      window.clearTimeout(timer);
      ended.abort();
    };
  }, inputs);
  return findings;
}

/** The numbers of all lines, in few pieces: a text may have thousands. */
function numbersOf(count: number, marked: Set<number>): (string | JSX.Element)[] {
  const pieces: (string | JSX.Element)[] = [];
  let plain = "";
  for (let line = 1; line <= count; line++) {
    if (!marked.has(line)) {
      plain += `${line}\n`;
      continue;
    }
    pieces.push(plain, <b key={line}>{`✕ ${line}\n`}</b>);
    plain = "";
  }
  return [...pieces, plain];
}

interface EditorProps {
  label: string;
  text: string;
  /** None: it can only be read. */
  onInput?: (text: string) => void;
  /** Those of this text. */
  faults: Fault[];
}

export function TextEditor({ label, text, onInput, faults }: EditorProps): JSX.Element {
  const area = useRef<HTMLTextAreaElement>(null);
  const numbers = useRef<HTMLPreElement>(null);
  const list = useId();
  const lines = text.split(/\r\n?|\n/);
  const goTo = (line: number): void => {
    const element = area.current;
    element?.focus();
    if (element === null || line === 0) return;
    const begin = lines.slice(0, line - 1).reduce((sum, each) => sum + each.length + 1, 0);
    element.setSelectionRange(begin, begin + (lines[line - 1] ?? "").length);
    element.scrollTop = (element.scrollHeight / lines.length) * Math.max(0, line - 4);
  };
  return (
    <div class="text-editor">
      <div class="page">
        <pre ref={numbers} class="mono numbers" aria-hidden="true">
          {useMemo(() => numbersOf(lines.length, new Set(faults.map((fault) => fault.line ?? 0))), [lines.length, faults])}
        </pre>
        <textarea
          ref={area}
          class="mono"
          aria-label={label}
          aria-invalid={faults.length > 0}
          aria-describedby={list}
          spellcheck={false}
          autocapitalize="off"
          wrap="off"
          readOnly={onInput === undefined}
          rows={Math.max(LINES_SHOWN_MIN, Math.min(LINES_SHOWN_MAX, lines.length + 1))}
          value={text}
          onInput={(event) => onInput?.(event.currentTarget.value)}
          onScroll={(event) => {
            if (numbers.current) numbers.current.scrollTop = event.currentTarget.scrollTop;
          }}
        />
      </div>
      <ul id={list} class="faults" aria-label="Errors">
        {faults.map((fault, i) => (
          <li key={i}>
            <button type="button" onClick={() => goTo(fault.line ?? 0)}>
              {fault.line ? <strong>Line {fault.line} </strong> : null}
              {fault.pointer && <span class="mono">{fault.pointer} </span>}
              {fault.message.replace(/^line \d+, (column \d+): /, "($1) ").replace(/^line \d+: /, "")}
            </button>
          </li>
        ))}
      </ul>
    </div>
  );
}

export function Warnings({ warnings }: { warnings: Fault[] }): JSX.Element | null {
  if (warnings.length === 0) return null;
  return (
    <Notice mood="warn" title={plural(warnings.length, "warning")}>
      {warnings.map((warning, i) => (
        <p key={i} class="break">
          {showFault(warning)}
        </p>
      ))}
    </Notice>
  );
}

/** Whether all is well, as soon as it is known. A screen reader says each change of it. */
export function Verdict({ findings }: { findings: Findings }): JSX.Element {
  const { checked, error } = findings;
  const faults = checked?.faults ?? null;
  const isWell = faults?.length === 0;
  return (
    <span role="status" class={isWell ? "verdict good" : faults || error ? "verdict bad" : "verdict quiet"}>
      {error ? `Not checked: ${error}` : faults === null ? "Checking…" : isWell ? "✓ No errors" : `✕ ${plural(faults.length, "error")}`}
    </span>
  );
}
