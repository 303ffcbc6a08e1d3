/** Every frame's caption is true: for a commit, each kind of abort and each crash point of a real cluster, in both protocols. */

import type { ProtocolName } from "../../../actors/transaction.js";
import { captionOf } from "../../../cli/diagram/captions.js";
import { diagramOf } from "../../../cli/diagram/diagram.js";
import { type Film, filmOf } from "../../../cli/diagram/film.js";
import { folded } from "../../../cli/diagram/folding.js";
import { sceneAt } from "../../../cli/diagram/scene.js";
import { poll, until } from "../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { CRASH_POINTS, type CrashPoint } from "../../../runtime/api/cluster/crash-points.js";
import { defaultDeadlines } from "../../fixture.js";
import { gateSample } from "../../sample.js";
import { type Test, t } from "../../tap.js";
import { errorsIn } from "./frames.js";

const REPLICAS = ["n1", "n2", "n3"];
/** How long the last steps of a transaction may take to reach its trace. */
const REPORT_MS = 10_000;
const AT_PARTICIPANT: ReadonlySet<string> = new Set(["vote", "precommit-ack", "ack"]);

type Played = { film: Film; text: string };

/**
 * Waits until the transaction has ended everywhere, and checks its film against the journals and the stored data. `cards`
 * are the states that nodes must show in the last frame.
 */
async function played(
  t: Test,
  cluster: ReturningCluster,
  txn: string,
  cards: Record<string, string> = {},
): Promise<Played> {
  await until("no key is locked", async () => (await cluster.locks()).length === 0);
  const stored = await Promise.all(REPLICAS.map((replica) => cluster.get(txn, { replica })));
  const outcome = stored.every(({ value }) => value === 1) || txn === "read-only" ? "committed" : "aborted";
  const errorsOf = (film: Film): string[] => {
    const unfinished = sceneAt(film, film.moments.length).members.filter(({ lane, locked, says }) => {
      return locked.length > 0 || says !== (cards[lane] ?? says);
    });
    const missing = Object.keys(cards).filter((lane) => !film.diagram.lanes.some(({ id }) => id === lane));
    return [...errorsIn(film, outcome), ...unfinished.map(({ lane, says }) => `${lane} ends as ${says}`), ...missing];
  };
  const read = async () => filmOf(folded(diagramOf(await cluster.tracing.trace(txn))));
  // Nodes report their steps independently, so a receipt can be in the trace before its sending. A false caption stays false.
  const film = await poll(read, (one) => errorsOf(one).length === 0, REPORT_MS);
  const captions = [0, ...film.moments.map((_, index) => index + 1)].map((number) => captionOf(film, number));
  const text = captions.map(({ says, means }) => `${says} ${means}`).join("\n");
  t.same(errorsOf(film), [], `${txn}, ${outcome}`, { text });
  return { film, text };
}

function put(cluster: ReturningCluster, txn: string, deadlineMs = 30_000): Promise<unknown> {
  return cluster.put(txn, 1, { id: txn, deadlineMs }).then(({ outcome }) => outcome);
}

async function isDown(cluster: ReturningCluster, node: string): Promise<boolean> {
  return (await cluster.status()).nodes.some(({ id, state }) => id === node && state === "held");
}

async function commits(t: Test, cluster: ReturningCluster): Promise<void> {
  await put(cluster, "commit");
  const { film, text } = await played(t, cluster, "commit", { client: "committed", n1: "committed" });
  t.match(text, /The writes become visible and the locks are released/);
  const decision = film.diagram.trace.steps.find(({ messages }) =>
    messages.some(({ body }) => body.kind === "outcome"),
  );
  const reply = film.diagram.costs.spans.find(({ name }) => name === "replying to the client");
  t.ok(
    reply && reply.ms > 0 && Math.abs(reply.ms - (decision?.flushedAfterMs ?? 0)) < 0.01,
    "the reply waits for a flush",
  );
  await cluster.transact([], { id: "read-only", checks: [{ key: "commit", is: "exists" }] });
  await played(t, cluster, "read-only");
}

async function aborts(t: Test, cluster: ReturningCluster): Promise<void> {
  await cluster.crash("n2", { at: "vote-no" });
  await put(cluster, "veto");
  const ends = { c1: "aborted", n1: "aborted", n2: "voted no: aborted", n3: "aborted" };
  const { text } = await played(t, cluster, "veto", ends);
  t.match(text, /One NO is enough to abort\. An abort need not be flushed/);
  const failed = await cluster.transact([{ op: "put", key: "check", value: 1 }], {
    id: "check",
    checks: [{ key: "none", is: "exists" }],
  });
  t.equal(failed.outcome, "aborted");
  await played(t, cluster, "check");
  await cluster.validate("n3", { rule: "person" });
  const vetoed = put(cluster, "person");
  await until("the first transaction holds the lock", async () => (await cluster.locks()).length === 2);
  await cluster.put("person", 1, { id: "conflict", deadlineMs: 30_000, retry: false });
  await until("n3 asks its person", async () => (await cluster.ballots()).some(({ txn }) => txn === "person"));
  await cluster.castVote("person", "n3", false);
  await vetoed;
  await cluster.validate("n3", { rule: "always" });
  await played(t, cluster, "person");
  await played(t, cluster, "conflict");
  await cluster.cut("c1", "n3");
  await put(cluster, "timeout", 500);
  await cluster.cut("c1", "n3", false);
  await played(t, cluster, "timeout");
}

async function crashes(t: Test, cluster: ReturningCluster, at: CrashPoint): Promise<void> {
  const node = AT_PARTICIPANT.has(CRASH_POINTS[at].on) ? "n2" : "c1";
  // The first step of a coordinator logs nothing, so the points for any step strike a participant.
  const victim = CRASH_POINTS[at].on === "turn" ? "n1" : node;
  await cluster.crash(victim, { at, txn: at, restart: false, ...(at.startsWith("partial") && { targets: ["n1"] }) });
  const reply = put(cluster, at);
  await until(`${victim} is down`, () => isDown(cluster, victim));
  await cluster.restart(victim);
  await reply;
  const { film, text } = await played(t, cluster, at);
  const crash = film.diagram.breaks[0]?.row ?? Number.POSITIVE_INFINITY;
  const reactions = film.diagram.marks.filter(({ record }) => record.kind === "regrouped");
  t.ok(
    reactions.every(({ row }) => row > crash),
    "the crash comes before the reactions to it",
    { text },
  );
}

for (const protocol of gateSample(["2pc", "3pc"] satisfies ProtocolName[], { first: 1 })) {
  t.test(protocol, async (t) => {
    const cluster = await defaultDeadlines.open({
      temporary: true,
      chaos: true,
      trace: true,
      coordinators: 1,
      protocol,
      aborts: "return",
    });
    t.teardown(() => cluster.close());
    await commits(t, cluster);
    await aborts(t, cluster);
    for (const [at, { says }] of Object.entries(CRASH_POINTS)) {
      if (!/^\dpc:/.test(says) || says.startsWith(protocol)) await crashes(t, cluster, at as CrashPoint);
    }
  });
}
