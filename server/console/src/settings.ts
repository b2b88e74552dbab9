// How the member serves its console: --console.
import { Store } from "./store";

/** The member refuses changes that come from the console, so none are offered; nor before it has said that it does not. */
export const readOnly = new Store(true);

/** True if the ZooKeeper tree is enabled, according to the latest diagnosis. */
export const hasTree = new Store(false);

export const settingsKnown = new Store(false);

/** Conclave's own version on the member that serves the page. Empty until it is known. */
export const version = new Store("");

export async function loadSettings(): Promise<void> {
  const response = await fetch("settings.json");
  const settings = (await response.json()) as { readOnly: boolean; version?: string };
  version.set(settings.version ?? "");
  settingsKnown.set(true);
  readOnly.set(settings.readOnly);
}
