/** Checks requests other than transactions: reads, listings, faults, held steps, and reasons of people. */

import type { Consistency } from "../../actors/message.js";
import type { NodeId } from "../../actors/transaction.js";
import {
  CRASH_POINTS,
  type CrashPlan,
  type CrashPoint,
  POINTS,
  type Point,
  VOTE_NO,
} from "../api/cluster/crash-points.js";
import type { StepPlan } from "../api/cluster/stepping.js";
import { AyesError } from "../api/errors.js";
import { DEFAULT_ENTRIES, LIMITS } from "../api/limits.js";
import { transactionOf } from "../encoding/batch-ids.js";
import { UNDECODED } from "../encoding/values.js";
import { pointsOf, takesTargets } from "./crash-points.js";
import { checkChoice, mustBe } from "./expectations.js";
import { checkInteger } from "./numbers.js";
import { checkDeadline, checkId, requireList, requireObject } from "./transactions.js";

const CONSISTENCIES = ["linearizable", "committed"] as const satisfies readonly Consistency[];
const READ_FIELDS = ["read", "replica", "deadlineMs"];
const PLAN_FIELDS = ["at", "targets", "txn", "hit", "restart"];
const POINT_NAMES = Object.keys(POINTS) as Point[];
const TARGETED: readonly string[] = (Object.keys(CRASH_POINTS) as CrashPoint[]).filter(takesTargets);

/** Options of a read, with defaults. Without a replica any one answers. */
export type CheckedRead = { read: Consistency; replica?: string; deadlineMs: number; undecoded?: true };

/** Checks the options of a read. */
export function checkReadOptions(options: unknown = {}): CheckedRead {
  const record = requireObject(options, "the options", READ_FIELDS);
  return {
    read: record.read === undefined ? CONSISTENCIES[0] : checkChoice(record.read, CONSISTENCIES, "read"),
    deadlineMs: checkDeadline(record.deadlineMs),
    ...(record.replica !== undefined && { replica: checkNode(record.replica, "replica") }),
    ...(UNDECODED in record && { undecoded: true }),
  };
}

/** Checks that this can be the name of a node. The node need not exist. */
export function checkNode(node: unknown, name = "the node"): string {
  if (typeof node === "string" && node.length > 0 && node.length <= LIMITS.idCharacters && node.isWellFormed())
    return node;
  throw mustBe(name, "the name of a node", node);
}

/** Checks the limit on the entries of a page. */
export function checkLimit(limit: unknown = DEFAULT_ENTRIES): number {
  return checkInteger(limit, "the limit", 1, LIMITS.pageEntries);
}

/** Checks the options of `repair`: whether it is forced. */
export function checkForce(options: unknown = {}): boolean {
  const record = requireObject(options, "the options", ["force"]);
  return record.force === undefined ? false : checkFlag(record.force, "force");
}

/** Checks a crash plan. An empty one means at once. */
export function checkPlan(plan: unknown = {}): CrashPlan {
  const record = requireObject(plan, "the crash plan", PLAN_FIELDS);
  const { at, targets, txn, hit, restart } = record;
  requireSense(record);
  return {
    ...(at !== undefined && { at: checkChoice(at, POINT_NAMES, "at") }),
    ...(targets !== undefined && { targets: checkTargets(targets) }),
    ...(txn !== undefined && { txn: transactionOf(checkId(txn, "txn")) }),
    ...(hit !== undefined && { hit: checkInteger(hit, "hit", 1, Number.MAX_SAFE_INTEGER) }),
    ...(restart !== undefined && { restart: checkFlag(restart, "restart") }),
  };
}

/** Checks a fault of a link: its two ends, and whether it is cut or slow. */
export function checkDamage(damage: unknown): { between: [string, string]; cut?: boolean; delayMs?: number } {
  const { between, cut, delayMs } = requireObject(damage, "the body");
  if (!Array.isArray(between) || between.length !== 2) throw mustBe("between", "the names of two nodes", between);
  return {
    between: [checkNode(between[0], "between[0]"), checkNode(between[1], "between[1]")],
    ...(cut !== undefined && { cut: checkFlag(cut, "cut") }),
    // The fault injector checks its bounds.
    ...(delayMs !== undefined && { delayMs: delayMs as number }),
  };
}

/** Checks a crash plan for one node of a cluster: all named nodes exist, and the node can reach the crash point. */
export function checkPlanFor(
  node: unknown,
  plan: unknown,
  { coordinators, replicas }: { coordinators: readonly NodeId[]; replicas: readonly NodeId[] },
): CrashPlan {
  const checked = checkPlan(plan);
  const name = checkNode(node);
  const nodes = [...new Set([...coordinators, ...replicas])];
  const stranger = [name, ...(checked.targets ?? [])].find((id) => !nodes.includes(id));
  if (stranger !== undefined) {
    throw new AyesError("no-such-node", `there is no node ${stranger}. The nodes are ${nodes.join(", ")}`);
  }
  const replicates = replicas.includes(name);
  const crashes = pointsOf({ coordinates: coordinators.includes(name), replicates });
  const points: Point[] = replicates ? [...crashes, VOTE_NO] : crashes;
  if (checked.at === undefined || points.includes(checked.at)) return checked;
  throw new AyesError(
    "invalid",
    `${name} never reaches the crash point ${checked.at}. Its crash points are ${points.join(", ")}`,
  );
}

/** Refuses fields that would be ignored, since a plan without a point is carried out at once. */
function requireSense({ at, targets, txn, hit, restart }: Record<string, unknown>): void {
  if (at === VOTE_NO && [targets, txn, hit, restart].some((field) => field !== undefined)) {
    throw new AyesError(
      "invalid",
      `${VOTE_NO} cannot be combined with targets, txn, hit or restart, because it only changes the next vote and does not crash the node`,
    );
  }
  if (targets !== undefined && !TARGETED.some((point) => point === at)) {
    throw new AyesError("invalid", `targets can be used only with the crash points ${TARGETED.join(", ")}`);
  }
  if (at === undefined && (txn !== undefined || hit !== undefined)) {
    throw new AyesError("invalid", `txn and hit require a crash point. Set "at" to one of: ${POINT_NAMES.join(", ")}`);
  }
}

function checkTargets(targets: unknown): string[] {
  const list = requireList(targets, "targets", LIMITS.pageEntries);
  return Array.from(list, (target, index) => checkNode(target, `targets[${index}]`));
}

/** True or false. */
export function checkFlag(flag: unknown, name: string): boolean {
  if (typeof flag === "boolean") return flag;
  throw mustBe(name, "true or false", flag);
}

/** Checks which transaction to hold. Undefined for `off`. */
export function checkStepPlan(plan: unknown): StepPlan | undefined {
  if (plan === "off") return undefined;
  const record = requireObject(plan, "the step plan", ["txn"]);
  return record.txn === undefined ? {} : { txn: transactionOf(checkId(record.txn, "txn")) };
}

export function checkHeldNumber(id: unknown): number {
  if (typeof id === "number" && Number.isSafeInteger(id) && id >= 1) return id;
  throw mustBe("the id of a held message", "a positive integer", id);
}

export function checkHeldId(id: unknown): number | "next" {
  if (id === "next" || (typeof id === "number" && Number.isSafeInteger(id) && id >= 1)) return id;
  throw mustBe("the step to release", 'a positive integer or "next"', id);
}

/** Checks the reason that a person gives, of at most 1,000 characters. An empty one counts as none. */
export function checkReason(reason: unknown): string | undefined {
  if (reason === undefined || reason === "") return undefined;
  if (typeof reason !== "string" || !reason.isWellFormed()) throw mustBe("the reason", "a string", reason);
  if (reason.length <= LIMITS.reasonCharacters) return reason;
  throw new AyesError(
    "too-large",
    `the reason has ${reason.length} characters; the limit is ${LIMITS.reasonCharacters}`,
  );
}
