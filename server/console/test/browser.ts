// A browser, and a cluster that jepsen-style-tests/e2e/api/console/in_browser.py runs. Orders to that script are lines that begin with @, each
// answered by a line.
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";
import type { Browser, Page } from "playwright-core";

export interface Settings {
  chromium: string;
  /** The folder of the server's program, where conclavectl and the examples are, too. */
  programs: string;
  /** A folder for files of the test. */
  folder: string;
  /** The client URLs, in the order of the members' names m0, m1, m2. */
  members: string[];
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

/** Replaces the cluster with an empty one, and updates `settings`. `flags` are for every member. With `tlsName`, clients use TLS and the certificate has that name. */
export async function newCluster({ size = 3, links = true, flags = [] as string[], tlsName = "" } = {}): Promise<void> {
  console.log(`@new ${JSON.stringify({ size, links, flags, tls_name: tlsName })}`);
  Object.assign(settings, JSON.parse((await answers.next()).value as string));
}

/** Starts the nginx of jepsen-style-tests/e2e/support/nginx.py in front of member 0, and returns its URL. It ends with the cluster. */
export async function startNginx(): Promise<string> {
  console.log("@nginx");
  return (await answers.next()).value as string;
}

/** A call of the gateway, as a program that is no browser makes it. */
export async function post<R>(method: string, request: object, token = "", member = settings.members[0]!): Promise<R> {
  const response = await fetch(`${member}/v3/${method}`, {
    method: "POST",
    body: JSON.stringify(request),
    headers: token ? { Authorization: token } : {},
  });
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
  const context = await browser.newContext({
    viewport: { width: look.width ?? 1280, height: look.height ?? 800 },
    colorScheme: look.dark ? "dark" : "light",
    reducedMotion: "reduce",
    locale: "en-GB",
    ignoreHTTPSErrors: true,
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
  return page;
}
