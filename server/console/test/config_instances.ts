// The page of a configuration counts instances by name, and shows what their reports say.
import assert from "node:assert/strict";
import type { Browser } from "playwright-core";
import { openPage, post, put } from "./browser";
import { screenshot, see } from "./doing";

export async function countsInstancesByName(browser: Browser): Promise<void> {
  await post("config/publish", { texts: { shop: "{}" } });
  const report = (name: string, lease: number, more: object): Promise<void> =>
    put(`config.seen/shop@${name}/${lease}`, JSON.stringify({ version: 1, state: "applied", reason: "", labels: {}, layers: [], ...more }));
  for (const worker of [1, 2, 3]) {
    await report("web-1", worker, { health_check: true, shared_name: true });
    await report("web-2", worker, worker === 1 ? { state: "failing", reason: "no database" } : {});
  }
  await report("cron", 1, { trouble: "cannot write the cache: <b>disk full</b>" });
  const page = await openPage(browser, 0, "#/config?name=shop");
  await page.getByText("3 instances read it: 2 with version 1, 1 failing, 1 with a fault of the reader").click();
  await see(page.getByRole("row", { name: /^cron / }), "cannot write the cache: <b>disk full</b>");
  await screenshot(page, "instances");
  assert.deepEqual(await page.getByRole("rowheader").allTextContents(), ["cron", "web-2", "web-2 2 processes", "web-1 3 processes"]);
  assert.deepEqual(await page.getByRole("row", { name: /with a health check/ }).getByRole("rowheader").allTextContents(), ["web-1 3 processes"]);
  await page.context().close();
}
