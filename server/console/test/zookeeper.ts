// The ZooKeeper screen, and what the other screens show of the tree. jepsen-style-tests/e2e/api/console/znodes.py creates the nodes.
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { grant, PASSWORD, visit } from "./accounts";
import { openPage, order, post, signInWith } from "./browser";
import { fill, press, screenshot, see } from "./doing";

const follow = (page: Page, name: string | RegExp): Promise<void> => page.getByRole("link", { name, exact: true }).first().click();
const countOf = (page: Page, button: string): Promise<number> => page.getByRole("button", { name: button, exact: true }).count();

async function openNode(page: Page, path: string): Promise<void> {
  await fill(page, "Path", path);
  await press(page, "Open");
}

async function browsesNodes(page: Page): Promise<void> {
  await follow(page, "ZooKeeper");
  await follow(page, "<img src=x onerror=alert(1)>");
  await see(page, "<script>alert(2)</script>");
  assert.equal(await page.locator("main img, main script").count(), 0, "a name or data has become part of the page");
  await follow(page, "/");
  await follow(page, "app");
  await see(page.getByRole("region", { name: "Data" }), '"replicas": 3');
  await see(page.getByRole("region", { name: "Stat" }), /dataVersion\s*1/);
  await see(page.getByRole("row", { name: /^locks/ }), "Container");
  await see(page.getByRole("row", { name: /^cache/ }), "TTL of 1 h");
  await see(page.getByRole("region", { name: "ACL" }), "digest:ada:x");
  await screenshot(page, "zookeeper");
  await openNode(page, "/app/null");
  await see(page, "The data is null");
  await openNode(page, "/app/missing");
  await see(page, "This node does not exist");
  await openNode(page, "app");
  await see(page, "Invalid path");

  await openNode(page, "/app/queue/");
  await see(page, "Children (120)");
  for (const first of ["item-050", "item-100"]) {
    await press(page, "Next");
    await see(page, first);
  }
  assert.equal(await page.getByRole("rowheader").count(), 20);
  await press(page, "Previous");
  await see(page, "item-099");
  await page.getByLabel("Names from").fill("item-118");
  await see(page, "item-119");
  assert.deepEqual(await page.getByRole("rowheader").allTextContents(), ["item-118", "item-119"]);
}

async function findsTheHolderOfALock(page: Page): Promise<void> {
  await openNode(page, "/app/locks");
  await follow(page, /^0x[0-9a-f]{6,}$/);
  await see(page.getByRole("region", { name: "Session" }), "/app/locks/lock-0000000000");
  await press(page, "Next");
  await see(page, "/app/queue/item-098");
  await press(page, "Sessions");
  await see(page, "2 sessions");
  await see(page, "and more");
  await screenshot(page, "test-zookeeper-sessions");
}

async function seesTheTreeOnOtherScreens(page: Page): Promise<void> {
  await follow(page, "Elections");
  await see(page, "No elections or locks found");
  await follow(page, "Usage");
  await see(page.getByRole("row", { name: /^zk\.node\// }), "Stat and ACLs of znodes");
  await screenshot(page, "test-zookeeper-usage");
  await follow(page, "Doctor");
  await see(page, "ZooKeeper clients are served by m0, m1, m2");
  await screenshot(page, "test-zookeeper-doctor");
  await visit(page, "#/keys?key=zk%2Fapp");
  await see(page, '"replicas": 3');
  await see(page, "Only ZooKeeper clients can change it");
  assert.deepEqual([await countOf(page, "Edit"), await countOf(page, "Delete")], [0, 0]);
  await screenshot(page, "test-zookeeper-keys");
  await visit(page, "#/keys?view=folder&folder=zk%2Fapp%2F");
  await see(page, "Size of names and values");
  assert.equal(await countOf(page, "Delete folder…"), 0);
  await visit(page, "#/keys?key=zk.node%2F%2Fapp");
  await see(page, "This key is an internal record of the znode /app.");
  await follow(page, "Leases");
  await see(page, "with 121 ephemeral nodes");
  await screenshot(page, "test-zookeeper-leases");
  await page.getByRole("row", { name: /121 ephemeral/ }).getByRole("button").click();
  await see(page, "This ends a ZooKeeper session");
  await press(page, "Revoke lease");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await visit(page, "#/zookeeper?path=%2Fapp%2Fqueue");
  await see(page.getByRole("region", { name: "Children" }), "None");
}

async function limitsNodesToPermissions(browser: Browser): Promise<void> {
  await post("auth/user/add", { name: "eve", password: PASSWORD });
  await post("auth/role/add", { name: "eve" });
  await post("auth/user/grant", { user: "eve", role: "eve" });
  await grant("eve", "READ", "zk/app/", "zk/app0");
  const phone = await openPage(browser, 1, "#/zookeeper", { width: 400, height: 800, dark: true });
  await press(phone, "Sign out");
  await signInWith(phone, "eve", PASSWORD);
  await see(phone, "Your roles do not allow you to read this node");
  assert.equal(await countOf(phone, "Sessions"), 0);
  await follow(phone, "/app");
  await see(phone, "only the nodes below this one");
  await follow(phone, "cache");
  await see(phone, "world:anyone");
  await screenshot(phone, "test-zookeeper-phone");
}

export async function showsZnodes(browser: Browser): Promise<void> {
  await order("znodes");
  const page = await openPage(browser, 0, "", { height: 900 });
  // The sessions send pings.
  await page.locator(".tile", { hasText: "ZooKeeper requests" }).getByText(/^(\d\.[1-9]|[1-9]\.\d)$/).waitFor();
  await screenshot(page, "test-zookeeper-cluster");
  await browsesNodes(page);
  await findsTheHolderOfALock(page);
  await seesTheTreeOnOtherScreens(page);
  await limitsNodesToPermissions(browser);
}
