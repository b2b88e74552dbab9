// Unsaved edits survive navigation, a reload and an expired login. They stay with their user, and never overwrite a newer value unnoticed.
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { addUser, enableAuthentication, grant, newMember, PASSWORD, signIn, storedValue, visit } from "./accounts";
import { openPage, post, put } from "./browser";
import { fill, press, screenshot, see } from "./doing";

const EDITS = [
  { hash: "#/keys?key=motd", field: "Value", text: "my motd" },
  { hash: "#/keys?view=new", field: "Value", text: "my new key" },
  { hash: "#/config?name=shop", field: "Text of shop", text: '{"a": "mine"}' },
  { hash: "#/config?name=mail", field: "Schema of mail", text: '{"title": "mine"}' },
];

async function fillStore(): Promise<void> {
  await newMember();
  await put("motd", "first");
  await put("other", "another value");
  await post("config/publish", { texts: { shop: '{"a": 1}', mail: '{"a": 1}' } });
}

async function editEverything(page: Page): Promise<void> {
  for (const { hash, field, text } of EDITS) {
    await visit(page, hash);
    if (hash.endsWith("motd")) await press(page, "Edit");
    if (hash.endsWith("new")) await fill(page, "Key", "fresh");
    if (hash.endsWith("mail")) {
      await page.getByRole("textbox", { name: "Text of mail" }).waitFor();
      await press(page, "Schema");
    }
    await fill(page, field, text);
  }
  await see(page, "4 unsaved edits");
}

async function expectText(page: Page, text: string): Promise<void> {
  await page.waitForFunction((wanted) => document.querySelector("textarea")?.value === wanted, text);
}

async function expectEdits(page: Page): Promise<void> {
  for (const { hash, text } of EDITS) {
    await visit(page, hash);
    await expectText(page, text);
  }
}

async function expectConflict(page: Page, title: string, theirs: string, button: string): Promise<void> {
  await see(page, title);
  await page.locator(".notice .removed", { hasText: theirs }).waitFor();
  assert.equal(await page.getByRole("button", { name: button, exact: true }).isDisabled(), true);
}

/** Other clients change all four objects while no editor is open. */
async function meetsNewerValues(page: Page): Promise<void> {
  await visit(page, "#/cluster");
  await put("motd", "their motd");
  await put("fresh", "their key");
  await post("config/publish", { texts: { shop: '{"a": "theirs"}' }, schemas: { mail: '{"title": "theirs"}' } });
  await page.reload();
  await press(page, "4 unsaved edits");
  await page.getByRole("link", { name: "Key motd" }).click();
  await expectConflict(page, "The key was changed after you started editing", "their motd", "Save");
  await screenshot(page, "draft-conflict");
  assert.equal(await storedValue("motd"), "their motd");
  await press(page, "Keep my edit");
  await press(page, "Save");
  await see(page, "3 unsaved edits");
  assert.equal(await storedValue("motd"), "my motd");

  await visit(page, "#/keys?view=new");
  await press(page, "Save");
  await expectConflict(page, "This key already exists", "their key", "Save");
  await press(page, "Discard changes");
  assert.equal(await storedValue("fresh"), "their key");

  await visit(page, "#/config?name=shop");
  await expectConflict(page, "The configuration was changed after you started editing", "theirs", "Publish…");
  await press(page, "Keep my edit");
  await press(page, "Publish…");
  await fill(page, "Reason", "mine");
  await press(page, "Publish");
  await see(page, "1 unsaved edit");

  await visit(page, "#/config?name=mail");
  await expectConflict(page, "The schema was changed after you started editing", "theirs", "Set the schema…");
  await press(page, "Keep my edit");
  await press(page, "Set the schema…");
  await press(page, "Set schema");
  await page.getByRole("button", { name: /unsaved edit/ }).waitFor({ state: "detached" });
  assert.equal(await storedValue("config.schema/mail"), '{"title": "mine"}');
}

async function warnsOfFullStorage(page: Page): Promise<void> {
  await page.evaluate(() => sessionStorage.setItem("filler", "x".repeat(5_200_000)));
  await visit(page, "#/keys?key=other");
  await press(page, "Edit");
  const long = "long line\n".repeat(10_000);
  await page.getByRole("textbox", { name: "Value" }).evaluate((area: HTMLTextAreaElement, text) => {
    area.value = text;
    area.dispatchEvent(new Event("input"));
  }, long);
  await see(page, "They will be lost if you reload the page");
  await visit(page, "#/keys?key=motd");
  await see(page, "my motd");
  await page.goBack();
  await expectText(page, long);
}

export async function keepsDrafts(browser: Browser): Promise<void> {
  await fillStore();
  const page = await openPage(browser, 0, "#/keys");
  await editEverything(page);
  await page.goBack();
  await expectText(page, EDITS[2]!.text);
  await page.goForward();
  await expectText(page, EDITS[3]!.text);
  await page.reload();
  await expectEdits(page);
  await visit(page, EDITS[0]!.hash);
  await page.getByRole("textbox", { name: "Value" }).press("Escape");
  await expectText(page, EDITS[0]!.text);
  await meetsNewerValues(page);
  await warnsOfFullStorage(page);
  await page.context().close();
}

export async function keepsDraftsForTheirUser(browser: Browser): Promise<void> {
  await fillStore();
  for (const name of ["ada", "bob"]) {
    await addUser(name);
    await grant(name, "READWRITE", "\0", "\0");
  }
  const root = await enableAuthentication();
  const page = await openPage(browser, 0, "#/keys");
  const storage = (): Promise<string> => page.evaluate(() => JSON.stringify([{ ...sessionStorage }, { ...localStorage }]));
  // Setting the password invalidates the user's tokens, as their expiry does.
  const expireLogin = async (): Promise<void> => {
    await post("auth/user/changepw", { name: "ada", password: PASSWORD }, root);
    await see(page, "Sign in as ada to continue editing");
  };
  await signIn(page, "ada");
  await editEverything(page);
  await expireLogin();
  await screenshot(page, "expired-login");
  await page.reload();
  await signIn(page, "ada");
  await expectEdits(page);

  await visit(page, EDITS[0]!.hash);
  await expireLogin();
  assert.match(await storage(), /my motd/);
  await signIn(page, "bob");
  await page.getByLabel("Value", { exact: true }).getByText("first").waitFor();
  assert.doesNotMatch(await storage(), /my motd|my new key|mine/);

  await press(page, "Edit");
  await fill(page, "Value", "bob's motd");
  await press(page, "Sign out");
  await press(page, "Discard and sign out");
  await see(page, "You have signed out");
  assert.doesNotMatch(await storage(), /bob's motd/);
  await page.context().close();
}
