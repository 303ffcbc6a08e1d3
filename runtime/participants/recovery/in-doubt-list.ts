/** Lists transactions that stores outside of the cluster have promised and not ended, beside those of its nodes. */

import type { LeftBranch } from "../../api/cluster/decisions.js";
import type { Doubt, DoubtEvidence } from "../../api/in-doubt.js";
import type { Decision } from "../../api/participants.js";
import { timeOf } from "../../encoding/ids.js";
import { FOR_OTHER_DATABASE } from "./other-databases.js";
import { laneOf, type StoreSeen } from "./reports.js";

/** What a store, or a folder, has promised. */
export type KnownPromises = Pick<StoreSeen, "store" | "promised" | "strange" | "problem"> & {
  isGone?: boolean;
  /** Its name among those of nodes, if it is no store. */
  lane?: string;
};

const BY_ITSELF = "recovery applies the recorded decision automatically as soon as the databases are reachable";

const STUCK = "recovery retries every second, but cannot resolve the transaction yet: ";

const STRANGE =
  "it was prepared for another cluster or group of databases, and only that one knows the outcome. If that cluster or group is permanently lost, call `doubt.resolve()` in an application that uses this database";

/** The age from which a commit is listed when its stores cannot be asked. A younger one may be ending just now. */
const LATE_MS = 10_000;

/**
 * Adds branches in stores to the doubts of nodes, and doubts of their own for all others. Oldest first. `ifGone` says what to do
 * when no program has a store.
 */
export function withStoreDoubts(
  doubts: readonly Doubt[],
  stores: readonly KnownPromises[],
  decisions: readonly Decision[],
  ifGone?: string,
): Doubt[] {
  const promised = stores.flatMap(branchesIn);
  const known = new Map(doubts.map((doubt) => [doubt.txn, doubt]));
  for (const txn of new Set(promised.map(({ branch }) => branch.txn))) {
    const found = promised.filter(({ branch }) => branch.txn === txn);
    const isDecided = decisions.some((decision) => decision.txn === txn);
    const objection = objectionOf(found, ifGone ?? BY_ITSELF);
    const doubt = known.get(txn) ?? ofStores(txn, isDecided ? "ending" : "undecided", objection);
    const branches = found.map(({ branch }) => branch);
    known.set(txn, {
      ...doubt,
      ageMs: Math.max(doubt.ageMs, ...branches.map(({ since }) => Date.now() - since)),
      waitingFor: [...new Set([...doubt.waitingFor, ...found.map(nameOf)])],
      stores: branches,
      logs: [...doubt.logs, ...found.map(evidenceOf)],
    });
  }
  for (const { txn, stores: needed } of decisions) {
    const away = needed.filter((name) => !stores.some(({ store, problem }) => store === name && problem === undefined));
    const ageMs = Date.now() - (timeOf(txn) ?? 0);
    if (known.has(txn) || away.length === 0 || ageMs < LATE_MS) continue;
    const logs = away.map((name) => ({
      node: laneOf(name),
      isUp: false,
      proves: "is not reachable from any running application",
    }));
    const isRemoved = away.some((name) => !stores.some(({ store }) => store === name));
    const objection = ifGone ?? (isRemoved ? ifRemoved(txn) : BY_ITSELF);
    known.set(txn, { ...ofStores(txn, "ending", objection), ageMs, waitingFor: away.map(laneOf), logs });
  }
  return [...known.values()].sort((one, other) => other.ageMs - one.ageMs);
}

function ifRemoved(txn: string): string {
  return `it has committed, and any process that uses the missing database will complete the commit there. If that database was removed permanently, stop waiting for it with \`ayes doubt forget ${txn} --removed NAME\`. Anything that is still prepared there would then be rolled back`;
}

/** Why nobody has to force an outcome, or why that would not help. */
function objectionOf(held: readonly Held[], ifGone: string): string {
  const strange = held.find(({ isStrange }) => isStrange)?.branch;
  if (strange) return strange.problem === undefined ? STRANGE : `${strange.problem}. ${FOR_OTHER_DATABASE}`;
  const problem = held.find(({ branch }) => branch.problem !== undefined)?.branch.problem;
  if (problem !== undefined) return `${STUCK}${problem}`;
  return held.every(({ isGone }) => isGone) ? ifGone : BY_ITSELF;
}

function ofStores(txn: string, state: Doubt["state"], objection: string): Doubt {
  return {
    txn,
    protocol: "2pc",
    state,
    ageMs: 0,
    waitingFor: [],
    keys: [],
    readers: {},
    logs: [],
    forced: [],
    objections: { commit: objection, abort: objection },
  };
}

type Held = KnownPromises & { branch: LeftBranch; isStrange: boolean };

function branchesIn(known: KnownPromises): Held[] {
  const { promised, strange = [] } = known;
  return [
    ...promised.map((branch) => ({ ...known, branch, isStrange: false })),
    ...strange.map((branch) => ({ ...known, branch, isStrange: true })),
  ];
}

function evidenceOf({ branch, problem, isStrange, ...known }: Held): DoubtEvidence {
  const { owner, isHeld, locks = [], problem: refusal } = branch;
  const whose = owner === undefined ? "" : `, owned by ${owner}`;
  const held = isHeld === false ? ", and the process that prepared it has disconnected" : "";
  const locked = locks.length > 0 ? `. It locks ${locks.join(", ")}` : "";
  const whom = isStrange && refusal === undefined ? ` for another cluster or group (${branch.scope})` : "";
  const stuck = refusal === undefined ? "" : `. Recovery cannot resolve it: ${refusal}`;
  const proves = `has prepared the transaction${whom}${whose}${held}${locked}${stuck}`;
  return { node: nameOf(known), isUp: problem === undefined, proves };
}

function nameOf({ store, lane = laneOf(store) }: Pick<KnownPromises, "store" | "lane">): string {
  return lane;
}
