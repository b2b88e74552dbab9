// A user with limited permissions finds the permitted keys, and is offered nothing that the member would reject.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Browser, Page } from "playwright-core";
import { ALL_KEYS, covers, intersect, merge, prefixRange, singleKey } from "../src/key_ranges";
import { addUser, enableAuthentication, grant, newMember, signIn, storedValue, visit } from "./accounts";
import { openPage, post, put, settings } from "./browser";
import { fill, press, screenshot, see } from "./doing";

function combinesRanges(): void {
  const ranges = merge([{ from: "b", end: "c" }, { from: "x", end: "\0" }, { from: "a", end: "b" }, singleKey("y"), { from: "m", end: "d" }]);
  assert.deepEqual(ranges, [{ from: "a", end: "c" }, { from: "x", end: "\0" }]);
  assert.deepEqual([prefixRange("a"), { from: "a", end: "c" }, prefixRange("\xff"), singleKey("c"), ALL_KEYS].map((range) => covers(ranges, range)), [true, true, true, false, false]);
  assert.deepEqual(intersect(ranges, { from: "b", end: "z" }), [{ from: "b", end: "c" }, { from: "x", end: "z" }]);
}

async function expectNoButtons(page: Page, ...names: (string | RegExp)[]): Promise<void> {
  for (const name of names) assert.equal(await page.getByRole("button", { name, exact: true }).count(), 0, String(name));
}

async function browsesKeys(page: Page): Promise<void> {
  await page.getByRole("treeitem", { name: "team/" }).waitFor();
  await page.getByRole("treeitem", { name: "shared/" }).click();
  await page.getByRole("treeitem", { name: "motd" }).click();
  await see(page, "value of shared/motd");
  assert.deepEqual(await page.locator("[role=treeitem] .name").allTextContents(), ["b", "c", "shared/", "motd", "team/"]);
  await see(page, "the prefix unused/");
  await expectNoButtons(page, "Edit", "Delete");
  assert.equal(await page.getByRole("link", { name: "Configuration" }).count(), 0);
  await screenshot(page, "limited-user");

  await visit(page, "#/keys?key=shared%2Fsecret");
  await see(page, "Your roles do not allow you to read this key");
  await press(page, "Details of shared/");
  await see(page, "include only the keys that you may read");
  await expectNoButtons(page, "Delete folder…");
  await press(page, "Details of team/");
  await page.getByRole("button", { name: "Delete folder…" }).waitFor();
  await visit(page, "#/keys?search=value&values=1");
  await see(page, "4 matches. Searched the names and values of all 4 keys.");
}

async function writesKeys(page: Page, root: string): Promise<void> {
  await press(page, "New key");
  await fill(page, "Key", "shared/new");
  await see(page, "You may not write this key. You may write the prefix team/.");
  assert.equal(await page.getByRole("button", { name: "Save", exact: true }).isDisabled(), true);
  await fill(page, "Key", "team/new");
  await fill(page, "Value", "mine");
  await press(page, "Save");
  await page.getByRole("button", { name: "Edit", exact: true }).waitFor();
  assert.equal(await storedValue("team/new", root), "mine");
  await press(page, "Live changes");
  await see(page, "Waiting for changes");
  await post("kv/put", { key: btoa("b"), value: btoa("watched") }, root);
  await page.getByRole("article", { name: "Changes" }).getByText("watched").waitFor();
}

async function seesOwnRoles(page: Page): Promise<void> {
  await page.getByRole("link", { name: "Users" }).click();
  await see(page, "read and write the prefix team/");
  assert.deepEqual(await page.locator("main button").allTextContents(), []);
}

async function usesConfigurations(page: Page): Promise<void> {
  await page.getByRole("link", { name: "Configuration" }).click();
  await page.getByRole("link", { name: "shop" }).waitFor();
  assert.deepEqual(await page.getByRole("rowheader").allTextContents(), ["mail", "shop"]);
  await page.getByRole("link", { name: "mail" }).click();
  await see(page, "No instance reads it");
  await expectNoButtons(page, "Publish…", "Roll back…", "+ Layer");
  await visit(page, "#/config?name=shop");
  await fill(page, "Text of shop", '{"a": 2}');
  await press(page, "Publish…");
  await fill(page, "Reason", "allowed");
  await press(page, "Publish");
  await see(page, "Version 2 is in force");
  await visit(page, "#/config?name=payroll");
  await see(page, "Your roles do not allow you to read the configuration payroll");
}

export async function limitsAUser(browser: Browser): Promise<void> {
  combinesRanges();
  await newMember();
  for (const key of ["a", "b", "c", "d", "shared/motd", "shared/secret", "team/note", "team2/note"]) await put(key, `value of ${key}`);
  await post("config/publish", { texts: { shop: '{"a": 1}', mail: '{"a": 1}', payroll: '{"a": 1}' } });
  for (const name of ["ada", "bob", "eve"]) await addUser(name);
  await grant("ada", "READWRITE", "team/", "team0");
  await grant("ada", "READ", "shared/motd");
  await grant("ada", "READ", "b", "c\0");
  await grant("ada", "READ", "unused/", "unused0");
  await grant("ada", "WRITE", "d");
  for (const words of [["shop", "--writer"], ["mail", "--reader"]]) {
    await promisify(execFile)(`${settings.programs}/conclavectl`, ["--endpoints", settings.members[0]!, "config", "grant", ...words, "bob"]);
  }
  const root = await enableAuthentication();

  const page = await openPage(browser, 0, "#/keys");
  await signIn(page, "ada");
  const denied: string[] = [];
  page.on("response", (response) => response.status() === 403 && denied.push(`${response.url()} ${response.request().postData()}`));
  await browsesKeys(page);
  await writesKeys(page, root);
  await seesOwnRoles(page);
  await press(page, "Sign out");
  await signIn(page, "bob");
  await usesConfigurations(page);
  await press(page, "Sign out");

  // A user without permissions has no Keys screen, and gets one without signing in again.
  await visit(page, "#/keys");
  await signIn(page, "eve");
  await see(page, "Your roles do not allow you to read the keys that this screen shows");
  assert.deepEqual(await page.getByRole("navigation").getByRole("link").allTextContents(), ["Cluster", "Doctor", "Users"]);
  await grant("eve", "READ", "team2/", "team20", root);
  await page.getByRole("treeitem", { name: "team2/" }).waitFor();
  await expectNoButtons(page, "New key");
  assert.deepEqual(denied, []);
  await page.context().close();
}
