// Membership changes, the console on a member that is cut off or has lost its quorum, and the snapshot download.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import type { Browser, Page } from "playwright-core";
import { enableAuthentication, signIn } from "./accounts";
import { base64, newCluster, openPage, order, post, put, settings } from "./browser";
import { press, retried, screenshot, see } from "./doing";

const ctl = (...words: string[]): string => execFileSync(`${settings.programs}/conclavectl`, words, { encoding: "utf8", stdio: "pipe" });

async function removeMember(page: Page, name: string, effect: string): Promise<void> {
  await press(page, `Remove ${name}`);
  const dialog = page.getByRole("dialog");
  await see(dialog, effect);
  // The cluster rejects a removal until its members have been connected for some seconds.
  await retried(async () => {
    if (await dialog.isVisible()) await dialog.getByRole("button", { name: /^Remove/ }).click({ timeout: 2_000 });
    await dialog.waitFor({ state: "hidden", timeout: 1_000 });
  });
}

export async function showsACatchUp(browser: Browser): Promise<void> {
  await newCluster({ links: false, flags: ["--snapshot-count=20", "--snapshot-catchup-entries=10", "--snapshot-send-bytes-per-second=1048576"] });
  const page = await openPage(browser, 0, "");
  await see(page, "The cluster is healthy");
  assert.equal(await page.getByRole("meter", { name: /^Progress/ }).count(), 0);
  await order("kill 2");
  for (let i = 0; i < 200; i++) await retried(() => put(`key${i}`, randomBytes(1 << 17).toString("hex")));
  await order("start 2");
  await see(page, "m2 is catching up from a snapshot");
  await see(page.getByRole("row", { name: /^m2/ }), /\d+%, .* left/);
  await screenshot(page, "test-catch-up");
}

export async function managesMembers(browser: Browser): Promise<void> {
  const page = await openPage(browser, 0, "");
  await see(page, "The cluster is healthy");
  await see(page.getByRole("row", { name: /^m3/ }), "Replica");
  await press(page, "Add a member");
  await see(page, "This cluster admits nodes by itself");
  await press(page, "Done");
  assert.equal(await page.getByRole("button", { name: "Promote" }).count(), 0);

  const row = page.getByRole("row", { name: /^m2/ });
  const oldId = await row.locator(".id").innerText();
  await removeMember(page, "m2", "asks to join again");
  await see(row.filter({ hasNotText: oldId }), "Follower");
  await see(page, "The cluster is healthy");

  await post("cluster/resize", { size: 2 });
  await removeMember(page, "m2", "No spare is waiting");
  await see(row, /^Spare$/);
  await screenshot(page, "test-spare");
  await press(page, "Remove m1");
  await see(page, "A spare can take its place: m2");
  await press(page, "Cancel");

  await post("maintenance/alarm", { action: "ACTIVATE", alarm: "NOSPACE", memberID: "1" });
  await see(page, "The cluster is unavailable");
  await press(page, "Disarm the alarm");
  await see(page, "The cluster is healthy");
}

export async function warnsOnACutOffMember(browser: Browser): Promise<void> {
  await put("primary", "old-host");
  const page = await openPage(browser, 2, "#/keys?key=primary");
  await see(page, "old-host");
  await order("cut 2 0");
  await order("cut 2 1");
  await order("cut 2 3"); // the replica would report the leader
  const warning = page.locator(".banner[role=alert]", { hasText: "m2 cannot reach a quorum" });
  await see(warning, "may show stale data");
  await retried(() => put("primary", "new-host"));
  await screenshot(page, "test-cut-off");
  for (const link of await page.getByRole("navigation", { name: "Screens" }).getByRole("link").all()) {
    await link.click();
    await page.getByRole("alert").filter({ hasText: "m2 cannot reach a quorum" }).waitFor();
    assert.doesNotMatch(await page.locator("body").innerText(), /The cluster has (no leader|lost)/);
  }
  await page.goto(`${settings.members[2]}/console/#/keys?key=primary`);
  await order("heal");
  await see(page, "new-host");
  await page.locator(".banner").waitFor({ state: "detached" });
}

async function downloadSnapshot(page: Page): Promise<string> {
  const [download] = await Promise.all([page.waitForEvent("download"), press(page, "Download")]);
  const file = `${settings.folder}/${download.suggestedFilename()}`;
  await download.saveAs(file);
  await press(page, "Done");
  return file;
}

export async function offersASignInWithoutAQuorum(browser: Browser): Promise<void> {
  await enableAuthentication();
  await order("kill 1");
  await order("kill 2");
  const page = await openPage(browser, 0, "");
  await see(page, "This member cannot reach a quorum. Sign in");
  await signIn(page, "root");
  await see(page.locator(".emergency[role=alert]"), "m0 reaches 1 of 3 voting members");
  await see(page, "--bootstrap-from");
}

export async function advisesOnALostQuorum(browser: Browser): Promise<void> {
  await put("kept", "value");
  const page = await openPage(browser, 0, "");
  await see(page, "The cluster is healthy");
  await see(page, /runs Conclave \d+\.\d+\.\d+/);
  const { members } = await post<{ members: { peerURLs: string[]; clientURLs: string[] }[] }>("cluster/member/list", {});
  for (const member of members) for (const url of [...member.peerURLs, ...member.clientURLs]) await see(page, url);
  await order("kill 1");
  await see(page, "start another node with the same --join");
  await press(page, "Remove m2");
  for (let poll = 0; poll < 2; poll++) await page.waitForResponse(/cluster\/diagnosis/);
  await see(page, "The cluster would lose its quorum");
  await press(page, "Cancel");
  await order("kill 2");
  const emergency = page.locator(".emergency[role=alert]");
  await see(emergency, "m0 cannot reach a quorum");
  await see(emergency, "m0 reaches 1 of 3 voting members");
  await see(emergency, "Start the stopped members with their existing data directories");
  await see(emergency, "--bootstrap-from");
  assert.equal(await page.getByText(/start another node|--force-new-cluster/).count(), 0);
  assert.equal(await page.getByRole("button", { name: /Remove|Add a member/ }).count(), 0);
  await screenshot(page, "quorum");
  if (settings.screenshots) {
    const phone = await openPage(browser, 0, "", { width: 400, height: 1300, dark: true });
    await see(phone, "--bootstrap-from");
    await screenshot(phone, "test-quorum-phone");
  }
  await press(page, "Download a snapshot");
  await see(page, "may lack recent writes");
  ctl("snapshot", "status", await downloadSnapshot(page));
  await order("start 1");
  await order("start 2");
  await see(page, "The cluster is healthy");
  await order("kill 0");
  await see(page, "The cluster's status is unknown");
}

export async function downloadsASnapshot(browser: Browser): Promise<void> {
  await newCluster({ size: 1, links: false, flags: ["--console=read-only"] });
  for (let i = 0; i < 8; i++) await post("kv/put", { key: base64(`big/${i}`), value: randomBytes(500_000).toString("base64") });
  const page = await openPage(browser, 0, "");
  let downloads = 0;
  page.on("download", () => downloads++);
  await press(page, "Download a snapshot");
  // A proxy that speaks HTTP/1.0 to the member ends a broken stream as if it were complete.
  const lines = (await (await fetch(`${settings.members[0]}/v3/maintenance/snapshot`, { method: "POST" })).text()).trimEnd().split("\n");
  for (const broken of [lines.slice(0, -1), lines.slice(0, 2), lines.toSpliced(1, 1)]) {
    await page.route("**/snapshot", (route) => route.fulfill({ body: `${broken.join("\n")}\n` }), { times: 1 });
    await Promise.all([page.waitForResponse("**/snapshot"), press(page, "Download")]);
    await see(page, "no file was saved");
  }
  const huge = { result: { remaining_bytes: String(2 ** 31), blob: base64("x") } };
  await page.route("**/snapshot", (route) => route.fulfill({ body: `${JSON.stringify(huge)}\n` }), { times: 1 });
  await press(page, "Download");
  await see(page, "Use conclavectl snapshot save");
  await screenshot(page, "test-snapshot");
  const file = await downloadSnapshot(page);
  assert.equal(downloads, 1);
  assert.equal(JSON.parse(ctl("snapshot", "status", file, "-w", "json")).revision, 9);
  ctl("snapshot", "restore", file, "--data-dir", `${settings.folder}/restored`);
}
