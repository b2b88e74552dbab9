// Calls of the member that the page comes from, with the user's own token. The token is kept for this tab only, and never in an
// address.
import type { Bytes } from "./bytes";
import { toBase64 } from "./bytes";
import { Store } from "./store";

const PATIENCE_MS = 8_000;
const UNKNOWN_NAME = /^(localhost|[\d.]+|\[.*\])$/.test(location.hostname) || location.protocol === "https:"
  ? "The member cannot tell that this page is its own. Make the reverse proxy forward the Conclave-Console header."
  : `The member does not know the host name ${location.hostname}, and rejects it to prevent DNS rebinding. ` +
    `Start the member with --console-hosts=${location.hostname} or open the console by IP address.`;
/** A reverse proxy answers with these when it cannot reach the member. The member's own errors are JSON. */
const PROXY_FAILURES = [502, 503, 504];
export const OTHER_RELEASE = "The member does not know this call. It may run another release than this page. Reload the page.";
const TOKEN = "conclave-token";
const USER = "conclave-user";

/** The member has answered, with a refusal. */
export class Refused extends Error {
  constructor(
    message: string,
    readonly code: number,
  ) {
    super(message);
  }
}

/** Nobody has answered. */
export class Unreachable extends Error {}

export interface User {
  name: string;
  token: string;
}

function savedUser(): User | null {
  const name = sessionStorage.getItem(USER);
  const token = sessionStorage.getItem(TOKEN);
  return name !== null && token !== null ? { name, token } : null;
}

/** Who has signed in, if anybody. */
export const user = new Store<User | null>(savedUser());
/** Why somebody has to sign in before anything can be shown; empty while nobody has to. */
export const signInWanted = new Store("");
/** Since when the member has not answered, in ms; 0 while it does. */
export const silentSince = new Store(0);

export function signOut(reason: string): void {
  sessionStorage.removeItem(TOKEN);
  sessionStorage.removeItem(USER);
  user.set(null);
  signInWanted.set(reason);
}

export async function signIn(name: string, password: string): Promise<void> {
  const { token } = await post<{ token: string }>("auth/authenticate", { name, password }, null);
  sessionStorage.setItem(TOKEN, token);
  sessionStorage.setItem(USER, name);
  user.set({ name, token });
  signInWanted.set("");
}

export async function call<R>(method: string, request: object = {}, signal?: AbortSignal): Promise<R> {
  const caller = user.value;
  // Permissions have just changed: a simple token goes on, a signed one is over.
  const isStale = (error: unknown): boolean => error instanceof Refused && /revision of auth store is old/i.test(error.message);
  try {
    return await post<R>(method, request, caller, signal).catch((error: unknown) => {
      if (isStale(error)) return post<R>(method, request, caller, signal);
      throw error;
    });
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    if (isStale(error) && user.value === caller) signOut("Permissions have changed. Sign in again.");
    if (error.code === 16 && user.value === caller) signOut("Your session has ended. Sign in again.");
    // A better reason may be there already.
    if (signInWanted.value === "" && /user name is empty/i.test(error.message)) signInWanted.set("Authentication is enabled. Sign in to continue.");
    throw error;
  }
}

/** Returns the address of a path on the member. It is relative to the page, which a reverse proxy may serve under a sub-path. */
export function memberUrl(path: string): string {
  return new URL(`../${path}`, location.href).href;
}

export function send(method: string, body: string, caller: User | null, signal: AbortSignal): Promise<Response> {
  // Pages of other origins cannot send Conclave-Console, so it identifies the console when a proxy has rewritten Host.
  const headers: Record<string, string> = { "Content-Type": "application/json", "Conclave-Console": "1" };
  if (caller !== null) headers.Authorization = caller.token;
  return fetch(memberUrl(`v3/${method}`), { method: "POST", body, headers, signal });
}

async function post<R>(method: string, request: object, caller: User | null, signal?: AbortSignal): Promise<R> {
  const late = AbortSignal.timeout(PATIENCE_MS);
  let response: Response;
  let text: string;
  let result: R | undefined;
  try {
    response = await send(method, JSON.stringify(request), caller, late);
    text = await response.text();
    if (PROXY_FAILURES.includes(response.status) && !text.startsWith("{")) throw new Unreachable();
    if (response.ok) result = JSON.parse(text) as R; // throws for a truncated response, or a proxy's login page
  } catch {
    if (!signal?.aborted && silentSince.value === 0) silentSince.set(Date.now());
    throw new Unreachable(late.aborted ? "The member has not answered in time." : "The member cannot be reached.");
  }
  silentSince.set(0);
  if (result !== undefined) return result;
  throw refusalOf(response.status, text);
}

export function refusalOf(status: number, text: string): Refused {
  try {
    // Streaming calls wrap the error.
    const body = JSON.parse(text) as { message: string; code: number; error?: { message: string; code: number } };
    const { message, code } = typeof body.error === "object" ? body.error : body;
    return new Refused(inWords(message), code);
  } catch {
    // The member's router answers in plain text, and a proxy in HTML.
    if (status === 403 && text.includes("--cors")) return new Refused(UNKNOWN_NAME, 2);
    if (status === 413) return new Refused("The request is too large for the member or a reverse proxy (nginx: client_max_body_size).", 8);
    if (status === 404) return new Refused(OTHER_RELEASE, 12);
    return new Refused(/^\s*(<|$)/.test(text) ? `The request failed with HTTP status ${status}.` : text.trim(), 2);
  }
}

/** An error of the API as a sentence for people. */
export function inWords(message: string): string {
  const words = message.replace(/^etcdserver: /, "");
  if (words === "permission denied") return "You have no permission for this.";
  if (/authentication failed/.test(words)) return "The name or the password is wrong.";
  if (words === "no leader") return "This member has no leader, so it cannot serve this request. The Cluster screen has the details.";
  return words.charAt(0).toUpperCase() + words.slice(1) + (/[.!?]$/.test(words) ? "" : ".");
}

/** The fields of a request for all keys from `from` on that lie before `end`. */
export function rangeOf(from: Bytes, end: Bytes): { key: string; range_end: string } {
  return { key: toBase64(from === "" ? "\0" : from), range_end: toBase64(end) };
}
