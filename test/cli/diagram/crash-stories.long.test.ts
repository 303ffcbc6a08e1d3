/** The first page tells each named crash as `crash-stories.txt` does. `npm run update:golden` rewrites that file. */

import { readFileSync } from "node:fs";
import { presentCaption } from "../../../cli/diagram/shows/present.js";
import { replaysOf } from "../../../cli/diagram/shows/replay.js";
import { PATIENCE_MS, poll } from "../../../cli/terminal/polling.js";
import { CRASH_POINTS, type CrashPoint } from "../../../runtime/api/cluster/crash-points.js";
import { answeredStatus, isHeld, leftInDoubt, settled } from "../../fixture.js";
import { pauseFor, withGrowingDeadline } from "../../limits.js";
import { gateSample, sample } from "../../sample.js";
import { t } from "../../tap.js";
import { headingOf, openCluster, SCENARIOS, STORIES, storyOf } from "./crash-stories.js";
import { views } from "./first-page.js";

/** Real nodes can take another legal path, such as learning an outcome from a peer that was faster. The logs judge every run. */
const MAX_RUNS = 6;

const golden = readFileSync(STORIES, "utf8")
  .split(/\n(?=## )/)
  .slice(1);
const cluster = await openCluster();
t.teardown(() => cluster.close());

async function shown() {
  const status = await answeredStatus(cluster);
  const txns = (await cluster.tracing.traces({ limit: 1 })).map(({ txn }) => txn);
  const latest = (await replaysOf(txns, (txn) => cluster.tracing.trace(txn))).at(-1);
  return { caption: presentCaption(status, latest), cards: views.presentCards(status, undefined, latest) };
}

async function says(): Promise<string> {
  return (await shown()).caption?.says ?? "";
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
  t.equal(await says(), "n2 crashed after it had finished its part of put stock = 9. No running node is in doubt.");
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

let interrupted = 0;

/** Crashes c1 at this point of a write, and returns the write's id. */
function interruptedAt(at: CrashPoint): Promise<string> {
  // The call must have timed out before the restart. Otherwise it would ask for the outcome, which aborts the write.
  return withGrowingDeadline(1000, async (deadlineMs) => {
    const id = `${at}-${++interrupted}`;
    await cluster.crash("c1", { at, txn: id, restart: false });
    const { outcome } = await cluster.put("stock", 7, { id, protocol: "2pc", retry: false, deadlineMs });
    const hasCrashed = await pauseFor(() => isHeld(cluster, "c1"), Boolean, PATIENCE_MS / 4);
    return hasCrashed && outcome === "unknown" ? id : undefined;
  });
}

await t.test("a heuristic decision ends the block, and a wrong one is no recovery", async (t) => {
  const txn = await interruptedAt("before-decision");
  await cluster.doubt.resolve(txn, "commit", { reason: "a guess", nodes: ["n1"] });
  await becomes(/^Blocked: .* An operator forced n1 to commit\. n2 and n3 wait for c1\.$/);
  await cluster.doubt.resolve(txn, "commit", { reason: "a guess" });
  await becomes(/^c1 crashed .* An operator forced n1, n2 and n3 to commit\.$/);
  await cluster.restart("c1");
  await becomes(
    /^c1 crashed .* presumed an abort\. An operator forced n1, n2 and n3 to commit, but the transaction aborted\.$/,
  );
  await cluster.crash("n1", { restart: false });
  t.equal(await says(), "n1 has crashed, and is down. No running node is in doubt.");
  await cluster.restart("n1");
  await cluster.doubt.forget(txn);
  await settled(cluster);
});

await t.test("a coordinator without a decision shows that on its card, and its recovery has three steps", async (t) => {
  await interruptedAt("before-decision");
  await becomes(/^Blocked: .* All participants voted yes\. n1, n2 and n3 wait for c1\.$/);
  t.match((await shown()).cards[1], { lane: "c1", log: [], emptyLog: "no decision" });
  await cluster.restart("c1");
  await becomes(/^Recovered: .* n1, n2 and n3 aborted/);
  t.match((await shown()).caption?.steps, [/^c1 crashed /, /^c1 restarted /, /^n1, n2 and n3 aborted/]);
  await settled(cluster);
});

await t.test("the story goes on when the restart of a second node frees its peers", async (t) => {
  await cluster.crash("c1", { at: "partial-decision", targets: ["n2"], restart: false });
  await cluster.crash("n2", { at: "after-ack", restart: false });
  // The links keep n2 from passing the outcome on before it crashes.
  for (const peer of ["n1", "n3"]) await cluster.cut("n2", peer);
  const write = cluster.put("stock", 6, { protocol: "2pc", retry: false });
  await becomes(/^Blocked: c1 crashed .* n2 has crashed, and is down\.$/);
  for (const peer of ["n1", "n3"]) await cluster.cut("n2", peer, false);
  await cluster.restart("n2");
  await poll(
    () => cluster.status(),
    ({ inDoubt }) => inDoubt.length === 0,
  );
  // The supervisor can see the two exits in either order.
  const story =
    /c1 crashed .* n2 restarted and .* n1 and n3 learned the outcome from a peer, because n2 knew it\. n1, n2 and n3 committed/;
  t.match(await pauseFor(says, (text) => story.test(text), PATIENCE_MS / 4), story);
  await cluster.restart("c1");
  await write;
  await settled(cluster);
});

await t.test("a write that commits only when it is retried is not credited to the log", async (t) => {
  const id = await interruptedAt("before-release");
  await cluster.restart("c1");
  t.match(await cluster.put("stock", 7, { id, protocol: "2pc", retry: false }), { outcome: "committed" });
  await becomes(/found no record of the write in its log, so it ran the client's retry\. n1, n2 and n3 committed/);
  await settled(cluster);
});

await t.test("a restarted node that waits behind a cut link copies nothing", async () => {
  await cluster.cut("c1", "n1");
  await cluster.crash("c1", { restart: false });
  await cluster.restart("c1");
  await becomes(/^c1 does not serve requests yet: it is waiting for n1 to confirm/);
  await cluster.cut("c1", "n1", false);
  await settled(cluster);
});

for (const scenario of gateSample(sample(SCENARIOS, { stride: 3 }), { outerStride: 3 })) {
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
