// The Keys screen: the tree or search results, and beside them the chosen key or folder.
import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { prefixEnd, readKey, showKey } from "./bytes";
import { KeyChanges } from "./key_changes";
import { KeyDetail } from "./key_detail";
import { beginEdit, KeyEditor } from "./key_editor";
import { KeyFolder } from "./key_folder";
import type { KeyRange } from "./key_ranges";
import { ALL_KEYS, intersect, prefixRange, showRange } from "./key_ranges";
import { KeySearch } from "./key_search";
import type { Permissions } from "./permissions";
import { usePermissions } from "./permissions";
import { goTo, linkTo, route } from "./route";
import { useStore } from "./store";
import { TreeView } from "./tree_view";

const TYPING_MS = 250;
const SEARCH_CHARS_MAX = 500;

type Params = Record<string, string>;

export function KeysScreen(): JSX.Element {
  const params = Object.fromEntries(useStore(route).params);
  const { prefix = "", search = "", values = "", key = "", view = "" } = params;
  const may = usePermissions();
  const [searches, setSearches] = useState(0);
  const ranges = may.readableIn(prefixRange(readKey(prefix)));
  const selected = key ? readKey(key) : null;
  const show = (chosen: Params): void => goTo("keys", { prefix, search, values, ...chosen });
  const startSearch = (query: Params): void => {
    if (query.search === search && query.values === values) setSearches(searches + 1);
    goTo("keys", { ...params, ...query });
  };
  // The lists start again when the prefix or the permissions change.
  const scope = JSON.stringify([prefix, ranges]);
  return (
    <div class={key || view ? "keys chosen" : "keys"}>
      <section class="list" aria-label="All keys">
        <div class="bar">
          <PrefixField prefix={prefix} onChange={(next) => goTo("keys", { ...Object.fromEntries(route.value.params), prefix: next })} />
          <SearchForm search={search} inValues={values !== ""} onSearch={startSearch} />
          <div class="buttons">
            {ranges.length > 0 && (
              <>
                <button type="button" aria-pressed={view === "changes"} onClick={() => show(view === "changes" ? {} : { view: "changes" })}>
                  Live changes
                </button>
                <button type="button" onClick={() => show({ view: "folder", folder: prefix })}>Size and export</button>
              </>
            )}
            {may.editable.length > 0 && <button type="button" onClick={() => show({ view: "new" })}>New key</button>}
          </div>
          {!may.canRead(ALL_KEYS) && <Permitted may={may} />}
        </div>
        {ranges.length === 0 ? (
          <p class="detail quiet">Your roles do not allow you to read keys with this prefix.</p>
        ) : search ? (
          <KeySearch
            key={JSON.stringify([scope, search, values, searches])}
            ranges={ranges}
            wanted={readKey(search)}
            inValues={values !== ""}
            selected={selected}
            linkOf={(match) => linkTo("keys", { prefix, search, values, key: showKey(match) })}
          />
        ) : (
          <TreeView
            key={scope}
            prefix={readKey(prefix)}
            readable={ranges}
            selected={selected}
            onSelect={(chosen) => show({ key: showKey(chosen) })}
            onFolderDetails={(folder) => show({ view: "folder", folder: showKey(folder) })}
          />
        )}
      </section>
      <Chosen key={JSON.stringify(may.readable)} params={params} ranges={ranges} show={show} />
    </div>
  );
}

/** The pane beside the list. `ranges` are the readable keys with the screen's prefix. */
function Chosen({ params, ranges, show }: { params: Params; ranges: KeyRange[]; show: (chosen: Params) => void }): JSX.Element {
  const { prefix = "", key = "", view = "", folder = "" } = params;
  const may = usePermissions();
  const close = (): void => show({});
  if (key) return <KeyDetail key={key} name={readKey(key)} onClose={close} />;
  if (view === "changes") return <KeyChanges key={prefix} prefix={readKey(prefix)} ranges={ranges} onClose={close} />;
  if (view === "folder") return <KeyFolder key={folder} prefix={readKey(folder)} onClose={close} />;
  if (view !== "new") return <article class="detail empty quiet">Choose a key to see its value and its history.</article>;
  const [first] = [...intersect(may.editable, prefixRange(readKey(prefix))), ...may.editable];
  const name = first === undefined || first.from === "\0" ? prefix : showKey(first.from);
  return (
    <article class="detail" aria-label="New key">
      <h2>New key</h2>
      <KeyEditor keyName={null} start={beginEdit(name, null)} onSaved={(made) => show({ key: showKey(made) })} onCancel={close} />
    </article>
  );
}

/** Lists the keys that a limited user may read, including prefixes that have no keys yet. */
function Permitted({ may }: { may: Permissions }): JSX.Element {
  const linkOf = ({ from, end }: KeyRange): string | undefined => {
    if (end === `${from}\0`) return linkTo("keys", { key: showKey(from) });
    return end === prefixEnd(from) ? linkTo("keys", { prefix: showKey(from) }) : undefined;
  };
  const accessTo = (range: KeyRange): string => {
    if (may.canWrite(range)) return "read and write";
    return may.writableIn(range).length > 0 ? "read, and write in part" : "read only";
  };
  return (
    <details class="permitted" open={may.readable.length <= 5}>
      <summary>You see only the keys that your roles allow</summary>
      <ul>
        {may.readable.map((range) => (
          <li key={range.from} class="break">
            {linkOf(range) ? <a href={linkOf(range)}>{showRange(range)}</a> : showRange(range)} <small>{accessTo(range)}</small>
          </li>
        ))}
      </ul>
    </details>
  );
}

/** Searches on Enter and not while the user types, because a search may read many keys. */
function SearchForm({ search, inValues, onSearch }: { search: string; inValues: boolean; onSearch: (query: Params) => void }): JSX.Element {
  const [text, setText] = useState(search);
  useEffect(() => setText(search), [search]);
  const start = (wanted: string, values: boolean): void => onSearch({ search: wanted, values: values ? "1" : "" });
  return (
    <form
      class="key-search"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        start(text, inValues);
      }}
    >
      <input
        class="mono search"
        type="search"
        aria-label="Search text"
        placeholder="Contains…"
        value={text}
        pattern={`.{0,${SEARCH_CHARS_MAX}}`}
        title={`At most ${SEARCH_CHARS_MAX} characters`}
        spellcheck={false}
        autocapitalize="off"
        onInput={(event) => {
          setText(event.currentTarget.value);
          if (event.currentTarget.value === "") start("", inValues);
        }}
      />
      <label class="check">
        <input type="checkbox" checked={inValues} onChange={(event) => start(text, event.currentTarget.checked)} />
        Values too
      </label>
      <button type="submit">Search</button>
    </form>
  );
}

function PrefixField({ prefix, onChange }: { prefix: string; onChange: (prefix: string) => void }): JSX.Element {
  const [text, setText] = useState(prefix);
  useEffect(() => setText(prefix), [prefix]);
  // The timer must stop as soon as the field is removed, or it would navigate back to this screen.
  useLayoutEffect(() => {
    if (text === prefix) return undefined;
    const timer = window.setTimeout(() => onChange(text), TYPING_MS);
    return () => window.clearTimeout(timer);
  }, [text]);
  return (
    <input
      class="mono search"
      type="search"
      aria-label="Prefix"
      placeholder="Prefix, such as app/"
      value={text}
      spellcheck={false}
      autocapitalize="off"
      onInput={(event) => setText(event.currentTarget.value)}
    />
  );
}
