/** Tells a person what a statement is waiting for. */

import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { InDoubtStatus } from "../../runtime/api/operations.js";
import { sleepUnlessAborted } from "../../runtime/async/wake-up.js";
import { listed } from "../../runtime/support/text.js";

/** A statement that takes longer than this gets an explanation. */
const LONG_WAIT_MS = 1000;
/** The nodes time a transaction by their own clocks. */
const SLACK_MS = 250;

/** Yields each cause once, until `ended` is aborted. The cause can change, for example when a slow node begins to ask a person. */
export async function* causesOfWait(
  kind: "read" | "write",
  cluster: () => Promise<ReturningCluster>,
  ended: AbortSignal,
): AsyncGenerator<string> {
  const startedAt = performance.now();
  const reported = new Set<string>();
  for (;;) {
    await sleepUnlessAborted(LONG_WAIT_MS, ended);
    if (ended.aborted) return;
    // The statement itself reports a cluster that is unreachable, and a database has no nodes to ask.
    const cause = await cluster()
      .then((found) => (kind === "read" ? causeOfRead(found) : causeOfWrite(found, startedAt)))
      .catch(() => undefined);
    if (cause === undefined || ended.aborted || reported.has(cause)) continue;
    reported.add(cause);
    yield cause;
  }
}

async function causeOfRead(cluster: ReturningCluster): Promise<string | undefined> {
  const { inDoubt, nodes } = await cluster.status();
  if (inDoubt.some(({ ageMs }) => ageMs >= LONG_WAIT_MS / 2))
    return "an in-doubt transaction may have locked the key. `status` lists such transactions";
  const missing = nodes.filter(({ state }) => state !== "up").map(({ id }) => id);
  if (missing.length === 0) return undefined;
  return `${listed(missing)} cannot be reached, and the read may need ${missing.length > 1 ? "them" : "it"}`;
}

async function causeOfWrite(cluster: ReturningCluster, startedAt: number): Promise<string | undefined> {
  const { inDoubt, nodes } = await cluster.status();
  const waitedMs = performance.now() - startedAt;
  // The oldest transaction that began after the statement is most likely the statement's own.
  const own = inDoubt.find(({ ageMs }) => ageMs <= waitedMs + SLACK_MS && ageMs >= LONG_WAIT_MS / 2);
  if (!own) return undefined;
  const missing = nodes.filter(({ id, state }) => state !== "up" && own.waitingFor.includes(id)).map(({ id }) => id);
  if (missing.length > 0)
    return `${own.txn} needs ${listed(missing)}, which ${missing.length > 1 ? "are" : "is"} unavailable`;
  const ballot = (await cluster.ballots().catch(() => [])).find(({ txn }) => txn === own.txn);
  if (ballot) return `a person must vote for ${ballot.node}, at another prompt: vote ${ballot.node} ${own.txn} commit`;
  const voters = missingVotes(own);
  return voters.length > 0 ? `${own.txn} needs the vote of ${listed(voters)}` : undefined;
}

/** The participants wait for the coordinator, and the coordinator for the nodes that have not prepared. */
function missingVotes({ waitingFor, phases }: InDoubtStatus): string[] {
  return waitingFor.filter((node) => phases[node] === undefined);
}
