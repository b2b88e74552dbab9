// The Doctor and Usage screens.
import assert from "node:assert/strict";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { addUser, enableAuthentication, grant, signIn } from "./accounts";
import { newCluster, openPage, order, put } from "./browser";
import { fill, press, screenshot, see } from "./doing";

export async function showsFindings(browser: Browser): Promise<void> {
  const page = await openPage(browser, 0, "#/doctor");
  await page.getByRole("heading", { name: "No findings", exact: true }).waitFor();
  await order("kill 1");
  await see(page.getByRole("row", { name: /^members Warning/i }), "m1 does not answer m0.");
  await see(page.getByRole("row", { name: /^disk Unknown/i }), "Not checked on m1.");
  await see(page, "The cluster tolerates no failure");
  await screenshot(page, "doctor");
  await order("kill 2");
  await see(page.getByRole("row", { name: /^quorum Critical/i }), "m0 reaches 1 of 3 voting members");
  const phone = await openPage(browser, 0, "#/doctor", { width: 400, height: 900, dark: true });
  await see(phone, "backup.md");
  await screenshot(phone, "test-doctor-phone");
  await order("kill 0");
  await see(page, "The checks could not run");
}

export async function showsUsage(browser: Browser): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), "conclave-limits-"));
  const limits = join(folder, "limits.yaml");
  await writeFile(limits, "quotas: [{prefix: jobs/, keys: 35}, {zookeeper: /<b>, bytes: 1MB}]");
  await newCluster({ size: 1, links: false, flags: ["--console=read-only", "--bcrypt-cost=4", `--rate-limits-file=${limits}`] });
  await rm(folder, { recursive: true }); // the member keeps its rules
  for (let i = 0; i < 30; i++) await put(`jobs/${i % 3}/${i}`, "x".repeat(1000 * (1 + (i % 3))));
  await put("config/web", "x".repeat(20_000));
  await put("<img src=x>", "html");
  const page = await openPage(browser, 0, "#/usage", { height: 640 });
  await see(page, "32 keys");
  assert.deepEqual(await page.getByRole("rowheader").allTextContents(), ["jobs/", "config/", "<img src=x>", "jobs/", "/<b> (ZooKeeper)"]);
  await see(page, "30 of 35 (85 %)");
  await screenshot(page, "test-usage");
  await page.getByRole("link", { name: "jobs/" }).click();
  await page.getByRole("link", { name: "jobs/2/" }).click();
  await see(page, "10 keys");
  await put("jobs/2/new", "x");
  await press(page, "Measure");
  await see(page, "11 keys");
  await page.getByRole("link", { name: "jobs/2/new" }).click();
  await page.waitForURL(/#\/keys\?key=jobs%2F2%2Fnew/);

  await addUser("ada");
  await grant("ada", "READ", "jobs/", "jobs0");
  await enableAuthentication();
  const phone = await openPage(browser, 0, "#/usage", { width: 400, height: 800, dark: true });
  await signIn(phone, "ada");
  await see(phone, "You need read permission");
  await phone.getByRole("link", { name: "jobs/" }).click();
  await see(phone, "31 keys");
  await screenshot(phone, "test-usage-phone");
  await fill(phone, "Prefix", "config/");
  await press(phone, "Measure");
  await see(phone, "You need read permission");
}
