/** Waits until a cluster is healthy, or until it has nothing under way. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { NodeStatus } from "../../../runtime/api/cluster/status.js";
import { ERRORS } from "../../../runtime/api/error-codes.js";
import { asAyesError } from "../../../runtime/api/errors.js";
import { poll } from "../../../runtime/async/polling.js";
import { PATIENCE_MS } from "../../terminal/polling.js";

const IN_DOUBT_MS = 3000;
const CANARY_MS = 1000;
const CANARY = "canary";

/**
 * Waits until the cluster is healthy. Undefined then; otherwise what was still wrong after `withinMs`.
 * Nodes that only an operator may restart are restarted: all others must come back by themselves.
 */
export async function healthy(cluster: ReturningCluster, withinMs: number): Promise<string | undefined> {
  const check = () => illness(cluster).catch((error: unknown) => asAyesError(error).message);
  const wrong = await poll(check, (found) => found === undefined, withinMs);
  return wrong && `not healthy after ${withinMs / 1000} s: ${wrong}`;
}

async function illness(cluster: ReturningCluster): Promise<string | undefined> {
  const { nodes, inDoubt } = await cluster.status();
  await Promise.all(nodes.map((node) => revive(cluster, node)));
  const away = nodes.find(({ state }) => state !== "up");
  if (away) return `${away.id} is ${away.state}${away.reason ? `: ${away.reason}` : ""}`;
  const [oldest] = inDoubt;
  if (oldest && oldest.ageMs > IN_DOUBT_MS) {
    return `${oldest.txn} has been in doubt for ${oldest.ageMs} ms, waiting for ${oldest.waitingFor.join(", ")}`;
  }
  const result = await cluster.put(CANARY, Date.now(), { deadlineMs: CANARY_MS });
  return result.outcome === "committed" ? undefined : `a put ended as ${result.outcome}: ${JSON.stringify(result.why)}`;
}

/** A store that is refused stays so: that shows in the node's reason until the time is over. */
async function revive(cluster: ReturningCluster, { id, state }: NodeStatus): Promise<void> {
  if (state !== "held" && state !== "gave-up") return;
  await cluster.restart(id).catch((error: unknown) => {
    const { code } = asAyesError(error);
    if (ERRORS[code].class === "broken") throw error;
  });
}

/** Undefined once every node serves and no transaction or lock is left; otherwise what is. */
export async function settle(cluster: ReturningCluster, withinMs = PATIENCE_MS): Promise<string | undefined> {
  const check = () => leftovers(cluster).catch((error: unknown) => asAyesError(error).message);
  const left = await poll(check, (found) => found === undefined, withinMs);
  return left && `not settled within ${withinMs} ms: ${left}`;
}

async function leftovers(cluster: ReturningCluster): Promise<string | undefined> {
  const { nodes, inDoubt } = await cluster.status();
  const locks = await cluster.locks();
  const away = nodes
    .filter(({ state, details }) => state !== "up" || !details)
    .map(({ id, state }) => `${id} ${state}`);
  if (away.length + inDoubt.length + locks.length === 0) return undefined;
  return JSON.stringify({ away, inDoubt: inDoubt.slice(0, 3), locks: locks.slice(0, 3) });
}
