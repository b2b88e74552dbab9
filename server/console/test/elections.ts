// The Elections and Leases screens: kinds of queues, many leases and keys, and users with limited permissions.
import assert from "node:assert/strict";
import type { Browser, Locator, Page } from "playwright-core";
import { base64, newCluster, openPage, post, put } from "./browser";
import { fill, press, screenshot, see } from "./doing";

const hex = (lease: number): string => lease.toString(16);
const padded = (lease: number): string => hex(lease).padStart(16, "0");
const card = (page: Page, name: string): Locator => page.getByRole("region", { name, exact: true });
const row = (page: Page, lease: number): Locator => page.getByRole("row").filter({ hasText: padded(lease) });
const grant = (lease: number): Promise<unknown> => post("lease/grant", { ID: String(lease), TTL: "3600" });
const putOp = (key: string, value: string, lease = 0): object => ({ request_put: { key: base64(key), value: base64(value), lease: String(lease) } });

/** Calls `work` for 0 to count - 1, up to 50 at a time. */
async function repeat(count: number, work: (i: number) => Promise<unknown>): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: 50 }, worker));
}

async function putMany(count: number, op: (i: number) => object): Promise<void> {
  await repeat(count / 100, (batch) => post("kv/txn", { success: Array.from({ length: 100 }, (_, i) => op(batch * 100 + i)) }));
}

let lastLease = 0x7000_0000;

/** Joins a queue with a new lease, and returns that. A marked place is written as the C++ client's Semaphore writes it. */
async function join(name: string, value: string, isMarked = false): Promise<number> {
  const lease = ++lastLease;
  await grant(lease);
  const marker = isMarked ? [putOp(`${name}.semaphore.${hex(lease)}`, value, lease)] : [];
  await post("kv/txn", { success: [putOp(`${name}/${hex(lease)}`, value, lease), ...marker] });
  return lease;
}

async function expectQueue(page: Page, name: string, summary: string, holders: number): Promise<void> {
  await card(page, name).getByText(summary, { exact: true }).waitFor();
  assert.equal(await card(page, name).getByRole("rowheader").count(), holders, name);
}

const search = (page: Page, text: string): Promise<void> => page.getByRole("searchbox").fill(text);

export async function tellsQueuesApart(browser: Browser): Promise<void> {
  const page = await openPage(browser, 0, "#/queues", { height: 1400 });
  await see(page, "No elections or locks found");
  for (let i = 0; i < 3; i++) await join("web", "8080");
  // A marker that an earlier place has left on its session does not count.
  await put(`web.semaphore.${hex(lastLease)}`, "8080", { lease: String(lastLease) });
  // The first holder is a client of an earlier release, which writes no marker.
  for (let i = 0; i < 3; i++) await join("pool", "2", i > 0);
  for (const folder of ["read", "read", "write", "read"]) await join(`table/${folder}`, "");
  await put("blocked/readme", "");
  await join("blocked", "host-a");
  await grant(++lastLease);
  await put("cron/hold-at-least", "host-c", { lease: String(lastLease) });
  await join("config.seen/web", "{}");
  await repeat(70, () => join("wide", "60", true));
  await press(page, "Refresh");
  await expectQueue(page, "wide", "semaphore for 60 holders, 10 waiting", 50);
  await see(card(page, "wide"), "Not shown: 10 more holders");
  await expectQueue(page, "web", "election or lock, 2 waiting", 1);
  await expectQueue(page, "pool", "semaphore for 2 holders, 1 waiting", 2);
  await expectQueue(page, "table", "read-write lock, 2 waiting", 2);
  await expectQueue(page, "blocked", "election or lock, 1 waiting", 1);
  await see(card(page, "blocked").getByRole("rowheader"), "blocked/readme");
  await expectQueue(page, "cron", "election or lock, 0 waiting", 1);
  assert.equal(await page.getByRole("region").count(), 6);
  await screenshot(page, "queue-kinds");

  await repeat(120, (i) => join(`shard-${String(i).padStart(3, "0")}`, "host-b"));
  await see(page, "1–20 of 126");
  await press(page, "Last");
  await card(page, "shard-119").waitFor();
  await search(page, "d-07");
  await card(page, "shard-079").waitFor();
  assert.equal(await page.getByRole("region").count(), 10);
}

export async function namesKeysThatBlockElections(browser: Browser): Promise<void> {
  await join("healthy", "host-a");
  await put("healthy.state/last-run", "17");
  await put("scheduler/last-run", "17");
  await join("scheduler", "host-b");
  await join("mailer", "host-c");
  await put("mailer/<b>`x`", "");
  const page = await openPage(browser, 0, "#/queues", { height: 1100 });
  const findings = page.getByRole("status").filter({ hasText: "the election or lock" });
  const commands = [
    "conclavectl del --namespace= -- 'scheduler/last-run'",
    String.raw`printf '\n%s\n\n\n' 'del -- "mailer/<b>\x60x\x60"' | conclavectl txn --namespace=`,
  ];
  await see(findings, 'The key "scheduler/last-run" blocks the election or lock "scheduler".');
  await see(findings, String.raw`The key "mailer/<b>\x60x\x60" will block later candidates of the election or lock "mailer".`);
  assert.deepEqual(await findings.locator("code").allTextContents(), commands);
  await card(page, "healthy").waitFor();
  await screenshot(page, "test-blocking-keys");

  const doctor = await openPage(browser, 1, "#/doctor", { width: 400, height: 900, dark: true });
  const check = doctor.getByRole("row", { name: /^elections Warning/i });
  await see(check, "will block later candidates");
  assert.deepEqual(await check.locator("code").allTextContents(), commands);
  await screenshot(doctor, "test-blocking-keys-phone");

  for (const key of ["scheduler/last-run", "mailer/<b>`x`"]) await post("kv/deleterange", { key: base64(key) });
  await see(doctor.getByRole("row", { name: /^elections OK/i }), "No unrelated key blocks");
  await findings.first().waitFor({ state: "detached" });
}

export async function findsElectionsInALargeStore(browser: Browser): Promise<void> {
  await newCluster({ size: 1, links: false });
  await repeat(400, (i) => grant(i + 1));
  await join("scheduler", "host-a");
  const page = await openPage(browser, 0, "#/queues");
  await see(card(page, "scheduler"), "host-a");

  // With far more keys than leases, the search reads the leases.
  await putMany(25_000, (i) => putOp(`data/${i}`, ""));
  await join("late", "host-b");
  await press(page, "Refresh");
  await see(page, "Checked 402 leases at");
  await see(card(page, "late"), "host-b");

  await page.goto("about:blank");
  await repeat(9_600, (i) => grant(i + 401));
  await putMany(10_000, (i) => putOp(`nodes/n${i}`, "", i + 1));
  await join("zebra", "host-c");
  const crowded = await openPage(browser, 0, "#/leases");
  await see(crowded, "1–25 of 10,003");
  await see(row(crowded, 25), "nodes/n24");
  await screenshot(crowded, "leases-many");
  await press(crowded, "Last");
  await see(row(crowded, lastLease), "zebra/");
  await search(crowded, "nodes/n9999");
  await see(row(crowded, 10_000), "nodes/n9999");
  assert.equal(await crowded.getByRole("rowheader").count(), 1);

  // The third page of keys is held back, so the screen must say what is missing.
  let release = (): void => undefined;
  const released = new Promise<void>((done) => (release = done));
  let pages = 0;
  await crowded.route("**/kv/range", async (route) => {
    if ((route.request().postDataJSON() as { keys_only?: boolean }).keys_only && ++pages === 3) await released;
    await route.continue();
  });
  await crowded.getByRole("link", { name: "Elections" }).click();
  await see(crowded, /Checked [24],000 of 35,003 keys, so this list is incomplete/);
  assert.equal(await crowded.getByText("No elections").count(), 0);
  await search(crowded, "zebra");
  await see(card(crowded, "zebra"), "host-c");
  release();
  await search(crowded, "");
  await see(crowded, "Checked 35,003 keys at");
  for (const name of ["late", "scheduler", "zebra"]) await card(crowded, name).waitFor();
}

export async function listsAndRevokesLeases(browser: Browser): Promise<void> {
  const leader = await join("scheduler", "host-a");
  for (const lease of [0xabc, 0xdef]) await grant(lease);
  await post("lease/grant", { ID: "-5", TTL: "3600" });
  await putMany(100, (i) => putOp(`sessions/${String(i).padStart(2, "0")}`, "", 0xabc));
  const page = await openPage(browser, 1, "#/leases");
  await see(row(page, 0xabc), "and 97 more");
  await see(row(page, 0xabc), "3,600 s");
  await see(row(page, 0xdef), "None");
  await see(page.getByRole("row", { name: /^-000000000000005/ }), "None");
  await screenshot(page, "leases");
  await page.setViewportSize({ width: 400, height: 800 });
  await page.emulateMedia({ colorScheme: "dark" });
  await screenshot(page, "leases-phone");
  await page.setViewportSize({ width: 1280, height: 800 });

  await search(page, "0DEF");
  await row(page, 0xabc).waitFor({ state: "detached" });
  await press(page, `Revoke lease ${padded(0xdef)}`);
  await see(page, "No keys are attached");
  await put("<b>new</b>", "", { lease: String(0xdef) });
  await press(page, "Revoke lease");
  await see(page, "More keys have been attached");
  await see(page.getByRole("dialog"), "<b>new</b>");
  await screenshot(page, "leases-revoke");
  await press(page, "Revoke lease");
  await see(page, "No lease matches this search");
  assert.equal((await post<{ count?: string }>("kv/range", { key: base64("<b>new</b>") })).count, undefined);

  await search(page, "sessions/");
  await page.getByRole("link", { name: padded(0xabc) }).click();
  await press(page, "Next");
  await see(page, "sessions/99");
  await page.getByRole("link", { name: "Elections" }).click();
  await page.getByRole("link", { name: `lease ${padded(leader)}` }).click();
  await press(page, `Revoke lease ${padded(leader)}`);
  await press(page, "Revoke lease");
  await see(page, "This lease has expired, was revoked");
}

export async function limitsLeasesToPermissions(browser: Browser): Promise<void> {
  const writable = await join("app/leader", "host-a");
  const marked = await join("shared/pool", "2", true);
  const readOnly = await join("shared/pool", "2");
  const hidden = await join("secret/leader", "host-b");
  const mixed = await join("app/mixed", "host-c");
  await put("secret/token", "", { lease: String(mixed) });
  await post("auth/role/add", { name: "app" });
  for (const [permType, folder] of [["READWRITE", "app"], ["READ", "shared/pool"]]) {
    await post("auth/role/grant", { name: "app", perm: { permType, key: base64(`${folder}/`), range_end: base64(`${folder}0`) } });
  }
  for (const [name, role] of [["ada", "app"], ["root", "root"]]) {
    await post("auth/user/add", { name, password: "secret" });
    await post("auth/user/grant", { user: name, role });
  }
  await post("auth/enable", {});
  const page = await openPage(browser, 0, "#/queues");
  await page.locator(".sign-in").getByRole("textbox").first().fill("ada");
  await fill(page, "Password", "secret");
  await page.keyboard.press("Enter");
  await see(page, "Checked 4 keys that you can read");
  await see(card(page, "app/leader"), "host-a");
  await see(card(page, "shared/pool"), "you need read permission on the prefix");
  assert.equal(await page.getByRole("region").count(), 3);
  await page.getByRole("link", { name: "Leases" }).click();
  await see(row(page, mixed), "Includes keys that you cannot read");
  await see(row(page, marked), "Includes keys that you cannot read");
  await see(row(page, readOnly), "shared/pool/");
  assert.equal(await row(page, hidden).count(), 0);
  assert.equal(await page.getByRole("button", { name: /^Revoke/ }).count(), 1);
  await screenshot(page, "leases-limited");
  await press(page, `Revoke lease ${padded(writable)}`);
  await press(page, "Revoke lease");
  await row(page, writable).waitFor({ state: "detached" });

  await newCluster({ size: 1, links: false, flags: ["--console=read-only"] });
  await grant(1);
  const viewer = await openPage(browser, 0, "#/leases");
  await see(viewer, "read-only");
  await see(row(viewer, 1), "None");
  assert.equal(await viewer.getByRole("button", { name: /^Revoke/ }).count(), 0);
}
