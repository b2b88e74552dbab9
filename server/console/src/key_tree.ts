// The keys as folders: a key's folder ends with its next slash. Only what somebody looks at is read, a page at a time, so the
// number of keys does not matter: what lies in a folder is skipped by asking for the first key behind it.
import { call, rangeOf } from "./api";
import type { Bytes } from "./bytes";
import { fromBase64, prefixEnd } from "./bytes";
import type { KeyRange } from "./key_ranges";
import { intersect, isBeforeEnd } from "./key_ranges";
import type { RangeResponse } from "./messages";

const ENTRIES_A_PAGE = 200;
const REQUESTS_A_PAGE = 40;

export interface Entry {
  /** Of a folder, what its keys begin with. */
  key: Bytes;
  isFolder: boolean;
  revision: string;
  leased: boolean;
  /** It has changed since it was read before. */
  isFresh: boolean;
}

interface Page {
  from: Bytes;
  /** Where the next one begins; null: this is the last. */
  to: Bytes | null;
  entries: Entry[];
}

interface Folder {
  prefix: Bytes;
  /** What is not shown of its keys' names. */
  base: Bytes;
  depth: number;
  pages: Page[];
  isLoading: boolean;
  error: string;
}

export type Row =
  | { kind: "entry"; id: string; depth: number; name: Bytes; entry: Entry; isOpen: boolean; folder: Folder; page: Page }
  | { kind: "more"; id: string; depth: number; folder: Folder }
  | { kind: "note"; id: string; depth: number; text: string };

/** Reads the entries of a folder from `from` on. It requests only keys in `readable`, because the member rejects any other range. */
async function readPage(readable: KeyRange[], folder: Folder, from: Bytes, to: Bytes | null): Promise<Page> {
  const end = to ?? prefixEnd(folder.prefix);
  const entries: Entry[] = [];
  let cursor = from;
  let limit = ENTRIES_A_PAGE;
  for (let asked = 0; asked < REQUESTS_A_PAGE && entries.length < ENTRIES_A_PAGE; asked++) {
    const [part] = intersect(readable, { from: cursor || "\0", end });
    if (part === undefined) return { from, to, entries };
    const request = { ...rangeOf(part.from, part.end), limit: String(limit), keys_only: true, serializable: true };
    const response = await call<RangeResponse>("kv/range", request);
    const before = entries.length;
    for (const kv of response.kvs ?? []) {
      const key = fromBase64(kv.key);
      if (key < cursor) continue;
      const slash = key.indexOf("/", folder.base.length);
      const isFolder = slash >= 0;
      const name = isFolder ? key.slice(0, slash + 1) : key;
      const revision = isFolder ? "" : (kv.mod_revision ?? "");
      entries.push({ key: name, isFolder, revision, leased: !isFolder && kv.lease !== undefined, isFresh: false });
      cursor = isFolder ? prefixEnd(name) : `${key}\0`;
    }
    if (!response.more && part.end === end) return { from, to, entries };
    if (!response.more && cursor < part.end) cursor = part.end;
    // Folders of many keys: there is no use in reading what will be skipped.
    limit = response.more ? Math.min(ENTRIES_A_PAGE, 4 * (entries.length - before)) : ENTRIES_A_PAGE;
  }
  return { from, to: isBeforeEnd(cursor, end) ? cursor : to, entries };
}

export class KeyTree {
  rows: Row[] = [];
  private readonly folders = new Map<Bytes, Folder>();
  private readonly open = new Set<Bytes>();
  private isRefreshing = false;

  /** `onChange` is called after each change of `rows`. */
  constructor(
    private readonly prefix: Bytes,
    private readonly readable: KeyRange[],
    private readonly onChange: () => void,
  ) {
    this.folders.set(prefix, this.newFolder(prefix, prefix.slice(0, prefix.lastIndexOf("/") + 1), 0));
    this.lay();
  }

  toggle(row: Row & { kind: "entry" }): void {
    const prefix = row.entry.key;
    if (this.open.delete(prefix)) this.folders.delete(prefix);
    else this.open.add(prefix);
    this.lay();
  }

  /** Opens the folders that the key lies in. */
  reveal(key: Bytes): void {
    if (!key.startsWith(this.prefix)) return;
    for (let slash = key.indexOf("/", this.prefix.length); slash >= 0; slash = key.indexOf("/", slash + 1)) {
      this.open.add(key.slice(0, slash + 1));
    }
    this.lay();
  }

  /** Reads the next page of a folder, if there is one: whoever asks may have seen older rows. */
  async more(folder: Folder): Promise<void> {
    const last = folder.pages[folder.pages.length - 1];
    if (folder.isLoading || folder.error !== "" || last?.to === null) return;
    folder.isLoading = true;
    try {
      folder.pages.push(await readPage(this.readable, folder, last?.to ?? folder.prefix, null));
    } catch (error) {
      folder.error = error instanceof Error ? error.message : String(error);
    }
    folder.isLoading = false;
    this.lay();
  }

  get hasErrors(): boolean {
    return [...this.folders.values()].some((folder) => folder.error !== "");
  }

  /** Reads these rows again. Throws if that fails, or if an earlier refresh is still running. */
  async refresh(rows: Row[]): Promise<void> {
    if (this.isRefreshing) throw new Error("A refresh is running.");
    this.isRefreshing = true;
    await this.readAgain(rows).finally(() => (this.isRefreshing = false));
  }

  private async readAgain(rows: Row[]): Promise<void> {
    const pages = new Map<Page, Folder>();
    for (const row of rows) if (row.kind === "entry") pages.set(row.page, row.folder);
    const root = this.folders.get(this.prefix)!;
    if (pages.size === 0 && root.pages[0]) pages.set(root.pages[0], root); // it was empty
    let hasChanged = this.forgetErrors();
    for (const [page, folder] of pages) {
      const now = await readPage(this.readable, folder, page.from, page.to);
      const index = folder.pages.indexOf(page);
      if (index < 0 || !markFresh(page, now)) continue;
      folder.pages[index] = now;
      // So much has come that it does not reach to the next page: that one is read when somebody looks there.
      if (now.to !== page.to) folder.pages.length = index + 1;
      hasChanged = true;
    }
    if (hasChanged) this.lay();
  }

  private forgetErrors(): boolean {
    const failed = [...this.folders.values()].filter((folder) => folder.error !== "");
    for (const folder of failed) folder.error = "";
    return failed.length > 0;
  }

  private newFolder(prefix: Bytes, base: Bytes, depth: number): Folder {
    return { prefix, base, depth, pages: [], isLoading: false, error: "" };
  }

  private lay(): void {
    this.rows = [];
    this.layFolder(this.folders.get(this.prefix)!);
    this.onChange();
  }

  private layFolder(folder: Folder): void {
    const { depth, base, pages } = folder;
    for (const page of pages) {
      for (const entry of page.entries) {
        const isOpen = entry.isFolder && this.open.has(entry.key);
        const id = (entry.isFolder ? "f" : "k") + entry.key;
        this.rows.push({ kind: "entry", id, depth, name: entry.key.slice(base.length), entry, isOpen, folder, page });
        if (!isOpen) continue;
        const inner = this.folders.get(entry.key) ?? this.newFolder(entry.key, entry.key, depth + 1);
        this.folders.set(entry.key, inner);
        this.layFolder(inner);
      }
    }
    const last = pages[pages.length - 1];
    const id = `m${folder.prefix}`;
    if (folder.error !== "") this.rows.push({ kind: "note", id, depth, text: folder.error });
    else if (last === undefined || last.to !== null) this.rows.push({ kind: "more", id, depth, folder });
    else if (pages.every((page) => page.entries.length === 0)) this.rows.push({ kind: "note", id, depth, text: "No keys" });
  }
}

/** Marks what differs from the page as it was; false if nothing does. */
function markFresh(before: Page, now: Page): boolean {
  const known = new Map(before.entries.map((entry) => [entry.key + String(entry.isFolder), entry.revision]));
  let differs = before.to !== now.to || before.entries.length !== now.entries.length;
  for (const entry of now.entries) {
    entry.isFresh = known.get(entry.key + String(entry.isFolder)) !== entry.revision;
    differs ||= entry.isFresh;
  }
  return differs || before.entries.some((entry) => entry.isFresh);
}
