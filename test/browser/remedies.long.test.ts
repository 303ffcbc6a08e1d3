/** The first page of a cluster that has run before: its last write, its failures, and the buttons for their advice. */

import { rmSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import type { Status } from "../../runtime/api/cluster/status.js";
import { TraceFile } from "../../runtime/cluster/tracing/trace-file.js";
import { t } from "../tap.js";
import { browserFor, Visit } from "./browser.js";
import { Stage } from "./stage.js";

const browser = await browserFor(t);
if (browser) {
  const stage = await Stage.begin(t);
  await stage.run("put tea 5");
  // The answer comes before the replicas commit. After a kill in between, the page would rightly report a recovery.
  await until("the trace on disk has the end of the write at all four nodes", async () => {
    const records = new TraceFile(stage.data).entries().flatMap((entry) => ("step" in entry ? entry.step.records : []));
    return records.filter(({ record }) => record.kind === "concluded" || record.kind === "ended").length === 4;
  });
  await stage.leave();
  await stage.comeBack();
  const visit = await Visit.begin(browser, stage.url);
  const present = ".living[data-showing=present]";
  const caption = `${present} .caption`;

  t.test("a page that is opened later knows the last write, and tells of no earlier run", async () => {
    await visit.see(caption, /^Committed.*Last transaction: put tea = 5/);
    // The status lists the ends of the killed nodes only after the page has read a trace.
    for (let polls = 0; polls < 3; polls += 1) await visit.page.waitForResponse(/v1\/status/);
    await visit.see(caption, /^Committed.*Last transaction: put tea = 5/);
    await visit.see("[data-member=n1] .stored", "tea 5");
    await visit.see(".living button[aria-disabled=false]", "Replay slowly");
    await stage.run("del tea");
    await visit.see(caption, /^Committed.*Last transaction: delete tea/);
    await visit.see("[data-member=n1] .stored", "tea not set");
  });

  t.test("a card shows the whole key next to a long value, and the name of a file", async (t) => {
    await stage.run(`put user/1 {"name":"${"Ann ".repeat(20)}"}`);
    await visit.see(`${present} [data-member=n1] .stored`, 'user/1 {"name"');
    const key = visit.page.locator("[data-member=n1] .stored span");
    t.ok(await key.evaluate((span) => span.scrollWidth <= span.clientWidth));
    await stage.run('write docs/hello.txt "hello"');
    await visit.see(`${present} [data-member=n1] .stored`, "docs/hello.txt ✓");
  });

  t.test("the restart of a replica in doubt is told", async () => {
    await stage.run("crash n2 at after-vote stay; tx --deadline 60000 put tea 6");
    await stage.becomes("n2", "held");
    await visit.press("Restart n2", ".state.is-outage");
    await visit.press("Restart", "dialog");
    await visit.see(
      caption,
      /^Recovered: n2 crashed after it voted YES.* n2 restarted and found a prepare record.* their locks opened/,
    );
  });

  t.test("an emptied folder gets a repair, which asks first", async (t) => {
    await stage.run("crash n2 stay");
    rmSync(join((await stage.ask<Status>("v1/status")).data, "nodes", "n2"), { recursive: true });
    await stage.run("restart n2");
    await visit.see(".state.is-outage button", "Repair n2");
    t.same(await visit.texts(".state button"), ["Repair n2"]);
    await visit.press("Repair n2", ".state");
    await visit.see("dialog", "Repair n2?");
    t.match(
      (await stage.ask<Status>("v1/status")).nodes.find(({ id }) => id === "n2"),
      { state: "gave-up" },
    );
    await visit.press("Repair", "dialog");
    await visit.see("[data-tone=good] h1", "All is well: 4 nodes");
  });

  t.test("a replica that hangs is removed, after a question", async (t) => {
    const pid = (await stage.ask<Status>("v1/status")).nodes.find(({ id }) => id === "n3")?.pid as number;
    process.kill(pid, "SIGSTOP");
    await visit.press("Remove n3", ".state.is-outage");
    await visit.press("Remove", "dialog");
    await visit.see("[data-tone=good] h1", "All is well: 3 nodes");
    t.same(visit.wrongs, []);
  });

  t.test("the partition tour's link turns on “A timeout means dead”", async (t) => {
    await visit.open("tours");
    await visit.see(".tour h2");
    await visit.press("Start", "[data-lab=partition]");
    for (const step of [1, 2]) await visit.press("Do it", `[data-next="${step}"]`);
    await visit.page.getByRole("link", { name: "try it in the playground" }).click();
    await visit.see(".playground input:checked");
    t.same(await visit.texts(".playground .stored b"), ["not set", "not set", "not set"]);
  });
}
