// The console under host names, over TLS, and behind nginx.
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { base64, newCluster, openPage, order, post, put, settings, startNginx, STRANGE_NAME } from "./browser";
import { fill, press, screenshot, see } from "./doing";

const MOTD = "console/#/keys?key=motd";

const named = (url: string): string => url.replace("127.0.0.1", STRANGE_NAME);

async function open(browser: Browser, url: string): Promise<Page> {
  const page = await openPage(browser, 0, "");
  await page.goto(url);
  return page;
}

async function edit(page: Page, value: string): Promise<void> {
  await press(page, "Edit");
  await fill(page, "Value", value);
  await press(page, "Save");
  await page.getByRole("button", { name: "Edit", exact: true }).waitFor();
  await see(page, value);
}

async function followsChanges(page: Page): Promise<void> {
  for (const value of ["second-value", "third-value"]) {
    await put("motd", value);
    await see(page, value);
  }
}

export async function staysCurrentBehindNginx(browser: Browser): Promise<void> {
  await newCluster({ size: 1, links: false, flags: [`--console-hosts=${STRANGE_NAME}`] });
  const proxy = await startNginx();
  const page = await open(browser, `${named(proxy)}/conclave/`);
  await see(page, "The cluster is healthy");
  await see(page, /of a core/);
  assert.equal(page.url(), `${named(proxy)}/conclave/console/`);
  const notices = { [proxy]: "stays current by HTTP streaming", [`${named(proxy)}/buffered`]: "The page polls", [`${named(proxy)}/sockets`]: "" };
  for (const [base, notice] of Object.entries(notices)) {
    await put("motd", "first-value");
    await page.goto(`${base}/${MOTD}`);
    await see(page, "first-value");
    if (notice) await see(page, notice);
    await followsChanges(page);
    if (!notice) await page.locator(".banner").waitFor({ state: "detached" });
    await edit(page, "edited-value");
  }
  await page.goto(`${named(proxy)}/conclave/console/#/keys`);
  await press(page, "Live changes");
  await see(page, "Waiting for changes");
  await put("streamed", "1");
  await page.getByRole("link", { name: "streamed" }).waitFor();
  await screenshot(page, "test-nginx");
  // nginx answers with 502 for a member that is down.
  await page.goto(`${named(proxy)}/conclave/${MOTD}`);
  await order("kill 0");
  await see(page, "m0 does not answer");
  await order("start 0");
  await page.getByRole("alert").first().waitFor({ state: "detached" });
  await followsChanges(page);
}

export async function rejectsOtherSites(browser: Browser): Promise<void> {
  await newCluster({ size: 1, links: false });
  const proxy = await startNginx();
  const page = await open(browser, `${named(proxy)}/console/`);
  await see(page, `--console-hosts=${STRANGE_NAME}`);
  // A page without a content policy, whose origin differs from the member's by the port. It needs a context without routes, because
  // Playwright would otherwise answer the preflight itself.
  const foreign = await browser.newPage();
  await foreign.goto(`${proxy}/version`);
  const call = { url: `${settings.members[0]}/v3/kv/put`, body: JSON.stringify({ key: base64("foreign") }) };
  await foreign.evaluate(async ({ url, body }) => {
    await fetch(url, { method: "POST", body, headers: { "Conclave-Console": "1" } }).catch(() => undefined);
    await fetch(url, { method: "POST", body, mode: "no-cors" });
  }, call);
  assert.equal((await post<{ count?: string }>("kv/range", { key: base64("foreign") })).count, undefined);
}

/** The certificate has the name, and no flag does. */
export async function worksOverHttp2(browser: Browser): Promise<void> {
  await newCluster({ size: 1, links: false, tlsName: STRANGE_NAME });
  const page = await open(browser, `${named(settings.members[0]!)}/${MOTD}`);
  const write = (value: string): Promise<number> =>
    page.evaluate(
      async (body) => (await fetch("../v3/kv/put", { method: "POST", body })).status,
      JSON.stringify({ key: base64("motd"), value: base64(value) }),
    );
  for (const value of ["first-value", "second-value"]) {
    assert.equal(await write(value), 200);
    await see(page, value);
  }
  assert.equal(await page.evaluate(() => (performance.getEntriesByType("navigation")[0] as PerformanceResourceTiming).nextHopProtocol), "h2");
  await edit(page, "edited-value");
  await page.locator(".banner").waitFor({ state: "detached" });

  await newCluster({ size: 1, links: false, tlsName: STRANGE_NAME, flags: ["--console=read-only"] });
  await page.goto(`${named(settings.members[0]!)}/${MOTD}`);
  await see(page, "read-only");
  assert.equal(await write("first-value"), 403);
  const grpcStatus = await page.evaluate(async () => {
    const body = new Uint8Array([0, 0, 0, 0, 3, 10, 1, 107]); // a PutRequest for the key "k"
    const response = await fetch("/etcdserverpb.KV/Put", { method: "POST", body, headers: { "Content-Type": "application/grpc" } });
    return response.headers.get("grpc-status");
  });
  assert.equal(grpcStatus, "7");
}

export async function streamsAsAUserBehindNginx(browser: Browser): Promise<void> {
  await newCluster({ size: 1, links: false, flags: ["--bcrypt-cost=4"] });
  await post("auth/user/add", { name: "root", password: "secret" });
  await post("auth/user/grant", { user: "root", role: "root" });
  await post("auth/enable", {});
  const { token } = await post<{ token: string }>("auth/authenticate", { name: "root", password: "secret" });
  const page = await openPage(browser, 0, "");
  await page.addInitScript((saved) => Object.assign(sessionStorage, saved), { "conclave-user": "root", "conclave-token": token });
  await page.goto(`${await startNginx()}/conclave/${MOTD}`);
  await see(page, "stays current by HTTP streaming");
  await post("kv/put", { key: base64("motd"), value: base64("first-value") }, token);
  await see(page, "first-value");
  await page.getByRole("link", { name: "Cluster" }).click();
  await press(page, "Download a snapshot");
  await Promise.all([page.waitForEvent("download"), press(page, "Download")]);
}

/** A proxy or firewall stops forwarding a WebSocket without closing it. */
export async function replacesADeadWebSocket(browser: Browser): Promise<void> {
  await newCluster({ size: 1, links: false });
  const page = await openPage(browser, 0, "");
  let opened = 0;
  let deadUpTo = 0;
  await page.routeWebSocket("**/v3/watch", (socket) => {
    const number = ++opened;
    socket.connectToServer().onMessage((message) => number > deadUpTo && socket.send(message));
  });
  await page.goto(`${settings.members[0]}/${MOTD}`);
  await page.reload();
  await followsChanges(page);
  assert.notEqual(opened, 0);
  deadUpTo = opened;
  await put("motd", "fourth-value");
  await see(page, "fourth-value");
}
