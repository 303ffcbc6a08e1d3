/** When something fails, the page names the true cause, and keeps what was typed. */

import { t } from "../tap.js";
import { browserFor, Visit } from "./browser.js";
import { Stage } from "./stage.js";

const browser = await browserFor(t);
if (browser) {
  const stage = await Stage.begin(t, []);
  const visit = await Visit.begin(browser, stage.url);
  const { page } = visit;

  t.test("a vote that was ordered, and a slow link", async () => {
    await stage.run("validator n1 no-next");
    await page.getByRole("textbox", { name: "Key" }).fill("tea");
    await page.getByRole("textbox", { name: "Value" }).fill("1");
    await visit.press("Put", ".begin");
    await visit.see(".begin [role=status]", /told to vote no once.*the next transaction is not affected/);
    await stage.tell("v1/links", { between: ["n1", "n2"], delayMs: 20_000 });
    await visit.see(".state", "The link between n1 and n2 is slowed by 20 s.");
    await stage.run("crash n3 stay");
    await visit.see("main", "n3 is down");
    await visit.see("main", "The link between n1 and n2 is slowed by 20 s.");
    await stage.tell("v1/links", { between: ["n1", "n2"], delayMs: 0 });
    await stage.run("restart n3");
  });

  t.test("a heuristic decision, a proposal without a coordinator, and the mismatch", async (t) => {
    await stage.run("crash c1 at before-decision stay; tx --id h2 --deadline 2000 put stock 60");
    await stage.becomes("c1", "held");
    await stage.run('doubt resolve h2 commit --reason "c1 is lost"');
    await visit.open("transactions/h2");
    await visit.see(".ending", "Heuristic decision: an operator forced n1, n2 and n3 to commit");

    await visit.open("vote");
    await page.getByRole("textbox", { name: "Proposal" }).fill("a garden");
    await visit.press("Propose");
    await visit.see("form [role=alert]", "c1");
    t.equal(await page.getByRole("textbox", { name: "Proposal" }).inputValue(), "a garden");

    await stage.run("restart c1");
    await visit.open("transactions");
    await visit.see('[data-txn="h2"] .mark.bad', "mismatch");
    await visit.open("transactions/h2");
    await visit.see(".ending.bad", "Heuristic mismatch");
    t.same(visit.wrongs, []);
  });
}
