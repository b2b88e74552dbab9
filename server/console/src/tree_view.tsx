// Shows a KeyTree: of any number of rows only those that can be seen exist on the page.
import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { Bytes } from "./bytes";
import { showKey } from "./bytes";
import { cluster } from "./cluster";
import type { KeyRange } from "./key_ranges";
import type { Row } from "./key_tree";
import { KeyTree } from "./key_tree";
import { usePolling, useStore } from "./store";

const ROW_HEIGHT = 32;
const ROWS_BEYOND = 10;
const RETRY_MS = 2_000;

export interface TreeViewProps {
  prefix: Bytes;
  readable: KeyRange[];
  selected: Bytes | null;
  onSelect: (key: Bytes) => void;
  onFolderDetails: (prefix: Bytes) => void;
}

export function TreeView({ prefix, readable, selected, onSelect, onFolderDetails }: TreeViewProps): JSX.Element {
  const box = useRef<HTMLDivElement>(null);
  const [, render] = useState({});
  const tree = useRef<KeyTree | null>(null);
  tree.current ??= new KeyTree(prefix, readable, () => render({}));
  const [top, setTop] = useState(0);
  const [active, setActive] = useState(0);
  const { rows } = tree.current;
  const height = box.current?.clientHeight || 600;
  const first = Math.max(0, Math.floor(top / ROW_HEIGHT) - ROWS_BEYOND);
  const shown = rows.slice(first, Math.ceil((top + height) / ROW_HEIGHT) + ROWS_BEYOND);
  const latest = useRef(shown);
  latest.current = shown;

  useEffect(() => {
    for (const row of shown) if (row.kind === "more") void tree.current?.more(row.folder);
  });
  useEffect(() => {
    if (selected !== null) tree.current?.reveal(selected);
  }, [selected]);
  // The frame asks for the revision all the time: while it stays, so does all that is shown.
  const revision = useStore(cluster)?.revision ?? 0;
  const read = useRef(revision);
  const refresh = async (): Promise<void> => {
    if (read.current === revision && !tree.current?.hasErrors) return;
    await tree.current?.refresh(latest.current);
    read.current = revision; // not after a failure, so that the next round retries
  };
  usePolling(refresh, RETRY_MS, [revision]);

  const open = (row: Row | undefined): void => {
    if (row?.kind !== "entry") return;
    if (row.entry.isFolder) tree.current?.toggle(row);
    else onSelect(row.entry.key);
  };
  const goTo = (index: number): void => {
    const next = Math.max(0, Math.min(rows.length - 1, index));
    setActive(next);
    const element = box.current;
    if (element === null) return;
    if (next * ROW_HEIGHT < element.scrollTop) element.scrollTop = next * ROW_HEIGHT;
    else if ((next + 1) * ROW_HEIGHT > element.scrollTop + height) element.scrollTop = (next + 1) * ROW_HEIGHT - height;
  };
  const onKeyDown = (event: KeyboardEvent): void => {
    const index = keyTarget(event.key, rows, active, Math.floor(height / ROW_HEIGHT));
    if (index === null || event.target instanceof HTMLButtonElement) return;
    event.preventDefault();
    if (index === "open") open(rows[active]);
    else goTo(index);
  };
  return (
    <div
      ref={box}
      class="tree"
      role="tree"
      aria-label="Keys"
      tabIndex={0}
      aria-activedescendant={`row-${active}`}
      onScroll={(event) => setTop(event.currentTarget.scrollTop)}
      onKeyDown={onKeyDown}
    >
      <div style={{ height: `${rows.length * ROW_HEIGHT}px` }}>
        {shown.map((row, i) => (
          <TreeRow
            key={row.id}
            row={row}
            index={first + i}
            isActive={first + i === active}
            isSelected={row.kind === "entry" && !row.entry.isFolder && row.entry.key === selected}
            onFolderDetails={onFolderDetails}
            onClick={() => {
              setActive(first + i);
              open(row);
            }}
          />
        ))}
      </div>
    </div>
  );
}

/** What a key of the keyboard means in a tree: a row to go to, or to open or close the present one. */
function keyTarget(key: string, rows: Row[], active: number, page: number): number | "open" | null {
  const row = rows[active];
  const isFolder = row?.kind === "entry" && row.entry.isFolder;
  const isOpen = row?.kind === "entry" && row.isOpen;
  switch (key) {
    case "ArrowDown":
      return active + 1;
    case "ArrowUp":
      return active - 1;
    case "PageDown":
      return active + page;
    case "PageUp":
      return active - page;
    case "Home":
      return 0;
    case "End":
      return rows.length - 1;
    case "ArrowRight":
      return isFolder ? (isOpen ? active + 1 : "open") : null;
    case "ArrowLeft":
      return isOpen ? "open" : rows.findLastIndex((above, i) => i < active && above.depth < (row?.depth ?? 0));
    case "Enter":
    case " ":
      return "open";
    default:
      return null;
  }
}

interface TreeRowProps {
  row: Row;
  index: number;
  isActive: boolean;
  isSelected: boolean;
  onClick: () => void;
  onFolderDetails: (prefix: Bytes) => void;
}

function TreeRow({ row, index, isActive, isSelected, onClick, onFolderDetails }: TreeRowProps): JSX.Element {
  const place = { top: `${index * ROW_HEIGHT}px`, height: `${ROW_HEIGHT}px`, paddingLeft: `${8 + 18 * row.depth}px` };
  if (row.kind !== "entry") {
    return (
      <div class="row quiet" style={place}>
        {row.kind === "note" ? row.text : "Loading…"}
      </div>
    );
  }
  const { entry, isOpen } = row;
  const classes = ["row", isActive && "active", isSelected && "selected", entry.isFresh && "fresh"].filter(Boolean).join(" ");
  return (
    // biome-ignore lint/a11y/useFocusableInteractive: the tree has the focus, and names its row with aria-activedescendant
    // biome-ignore lint/a11y/useKeyWithClickEvents: the tree handles the keyboard
    <div
      id={`row-${index}`}
      class={classes}
      style={place}
      role="treeitem"
      aria-label={showKey(row.name) + (entry.leased ? " leased" : "")}
      aria-level={row.depth + 1}
      aria-selected={isSelected}
      {...(entry.isFolder ? { "aria-expanded": isOpen } : {})}
      title={showKey(entry.key)}
      onClick={onClick}
    >
      <span class="fold" aria-hidden="true">
        {entry.isFolder ? (isOpen ? "▾" : "▸") : ""}
      </span>
      <span class={entry.isFolder ? "name folder" : "name"}>{showKey(row.name) || "(empty name)"}</span>
      {entry.isFolder && (
        <button
          type="button"
          class="folder-details"
          aria-label={`Details of ${showKey(entry.key)}`}
          title="Size, export and deletion"
          tabIndex={isActive ? 0 : -1}
          onClick={(event) => {
            event.stopPropagation();
            onFolderDetails(entry.key);
          }}
        >
          Details
        </button>
      )}
      {entry.leased && (
        <span class="hint" title="The key is deleted when its lease expires">
          leased
        </span>
      )}
    </div>
  );
}
