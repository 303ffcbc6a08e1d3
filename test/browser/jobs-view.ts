/** The pages for jobs on a cluster: what they tell apart, and what operators do there. */

import { until } from "../../cli/terminal/polling.js";
import type { ReturningStore } from "../../runtime/client.js";
import { connect } from "../fixture.js";
import { Scene } from "../runtime/addons/uploads/scene.js";
import type { Test } from "../tap.js";
import type { Visit } from "./browser.js";
import { HOSTILE } from "./data-view.js";

const [HOSTILE_TEXT = ""] = HOSTILE;
const TIME = String.raw`\d\d:\d\d:\d\d`;

export async function jobsAreLookedAfter(t: Test, visit: Visit): Promise<void> {
  // Failed attempts are reported as warnings.
  process.removeAllListeners("warning");
  await using shop = await connect(visit.url);
  await fill(shop, visit.url);
  await statesAreToldApart(t, visit);
  await selectionIsChanged(t, visit, shop);
  await jobIsFoundAndStaysText(t, visit, shop);
  await pagesAreTurned(t, visit, shop);
  await deletionsAreExplained(t, visit, shop);
}

async function deletionsAreExplained(t: Test, visit: Visit, shop: ReturningStore): Promise<void> {
  const scene = new Scene(shop);
  const key = await scene.write();
  await scene.uploads.delete("old.png", { delayMs: 1e8 });
  await visit.open(`jobs/${scene.queue}`);
  await visit.see(".job-list", `${key} waits for a commit that keeps it`);
  await visit.see(".job-list", "old.png was deleted by the application");
  const buttons = visit.page.locator(".job-list .buttons button");
  t.same(await buttons.allTextContents(), ["Remove"]);
  await buttons.click();
  await visit.press("Remove", "dialog");
  await until("the deletion is withdrawn", async () => (await buttons.count()) === 0);
  await scene.uploads.keep(key);
}

async function fill(shop: ReturningStore, url: string): Promise<void> {
  const mails = shop.queue("mails");
  for (const id of ["ann", "bob", "flaky", "fine"]) await mails.send({ to: id }, { id });
  await mails.drain(
    (job) => {
      if (job.id === "flaky") throw new Error("try later");
      if (job.id !== "fine") job.fail("no such address");
    },
    { backoffMs: 1e8 },
  );
  await mails.send("tomorrow", { id: "later", delayMs: 1e8 });
  await mails.send(null, { id: "orphan" });
  await fetch(`${url}v1/tickets`, { method: "POST", body: JSON.stringify({ queue: "mails", deadlineMs: 1 }) });
  await mails.send(null, { id: "next" });
  await shop.schedule("reports", "0 3 * * *", { timeZone: "Europe/Berlin" });
}

async function statesAreToldApart(t: Test, visit: Visit): Promise<void> {
  await visit.open("jobs");
  await visit.see('[data-queue="mails"] [data-name="Running"]', "1 lease expired");
  const cells = await visit.texts('[data-queue="mails"] td');
  t.same(cells.slice(0, 6), ["1", "1", "1", "1\n1 lease expired", "2", "0.2/min"]);
  t.same(
    (await visit.texts('[data-queue="reports"] td')).slice(0, 5),
    ["0", "0", "0", "0", "0"],
    "a schedule is no job",
  );
  await visit.see('[data-schedule="reports"]', /0 3 \* \* \*, Europe\/Berlin, next at .*03:00:00/);

  await visit.page.locator('[data-queue="mails"] [data-name="Retrying"] a').press("Enter");
  await visit.see('[data-job="flaky"]', /retrying at .*try later/);
  t.same(await visit.texts("[data-job] th"), ["flaky"]);
  for (const [state, id, text] of [
    ["delayed", "later", /delayed until/],
    ["ready", "next", /ready/],
    ["running", "orphan", new RegExp(`lease expired at .*${TIME}`)],
    ["done", "fine", /"to":"fine"/],
  ] as const) {
    await visit.page.locator(".job-filters a", { hasText: `${state} 1` }).click();
    await visit.see(`[data-job="${id}"]`, text);
    t.same(await visit.texts("[data-job] th"), [id], state);
  }
}

async function selectionIsChanged(t: Test, visit: Visit, shop: ReturningStore): Promise<void> {
  const mails = shop.queue("mails");
  await visit.open("jobs/mails");
  for (const id of ["ann", "flaky", "later"]) await visit.page.getByLabel(`Select ${id}`).check();
  await visit.press("Retry (1)");
  await visit.see("dialog[open]");
  await visit.page.keyboard.press("Escape");
  await visit.miss("dialog[open]");
  t.match(await mails.get("ann"), { state: "failed" }, "Escape changes nothing");
  await confirmed(visit, "Retry (1)", "Retry");
  await confirmed(visit, "Run now (2)", "Run now");
  t.match(await mails.counts(), { ready: 4, delayed: 0, retrying: 0, failed: 1 });

  for (const id of ["bob", "next"]) await visit.page.getByLabel(`Select ${id}`).check();
  await visit.press("Cancel (2)");
  await mails.cancel("bob");
  await visit.press("Yes, cancel", "dialog");
  await visit.see("dialog [role=alert]", /1 of 2 jobs were changed, but .*job bob, because its state is cancelled/);
  await visit.press("Keep the jobs", "dialog");
  t.match(await mails.get("next"), { state: "cancelled" }, "one refusal does not stop the others");

  await confirmed(visit, "Cancel orphan", "Keep the job");
  t.match(await mails.get("orphan"), { state: "running" });
  await confirmed(visit, "Cancel orphan", "Yes, cancel");
  await visit.open("jobs/reports");
  await confirmed(visit, "Remove schedule", "Remove");
  await visit.miss("[data-schedule]");
}

async function jobIsFoundAndStaysText(t: Test, visit: Visit, shop: ReturningStore): Promise<void> {
  const id = `${HOSTILE_TEXT}?&#/%`;
  const queue = shop.queue("hostile");
  await queue.send(HOSTILE, { id, group: HOSTILE_TEXT });
  await queue.drain(async (job) => {
    await job.step(HOSTILE_TEXT, () => HOSTILE);
    job.fail(HOSTILE.join("\n"));
  });
  await visit.open("jobs");
  await visit.page.getByLabel("Job id").fill("nobody");
  await visit.press("Find");
  await visit.see(".job-search", "No queue has a job nobody");
  await visit.page.getByLabel("Job id").fill(` ${id} `);
  await visit.press("Find");
  await visit.see(".job h1", `hostile / ${id}`);
  await visit.page.locator("summary", { hasText: HOSTILE_TEXT }).click();
  await visit.see("details[open] pre", /<script>alert\(1\)<\/script>[\s\S]*\\u202ertl/);
  await visit.see('[data-kind="step"]', HOSTILE_TEXT);
  await visit.see('[data-payload="Data"]', "<script>alert(1)</script>");
  t.equal(await visit.page.locator("main :is(img, script)").count(), 0);

  await visit.page.getByRole("link", { name: /^transaction / }).click();
  await visit.see(".player");
  await visit.page.goBack();
  await confirmed(visit, /^Remove /, "Remove");
  await visit.see(".empty", "This job does not exist");
}

async function pagesAreTurned(t: Test, visit: Visit, shop: ReturningStore): Promise<void> {
  const ids = Array.from({ length: 26 }, (_, index) => `job-${index}`);
  await shop.transaction((t) => {
    for (const [index, id] of ids.entries()) t.send("many", index, { id, delayMs: 1e8 + 1000 * index });
  });
  await visit.open("jobs/many?state=delayed");
  await visit.see(".job-pager", "1 to 25 of 26");
  await visit.page.getByRole("link", { name: "Next" }).click();
  await visit.see(".job-pager", "26 to 26 of 26");
  t.same(await visit.texts("[data-job] th"), ["job-25"]);
  await visit.page.getByLabel("Select all").check();
  await confirmed(visit, "Cancel (1)", "Yes, cancel");
  await until(
    "only the jobs of this page are cancelled",
    async () => (await shop.queue("many").counts()).delayed === 25,
  );
}

/** Presses a button, and agrees in the dialog that it opens. */
export async function confirmed(visit: Visit, button: string | RegExp, yes: string): Promise<void> {
  await visit.press(button);
  await visit.press(yes, "dialog");
  await visit.miss("dialog[open]");
}
