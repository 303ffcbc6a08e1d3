/** What the workload records about sagas. A saga is described by a plan, which is also the data of its job. */

import type { StoredJob } from "./history.js";

/**
 * An action with `fails` throws until an operator has ended the outage of its tree. The handler catches the final failure of an action
 * that has a `fallback`, and goes on with that step.
 */
export type Action = {
  /** A race makes two calls, and then a step that is named after the winner. */
  kind: "step" | "call" | "race" | "sleep" | "wait" | "child";
  name: string;
  /** How long a step or a call works, a sleep lasts, or a wait is open. */
  ms: number;
  hasUndo?: boolean;
  pivot?: boolean;
  fails?: boolean;
  fallback?: Action;
  /** A step of the same branch that follows a success. */
  next?: Action;
  /** The handler may go on without this action, because it is in a race, or the error of its stage is swallowed. */
  isOptional?: boolean;
  undoIfFailed?: boolean;
  /** The backoff of this call lasts an hour, so only `runAll` ends it. */
  hasLongBackoff?: boolean;
  child?: Plan;
  /** The parent waits only `ms` for this child, and then goes on. */
  isDetached?: boolean;
  /** The child has the queue and the group of an ancestor that waits for it, so it could never start. */
  isBlocked?: boolean;
  /** In a replay of this race, the branch that usually wins first does other work for this long. */
  readMs?: number;
};

/** How the handler awaits the actions of a stage, and what it does with their final failures. */
export type Shape = {
  gather: "all" | "allSettled" | "race" | "any";
  /** `count` calls `job.fail` with a text. `wrap` gives the error as a cause. Only `swallow` handles the failure. */
  error: "rethrow" | "wrap" | "aggregate" | "count" | "swallow";
  block?: "catch" | "finally";
  /** The steps of the block. */
  cleanUp: Action[];
  /** The step that follows a stage with optional actions. It depends on the failures that the handler has received by then. */
  after?: Action;
  /** A limiter lets only this many branches run at the same time. */
  limit?: number;
  /** The handler awaits this step before it awaits the gathered branches. */
  meanwhile?: Action;
};

/** `fail` and `throw` apply only during the outage. After it, the handler ends with `commit`. */
export type SagaEnding = "return" | "commit" | "fail" | "throw" | "cancel";

/** The actions of a stage run in parallel. The token of a child is the token of its parent, a dot, and the name of its action. */
export type Plan = {
  token: string;
  queue: string;
  group?: string;
  delayMs?: number;
  stages: Action[][];
  /** By the index of the stage. The default is a plain `Promise.all`. */
  shapes?: Record<number, Shape>;
  /** After its last stage, the handler works this long outside of any step, and ignores its signal. */
  workMs: number;
  ending: SagaEnding;
  /** The handler holds a resource until its `finally` block. It has no wait and no backoff, so it is never suspended. */
  holds?: boolean;
};

export const BY_ID = ["cancel", "t.cancel", "remove"] as const;
export const BY_GROUP = ["cancelAll", "removeAll"] as const;

/** What an operator or the application asks for. All sends of one id have the same queue, group and `deduplicateMs`. */
export type Command = {
  kind: (typeof BY_ID | typeof BY_GROUP)[number] | "send" | "retry" | "retryAll" | "runAll" | "notify" | "t.notify";
  queue: string;
  id?: string;
  group?: string;
  plan?: Plan;
  replace?: boolean;
  /** If the retry is refused, the operator repeats it with the `reopen` that the error suggests. */
  reopens?: boolean;
  deduplicateMs?: 0;
};

/** One step of an operator's script. The operator waits a limited time for `awaits`, and then `afterMs`. */
export type Move = {
  kind: Command["kind"] | "end-outage";
  /** The job that the move is about. For a send, it is the job whose id is used again. */
  token: string;
  awaits?: { token: string; state: StoredJob["state"] };
  afterMs: number;
  send?: Command;
  reopens?: boolean;
};

/**
 * A commit of a step, of a compensation (`undo NAME`), or of the `job.transaction` that ends a saga (`end`). The transaction function has
 * returned at `at`, so the commit came later. `key` is the idempotency key that a compensation was given.
 */
export type Effect = { token: string; name: string; at: number; key?: string };

/** The name of the event that a wait is open for. Its value is the name of the call that has sent it. */
export const EVENT = "approval";
/** Each injected error has these words, and then a name of its own. */
export const OUTAGE = "out of order";
export const INJECTED = new RegExp(`${OUTAGE} <.*?>`);

export type SagaFact =
  | { type: "saga-started"; run: string; token: string; id: string; isStrict?: boolean }
  | { type: "released"; run: string }
  /** The handler begins an action after it has received failures. The `failed` ones are planned, and the `unhandled` ones had no fallback. */
  | { type: "went-on"; run: string; action: string; failed: string[]; unhandled: string[] }
  /** The handler is about to call `job.child`, or to begin the step `after` of a stage, whose `failed` actions it knows. */
  | { type: "reached"; run: string; action: string; failed?: string[] }
  | { type: "injected"; run: string; action: string; error: string }
  /** A saga has called another service with this idempotency key. */
  | { type: "asked"; run: string; action: string; key: string }
  /** An action has resolved in the handler, or has rejected with `error`. `value` is the event of a wait. */
  | { type: "settled"; run: string; action: string; value?: string; error?: string; code?: string }
  | { type: "worked"; run: string }
  /** `error` means that an action has ended the handler. A handler that is suspended never ends. */
  | { type: "saga-ended"; run: string; ending: SagaEnding | "error"; error?: string; code?: string }
  /** `token` is that of the root. */
  | { type: "outage-ended"; token: string }
  | { type: "undo-started"; token: string; action: string }
  /** The result of a `get` that began at `from`. */
  | { type: "seen"; token: string; id: string; from: number; state: StoredJob["state"]; error?: string | undefined }
  /** A call was in the same backoff before and after a listing of the retrying jobs with its error. */
  | { type: "backoff"; token: string; isListed: boolean }
  /** Whether a parent of many children has finished in a queue whose rate limit allows little more than its own runs. */
  | { type: "rationed"; isDone: boolean }
  /** `jobs` includes the compensations. Each effect occurs as often as it has committed. */
  | { type: "sagas"; jobs: StoredJob[]; effects: Effect[] };

export function actionsOf({ stages, shapes = {} }: Plan): Action[] {
  const ofStages = stages.flat().flatMap((action) => [action, action.fallback, action.next]);
  const ofShapes = Object.values(shapes).flatMap(({ cleanUp, after, meanwhile }) => [...cleanUp, after, meanwhile]);
  return [...ofStages, ...ofShapes].filter((action) => action !== undefined);
}

/** The plan and all plans below it. */
export function plansIn(plan: Plan): Plan[] {
  return [plan, ...actionsOf(plan).flatMap(({ child }) => (child ? plansIn(child) : []))];
}

export function rootTokenOf(token: string): string {
  return token.split(".")[0] ?? token;
}
