// The list of feature flags: switches, variants, layers, conflicts, rollouts and the evaluation of a context.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import type { Browser, Locator, Page } from "playwright-core";
import { addUser, enableAuthentication, grant, newMember, signIn, storedValue, visit } from "./accounts";
import { newCluster, openPage, post, settings } from "./browser";
import { fill, press, screenshot, see } from "./doing";

const FLAGS = `# Owned by the shop team.
flags:
  new-checkout:
    description: The checkout on one page
    state: ENABLED  # the kill switch
    variants: {"on": true, "off": false}
    defaultVariant: "off"
    targeting:
      if: [{and: [{$ref: in-europe}, {sem_ver: [{var: version}, ">=", 2.4.0]}]}, "on"]
  button-color:
    state: ENABLED
    variants: {blue: "#0057b8", green: "#1b7f3b", gray: "#777777"}
    defaultVariant: gray
    targeting: {fractional: [[blue, 10], [green, 10], [gray, 80]]}
  page-size:
    variants: {small: 20, medium: 50, large: 100}
    defaultVariant: small
  recommendations:
    state: DISABLED
    variants: {"on": true, "off": false}
    defaultVariant: "on"
$evaluators:
  in-europe: {in: [{var: country}, [de, fr, pl]]}
`;
const EU = "flags:\n  page-size: {defaultVariant: medium}\n";

const switchOf = (page: Page, flag: string): Locator => page.getByRole("switch", { name: flag, exact: true });
const variantOf = (page: Page | Locator, flag: string): Locator => page.getByLabel(`Default variant of ${flag}`, { exact: true });
const rowOf = (page: Page, flag: string): Locator => page.getByRole("row").filter({ has: switchOf(page, flag) });
const added = (page: Page, text: string): Promise<void> => page.getByRole("dialog").locator(".added", { hasText: text }).waitFor();
const publishButton = (page: Page): Locator => page.getByRole("button", { name: "Publish", exact: true });

async function seeSwitch(page: Page, flag: string, checked: boolean): Promise<void> {
  await page.getByRole("switch", { name: flag, exact: true, checked }).waitFor();
}

async function confirm(page: Page): Promise<void> {
  await publishButton(page).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

async function evaluate(page: Page, context: string): Promise<void> {
  await fill(page, "Context", context);
  await page.keyboard.press("Enter");
}

async function evaluatesAContext(page: Page): Promise<void> {
  await see(rowOf(page, "new-checkout"), 'if in-europe and version >= "2.4.0" then on');
  await see(rowOf(page, "page-size"), "overridden in @eu");
  await see(page, "Services that evaluate these flags over OFREP");
  assert.equal(await page.getByText("No instance reads it").count(), 0);
  await evaluate(page, '{"country": ');
  await see(page, /^Invalid context: line 1/);
  const context = { targetingKey: "ada", country: "de", version: "2.4.1" };
  await evaluate(page, JSON.stringify(context));
  await see(page, "4 flags, evaluated");
  const response = await fetch(`${settings.members[0]!}/ofrep/v1/evaluate/flags`, { method: "POST", body: JSON.stringify({ context }) });
  const { flags } = (await response.json()) as { flags: { key: string; variant: string; value?: unknown }[] };
  assert.equal(flags.length, 4);
  for (const { key, variant, value } of flags) {
    assert.equal(await rowOf(page, key).locator("strong").textContent(), variant ? `${variant}: ${JSON.stringify(value)}` : "the default in the code");
  }
}

async function fitsEveryScreen(page: Page): Promise<void> {
  await screenshot(page, "flags");
  await page.emulateMedia({ colorScheme: "dark" });
  await screenshot(page, "flags-dark");
  for (const width of [720, 360]) {
    await page.setViewportSize({ width, height: 1500 });
    await screenshot(page, `flags-${width}`);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width);
  }
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize({ width: 1280, height: 800 });
}

async function switchesByKeyboard(page: Page): Promise<void> {
  await switchOf(page, "new-checkout").press("Space");
  await added(page, "state: DISABLED  # the kill switch");
  await page.keyboard.press("Escape");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  await seeSwitch(page, "new-checkout", true);
  await page.keyboard.press("Space"); // the focus is back on the switch
  await added(page, "state: DISABLED");
  await page.getByRole("checkbox", { name: "This is an emergency change" }).press("Space");
  await screenshot(page, "flags-dialog");
  await page.getByRole("textbox", { name: "Reason" }).press("Enter");
  await seeSwitch(page, "new-checkout", false);
  await see(rowOf(page, "new-checkout"), "the default in the code");
  assert.equal(await storedValue("config/flags"), FLAGS.replace("ENABLED  #", "DISABLED  #"));
  const entry = JSON.parse((await storedValue("config.log/flags@0000000002"))!) as { reason: string; emergency?: boolean };
  assert.deepEqual([entry.reason, entry.emergency], ["disable new-checkout", true]);
}

async function respectsLayers(page: Page): Promise<void> {
  await variantOf(page, "page-size").press("ArrowUp");
  await added(page, "defaultVariant: medium");
  await variantOf(page.getByRole("dialog"), "page-size").selectOption("large");
  await added(page, "defaultVariant: large");
  await see(page.getByRole("dialog"), "a layer that overrides /flags/page-size/defaultVariant: eu");
  await confirm(page);
  await see(page, "Version 3 is in force: set the default variant of page-size to large");
  const document = await storedValue("config/flags");
  await page.getByLabel("Layer", { exact: true }).selectOption("eu");
  await see(rowOf(page, "page-size").locator("strong"), "medium: 50");
  await switchOf(page, "recommendations").click();
  await confirm(page);
  await seeSwitch(page, "recommendations", true);
  assert.match((await storedValue("config/flags@eu"))!, /^flags:\n {2}page-size: \{defaultVariant: medium\}\n {2}recommendations:\s+\{?state: ENABLED/);
  assert.equal(await storedValue("config/flags"), document);
  await page.getByLabel("Layer", { exact: true }).selectOption("");
  await seeSwitch(page, "recommendations", false);
}

/** The first change arrives while the dialog is open. The page does not learn of the second, so the member must reject the publish. */
async function keepsTheChangesOfOthers(page: Page): Promise<void> {
  await switchOf(page, "button-color").click();
  await added(page, "state: DISABLED");
  await post("config/publish", { texts: { flags: `${FLAGS}# first\n` } });
  await see(page, "The configuration was changed meanwhile");
  assert.equal(await publishButton(page).isDisabled(), true);
  await press(page, "Apply my change to the new version");
  await page.route("**/v3/config/publish", async (route) => {
    await post("config/publish", { texts: { flags: `${FLAGS}# second\n` } });
    await route.continue();
  }, { times: 1 });
  await publishButton(page).click();
  await page.getByRole("dialog").getByRole("alert").waitFor();
  assert.equal(await storedValue("config/flags"), `${FLAGS}# second\n`);
  await press(page, "Apply my change to the new version");
  await confirm(page);
  assert.equal(await storedValue("config/flags"), `${FLAGS.replace("state: ENABLED\n", "state: DISABLED\n")}# second\n`);
}

async function endsARollout(page: Page): Promise<void> {
  await post("config/publish", { texts: { flags: `${FLAGS}# staged\n` }, rollout: {} });
  await see(page, "without the changes that are being rolled out");
  await seeSwitch(page, "button-color", false);
  await switchOf(page, "page-size").click();
  await added(page, "state: DISABLED");
  assert.equal(await publishButton(page).isDisabled(), true);
  await page.getByRole("checkbox", { name: "This is an emergency change" }).check();
  await confirm(page);
  await seeSwitch(page, "page-size", false);
  assert.match((await storedValue("config/flags"))!, /# second\n$/);
  assert.equal(await storedValue("config.stage/flags"), undefined);
}

async function keepsTheTextEditor(page: Page): Promise<void> {
  await press(page, "flags");
  await fill(page, "Text of flags", FLAGS.replace("defaultVariant: small", "defaultVariant: medium"));
  await see(page, "a layer that overrides /flags/page-size/defaultVariant: eu");
  await press(page, "List of flags");
  await see(page, "The list does not include your unpublished edits");
  await press(page, "flags *");
  await press(page, "Discard changes");
}

async function keepsTheLayoutOfEveryFormat(page: Page): Promise<void> {
  const texts = {
    "a.json": '{ "flags":{"f" : {"variants":{"on":1.50},\r\n\t"state":"ENABLED"}}}\r\n',
    "a.jsonc": '// why\n{"flags": {"f": {"state": "ENABLED", /* how */ "variants": {"on": 1},},},}',
    "a.toml": '# why\n[flags.f]\nstate   = "ENABLED" # how\nvariants = { on = 1 }\n',
  };
  await post("config/publish", { texts });
  for (const [name, text] of Object.entries(texts)) {
    await visit(page, `#/config?name=${name}`);
    await page.getByRole("heading", { name, exact: true }).waitFor();
    await switchOf(page, "f").click();
    await confirm(page);
    assert.equal(await storedValue(`config/${name}`), text.replace("ENABLED", "DISABLED"));
  }
  const shared = "flags:\n  f: &f {state: ENABLED, variants: {a: 1}}\n  g: *f\n";
  await post("config/publish", { texts: { "a.yaml": shared } });
  await visit(page, "#/config?name=a.yaml");
  await switchOf(page, "g").waitFor();
  await switchOf(page, "f").click();
  await see(page, /would also affect \/flags\/g.*Use the text editor/);
  assert.equal(await publishButton(page).isDisabled(), true);
  await page.keyboard.press("Escape");
}

async function retriesAfterAnError(page: Page): Promise<void> {
  await page.route("**/v3/config/flags", (route) => route.fulfill({ status: 429, json: { message: "too many requests", code: 8 } }), { times: 1 });
  await visit(page, "#/config?name=flags");
  await see(page, "Too many requests");
  await press(page, "Retry");
  await switchOf(page, "page-size").waitFor();
}

async function findsOddNamesAmongAThousand(page: Page): Promise<void> {
  const odd = ["<img src=x onerror=alert(1)>", "a/b~1", "__proto__", "-", "0", "größe.日本", "w".repeat(300)];
  const names = [...odd, "right\u202eleft", ...Array.from({ length: 992 }, (_, i) => `flag-${i}`)];
  const flag = { state: "ENABLED", variants: Object.fromEntries([["__proto__", 1], ["<b>", 2]]), defaultVariant: "<b>" };
  await post("config/publish", { texts: { many: JSON.stringify({ flags: Object.fromEntries(names.map((name) => [name, flag])) }) } });
  await visit(page, "#/config?name=many");
  await see(page, "50 of 1,000 flags");
  await press(page, "Show more");
  await see(page, "100 of 1,000 flags");
  const find = (text: string): Promise<void> => page.getByRole("searchbox", { name: "Find a flag" }).fill(text);
  for (const name of odd) {
    await find(name);
    await switchOf(page, name).click();
    await added(page, "DISABLED");
    assert.match((await page.locator("dialog .added").textContent())!, /^added: \+ +"state": "DISABLED",$/, "the text has one line, but its difference is short");
    await confirm(page);
    await seeSwitch(page, name, false);
    assert.equal(await page.locator("main img, main table b").count(), 0, "a name has become part of the page");
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 1280);
  }
  await find("right");
  await variantOf(page, "right\\xe2\\x80\\xaeleft").selectOption("__proto__");
  await confirm(page);
  const stored = Object.entries((JSON.parse((await storedValue("config/many"))!) as { flags: Record<string, typeof flag> }).flags);
  assert.deepEqual(stored.filter(([, each]) => each.state === "DISABLED").map(([name]) => name).sort(), odd.sort());
  assert.deepEqual(stored.filter(([, each]) => each.defaultVariant === "__proto__").map(([name]) => name), ["right\u202eleft"]);
}

async function masksSecretVariants(page: Page): Promise<void> {
  const text = "flags:\n  key:\n    state: ENABLED\n    variants: {live: hunter1}\n    defaultVariant: live\n";
  const schema = { properties: { flags: { additionalProperties: { properties: { variants: { additionalProperties: { writeOnly: true } } } } } } };
  await post("config/publish", { texts: { "keys.yaml": text }, schemas: { "keys.yaml": JSON.stringify(schema) } });
  await visit(page, "#/config?name=keys.yaml");
  await switchOf(page, "key").waitFor();
  await press(page, "Evaluate");
  await see(rowOf(page, "key").locator("strong"), "<masked secret>");
  await switchOf(page, "key").click();
  await added(page, "DISABLED");
  assert.doesNotMatch(await page.content(), /hunter1/);
  await confirm(page);
  assert.equal(await storedValue("config/keys.yaml"), text.replace("ENABLED", "DISABLED"));
  await press(page, "Show secrets");
  await page.locator("option", { hasText: "hunter1" }).waitFor({ state: "attached" });
  await press(page, "Hide secrets");
  await page.locator("option", { hasText: "<masked secret>" }).waitFor({ state: "attached" });
  assert.doesNotMatch(await page.content(), /hunter1/);
}

const publishFlags = (): Promise<unknown> => post("config/publish", { texts: { flags: FLAGS, "flags@eu": EU }, formats: { flags: "yaml" }, author: "ada", reason: "first flags" });

export async function changesFlags(browser: Browser): Promise<void> {
  await publishFlags();
  const page = await openPage(browser, 0, "#/config?name=flags");
  const changes = [switchesByKeyboard, respectsLayers, keepsTheChangesOfOthers, endsARollout, keepsTheTextEditor, keepsTheLayoutOfEveryFormat];
  for (const step of [evaluatesAContext, fitsEveryScreen, ...changes, retriesAfterAnError, findsOddNamesAmongAThousand, masksSecretVariants]) await step(page);
  await page.context().close();
}

async function evaluatesWithoutChanging(page: Page): Promise<void> {
  await evaluate(page, '{"country": "de", "version": "3.0.0"}');
  await see(rowOf(page, "new-checkout").locator("strong"), "on: true");
  assert.equal(await switchOf(page, "new-checkout").isDisabled(), true);
  assert.equal(await variantOf(page, "new-checkout").isDisabled(), true);
}

/** A reader's role, whose permissions take one line for each configuration, and then a read-only console. */
export async function showsFlagsToReaders(browser: Browser): Promise<void> {
  await newMember();
  await publishFlags();
  await addUser("bob");
  for (const words of [["flags", "--reader"], ["team/shop", "--writer"], ["--namespace", "eu/", "--prefix", "mail/", "--reader"]]) {
    await promisify(execFile)(`${settings.programs}/conclavectl`, ["--endpoints", settings.members[0]!, "config", "grant", ...words, "bob"]);
  }
  await grant("bob", "READ", "config.applied/flags");
  const root = await enableAuthentication();
  const page = await openPage(browser, 0, "#/config?name=flags");
  await signIn(page, "bob");
  await evaluatesWithoutChanging(page);
  await visit(page, "#/users");
  await see(page, "reader of the configuration flags");
  assert.deepEqual((await page.locator("summary").allTextContents()).map((text) => text.replace(/ \d+ permissions$/, "")).sort(), [
    "reader of the configuration flags",
    "reader of the configurations with the prefix mail/ in the namespace eu/",
    "writer of the configuration team/shop",
  ]);
  assert.equal(await page.getByRole("listitem").count(), 0);
  await screenshot(page, "grants");
  // An incomplete grant does not let the role read the configuration, so it must not look like one.
  await post("auth/role/revoke", { role: "bob", key: btoa("config.schema/flags") }, root);
  await page.getByText("reader of the configuration flags").waitFor({ state: "detached" });
  await page.getByRole("listitem").filter({ hasText: "config.format/flags" }).waitFor();
  await page.context().close();

  await newCluster({ size: 1, links: false, flags: ["--console=read-only"] });
  await publishFlags();
  const readOnly = await openPage(browser, 0, "#/config?name=flags", { width: 360, height: 1100 });
  await evaluatesWithoutChanging(readOnly);
  await screenshot(readOnly, "flags-read-only");
  const tab = (await readOnly.getByRole("link", { name: "Configuration", exact: true }).boundingBox())!;
  assert.ok(tab.x + tab.width <= 360, "the current tab is cut off");
  await readOnly.context().close();
}
