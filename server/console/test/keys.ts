// Search, folder sizes, export, folder deletion and restoring deleted keys.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { promisify } from "node:util";
import type { Browser, Page, Route } from "playwright-core";
import { newMember, storedValue, visit } from "./accounts";
import { base64, openPage, post, put, settings } from "./browser";
import { fill, press, screenshot, see } from "./doing";

const BINARY = Buffer.from([0, 0xff, 0xfe, 0x0a, 0x80]).toString("base64");

async function putMany(prefix: string, count: number): Promise<void> {
  for (let first = 0; first < count; first += 100) {
    const keys = Array.from({ length: Math.min(100, count - first) }, (_, i) => prefix + String(first + i).padStart(4, "0"));
    await post("kv/txn", { success: keys.map((key) => ({ request_put: { key: base64(key), value: base64("12345") } })) });
  }
}

async function remove(key: string): Promise<string> {
  return (await post<{ header: { revision: string } }>("kv/deleterange", { key: base64(key) })).header.revision;
}

/** Holds back the second page of the next scan. Resolves with that request once it has been made. */
async function holdSecondPage(page: Page): Promise<{ held: Promise<Route> }> {
  let hold: (route: Route) => void;
  const held = new Promise<Route>((resolve) => (hold = resolve));
  let pages = 0;
  await page.route("**/v3/kv/range", (route) => {
    const isScan = typeof route.request().postDataJSON().limit === "number";
    return isScan && ++pages === 2 ? hold(route) : route.continue();
  });
  return { held };
}

async function search(page: Page, text: string): Promise<void> {
  await page.getByLabel("Search text").fill(text);
  await press(page, "Search");
}

export async function searchesKeys(browser: Browser): Promise<void> {
  await newMember();
  await putMany("jobs/", 450);
  // Together these exceed one page, so the response is cut off between two keys.
  for (let i = 0; i < 6; i++) await put(`large/${i}`, `${"x".repeat(1_000_000)} Needle ${i}`);
  await put("text/größe", "<img src=x> a.c ÄRGER");
  await post("kv/put", { key: base64("text/binary"), value: BINARY });
  const page = await openPage(browser, 0, "#/keys");
  const links = page.getByRole("region", { name: "Search results" }).getByRole("link");

  await search(page, "GRÖ");
  await see(page, "1 match. Searched the names of all 458 keys.");
  await search(page, "needle");
  await see(page, "0 matches. Searched the names of all 458 keys.");
  await page.getByLabel("Values too").check();
  await see(page, "6 matches. Searched the names and values of all 458 keys.");
  await links.filter({ hasText: "Needle 3" }).click();
  await page.getByRole("heading", { name: "large/3" }).waitFor();
  await screenshot(page, "search");
  for (const [text, shown] of [["ärger", "<img src=x>"], ["\\xff\\xfe", "text/binary"], [".", "a.c"]] as const) {
    await search(page, text);
    await links.filter({ hasText: shown }).waitFor();
    await see(page, "1 match. Searched the names and values of all 458 keys.");
  }

  await visit(page, "#/keys?prefix=jobs%2F&search=jobs");
  await see(page, "200 matches so far. Searched the names of 200 of 450 keys. The rest has not been searched.");
  await press(page, "Next page");
  await see(page, "400 of 450 keys. The rest");
  assert.equal(await links.first().textContent(), "jobs/0200");
  await press(page, "Next page");
  await see(page, "450 matches. Searched the names of all 450 keys.");
  assert.equal(await links.count(), 50);

  const { held } = await holdSecondPage(page);
  await search(page, "0449");
  await held;
  await press(page, "Stop");
  await see(page, "0 matches so far. Searched the names of 100 of 450 keys. The rest has not been searched.");
  await press(page, "Continue searching");
  await see(page, "1 match. Searched the names of all 450 keys.");
  await page.context().close();
}

/** The file equals the output of conclavectl, although keys change during the export. */
async function exportsOneRevision(page: Page): Promise<void> {
  const words = ["--endpoints", settings.members[0]!, "get", "app/", "--prefix", "-w", "json"];
  const { stdout } = await promisify(execFile)(`${settings.programs}/conclavectl`, words);
  const { held } = await holdSecondPage(page);
  const download = page.waitForEvent("download");
  await press(page, "Export as JSON");
  const route = await held;
  await put("app/sub/0149", "changed");
  await put("app/zz", "added");
  await route.continue();
  assert.equal(await readFile(await (await download).path(), "utf8"), stdout);
  await see(page, "Exported 152 keys");
  await page.unrouteAll();
}

async function reportsCompactionDuringExport(page: Page): Promise<void> {
  const { held } = await holdSecondPage(page);
  await press(page, "Export as JSON");
  const route = await held;
  await post("kv/compaction", { revision: await remove("app/zz") });
  await route.continue();
  await see(page, "The revision was compacted before all keys were read");
  await page.unrouteAll();
}

export async function managesFolders(browser: Browser): Promise<void> {
  await newMember();
  await putMany("app/sub/", 150);
  await post("lease/grant", { ID: "9007199254740993", TTL: "3600" });
  await post("kv/put", { key: btoa("app/\xff\0"), value: BINARY, lease: "9007199254740993" });
  await put("app/empty", "");
  const neighbours = ["app", "app.", "app0", "app2/key"];
  for (const key of neighbours) await put(key, "neighbour");
  const page = await openPage(browser, 0, "#/keys?prefix=app");

  await press(page, "Size and export");
  await page.getByRole("region", { name: "Size" }).getByText("156", { exact: true }).waitFor();
  assert.equal(await page.getByRole("button", { name: "Delete folder…" }).count(), 0, "the prefix app is not a folder");
  await press(page, "Details of app/");
  await page.getByRole("region", { name: "Size" }).getByText("152", { exact: true }).waitFor();
  await page.getByRole("button", { name: "Refresh" }).waitFor();
  await see(page, "2.5 KiB"); // 150 * (12 + 5) + (6 + 5) + 9 bytes
  await exportsOneRevision(page);
  await screenshot(page, "folder");
  await reportsCompactionDuringExport(page);

  await page.route("**/v3/kv/range", (route) =>
    route.request().postDataJSON().count_only ? route.fulfill({ json: { header: { revision: "9" }, count: "100001" } }) : route.continue(),
  );
  await press(page, "Delete folder…");
  await see(page, "The console deletes at most 100,000 keys at a time");
  await press(page, "Cancel");
  await page.unrouteAll();
  await press(page, "Delete folder…");
  assert.equal(await page.getByRole("button", { name: "Delete 152 keys" }).isDisabled(), true);
  await fill(page, "Type the prefix to confirm", "app/");
  await put("app/late", "not counted");
  await press(page, "Delete 152 keys");
  await see(page, "Nothing was deleted, because keys were added");
  await screenshot(page, "delete-folder");
  assert.equal(await storedValue("app/late"), "not counted");
  await page.route("**/v3/kv/txn", (route) => route.fulfill({ status: 503, json: { message: "etcdserver: request timed out", code: 14 } }), { times: 1 });
  await press(page, "Delete 153 keys");
  await see(page, "Request timed out. The change may still take effect.");
  await press(page, "Delete 153 keys");
  await see(page, "Deleted 153 keys");
  await page.getByRole("treeitem", { name: "app/", exact: true }).waitFor({ state: "detached" });
  const { kvs } = await post<{ kvs: { key: string }[] }>("kv/range", { key: base64("\0"), range_end: base64("\0") });
  assert.deepEqual(kvs.map(({ key }) => atob(key)), neighbours);
  await page.context().close();
}

export async function restoresDeletedKeys(browser: Browser): Promise<void> {
  await newMember();
  await put("old/gone", "compacted");
  await remove("old/gone");
  await put("old/edge", "compacted");
  const edge = await remove("old/edge");
  await put("old/twice", "first life");
  await remove("old/twice");
  await post("kv/put", { key: base64("old/twice"), value: BINARY });
  const latest = await remove("old/twice");
  // The deletions are further back than the first replay reaches.
  for (let i = 0; i < 21; i++) await Promise.all(Array.from({ length: 50 }, () => put("busy", "")));
  const page = await openPage(browser, 0, "#/keys?key=never");
  await see(page, "It has never existed");
  await post("kv/compaction", { revision: edge });
  await visit(page, "#/keys?key=old%2Fgone");
  await see(page, `The history before revision ${edge} has been compacted`);
  await visit(page, "#/keys?key=old%2Fedge");
  await see(page, `It was deleted at revision ${edge}. Its last value has been compacted`);
  assert.equal(await page.getByRole("button", { name: "Restore this value" }).count(), 0);

  await visit(page, "#/keys?view=folder&folder=old%2F");
  await press(page, "Find deleted keys");
  await see(page, "Older revisions are compacted");
  assert.deepEqual(await page.getByRole("region", { name: "Deleted keys" }).getByRole("link").allTextContents(), ["old/twice", "old/twice", "old/edge"]);
  await page.getByRole("link", { name: "old/twice" }).first().click();
  await see(page, `It was deleted at revision ${latest}.`);
  await screenshot(page, "deleted-key");
  await press(page, "Restore this value");
  await page.getByRole("button", { name: "Edit", exact: true }).waitFor();
  assert.equal((await post<{ kvs: { value: string }[] }>("kv/range", { key: base64("old/twice") })).kvs[0]!.value, BINARY);

  // The key comes and goes so quickly that the page still offers the value before that.
  await remove("old/twice");
  await see(page, "Restore this value");
  await put("old/twice", "short life");
  await remove("old/twice");
  await press(page, "Restore this value");
  await see(page, "short life");

  // Behind a proxy without WebSockets, the page cannot know whether the replay has ended.
  await put("old/proxied", "found by POST");
  await remove("old/proxied");
  await page.addInitScript(() => {
    window.WebSocket = class extends WebSocket {
      constructor(address: string | URL) {
        super(String(address).replace("v3/watch", "not-served"));
      }
    };
  });
  await visit(page, "#/keys?key=old%2Fproxied");
  await page.reload();
  await see(page, "later deletions may be missing");
  await page.context().close();
}
