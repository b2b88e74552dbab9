// The values that a schema marks writeOnly stay off every screen until the user asks, and no mask is published.
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { openPage, post } from "./browser";
import { fill, press, screenshot, see } from "./doing";

const NAME = "vault.yaml";
const MASK = "<masked secret 1>";
const SCHEMA = JSON.stringify({ properties: { password: { writeOnly: true, pattern: "^hunter" } } });

const textOf = (password: string, port: number): string => `password: ${password}\nport: ${port}\n`;

const storedText = async (): Promise<string | undefined> => (await post<{ documents: Record<string, string> }>("config/get", { name: NAME })).documents[NAME];

async function assertNoSecret(page: Page): Promise<void> {
  const shown = await page.evaluate(() => [document.body.innerHTML, ...[...document.querySelectorAll("textarea")].map((each) => each.value)].join());
  assert.doesNotMatch(shown, /hunter\d/);
}

async function seeEditor(page: Page, name: string, text: string, readOnly: boolean): Promise<void> {
  const isThere = (wanted: { label: string; text: string; readOnly: boolean }): boolean =>
    [...document.querySelectorAll("textarea")].some((each) => each.ariaLabel === wanted.label && each.value === wanted.text && each.readOnly === wanted.readOnly);
  await page.waitForFunction(isThere, { label: `Text of ${name}`, text, readOnly });
}

async function readsMaskedTexts(page: Page): Promise<void> {
  await seeEditor(page, NAME, textOf(MASK, 2), false);
  await page.getByText("Changes since version 1").click();
  await page.locator(".added", { hasText: "password: <masked secret, changed>" }).waitFor();
  await screenshot(page, "secrets");
  await assertNoSecret(page);
  await press(page, "What a service gets");
  await see(page, '"password": "<masked secret>"');
  await press(page, "Roll back…");
  await page.getByRole("dialog").locator(".added", { hasText: "<masked secret, changed>" }).waitFor();
  await assertNoSecret(page);
  await page.keyboard.press("Escape");
}

/** A text without secrets is editable at once, and stays so while the user types one. */
async function editsALayer(page: Page): Promise<void> {
  await press(page, "@eu");
  await seeEditor(page, `${NAME}@eu`, "port: 3\n", false);
  await page.getByRole("textbox", { name: `Text of ${NAME}@eu` }).focus();
  await page.keyboard.press("Control+End");
  await page.keyboard.type("password: hunter3\n");
  await seeEditor(page, `${NAME}@eu`, "port: 3\npassword: hunter3\n", false);
  await press(page, "Discard changes");
}

async function publishesTheRealText(page: Page): Promise<void> {
  await press(page, NAME);
  await page.getByRole("button", { name: "Show secrets" }).first().click();
  await seeEditor(page, NAME, textOf("hunter2", 2), false);
  await fill(page, `Text of ${NAME}`, textOf("xhunter4", 2));
  await see(page, /but is "xhunter4"/);
  await page.getByRole("button", { name: "Hide secrets" }).first().click();
  await see(page, /but is <masked secret>/);
  await assertNoSecret(page);
  await page.getByRole("button", { name: "Show secrets" }).first().click();
  await fill(page, `Text of ${NAME}`, textOf("hunter2", 5));
  // The draft survives a reload, and is masked again.
  page.once("dialog", (dialog) => void dialog.accept());
  await page.reload();
  await seeEditor(page, NAME, textOf(MASK, 5), false);
  await press(page, "Publish…");
  await page.getByRole("dialog").locator(".added", { hasText: "port: 5" }).waitFor();
  await assertNoSecret(page);
  await fill(page, "Reason", "another port");
  await press(page, "Publish");
  await see(page, "Version 3 is in force");
  assert.equal(await storedText(), textOf("hunter2", 5));
}

async function showsNothingIfMaskingFails(page: Page): Promise<void> {
  await page.route("**/v3/config/mask", (route) => route.fulfill({ status: 404, body: "404 page not found\n" }));
  await page.getByText("Changes since version 2").click();
  await see(page, /its secrets cannot be masked/);
  await assertNoSecret(page);
  await page.unrouteAll();
}

async function editsBesideAMask(page: Page): Promise<void> {
  await page.reload();
  await seeEditor(page, NAME, textOf(MASK, 5), false);
  await page.getByRole("textbox", { name: `Text of ${NAME}` }).focus();
  for (const key of ["Control+End", "ArrowLeft"]) await page.keyboard.press(key);
  await page.keyboard.type("432\nhost: [a, b]"); // the text is invalid on the way
  await press(page, "Publish…");
  await page.getByRole("dialog").locator(".added", { hasText: "host: [a, b]" }).waitFor();
  await assertNoSecret(page);
  await fill(page, "Reason", "without the secrets");
  await press(page, "Publish");
  await see(page, "Version 4 is in force");
  assert.equal(await storedText(), `${textOf("hunter2", 5432)}host: [a, b]\n`);
}

async function keepsMasksOutOfTheDraft(page: Page): Promise<void> {
  await fill(page, `Text of ${NAME}`, textOf(MASK, 6));
  await page.getByRole("button", { name: `${NAME} *` }).waitFor();
  const mistakes: [string, RegExp][] = [
    [textOf(MASK.slice(1), 6), /the edit changes a secret/],
    [`# ${textOf(MASK, 6)}`, /the masked value would become visible/],
    [textOf("<masked secret 2>", 6), /this mask stands for no secret/],
  ];
  for (const [text, fault] of mistakes) {
    await fill(page, `Text of ${NAME}`, text);
    await see(page, fault);
    assert.equal(await page.getByRole("button", { name: "Publish…" }).isDisabled(), true);
    await assertNoSecret(page);
    assert.doesNotMatch(await page.evaluate(() => JSON.stringify({ ...sessionStorage })), /masked secret|# password/);
  }
  await press(page, "Discard changes");
  await seeEditor(page, NAME, `${textOf(MASK, 5432)}host: [a, b]\n`, false);
}

async function asksOnTheKeysScreen(page: Page): Promise<void> {
  const namespaces = ["team/", "team-", "app/config/"];
  for (const namespace of namespaces) {
    await post("kv/put", { key: btoa(`${namespace}config.schema/db.yaml`), value: btoa(SCHEMA) });
    await post("kv/put", { key: btoa(`${namespace}config/db.yaml`), value: btoa(textOf("hunter1", 1)) });
  }
  for (const key of [`config.log/${NAME}@0000000001`, `config/${NAME}`, ...namespaces.map((each) => `${each}config/db.yaml`)]) {
    await page.evaluate((hash) => (location.hash = hash), `#/keys?key=${encodeURIComponent(key)}`);
    await see(page.getByRole("article", { name: key }), "This key belongs to a configuration with secrets");
    await assertNoSecret(page);
    await press(page, "Show secrets");
    await see(page, /password: hunter\d/);
  }
}

export async function masksSecrets(browser: Browser): Promise<void> {
  await post("config/publish", { texts: { [NAME]: textOf("hunter1", 1), [`${NAME}@eu`]: "port: 3\n" }, schemas: { [NAME]: SCHEMA } });
  await post("config/publish", { texts: { [NAME]: textOf("hunter2", 2) } });
  const page = await openPage(browser, 0, `#/config?name=${NAME}`);
  for (const step of [readsMaskedTexts, editsALayer, publishesTheRealText, showsNothingIfMaskingFails, editsBesideAMask, keepsMasksOutOfTheDraft, asksOnTheKeysScreen]) await step(page);
  await page.context().close();
}
