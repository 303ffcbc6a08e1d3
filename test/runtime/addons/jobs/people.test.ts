/** What people see of jobs and decide about them: commands and metrics. */

import { until } from "../../../../cli/terminal/polling.js";
import { runAyes } from "../../../cli/ayes.js";
import { t } from "../../../tap.js";
import { readExposition, sumOf } from "../../cluster/exposed.js";
import { inCluster } from "./shops.js";

// Handlers that fail are told.
process.removeAllListeners("warning");

t.test("jobs are listed, tried again and removed", async (t) => {
  const { programs, url, close } = await inCluster();
  t.teardown(close);
  const [shop] = programs;
  const ayes = async (...words: string[]) => {
    const { code, out, err } = await runAyes(".", ["jobs", ...words, "--url", url, "--json"]);
    return { code, ...JSON.parse(out || err) } as Record<string, unknown>;
  };
  t.match(await ayes(), { code: 0, queues: [] });

  let isMended = false;
  const done: unknown[] = [];
  const worker = shop.work(
    "mails",
    ({ data }) => {
      if (!isMended) throw new Error("no such address");
      done.push(data);
    },
    { maxAttempts: 1 },
  );
  for (const id of ["a", "b", "c"]) await shop.send("mails", id, { id, group: "ann" });
  await shop.send("mails", "d", { id: "d" });
  await shop.send("bills", 1, { delayMs: 1e9 });
  const statusOf = async () => (await ayes()).queues as { failed: number }[];
  await until("two have failed", async () => (await statusOf())[1]?.failed === 2);
  t.match(await statusOf(), [
    { queue: "bills", waiting: 1, running: 0, failed: 0, oldestMs: 0 },
    { queue: "mails", waiting: 2, running: 0, failed: 2 },
  ]);
  t.match((await ayes("list", "mails")).jobs, [
    { id: "a", state: "failed", attempt: 1, group: "ann", error: /^Error: no such address/ },
    { id: "d", state: "failed" },
    { id: "b", state: "waiting", attempt: 0, group: "ann" },
    { id: "c", state: "waiting" },
  ]);

  const exposed = readExposition(await (await fetch(`${url}/metrics`)).text());
  t.equal(sumOf(exposed, "ayes_jobs_failed", 'queue="mails"'), 2);
  t.equal(sumOf(exposed, "ayes_jobs_waiting", 'queue="mails"'), 2);

  isMended = true;
  t.match(await ayes("remove", "mails", "b"), { code: 0, removed: "b" }, "from the middle of a group");
  t.match(await ayes("remove", "mails", "a"), { code: 0 }, "then the next of the group is worked");
  await until("the rest of the group is done", () => done.length === 1);
  t.match(await ayes("retry", "mails"), { code: 0, retried: 1 });
  await until("the other one is done", () => done.length === 2);
  t.same(done, ["c", "d"]);
  t.match(await ayes("retry", "mails", "d"), { code: 1, error: { code: "not-found" } });
  t.match(await ayes("remove", "mails", "d"), { code: 1, error: { code: "not-found" } });
  await worker.close();
});
