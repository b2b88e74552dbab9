// Does by hand, so to speak, what the console is for. Started by jepsen-style-tests/e2e/api/console/in_browser.py.
import assert from "node:assert/strict";
import type { Browser } from "playwright-core";
import { base64, faults, firstView, newCluster, openBrowser, openPage, order, post, put, settings, signInWith, STRANGE_NAME } from "./browser";
import { changesConfigurations } from "./config";
import { masksSecrets } from "./config_secrets";
import { fill, press, retried, screenshot, see } from "./doing";
import * as tasks from "./tasks";
import { checkUnits } from "./units";

const HTML = "html/<img src=x onerror=alert(1)>";

async function fillStore(): Promise<void> {
  for (let i = 0; i < 3; i++) await put("config/web", JSON.stringify({ port: 8000 + i, hosts: ["a.example", "b.example"] }));
  await put("config/mail", "smtp.example:25\n");
  await put(HTML, "<script>alert(2)</script>");
  const txn = (folder: number): object => ({
    success: Array.from({ length: 100 }, (_, i) => ({
      request_put: { key: base64(`jobs/${folder}/${String(i).padStart(4, "0")}`), value: base64(`job ${i}`) },
    })),
  });
  await Promise.all(Array.from({ length: 10 }, (_, folder) => post("kv/txn", txn(folder))));
}

async function stand(name: string, candidate: string, lease: string): Promise<void> {
  await post("lease/grant", { ID: lease, TTL: "60" });
  await put(`${name}/${BigInt(lease).toString(16)}`, candidate, { lease });
}

async function addsAMemberToAStaticCluster(browser: Browser): Promise<void> {
  const page = await openPage(browser, 0, "");
  console.log(`console: the first view took ${await firstView(page)} ms`);
  await see(page, "The cluster is healthy");
  assert.equal(await page.getByRole("row").count(), 4);
  await press(page, "Add a member");
  await fill(page, "Peer URL", "http://127.0.0.1:1");
  // It is refused until the members have known each other for some seconds.
  const hint = page.getByText("--initial-cluster-state existing");
  await retried(async () => {
    if (await hint.isVisible()) return;
    await page.getByRole("button", { name: "Add member" }).click({ timeout: 500 }).catch(() => undefined);
    await hint.waitFor({ timeout: 500 });
  });
  await press(page, "Done");
  await see(page, "was added, but has not started");
  await press(page, /^Remove .*not started yet/);
  await see(page, /The quorum is 2 of 3 voting members/);
  await see(page, "Its process exits");
  await page.getByRole("dialog").getByRole("button", { name: /^Remove/ }).click();
  await see(page, "The cluster is healthy");
  await page.goto(page.url().replace("127.0.0.1", STRANGE_NAME));
  await see(page, `--console-hosts=${STRANGE_NAME}`);
  await page.context().close();
}

async function editsAKey(browser: Browser): Promise<void> {
  const page = await openPage(browser, 1, "#/keys");
  await page.getByRole("treeitem", { name: "config/" }).click();
  await page.getByRole("treeitem", { name: "web" }).click();
  await see(page, '"port": 8002');
  // Somebody else changes it: first while it is looked at, then while it is edited.
  await put("config/web", '{"port": 9000}');
  await see(page, '"port": 9000');
  await press(page, "Edit");
  await fill(page, "Value", '{"port": 9001}');
  await put("config/web", '{"port": 9002}');
  await see(page, "The key was changed after you started editing");
  await press(page, "Keep my edit");
  await press(page, "Save");
  await see(page, '"port": 9001');
  await press(page, "History");
  await page.locator(".removed", { hasText: "9002" }).first().waitFor();
  await page.locator(".added", { hasText: "9001" }).waitFor();
  await press(page, "Delete");
  await press(page, "Delete it");
  await see(page, "This key does not exist");
  await page.context().close();
}

async function findsKeys(browser: Browser): Promise<void> {
  const page = await openPage(browser, 2, "#/keys");
  const tree = page.getByRole("tree");
  // By the keyboard alone: into the folder, and to its first key.
  await page.getByRole("treeitem", { name: "config/" }).waitFor();
  await tree.focus();
  for (const key of ["ArrowDown", "Enter"]) await page.keyboard.press(key);
  await page.getByRole("treeitem", { name: "<img" }).waitFor();
  for (const key of ["ArrowRight", "Enter"]) await page.keyboard.press(key);
  await see(page, "<script>alert(2)</script>");
  assert.equal(await page.locator("main img, main script").count(), 0, "a key or value has become part of the page");
  await page.getByLabel("Prefix", { exact: true }).fill("jobs/7/009");
  await page.getByRole("treeitem", { name: "0099" }).waitFor();
  assert.equal(await page.getByRole("treeitem").count(), 10);
  await press(page, "Live changes");
  await see(page, "Waiting for changes");
  await put("jobs/7/0091", "changed");
  await put("jobs/7/009x", "new");
  await page.getByRole("link", { name: "jobs/7/0091" }).waitFor();
  await page.getByRole("treeitem", { name: "009x" }).waitFor();
  await page.context().close();
}

async function seesWhoHolds(browser: Browser): Promise<void> {
  await stand("jobs-leader", "host-7", "7001");
  await stand("jobs-leader", "host-8", "7002");
  const page = await openPage(browser, 0, "#/queues", { height: 430 });
  const card = page.getByRole("region", { name: "jobs-leader" });
  await card.getByRole("rowheader", { name: /host-7/ }).waitFor();
  await card.getByText("1 candidate waits").click();
  await card.getByRole("listitem").filter({ hasText: "host-8" }).waitFor();
  await card.getByText(/\d+ of 60 s left/).waitFor();
  await screenshot(page, "elections");
  await post("lease/revoke", { ID: "7001" });
  await card.getByRole("rowheader", { name: /host-8/ }).waitFor();
  await card.getByText(/^for \d+ s$/).waitFor();
  await page.context().close();
}

/** The page comes from the leader, which is killed while somebody looks at a key, and is started again. */
async function outlivesItsMember(browser: Browser): Promise<void> {
  const status = await post<{ leader: string }>("maintenance/status", {});
  const { members } = await post<{ members: { ID: string; name: string }[] }>("cluster/member/list", {});
  const leader = Number(members.find((member) => member.ID === status.leader)!.name.slice(1));
  const other = settings.members[(leader + 1) % 3]!;
  const page = await openPage(browser, leader, "#/keys?key=config%2Fmail");
  await see(page, "smtp.example:25");
  await order(`kill ${leader}`);
  await see(page, `m${leader} does not answer`);
  assert.equal(await page.getByRole("alert").getByRole("link").count(), 3);
  await retried(() => post("kv/put", { key: base64("config/mail"), value: base64("smtp.example:587") }, "", other));
  await order(`start ${leader}`);
  await signInWith(page, "root", settings.root!.password); // a restarted member has forgotten its tokens
  await page.getByRole("alert").waitFor({ state: "detached" });
  await see(page, "smtp.example:587");
  await page.context().close();
}

async function asksForUsers(browser: Browser): Promise<void> {
  const page = await openPage(browser, 0, "#/users");
  await press(page, "Add a role");
  await fill(page, "Name", "reader");
  await press(page, "Add");
  await press(page, "Grant a permission to reader");
  await fill(page, "Prefix", "config/");
  await press(page, "Grant");
  await see(page, "read the prefix config/");
  await press(page, "Add a user");
  await fill(page, "Name", "ada");
  await fill(page, "Password", "secret");
  await fill(page, "Repeat the password", "secret");
  await press(page, "Add");
  await press(page, "Roles of ada");
  await page.getByRole("checkbox", { name: "reader" }).check();
  await press(page, "Save");
  await page.getByRole("row", { name: /ada reader/ }).waitFor();
  await press(page, "Enable authentication…");
  await fill(page, "Password", "secret");
  await fill(page, "Repeat the password", "secert");
  await press(page, "Enable authentication");
  await see(page, "The passwords do not match");
  assert.deepEqual((await post<{ users: string[] }>("auth/user/list", {})).users, ["ada"]);
  await fill(page, "Repeat the password", "secret");
  await press(page, "Enable authentication");
  await see(page, "Sign in to continue");
  await fill(page, "Name", "ada");
  await fill(page, "Password", "wrong");
  await press(page, "Sign in");
  await see(page, "The name or the password is wrong");
  await fill(page, "Password", "secret");
  await press(page, "Sign in");
  await page.getByRole("link", { name: "Keys" }).click();
  await page.getByRole("treeitem", { name: "config/" }).click();
  await page.getByRole("treeitem", { name: "mail" }).click();
  await see(page, /smtp\.example:/);
  await press(page, "Sign out");
  await fill(page, "Name", "root");
  await fill(page, "Password", "secret");
  await press(page, "Sign in");
  await page.getByRole("link", { name: "Users" }).click();
  await press(page, "Disable authentication…");
  await press(page, "Disable authentication");
  await see(page, "Authentication is disabled");
  assert.equal(new URL(page.url()).search, "");
  await page.context().close();
}

async function takesPictures(browser: Browser): Promise<void> {
  if (!settings.screenshots) return;
  const cluster = await openPage(browser, 0, "");
  await see(cluster, /of a core/);
  for (let second = 0; second < 25; second++) {
    for (let i = 0; i < 30 + 20 * Math.sin(second / 3); i++) await put(`jobs/${i % 10}/0000`, `${second}`);
    await cluster.waitForTimeout(1_000);
  }
  await screenshot(cluster, "cluster");
  const keys = await openPage(browser, 0, "#/keys?key=config%2Fweb", { dark: true, height: 640 });
  await press(keys, "History");
  await keys.locator(".added").first().waitFor();
  await screenshot(keys, "history");
  const phone = await openPage(browser, 0, "", { width: 400, height: 800 });
  await see(phone, /of a core/);
  await screenshot(phone, "phone");
}

type Task = (browser: Browser) => Promise<void>;

async function timed(task: Task, browser: Browser): Promise<void> {
  const begun = performance.now();
  await task(browser);
  console.log(`console: ${task.name}: ${((performance.now() - begun) / 1000).toFixed(1)} s`);
}

const isWanted = (task: Task): boolean => settings.task === "" || settings.task === task.name;

/** The groups of each entry share a cluster, in this order. The tasks of a group run at the same time. */
const SHARING: { production: boolean; groups: Task[][] }[] = [
  { production: true, groups: [[editsAKey, findsKeys, seesWhoHolds], [masksSecrets], [outlivesItsMember]] },
  // These add a member by hand, start a service that has no TLS, and enable authentication.
  { production: false, groups: [[addsAMemberToAStaticCluster], [changesConfigurations], [asksForUsers]] },
];

/** The tasks of tasks.ts that get a production cluster. */
const ON_PRODUCTION: Task[] = [tasks.advisesOnALostQuorum, tasks.managesMembers, tasks.listsAndRevokesLeases, tasks.tellsQueuesApart, tasks.warnsOnACutOffMember,
  tasks.showsZnodes];

async function runTasks(browser: Browser): Promise<void> {
  const sharing = SHARING.filter(({ groups }) => groups.flat().some(isWanted));
  const separate = Object.values<Task>(tasks).filter(isWanted);
  assert.notEqual(sharing.length + separate.length, 0, `there is no task ${settings.task}`);
  for (const { production, groups } of sharing) {
    await newCluster({ links: false, production });
    await fillStore();
    if (!production) await takesPictures(browser);
    for (const group of groups) await Promise.all(group.filter(isWanted).map((task) => timed(task, browser)));
  }
  for (const task of separate) {
    for (const context of browser.contexts()) await context.close();
    await newCluster({ production: ON_PRODUCTION.includes(task) });
    await timed(task, browser);
  }
  assert.deepEqual(faults, []);
}

async function main(): Promise<void> {
  checkUnits();
  const browser = await openBrowser();
  try {
    await runTasks(browser);
  } finally {
    await browser.close();
  }
}

main().then(
  () => process.exit(0),
  (error: unknown) => {
    console.log(error, faults);
    process.exit(1);
  },
);
