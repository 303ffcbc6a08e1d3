/** Kills the coordinator at the worst moment, when all have voted and none knows the outcome, and reports what follows. */

import { setTimeout as sleep } from "node:timers/promises";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { InDoubtStatus } from "../../../runtime/api/operations.js";
import type { Protocol } from "./costs.js";

export type Death = {
  /** The nodes that are in doubt a while later, and those that they wait for. */
  blocked: string[];
  waitingFor: string[];
  /** How long the survivors took to decide; undefined when they could not. */
  decidedAfterMs: number | undefined;
  /** The answer to its client. */
  told: string;
  /** Answer to another transaction on the same key while the coordinator is down. */
  meanwhile: string;
  /** Outcome of the transaction once the coordinator is back. */
  outcome: string;
};

const COORDINATOR = "c1";
const ID = "window-of-uncertainty";
const KEY = "window";
const PATIENCE_MS = 2000;
const LOOK_EVERY_MS = 5;

export async function coordinatorDies(cluster: ReturningCluster, protocol: Protocol): Promise<Death> {
  const at = protocol === "2pc" ? "partial-decision" : "partial-precommit";
  await cluster.crash(COORDINATOR, { at, targets: [], restart: false });
  const told = cluster.put(KEY, 1, { id: ID, deadlineMs: PATIENCE_MS });
  await untilDown(cluster);
  const died = performance.now();
  const doubt = await untilDecided(cluster, died);
  const decidedAfterMs = doubt ? undefined : Math.round(performance.now() - died);
  const meanwhile = await cluster.put(KEY, 2, { deadlineMs: PATIENCE_MS });
  const answer = await told;
  await cluster.restart(COORDINATOR);
  return {
    blocked: Object.keys(doubt?.phases ?? {}),
    waitingFor: doubt?.waitingFor ?? [],
    decidedAfterMs,
    told: said(answer),
    meanwhile: said(meanwhile),
    outcome: (await settled(cluster)).outcome,
  };
}

async function untilDown(cluster: ReturningCluster): Promise<void> {
  for (;;) {
    const { nodes } = await cluster.status();
    if (nodes.some(({ id, state }) => id === COORDINATOR && state !== "up")) return;
    await sleep(LOOK_EVERY_MS);
  }
}

/** Resolves with undefined once the transaction is decided, or with its doubt after a second. */
async function untilDecided(cluster: ReturningCluster, since: number): Promise<InDoubtStatus | undefined> {
  for (;;) {
    const { inDoubt } = await cluster.status();
    const doubt = inDoubt.find(({ txn }) => txn === ID);
    if (!doubt || performance.now() - since > PATIENCE_MS / 2) return doubt;
    await sleep(LOOK_EVERY_MS);
  }
}

async function settled(cluster: ReturningCluster) {
  for (let tries = 0; tries < 400; tries += 1) {
    const { inDoubt } = await cluster.status();
    if (!inDoubt.some(({ txn }) => txn === ID)) break;
    await sleep(LOOK_EVERY_MS);
  }
  return cluster.outcome(ID);
}

function said(result: { outcome: string; why?: { code: string } }): string {
  return result.why ? `${result.outcome} (${result.why.code})` : result.outcome;
}
