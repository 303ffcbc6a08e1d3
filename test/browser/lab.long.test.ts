/** On the page: an outcome is forced with a typed reason and turns out to be wrong; and a guided tour, to its end. */

import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import type { Doubt } from "../../runtime/api/in-doubt.js";
import { unplug } from "../runtime/cluster/maintenance/damaged-cluster.js";
import { t } from "../tap.js";
import { browserFor, Visit } from "./browser.js";
import { PICTURES, takePicture } from "./pictures.js";
import { Stage } from "./stage.js";

const HOSTILE = "<img src=x onerror=alert(1)>";
const SCREENS = [
  [390, 844],
  [390, 844],
  [1280, 800],
] as const;
const IN_SIGHT = `[".player .play", ".player .hint"].every((selector) => {
  const { top, bottom } = document.querySelector(selector).getBoundingClientRect();
  return top >= 0 && bottom <= innerHeight;
})`;
const STEP_TOP = `document.querySelector("[data-step] p").getBoundingClientRect().top`;
const browser = await browserFor(t);
if (browser) {
  const stage = await Stage.begin(t);
  const visit = await Visit.begin(browser, stage.url);
  const { page } = visit;

  t.test("what is forced needs a reason, and a mismatch is shown until somebody has seen it", async (t) => {
    await stage.run("crash c1 at after-decision stay");
    void stage.tell("v1/transactions", { id: "t1", operations: [{ op: "put", key: "a", value: 1 }] }, "");
    const doubts = async () => (await stage.ask<{ doubts: Doubt[] }>("v1/doubt")).doubts;
    await until("the log of c1 forbids an abort", async () =>
      (await doubts()).some((one) => /log of c1/.test(one.objections.abort ?? "")),
    );
    const plugIn = unplug(stage.data, "c1");
    await until("it may be forced", async () => (await doubts()).some((one) => one.objections.abort === undefined));
    await visit.open("doubt");
    await page.getByRole("button", { name: "Force abort" }).click();
    const reason = page.getByRole("textbox", { name: /Why\?/ });
    const force = page.getByRole("dialog").getByRole("button", { name: "Force abort" });
    await force.click();
    t.same((await doubts())[0]?.forced, [], "not without a reason");
    await reason.fill(HOSTILE);
    await force.click();
    await visit.see("[data-forced=t1]", /Forced; the real outcome is not known yet/);
    await visit.see("[data-forced=t1] li", HOSTILE);
    plugIn();
    await stage.run("restart c1");
    await visit.see("[data-forced=t1]", /Heuristic mismatch.*It really is committed/s);
    await page.getByRole("button", { name: "I have corrected the data" }).click();
    await page.getByRole("button", { name: "It is", exact: true }).click();
    await visit.miss("[data-forced=t1]");
    t.same(await doubts(), []);
    t.same(visit.wrongs.splice(0), []);
  });

  t.test("a running tour is shown, and can be left for another one", async (t) => {
    await stage.tell("v1/labs", { lab: "partition" }, "lab");
    await visit.open("tours");
    await visit.see("main h1", "Three-phase commit splits under a partition");
    await visit.press("Leave the tour");
    await visit.press("Start", "[data-lab=blocking]");
    await visit.see("main h1", "Two-phase commit blocks");
    t.same(visit.wrongs.splice(0), []);
  });

  t.test("a tour plays each step, with the controls and the next step in sight", async (t) => {
    await visit.see("[data-member=n1] .says", "idle");
    for (const [index, [width, height]] of SCREENS.entries()) {
      await page.setViewportSize({ width, height });
      await visit.see(`[data-next="${index + 1}"]`, `${index + 1} of 3`);
      await visit.press("Do it");
      await visit.see(`[data-step="${index + 1}"] .claims`, /✓/);
      await visit.see(".player .play", "Pause");
      if (index === 1) await visit.see("[data-member=n1]", "order: locked by order-1");
      if (index === 2) t.ok(Number(await page.getByRole("slider").inputValue()) >= 3, "it continues after step 1");
      await until("the controls and the next step are in sight", () => page.evaluate<boolean>(IN_SIGHT));
      t.ok((await page.evaluate<number>(STEP_TOP)) >= 0, `the text of step ${index + 1} starts on the screen`);
      await page.screenshot({ path: join(PICTURES, `tour-step-${index + 1}.png`) });
    }
    await visit.see("[role=status]", /all its checks passed/);
    t.equal(await page.locator(".claims .bad").count(), 0);
    await page.getByRole("slider", { name: "Moment" }).press("End");
    await visit.see("[data-member=c1]", "committed: finished");
    t.same(await visit.texts("[data-message]"), [], "nothing is in flight at the end");
    await takePicture(t, browser, stage.url, { name: "lab", address: "tours", ready: '[data-step="3"] .claims' });
    await page.getByRole("button", { name: "All tours" }).click();
    await visit.see("[data-lab=together]", /Start/);
    t.same(visit.wrongs.splice(0), []);
  });
}
