// Unsaved edits of all editors. They are kept in the tab's session storage, so they survive navigation, a reload and an expired login.
// They belong to one user, and are deleted when another user signs in.
import { user } from "./api";
import { Store, useStore } from "./store";

const STORAGE_KEY = "conclave-drafts-1";

export interface Draft<T = unknown> {
  /** Names the edited object, as in "Key app/port". It also identifies the draft. */
  title: string;
  /** The link that opens the editor. */
  link: string;
  content: T;
}

interface Drafts {
  /** null: the edits were made while authentication was disabled. */
  owner: string | null;
  all: Draft[];
}

function load(): Drafts {
  try {
    return (JSON.parse(sessionStorage.getItem(STORAGE_KEY) ?? "null") as Drafts | null) ?? { owner: null, all: [] };
  } catch {
    return { owner: null, all: [] };
  }
}

export const drafts = new Store(load());
/** True if the browser's storage is too small for the drafts. They are then kept only until the page is reloaded. */
export const draftsOverflow = new Store(false);

function store(all: Draft[]): void {
  drafts.set({ owner: user.value?.name ?? null, all });
  try {
    sessionStorage.setItem(STORAGE_KEY, JSON.stringify(drafts.value));
    draftsOverflow.set(false);
  } catch {
    // An older copy must not come back after a reload as if it were the latest edit.
    sessionStorage.removeItem(STORAGE_KEY);
    draftsOverflow.set(true);
  }
}

/** Returns the drafts of the current user. */
export function ownDrafts(): Draft[] {
  const { owner, all } = drafts.value;
  return owner === null || owner === user.value?.name ? all : [];
}

export function discardAllDrafts(): void {
  store([]);
}

/** Shows the drafts of an expired login again once the cluster needs no login. */
export function adoptDrafts(): void {
  if (user.value === null && drafts.value.owner !== null) store(drafts.value.all);
}

user.subscribe(() => user.value !== null && store(ownDrafts()));

// Session storage ends with the tab, and browsers do not tell closing from reloading.
window.addEventListener("beforeunload", (event) => drafts.value.all.length > 0 && event.preventDefault());

/** Returns the content of a draft, or null if there is none, and a function that replaces it. null discards the draft. */
export function useStoredDraft<T>(title: string, link: string): [T | null, (content: T | null) => void] {
  useStore(drafts);
  const editor = user.value?.name;
  const content = (ownDrafts().find((draft) => draft.title === title)?.content ?? null) as T | null;
  const setContent = (next: T | null): void => {
    if (user.value?.name !== editor) return; // a request has finished after its user's login ended
    const others = ownDrafts().filter((draft) => draft.title !== title);
    if (next !== null) store([...others, { title, link, content: next }]);
    else if (others.length < ownDrafts().length) store(others);
  };
  return [content, setContent];
}
