// Changes the settings of a running service: client/examples/limits.cc, in several processes. What the page does and what
// conclavectl does must agree.
import assert from "node:assert/strict";
import type { ChildProcess } from "node:child_process";
import { execFile, spawn } from "node:child_process";
import { writeFile } from "node:fs/promises";
import { promisify } from "node:util";
import type { Browser, Page } from "playwright-core";
import { openPage, settings } from "./browser";
import { fill, press, screenshot, see } from "./doing";

const HTML = "<img src=x onerror=alert(1)>";
const NAME = "limits";
const SCHEMA = '{\n  "properties": {\n    "per_second": {"type": "integer", "maximum": 500}\n  }\n}';

const endpoints = (): string => settings.members.map((url) => url.replace("http://", "")).join(",");
const environment = (): NodeJS.ProcessEnv => ({ ...process.env, ETCDCTL_ENDPOINTS: endpoints() });
const children: ChildProcess[] = [];

async function ctl(...words: string[]): Promise<string> {
  const done = await promisify(execFile)(`${settings.programs}/conclavectl`, words, { env: environment() });
  return done.stdout;
}

function start(program: string, ...words: string[]): ChildProcess {
  const child = spawn(`${settings.programs}/${program}`, words, { env: environment(), stdio: "ignore" });
  children.push(child);
  return child;
}

const startReader = (instance: string): ChildProcess =>
  start("examples/limits", endpoints(), instance, `${settings.folder}/cache-${instance}`);

interface Entry {
  version: number;
  author: string;
  reason: string;
  restores: number;
  abandoned: string;
  by_hand: boolean;
}

async function versions(): Promise<Entry[]> {
  return JSON.parse(await ctl("config", "history", NAME, "-w", "json")) as Entry[];
}

async function publishByHand(limit: number, reason: string): Promise<void> {
  const file = `${settings.folder}/${NAME}.json`;
  await writeFile(file, `{\n  "per_second": ${limit}\n}\n`);
  await ctl("config", "publish", file, "--author", "eve", "-m", reason);
}

async function write(page: Page, limit: string): Promise<void> {
  await fill(page, `Text of ${NAME}`, `{\n  "per_second": ${limit}\n}\n`);
}

/** Publishes what was written. */
async function publish(page: Page, reason: string, steps: Record<string, string> = {}): Promise<void> {
  await press(page, "Publish…");
  if (Object.keys(steps).length > 0) await press(page, "In stages");
  for (const [field, text] of Object.entries(steps)) await fill(page, field, text);
  await fill(page, "Reason", reason);
  await press(page, "Publish");
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

/** A new document, its schema, and a text that breaks it. */
async function writesOne(page: Page): Promise<void> {
  await press(page, "New configuration");
  await fill(page, "Name of the configuration", NAME);
  await press(page, "Open the editor");
  await write(page, "100,");
  await see(page, "✕ 1 error");
  assert.equal(await page.getByRole("button", { name: "Publish…" }).isDisabled(), true);
  await write(page, "100");
  await see(page, "No errors");
  await fill(page, "Text of limits", '{\n  "per_second": 100\n}\n');
  await press(page, "Publish…");
  await fill(page, "Author", `ada ${HTML}`);
  await fill(page, "Reason", HTML);
  await press(page, "Publish");
  await see(page, "Version 1 is in force");
  const [first] = await versions();
  assert.deepEqual([first?.version, first?.author, first?.reason], [1, `ada ${HTML}`, HTML]);
  assert.equal(await page.locator("main img").count(), 0, "a reason has become part of the page");

  await press(page, "Schema");
  await fill(page, "Schema of limits", SCHEMA.replace("integer", "int"));
  await see(page, /type must be .*int/);
  await fill(page, "Schema of limits", SCHEMA);
  await press(page, "Set the schema…");
  await press(page, "Set schema");
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.deepEqual(JSON.parse(await ctl("config", "schema", NAME)), JSON.parse(SCHEMA));
}

/** The fault is named while it is typed, and the keyboard leads to its line. */
async function mendsAFault(page: Page): Promise<void> {
  await press(page, NAME);
  await write(page, "900");
  const fault = page.getByRole("button", { name: /^Line 2 .*per_second must be at most 500, but is 900/ });
  await fault.focus();
  await page.keyboard.press("Enter");
  await page.keyboard.type('  "per_second": 300');
  await see(page, "No errors");
  // Somebody is faster.
  await publishByHand(200, "by hand");
  await see(page, "The configuration was changed after you started editing");
  await see(page, "Version 2 is now in force.");
  await press(page, "Keep my edit");
  await press(page, "Publish…");
  await page.getByRole("dialog").locator(".removed", { hasText: "200" }).waitFor();
  await page.getByRole("dialog").locator(".added", { hasText: "300" }).waitFor();
  await fill(page, "Author", "ada");
  await fill(page, "Reason", "more for the sale");
  await press(page, "Publish");
  await see(page, "Version 3 is in force");
  assert.equal(await ctl("config", "get", NAME, "/per_second"), "300\n");
}

/** Real readers take it in stages, which the cluster advances; what they refuse is given up. */
async function rollsOut(page: Page): Promise<void> {
  ["host-1", "host-2", "host-3"].forEach(startReader);
  await see(page, "3 instances read it: 3 with version 3");
  await write(page, "400");
  await publish(page, "Christmas", { "Stages, %": "20, 60", "Bake time, s": "3" });
  await see(page, "Version 4 is being rolled out");
  await see(page, "The cluster advances it on");
  await see(page, /Time left: \d s in this stage/);
  await page.locator("li[aria-current=step]", { hasText: "20 %" }).waitFor();
  await see(page, "1 of 3 instances run it");
  await screenshot(page, "configuration");
  await see(page, "Version 4 is in force");
  await see(page, "3 instances read it: 3 with version 4");
  assert.match(await ctl("config", "status", NAME), /in force: version 4.*Christmas/);

  // The schema allows it; the service does not.
  await write(page, "0");
  await publish(page, "closed", { "Stages, %": "20", "Bake time, s": "2" });
  await see(page, "Version 5 was abandoned");
  await see(page, /rejected: .*per_second must be at least 1/);
  assert.match((await versions())[0]!.abandoned, /per_second must be at least 1/);
  await see(page, "Version 4 is in force");

  await write(page, "450");
  await publish(page, "later", { "Only labels": "region=eu" });
  await see(page, "The cluster advances it on");
  await assert.rejects(ctl("config", "resume", NAME, "--wait", "1ms"));
  await see(page, /Reason: .*no instance has the labels region=eu/);
  await press(page, "Resume rollout");
  await see(page, "The cluster advances it on");
  await press(page, "Abandon rollout…");
  await press(page, "Abandon rollout");
  await see(page, "Version 6 was abandoned");
  assert.match((await versions())[0]!.abandoned, /^rolled back by .*: abandoned in the console$/);
}

/** In two clicks. */
async function rollsBack(page: Page): Promise<void> {
  await publishByHand(17, "typo");
  await see(page, "Version 7 is in force");
  await press(page, "Roll back…");
  await press(page, "Roll back to version 4");
  await see(page, "Version 8 is in force");
  assert.equal(await ctl("config", "get", NAME, "/per_second"), "400\n");
  const [restoring] = await versions();
  assert.deepEqual([restoring?.version, restoring?.restores], [8, 4]);
  assert.equal(await ctl("config", "diff", NAME, "4", "8"), "");
  // What was put by hand is kept in the log.
  await ctl("put", `config/${NAME}`, '{"per_second": 5}');
  await see(page, /It was written as a key, without a publish, at revision/);
  await write(page, "6");
  await publish(page, "orderly");
  await see(page, "Version 10 is in force");
  assert.deepEqual((await versions()).slice(0, 2).map((each) => [each.version, each.by_hand]), [[10, false], [9, true]]);
}

/** A layer changes the document for those who take it. */
async function addsALayer(page: Page): Promise<void> {
  await press(page, "+ Layer");
  await fill(page, "Name", "eu");
  await press(page, "Add");
  await fill(page, "Text of limits@eu", '{"per_second": 60}');
  await publish(page, "Europe sleeps");
  await press(page, "What a service gets");
  await page.getByRole("checkbox", { name: "eu" }).check();
  await page.getByLabel("Value", { exact: true }).getByText('"per_second": 60').waitFor();
  assert.equal(await ctl("config", "get", NAME, "/per_second", "--layers", "eu"), "60\n");
  await page.getByRole("link", { name: "← All configurations" }).click();
  await page.getByRole("row", { name: /^limits version 11 .*Europe sleeps 3$/ }).waitFor();
}

/** A change during a rollout needs a confirmation, and ends that rollout. */
async function makesAnEmergencyChange(page: Page): Promise<void> {
  await page.getByRole("link", { name: NAME }).click();
  await write(page, "70");
  await publish(page, "slowly", { "Stages, %": "50" });
  await see(page, "Version 12 is being rolled out");
  const staged = page.locator("details", { hasText: "Staged changes" });
  await staged.locator("summary").click();
  await staged.getByRole("region", { name: `Changes of ${NAME}` }).filter({ hasText: "70" }).waitFor();
  await write(page, "1");
  await press(page, "Publish…");
  await fill(page, "Reason", "stop the sale");
  assert.equal(await page.getByRole("button", { name: "Publish", exact: true }).isDisabled(), true);
  await page.getByRole("checkbox", { name: "This is an emergency change" }).check();
  await press(page, "Publish");
  await see(page, "Version 13 is in force");
  assert.equal(await ctl("config", "get", NAME, "/per_second"), "1\n");
  assert.match((await versions())[1]!.abandoned, /^emergency change by .*: stop the sale$/);
  await page.getByRole("link", { name: "← All configurations" }).click();
}

/** The extension or the author chooses the format, and a likely mistake gets a warning. */
async function writesOtherFormats(page: Page): Promise<void> {
  const samples = [
    { name: "shop.toml", format: "", text: "[db]\nport = 80\n", pointer: "/db/port" },
    { name: "shop-env", format: "env", text: "PORT=80\n", pointer: "/PORT" },
    { name: "shop.yaml", format: "", text: "db:\n  port: 80\n", pointer: "/db/port" },
  ];
  for (const { name, format, text, pointer } of samples) {
    await page.evaluate((hash) => (location.hash = hash), `#/config?name=${name}`);
    await fill(page, `Text of ${name}`, text);
    if (format) await page.getByLabel("Format").selectOption(format);
    await see(page, "No errors");
    await publish(page, "first");
    await see(page, "Version 1 is in force");
    assert.equal(await page.getByLabel("Format").inputValue(), format || name.split(".")[1]);
    assert.match(await ctl("config", "get", name, pointer), /^"?80"?\n$/);
  }
  await fill(page, "Text of shop.yaml", "flags:\n  sale: {state: ENABLED, variants: {a: 1}, defaultVariant: a, targetting: {}}\n");
  await see(page, "1 warning");
  await screenshot(page, "warning");
  await page.getByRole("link", { name: "← All configurations" }).click();
}

/** On a phone nothing is wider than the page. */
async function fitsAPhone(page: Page): Promise<void> {
  await page.setViewportSize({ width: 360, height: 700 });
  await page.getByRole("link", { name: NAME }).click();
  await see(page, "Version 13 is in force");
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360);
  await page.getByRole("link", { name: "← All configurations" }).click();
  await page.setViewportSize({ width: 1280, height: 800 });
}

/** The page that a read-only member serves, which takes no transaction or publish from it. */
async function onlyLooks(page: Page): Promise<void> {
  await page.route("**/console/settings.json", (route) => route.fulfill({ json: { readOnly: true } }));
  await page.route(/\/v3\/(kv\/txn|config\/(publish|rollback))$/, (route) => route.fulfill({ status: 403, json: { message: "only reads", code: 7 } }));
  await page.reload();
  await page.getByRole("row", { name: /^limits version 13 / }).getByRole("link").click();
  await see(page, "Version 13 is in force: stop the sale");
  await press(page, "What a service gets");
  await page.getByLabel("Value", { exact: true }).getByText('"per_second": 1').waitFor();
  for (const name of ["Publish…", "Roll back…", "+ Layer"]) assert.equal(await page.getByRole("button", { name }).count(), 0, name);
  await page.unrouteAll();
}

/** A page that is open while its member goes back to an earlier release. */
async function meetsAnotherRelease(page: Page): Promise<void> {
  await page.reload();
  await page.route("**/v3/config/check", (route) => route.fulfill({ status: 404, body: "404 page not found\n" }));
  await write(page, "70");
  await see(page, /^Not checked: The member does not know this call/);
  await page.unrouteAll();
}

export async function changesConfigurations(browser: Browser): Promise<void> {
  const page = await openPage(browser, 0, "#/config");
  try {
    const changes = [writesOne, mendsAFault, rollsOut, rollsBack, addsALayer, makesAnEmergencyChange, writesOtherFormats];
    for (const step of [...changes, fitsAPhone, onlyLooks, meetsAnotherRelease]) await step(page);
  } finally {
    for (const child of children) child.kill("SIGKILL");
  }
  await page.context().close();
}
