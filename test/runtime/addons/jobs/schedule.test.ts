/** Schedules: each time is one job, however many programs there are. */

import { until } from "../../../../cli/terminal/polling.js";
import { jobsOf, queuesOf, remove } from "../../../../runtime/addons/jobs/inspection.js";
import { longestWait } from "../../../../runtime/addons/jobs/schedule.js";
import type { Job } from "../../../../runtime/client.js";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";
import { everywhere } from "./shops.js";

everywhere(t, "each time is one job", async (t, [shop, other]) => {
  const seen: string[] = [];
  const note = ({ id, data }: Job<number, unknown>) => void seen.push(`${id} ${data}`);
  for (const program of [shop, other]) {
    t.match(await program.schedule("often", "* * * * * *", { data: 7 }), { outcome: "committed", value: Date });
  }
  const workers = [shop, other].map((program) => program.work<number>("often", note));
  await until("three times came", () => seen.length >= 3);
  t.equal(new Set(seen).size, seen.length, "each once");
  t.match(seen[0], /^\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.000Z \(often\) 7$/, "a job has its time and its queue as id");
  t.match(await other.unschedule("often"), { value: true });
  t.match(await shop.unschedule("often"), { value: false });
  await Promise.all(workers.map((worker) => worker.close()));
});

everywhere(t, "a schedule ends after its last time, or when a person removes it", async (t, [shop]) => {
  let last = "";
  await until("a time that has not passed is set", async () => {
    last = new Date(Date.now() + 2000).toISOString().slice(0, 19);
    return (await shop.schedule("once", last, { data: "last" }).catch(() => undefined))?.outcome === "committed";
  });
  await until("it has passed", () => Date.now() > Date.parse(`${last}Z`));
  t.match(await shop.schedule("once", last, { data: "last" }), { outcome: "committed" }, "a program starts again");
  await shop.send("once", "plain");
  const seen: unknown[] = [];
  const worker = shop.work("once", ({ data }) => void seen.push(data));
  await until("both came", () => seen.length === 2);
  await worker.close();
  t.same(seen.sort(), ["last", "plain"]);
  t.match(await shop.unschedule("once"), { value: false });

  await shop.schedule("nightly", "0 3 * * *");
  const [shown] = await jobsOf(shop, "nightly", 1);
  await remove(shop, "nightly", shown?.id);
  t.same(await queuesOf(shop), []);
  await t.rejects(remove(shop, "nightly", shown?.id), { code: "not-found" });
});

everywhere(t, "times, zones and what was missed", async (t, [shop]) => {
  const next = await shop.schedule("nightly", "0 3 * * *", { timeZone: "Asia/Kolkata" });
  t.match(next, { outcome: "committed" });
  const at = "value" in next ? next.value : new Date(0);
  t.equal(at.toISOString().slice(11), "21:30:00.000Z", "three at night in India");
  t.match(await queuesOf(shop), [{ queue: "nightly", waiting: 0 }]);
  t.match(await jobsOf(shop, "nightly", 10), [{ state: "scheduled", dueAt: at.getTime() }]);

  await shop.schedule("missed", "* * * * * *");
  await new Promise((resolve) => setTimeout(resolve, 3100));
  await shop.schedule("missed", "* * * * * *");
  const seen: string[] = [];
  const worker = shop.work("missed", ({ id }) => void seen.push(id));
  await until("it came", () => seen.length > 0);
  await shop.unschedule("missed");
  await worker.close();
  const times = seen.map(Date.parse);
  t.ok(times.slice(1).every((time, index) => time - (times[index] ?? 0) >= 1000));
  t.ok((times[1] ?? Date.now()) - (times[0] ?? 0) >= 2000, "what was missed meanwhile came once");

  for (const [pattern, options] of [["nonsense"], ["0 3 * * *", { timeZone: "Mars" }], ["0 0 30 2 *"], [5]]) {
    await t.rejects(shop.schedule("a", pattern as string, options as object), { code: "invalid" }, String(pattern));
  }
});

t.test("each fixed time is due once when the clocks change", async (t) => {
  await using app = await open({ temporary: true, replicas: 1, aborts: "throw" });
  const timeZone = "Europe/Berlin";
  const first = await app.schedule("reports", "0 30 2,14 25-31 3 +SUN 2100", { timeZone });
  t.equal(first.toISOString(), "2100-03-28T01:00:00.000Z", "02:30 does not exist");
  // `longestWait` ends at the second time of a pattern.
  const secondOf = (hours: string): string => {
    const wait = longestWait({ pattern: `0 30 ${hours} 31 10 * 2100`, timeZone, dueAt: 0 });
    return new Date(Math.round((Date.now() + wait) / 1_800_000) * 1_800_000).toISOString().slice(11, 16);
  };
  t.same(["2,14", "2-3"].map(secondOf), ["13:30", "02:30"], "02:30 is at 00:30 and at 01:30 UTC");
});
