// A browser, and a cluster that jepsen-style-tests/e2e/api/console/in_browser.py runs. Orders to that script are lines that begin with @, each
// answered by a line.
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";
import type { Browser, Page } from "playwright-core";
import { postWithCertificate } from "./production";
import type { Root } from "./production";

export interface Settings {
  chromium: string;
  /** The folder of the server's program, where conclavectl and the examples are, too. */
  programs: string;
  /** A folder for files of the test. */
  folder: string;
  /** The client URLs, in the order of the members' names m0, m1, m2. */
  members: string[];
  /** Set on a production cluster, whose last member is a replica. Calls and pages then authenticate as root. */
  root: Root | null;
  /** Where screenshots go; empty: none are taken. */
  screenshots: string;
  /** The only task to do, as run.ts or tasks.ts names it; empty: all. */
  task: string;
  /** The folder from which pages get the script and the styles; empty: from the server. */
  site: string;
}

export const settings = JSON.parse(process.argv[2] ?? "{}") as Settings;

const lines = createInterface({ input: process.stdin });
lines.on("close", () => process.exit(1)); // whoever has started this is gone
const answers = lines[Symbol.asyncIterator]();

/** Done once this returns: "kill 0", "start 0", "pause 0", "resume 0", "cut 0 1" (the link between two members), "heal". */
export async function order(text: string): Promise<void> {
  console.log(`@${text}`);
  await answers.next();
}

let rootToken = "";

/** Replaces the cluster with an empty one, and updates `settings`. `flags` are for every member. With `tlsName`, clients use TLS and the certificate has that name. */
export async function newCluster({ size = 3, links = true, flags = [] as string[], tlsName = "", production = false } = {}): Promise<void> {
  console.log(`@new ${JSON.stringify({ size, links, flags, tls_name: tlsName, production })}`);
  Object.assign(settings, JSON.parse((await answers.next()).value as string));
  rootToken = "";
  if (settings.root) rootToken = (await post<{ token: string }>("auth/authenticate", { name: "root", password: settings.root.password })).token;
}

/** Starts the nginx of jepsen-style-tests/e2e/support/nginx.py in front of member 0, and returns its URL. It ends with the cluster. */
export async function startNginx(): Promise<string> {
  console.log("@nginx");
  return (await answers.next()).value as string;
}

/** A call of the gateway, as a program that is no browser makes it. */
export async function post<R>(method: string, request: object, token = "", member = settings.members[0]!): Promise<R> {
  const url = `${member}/v3/${method}`;
  const body = JSON.stringify(request);
  const authorization = token || rootToken;
  const headers: Record<string, string> = authorization ? { Authorization: authorization } : {};
  const response = await (settings.root ? postWithCertificate(settings.root, url, body, headers) : fetch(url, { method: "POST", body, headers }));
  if (!response.ok) throw new Error(`${method}: ${await response.text()}`);
  return (await response.json()) as R;
}

export const base64 = (text: string): string => Buffer.from(text).toString("base64");

export async function put(key: string, value: string, more: object = {}): Promise<void> {
  await post("kv/put", { key: base64(key), value: base64(value), ...more });
}

/** A name that the browser takes for this machine, and that no member knows. */
export const STRANGE_NAME = "db.example";

export function openBrowser(): Promise<Browser> {
  const quiet = ["--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
    "--disable-component-update", "--disable-sync", `--host-resolver-rules=MAP ${STRANGE_NAME} 127.0.0.1`];
  return chromium.launch({ executablePath: settings.chromium, args: quiet });
}

/** Ms from when the page was asked for until its screen was there. */
export async function firstView(page: Page): Promise<number> {
  await page.getByRole("heading", { level: 1 }).waitFor();
  return page.evaluate(() => Math.round((window as unknown as { viewedAt: number }).viewedAt));
}

/** What went wrong in the pages: exceptions, and what the content policy has refused. */
export const faults: string[] = [];

interface Look {
  width?: number;
  height?: number;
  dark?: boolean;
}

/** A page of that member, in a session of its own. */
export async function openPage(browser: Browser, member: number, hash: string, look: Look = {}): Promise<Page> {
  const { root } = settings;
  const context = await browser.newContext({
    viewport: { width: look.width ?? 1280, height: look.height ?? 800 },
    colorScheme: look.dark ? "dark" : "light",
    reducedMotion: "reduce",
    locale: "en-GB",
    ignoreHTTPSErrors: true,
    clientCertificates: root ? settings.members.map((origin) => ({ origin, certPath: root.cert, keyPath: root.key })) : [],
  });
  for (const name of settings.site ? ["console.js", "console.css"] : []) {
    await context.route(`**/${name}*`, (route) => route.fulfill({ path: `${settings.site}/${name}` }));
  }
  const page = await context.newPage();
  page.setDefaultTimeout(30_000); // other tests may take the processors
  page.on("pageerror", (error) => faults.push(String(error)));
  page.on("console", (message) => {
    if (/Content.Security|Trusted/i.test(message.text())) faults.push(message.text());
  });
  await page.addInitScript(() => {
    new MutationObserver((_, observer) => {
      if (document.querySelector("h1") === null) return;
      Object.assign(window, { viewedAt: performance.now() });
      observer.disconnect();
    }).observe(document, { childList: true, subtree: true });
  });
  await page.goto(`${settings.members[member]!}/console/${hash}`);
  if (root) await signInWith(page, "root", root.password);
  return page;
}

/** Waits for the sign-in form, and submits it. */
export async function signInWith(page: Page, name: string, password: string): Promise<void> {
  await page.getByRole("heading", { name: "Sign in" }).waitFor();
  await page.getByRole("textbox", { name: "Name", exact: true }).fill(name);
  await page.getByRole("textbox", { name: "Password", exact: true }).fill(password);
  await page.getByRole("button", { name: "Sign in", exact: true }).click();
  await page.getByRole("button", { name: "Sign out" }).waitFor();
}
