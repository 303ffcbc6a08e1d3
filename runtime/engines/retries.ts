/** Which failures are worth another try, how long to wait before it, and how a transaction is sent again within its deadline. */

import { setTimeout as sleep } from "node:timers/promises";
import { workText } from "../../actors/changes/work.js";
import { isHiddenKey } from "../../actors/data/key-order.js";
import type { Task } from "../api/cluster/repair.js";
import type { NodeState } from "../api/cluster/status.js";
import { AyesError, isTransient, reasonOf, type Why } from "../api/errors.js";
import { DEFAULT_DEADLINE_MS } from "../api/limits.js";
import type { Check, Key, Range, Result, TransactOptions } from "../api/operations.js";
import { type Backoff, backoffMs } from "../async/backoff.js";
import { Deadline } from "../async/deadline.js";
import { Bounded } from "../support/bounded-map.js";
import { NOT_COMPARABLE } from "./released-content.js";

type Transact = (options?: TransactOptions) => Promise<Result>;

/** Nodes in these states do not come back by themselves. */
const GONE: readonly (NodeState | undefined)[] = ["held", "gave-up", "stopped"];
/** Ended transactions to remember: a conflict with one of them is over. */
const ENDED_MOST = 1000;

/** Whether one of these tasks gives the node new storage, and then starts it. */
export function isBeingRepaired(node: string, tasks: readonly Task[] = []): boolean {
  return tasks.some(
    ({ what }) => what === workText({ kind: "repair", node }) || what === workText({ kind: "replace", node }),
  );
}

export class Retries {
  readonly #stateOf: (node: string) => Promise<NodeState | undefined>;
  /** When the latest transactions ended, by id. */
  readonly #ended = new Bounded<number>(ENDED_MOST);

  /** `stateOf` gives no state for a node that the next try does not need, or that is being repaired. */
  constructor(stateOf: (node: string) => Promise<NodeState | undefined>) {
    this.#stateOf = stateOf;
  }

  /**
   * Sends an aborted transaction again under a new id, unless the caller has chosen one, since an id always gets the
   * same answer. One whose outcome is unknown keeps its id, so that it is never done twice.
   */
  run(send: Transact, options?: TransactOptions): Promise<Result> {
    let beganAt = 0;
    const noted: Transact = async (how) => {
      beganAt = performance.now();
      const result = await send(how);
      if (result.outcome !== "unknown") this.#ended.set(result.txn, performance.now());
      return result;
    };
    const { id, retry = true } = options ?? {};
    return persist(noted, options, async ({ outcome, txn, why }) => {
      if (!retry || (outcome === "aborted" && id !== undefined) || !(await this.#mayPass(why, beganAt)))
        return undefined;
      return outcome === "unknown" ? { id: txn } : {};
    });
  }

  /** Whether another try may succeed: also after a conflict with a transaction that had ended before this try began. */
  async #mayPass(why: Why, beganAt: number): Promise<boolean> {
    const { code, node, winner } = why;
    switch (code) {
      // The next try has a new id, and a replica that was unavailable gets the bytes before it.
      case "no-content":
      case "repeated":
        return true;
      case "conflict":
        // A replica names no winner if a key has expired while the transaction was under way.
        if (winner === undefined && node !== undefined) return true;
        return (this.#ended.get(winner ?? "") ?? Number.POSITIVE_INFINITY) <= beganAt;
      default:
        if (code === "unavailable" && node !== undefined && GONE.includes(await this.#stateOf(node))) return false;
        return isTransient(why, "moment");
    }
  }
}

/**
 * Sends a transaction until it has committed, its time is up, or `nameAfter` gives nothing for another try: the id, or none for a new
 * one.
 */
export async function persist(
  send: Transact,
  options: TransactOptions | undefined,
  nameAfter: (failed: Exclude<Result, { outcome: "committed" }>) => Promise<{ id?: string } | undefined>,
): Promise<Result> {
  const deadline = new Deadline(options?.deadlineMs ?? DEFAULT_DEADLINE_MS);
  let result = await send(options);
  for (let tries = 1; result.outcome !== "committed" && !options?.signal?.aborted; tries += 1) {
    if (result.why.detail === NOT_COMPARABLE.detail) return ownCommitOr(result, options);
    const pause = retryBackoffMs(tries);
    // `nameAfter` may ask the server, which is wasted if no time is left for a retry.
    const name = pause < deadline.patienceMs() && (await nameAfter(result));
    if (!name || pause >= deadline.patienceMs()) return result;
    await sleep(pause);
    try {
      result = await send({ ...options, ...name, deadlineMs: deadline.deadlineMs });
    } catch (error) {
      // It could not be sent again, which changes nothing of what is known.
      if (codeOf(error) === "closed") return result;
    }
  }
  return result;
}

/** Throws an error that is not from Ayes. */
function codeOf(error: unknown): Why["code"] {
  if (error instanceof AyesError) return error.code;
  throw error;
}

/** The id has committed. If it was generated for this call, no other request can have used it. */
function ownCommitOr(unknown: Result, options: TransactOptions | undefined): Result {
  return options?.id === undefined ? { outcome: "committed", txn: unknown.txn } : unknown;
}

/** Why a failed read voids the attempt, which may be run again; undefined when it fails the whole function. */
export function flawOf(error: unknown): Why | undefined {
  if (!(error instanceof AyesError)) return undefined;
  // A read-only database aborts the attempt too, although that is not retried.
  const isFlaw = isTransient(error.why, "seconds") || reasonOf(error.why) === "read-only";
  return isFlaw || error.code === "check-failed" ? error.why : undefined;
}

type Subject = Pick<Why, "key" | "file" | "range">;

/** Whether another attempt that reads everything anew may succeed: also when a key that was read has changed. */
export function mayPass(why: Subject & Pick<Why, "code">, read: readonly Check[]): boolean {
  return why.code === "check-failed" ? read.some((check) => isAbout(check, why)) : isTransient(why, "seconds");
}

/** Whether a reason names what this check is about. */
export function isAbout(check: Check, { key, file, range }: Subject): boolean {
  // A reason that names nothing is about a key that no user knows.
  if ("key" in check) return isSame(check.key, key) || (isHidden(check.key) && !(key ?? file ?? range));
  return "path" in check ? check.path === file : isSame(boundsOf(check.range), boundsOf(range));
}

function isHidden(key: Key): boolean {
  return typeof key === "string" && isHiddenKey(key);
}

function boundsOf({ start, end }: Range = {}): unknown {
  return [start, end];
}

function isSame(left: unknown, right: unknown): boolean {
  return JSON.stringify(left) === JSON.stringify(right);
}

const RETRY_BACKOFF: Backoff = { firstMs: 8, maxMs: 250 };

/** The backoff before a transaction is retried, with full jitter. */
export function retryBackoffMs(failures: number): number {
  return Math.random() * backoffMs(RETRY_BACKOFF, failures);
}
