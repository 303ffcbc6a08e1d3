/** The first page tells each named crash as `crash-stories.txt` does. `npm run update:golden` rewrites that file. */

import { readFileSync } from "node:fs";
import { presentCaption } from "../../../cli/diagram/shows/present.js";
import { replaysOf } from "../../../cli/diagram/shows/replay.js";
import { poll } from "../../../cli/terminal/polling.js";
import { CRASH_POINTS } from "../../../runtime/api/cluster/crash-points.js";
import { answeredStatus, leftInDoubt, settled } from "../../fixture.js";
import { sample } from "../../sample.js";
import { t } from "../../tap.js";
import { headingOf, openCluster, SCENARIOS, STORIES, storyOf } from "./crash-stories.js";

/** Real nodes can take another legal path, such as learning an outcome from a peer that was faster. The logs judge every run. */
const MAX_RUNS = 6;

const golden = readFileSync(STORIES, "utf8")
  .split(/\n(?=## )/)
  .slice(1);
const cluster = await openCluster();
t.teardown(() => cluster.close());

async function says(): Promise<string> {
  const status = await answeredStatus(cluster);
  const txns = (await cluster.tracing.traces({ limit: 1 })).map(({ txn }) => txn);
  const latest = (await replaysOf(txns, (txn) => cluster.tracing.trace(txn))).at(-1);
  return presentCaption(status, latest)?.says ?? "";
}

function becomes(words: RegExp): Promise<string> {
  return poll(says, (text) => words.test(text));
}

await t.test("an unused cluster has nothing to report", async (t) => t.equal(await says(), ""));

await t.test("the file has every crash point", async (t) => {
  t.same(
    golden.map((story) => story.split("\n")[0]),
    SCENARIOS.map(headingOf),
  );
  t.same([...new Set(SCENARIOS.map(({ at }) => at))].sort(), Object.keys(CRASH_POINTS).sort());
});

await t.test("a later crash of another node replaces the story of a recovery", async (t) => {
  await leftInDoubt(cluster, "stock", 9);
  await cluster.restart("c1");
  await becomes(/^Recovered: c1 crashed.* n1, n2 and n3 committed/);
  await settled(cluster);
  await cluster.crash("n2", { restart: false });
  t.equal(await says(), "n2 crashed after it had finished its part of put stock = 9. No transaction is in doubt.");
  await cluster.restart("n2");
  t.equal(await says(), "n2 restarted and replayed its log. No transaction is in doubt.");
  await cluster.put("tea", 1, { protocol: "2pc" });
  await becomes(/^Committed: n1, n2 and n3 voted yes, so c1 decided to commit\.$/);
});

await t.test("nodes that crash at the same step share a sentence", async (t) => {
  await leftInDoubt(cluster, "stock", 8);
  for (const node of ["n1", "n2"]) await cluster.crash(node, { restart: false });
  t.match(await says(), /^Blocked: c1 crashed .* Each of n1 and n2 crashed after it voted YES.* n3 waits for c1\./);
  for (const node of ["n1", "n2", "c1"]) await cluster.restart(node);
  await becomes(/^Recovered: .* Each of n1 and n2 restarted and found a prepare record.* n1, n2 and n3 committed/);
  await settled(cluster);
});

for (const scenario of sample(SCENARIOS, { stride: 3 })) {
  await t.test(headingOf(scenario).slice("## ".length), async (t) => {
    const expected = golden[SCENARIOS.indexOf(scenario)];
    let story = await storyOf(cluster, scenario);
    for (let runs = 1; story !== expected && runs < MAX_RUNS; runs += 1) {
      t.comment(`another path: ${story}`);
      story = await storyOf(cluster, scenario);
    }
    t.equal(story, expected);
  });
}
