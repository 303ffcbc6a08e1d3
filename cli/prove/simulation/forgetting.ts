/** Draws what a run needs for its nodes to forget during an outage: small retentions, and clients that keep sending. */

import type { Millis } from "../../../actors/transaction.js";
import { RETENTION } from "../../../storage/changes.js";
import type { Fault } from "./misfortune.js";
import type { Plan } from "./plan.js";
import { Random } from "./random.js";
import { type Clients, led, type Request, type Setting } from "./workload.js";

/** Most runs forget at once, so that questions come too late. */
const RETAINED_OUTCOMES = [1, 1, 1, 2, 3, 8];
/** In half of the runs, the history of changes has its default length, and so keeps every commit. */
const RETAINED_CHANGES = [1, 4, RETENTION.changes, RETENTION.changes];

const OUTAGES_MOST = 3;
/** A node forgets when it has twice its retention, so this many writes pass the largest one. */
const WRITES = 20;
const APART_MS: Millis = 25;

export function withForgetting(plan: Plan, setting: Setting): Plan {
  const random = new Random(plan.seed, "forgetting");
  const retained = { retainedOutcomes: random.pick(RETAINED_OUTCOMES), retainedChanges: random.pick(RETAINED_CHANGES) };
  const clients = [...plan.clients, ...drawSteadyClients(random, setting, plan.faults)];
  return { ...plan, clients, settings: { ...plan.settings, ...retained } };
}

/** Draws a client for each of some faults. It begins just before the fault, and does not wait for an answer that is late. */
function drawSteadyClients(random: Random, setting: Setting, faults: readonly Fault[]): Clients {
  const outages = random.shuffled(faults.filter(({ kind }) => kind !== "clock")).slice(0, OUTAGES_MOST);
  return outages.map(({ at }, client) => {
    const requests = Array.from({ length: WRITES }, (_, index): Request => {
      const txn = `S${client}N${index}`.padStart(26, "0");
      const operations = [{ op: "put" as const, key: `s${client}.${index % 4}`, value: `${index}` }];
      const when = { afterMs: 0, atMs: Math.max(0, at - 1) + index * APART_MS };
      // A real client lets a coordinator lead once it has noticed the outage.
      const how = { ...led(random, setting, false), ...(index > 1 && { isLed: true as const }) };
      return { kind: "transact", ...when, txn, ...how, operations, checks: [], insists: "no" };
    });
    return { address: `steady-${client + 1}`, patienceMs: APART_MS, requests };
  });
}
