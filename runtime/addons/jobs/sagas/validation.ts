/** Checks the arguments of a job's steps. */

import type { Value as Encoded } from "../../../../actors/transaction.js";
import { AyesError } from "../../../api/errors.js";
import type { CallContext } from "../../../api/sagas.js";
import type { StoreFunction, StoreFunctionOptions } from "../../../api/store.js";
import { copyOfPayload, encodePayload, withTags } from "../../../encoding/payloads.js";
import { copyOfArgument } from "../../../support/copied-arguments.js";
import { propertyOf } from "../../../support/thrown-values.js";
import { mustBe } from "../../../validation/expectations.js";
import { checkMs } from "../../../validation/numbers.js";
import { checkId, requireObject } from "../../../validation/transactions.js";
import type { NewJob } from "../job-store.js";
import { DAY_MS, DEFAULT_CALL_MS, type RetryPolicy } from "../policy.js";
import { checkDuration, checkJobId, checkNewJob, checkPolicy, namedQueue, requireValidData } from "../validation.js";
import type { JobEvent } from "./layout.js";

const CALL_FIELDS = ["undo", "undoIfFailed", "retry", "deadlineMs"];
const STEP_FIELDS = ["undo", "pivot", "retry", "deadlineMs", "maxAttempts", "protocol", "replica", "signal"];

export type CheckedUndo = { queue: string; data: Encoded; onlyIfDone?: true | undefined };
export type Step = {
  pivot: true | undefined;
  retry: RetryPolicy | undefined;
  work: StoreFunction<unknown>;
  undo: CheckedUndo | undefined;
  options: StoreFunctionOptions;
};
export type Child = { job: NewJob; undo: CheckedUndo | undefined };
export type Call = {
  retry: RetryPolicy | undefined;
  work(context: CallContext): unknown;
  undo: CheckedUndo | undefined;
  undoIfFailed: boolean;
  deadlineMs: number;
};

/** Adds the name to those that this run of the handler has used. */
export function checkStepName(given: unknown, used: Set<string>): string {
  const name = checkId(given, "the name of a step");
  if (used.size < used.add(name).size) return name;
  throw new AyesError("invalid", `the step name "${name}" is used twice in one job. The second step did not run`, {
    next: "give each step its own name. In a loop, add the index or the item's id",
  });
}

/** A step is checked only when the journal shows that it must run, which is some time after its call. */
export function copyOfOptions(given: unknown): unknown {
  const options = copyOfArgument(given);
  const [undo, original] = [propertyOf(options, "undo"), propertyOf(given, "undo")];
  if (options !== given && undo !== original)
    Object.assign(Object(undo), { data: copyOfPayload(propertyOf(original, "data")) });
  return options;
}

export async function checkStep(work: unknown, given: unknown = {}): Promise<Step> {
  if (typeof work !== "function") throw mustBe("the second argument of job.step()", "a function", work);
  const { undo, retry, pivot = false, ...options } = requireObject(given, "the options of a step", STEP_FIELDS);
  if (typeof pivot !== "boolean") throw mustBe("pivot", "true or false", pivot);
  return {
    work: work as Step["work"],
    pivot: pivot || undefined,
    retry: checkRetry(retry),
    undo: await checkUndo(undo),
    options,
  };
}

export async function checkCall(work: unknown, given: unknown = {}): Promise<Call> {
  if (typeof work !== "function") throw mustBe("the second argument of job.call()", "a function", work);
  const options = requireObject(given, "the options of a call", CALL_FIELDS);
  const { undo, undoIfFailed = false, deadlineMs = DEFAULT_CALL_MS } = options;
  // A call that is being undone must not run again with the handler, so its first failure is final unless it has attempts of its own.
  const { retry = undoIfFailed ? { maxAttempts: 1 } : undefined } = options;
  if (typeof undoIfFailed !== "boolean") throw mustBe("undoIfFailed", "true or false", undoIfFailed);
  if (undoIfFailed && undo === undefined)
    throw new AyesError("invalid", "the option undoIfFailed requires the option undo. The call did not run");
  return {
    work: work as Call["work"],
    undo: await checkUndo(undo),
    undoIfFailed,
    retry: checkRetry(retry),
    deadlineMs: checkMs(deadlineMs, "deadlineMs", 1, DAY_MS),
  };
}

export async function checkChild(id: string, queue: unknown, data: unknown, given: unknown = {}): Promise<Child> {
  const { undo, undoOnlyIfDone = false, ...options } = requireObject(given, "the options of a child");
  if (typeof undoOnlyIfDone !== "boolean") throw mustBe("undoOnlyIfDone", "true or false", undoOnlyIfDone);
  if (undoOnlyIfDone && undo === undefined)
    throw new AyesError("invalid", "the option undoOnlyIfDone requires the option undo. The child was not sent");
  const refused = ["id", "replace", "deduplicateMs", "transaction"].find((name) => options[name] !== undefined);
  if (refused) {
    const detail = `job.child() does not take the option ${refused}, because it sends the child exactly once with an id of its own. The child was not sent`;
    throw new AyesError("invalid", detail, { next: "remove the option" });
  }
  const named = namedQueue(queue);
  const job = checkNewJob(named.name, data, { ...options, id, deduplicateMs: 0 });
  await requireValidData(named, data);
  const checked = await checkUndo(undo);
  return { job, undo: checked && { ...checked, onlyIfDone: undoOnlyIfDone || undefined } };
}

function checkRetry(retry: unknown): RetryPolicy | undefined {
  return retry === undefined ? undefined : checkPolicy(requireObject(retry, "retry", ["maxAttempts", "backoffMs"]));
}

async function checkUndo(undo: unknown): Promise<CheckedUndo | undefined> {
  if (undo === undefined) return undefined;
  if (typeof undo === "function") {
    throw new AyesError("invalid", "undo must be { queue, data }, not a function. The step did not run", {
      next: "move the code into the handler of another queue, which still exists after a crash or a deployment",
    });
  }
  const { queue, data = null } = requireObject(undo, "undo", ["queue", "data"]);
  const named = namedQueue(queue);
  const checked = { queue: named.name, data: encodePayload(data, "the data of undo") };
  await requireValidData(named, data);
  return checked;
}

export function checkSleep(ms: unknown): number {
  return checkDuration(ms, "the duration of job.sleep()");
}

export function checkWait(options: unknown = {}): number | undefined {
  const { timeoutMs } = requireObject(options, "the options of a wait", ["timeoutMs"]);
  return timeoutMs === undefined ? undefined : checkDuration(timeoutMs, "timeoutMs");
}

/** The events that this process sends within one millisecond keep their order. */
let lastEventAt = 0;

/** A missing value becomes null, because undefined is the answer of a timeout. */
export function checkEvent(id: unknown, name: unknown, value: unknown = null): JobEvent {
  const copy = withTags(value, "the event's value");
  lastEventAt = Math.max(Date.now(), lastEventAt + 0.001);
  return { id: checkJobId(id), name: checkId(name, "the name of an event"), value: copy, at: lastEventAt };
}
