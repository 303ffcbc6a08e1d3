/** Runs the cases for sagas with children in every engine, and counts the commits that cancel a large fan-out. */

import { jobsIn } from "../../../../../runtime/addons/jobs/jobs.js";
import { entriesOf } from "../../../../../runtime/addons/jobs/key-requests.js";
import type { Job, ReturningStore } from "../../../../../runtime/client.js";
import { hiddenKey } from "../../../../../runtime/encoding/hidden-keys.js";
import { join, open } from "../../../../fixture.js";
import { sample } from "../../../../sample.js";
import { SKIP, startSqlServer } from "../../../../servers/sql-servers.js";
import { type Test, t } from "../../../../tap.js";
import { GATE_DATABASES } from "../joined.js";
import { everywhere, type Shared } from "../shops.js";
import { BOOKKEEPING_CASES } from "./bookkeeping-cases.js";
import { REPAIR_CASES } from "./repair-cases.js";
import { Scene } from "./scene.js";
import { STRICT_CASES } from "./strict-cases.js";
import { TREE_CASES } from "./tree-cases.js";

const CHILDREN = 1000;

const allCases: Shared = async (t, programs, share) => {
  const cases = Object.entries({ ...TREE_CASES, ...REPAIR_CASES, ...STRICT_CASES, ...BOOKKEEPING_CASES });
  for (const [title, run] of share(sample(cases, { outerStride: 4 })))
    await t.test(title, (t) => run(t, new Scene(programs)));
};

everywhere(t, "trees", allCases, GATE_DATABASES);

/** Resolves with the transactions that have last written the keys of these kinds. */
async function cancelFanOut(t: Test, app: ReturningStore, kinds: readonly string[]): Promise<Set<string>> {
  const s = new Scene([app, app]);
  const root = (job: Job) =>
    Promise.all(Array.from({ length: CHILDREN }, (_, n) => job.child(`${n}`, s.parts, n, s.undo(n))));
  await s.queue.send(null, { id: "a" });
  await s.queue.drain(root);
  await s.queue.cancel("a");
  t.match(await s.parts.counts(), { waiting: 0, cancelled: CHILDREN });
  t.match(await s.queue.counts(), { waiting: 1 }, "only the job that expires the steps is left");
  await s.queue.drain(root);
  t.same([await s.undone(), (await s.get()).compensation], [[], "done"]);
  const versions = new Set<string>();
  for (const kind of kinds)
    for await (const { version } of entriesOf(jobsIn(app).keys, { prefix: hiddenKey([kind]) })) versions.add(version);
  return versions;
}

t.test("a few commits cancel 1,000 children in a cluster", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  const { size } = await cancelFanOut(t, app as ReturningStore, ["cancelled", "saga", "step"]);
  t.ok(size <= 20, `${size} commits`);
});

t.test("a few commits cancel 1,000 children in PostgreSQL", { skip: SKIP.PostgreSQL }, async (t) => {
  const database = await (await startSqlServer(t, "PostgreSQL")).database();
  await using app = (await join({ db: database.store() })) as ReturningStore;
  const { size } = await cancelFanOut(t, app, ["saga", "step"]);
  const rows = await database.query("select distinct xmin::text from ayes_jobs where state = 'cancelled'");
  t.ok(size + rows.length <= 10, `${size} commits of keys, and ${rows.length} of jobs`);
});
