// The values that a schema marks writeOnly stay off every screen until the user asks, and no mask is published.
import assert from "node:assert/strict";
import type { Browser, Page } from "playwright-core";
import { openPage, post } from "./browser";
import { fill, press, screenshot, see } from "./doing";

const NAME = "vault.yaml";
const SCHEMA = JSON.stringify({ properties: { password: { writeOnly: true, pattern: "^hunter" } } });

const textOf = (password: string, port: number): string => `password: ${password}\nport: ${port}\n`;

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
  await seeEditor(page, NAME, textOf("<masked secret>", 2), true);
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
  await seeEditor(page, NAME, textOf("<masked secret>", 5), true);
  await press(page, "Publish…");
  await page.getByRole("dialog").locator(".added", { hasText: "port: 5" }).waitFor();
  await assertNoSecret(page);
  await fill(page, "Reason", "another port");
  await press(page, "Publish");
  await see(page, "Version 3 is in force");
  const { documents } = await post<{ documents: Record<string, string> }>("config/get", { name: NAME });
  assert.equal(documents[NAME], textOf("hunter2", 5));
}

async function showsNothingIfMaskingFails(page: Page): Promise<void> {
  await page.route("**/v3/config/mask", (route) => route.fulfill({ status: 404, body: "404 page not found\n" }));
  await page.getByText("Changes since version 2").click();
  await see(page, /its secrets cannot be masked/);
  await assertNoSecret(page);
  await page.unrouteAll();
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
  for (const step of [readsMaskedTexts, editsALayer, publishesTheRealText, showsNothingIfMaskingFails, asksOnTheKeysScreen]) await step(page);
  await page.context().close();
}
