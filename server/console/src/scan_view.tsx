// Shows how far a search has come, and pages through its results.
import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { ALL_KEYS } from "./key_ranges";
import { usePermissions } from "./permissions";
import type { Scan } from "./scan";
import { plural, showCount } from "./words";

/** `keyScope` says which keys the search reads, if not all that the user can read. */
export function ScanStatus({ scan, keyScope = "" }: { scan: Scan & { restart: () => void }; keyScope?: string }): JSX.Element {
  const isLimited = !usePermissions().canRead(ALL_KEYS);
  const { checked, total, unit } = scan.progress ?? { checked: 0, total: 0, unit: "key" };
  const scope = isLimited ? " that you can read" : unit === "key" ? keyScope : "";
  if (scan.completeAsOf === null) {
    const progress = scan.progress && ` Checked ${showCount(checked)} of ${plural(total, unit)}${scope}, so this list is incomplete.`;
    return <p class="quiet">{scan.error ? "The search has failed and will be retried." : "Searching…"}{progress}</p>;
  }
  return (
    <div class="scan-status">
      <span class="quiet">
        Checked {plural(checked, unit)}{scope} at {scan.completeAsOf.toLocaleTimeString()}.
      </span>
      <button type="button" onClick={scan.restart}>Refresh</button>
    </div>
  );
}

/** Returns the items of the current page and the buttons that change it. A new `query` returns to the first page. */
export function usePages<T>(items: T[], size: number, query: string): { shown: T[]; pager: JSX.Element | null } {
  const [chosen, setChosen] = useState({ query, page: 0 });
  const last = Math.max(0, Math.ceil(items.length / size) - 1);
  const page = chosen.query === query ? Math.min(chosen.page, last) : 0;
  const shown = items.slice(page * size, (page + 1) * size);
  const button = (text: string, target: number): JSX.Element => (
    <button type="button" disabled={target === page || target < 0 || target > last} onClick={() => setChosen({ query, page: target })}>
      {text}
    </button>
  );
  const pager = (
    <div class="bar" role="group" aria-label="Pages">
      <span>
        {showCount(page * size + 1)}–{showCount(page * size + shown.length)} of {showCount(items.length)}
      </span>
      <div class="buttons">
        {button("First", 0)}
        {button("Previous", page - 1)}
        {button("Next", page + 1)}
        {button("Last", last)}
      </div>
    </div>
  );
  return { shown, pager: last > 0 ? pager : null };
}
