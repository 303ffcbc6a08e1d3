/**
 * What a run of the workload records. Nothing in this folder imports the product. Times are milliseconds since 1970 by the clock of
 * this machine, which all processes and servers share.
 */

import type { Command, Move, SagaFact } from "./saga-history.js";

/** `fail` and `snooze` apply only while the job is young, and `throw-once` only to the first attempt. The handler then returns. */
export type Behavior = "return" | "commit" | "throw" | "throw-once" | "fail" | "snooze";

/** `token` is unique to one send. It travels in the job's data, so that sends with the same id can be told apart. */
export type Send = {
  kind: "send";
  queue: string;
  token: string;
  behavior: Behavior;
  workMs: number;
  id?: string;
  replace?: boolean;
  group?: string;
  priority?: number;
  delayMs?: number;
  maxAttempts?: number;
  /** The application cancels the running job just before its handler ends, or at the same time. */
  cancelled?: "before" | "racing";
  savepoint?: "released" | "undone";
};
export type Bulk = { kind: "bulk"; action: "cancel" | "retry" | "run"; queue: string; group: string; id?: never };
export type Request = Send | Bulk | { kind: "cancel" | "retry" | "get" | "close"; queue: string; id?: string };

/** One call of the application. Its requests take effect together or not at all. */
export type Call = {
  name: string;
  operation: string;
  requests: Request[];
  /** Whether the transaction also writes a witness: a row or key with the call's name, which exists exactly if the call has committed. */
  hasWitness?: boolean;
  isParallel?: boolean;
  rollsBack?: boolean;
  /** Is set if the call concerns a saga. It then has no requests. */
  command?: Command;
  /** What operators do, at the same time, after the call has sent its saga. Each move is recorded as a call of its own. */
  scripts?: Move[][];
};

export type Outcome = "committed" | "aborted" | "unknown";
/** The result of `cancel` or `retry`, or the token that `get` has found. `null` means that `get` has found no job. */
export type Answer = boolean | string | null;

/** One invocation of a handler. The handler returns or throws the name `run`, and the call of its `job.transaction` has that name too. */
export type Start = { run: string; worker: string; queue: string; id: string; token: string; attempt: number };
export type Ending = "return" | "commit" | "throw" | "fail" | "snooze";

export type StoredError = { attempt: number; at: number; error: string; startedAt?: number; worker?: string };
export type StoredJob = {
  queue: string;
  id: string;
  token: string;
  state: "waiting" | "running" | "done" | "failed" | "cancelled";
  attempt: number;
  errors: StoredError[];
  error?: string;
  worker?: string;
  result?: unknown;
  progress?: unknown;
  finishedAt?: number;
  group?: string;
  startedAt?: number;
};

export type Fact =
  | SagaFact
  | ({ type: "called" } & Call)
  | { type: "returned"; name: string; outcome: Outcome; answer?: Answer; error?: string; code?: string }
  | ({ type: "started" } & Start)
  | { type: "ended"; run: string; ending: Ending }
  | { type: "signalled"; run: string; code: string }
  | { type: "logged"; text: string; id?: string | undefined }
  | { type: "fault" | "healed"; fault: string }
  /** The event loop of a process was held up for this long, by a fault or by the load of the machine. */
  | { type: "lagged"; ms: number }
  /** The driver has begun to kill or to shut down a process. */
  | { type: "stopped"; target: number }
  | { type: "crashed"; target: number; stderr: string }
  | { type: "sessions"; counts: Record<string, number>; allowed: number }
  /** `pause` had resolved at `from`, and `resume` is called next. */
  | { type: "paused"; queue: string; from: number }
  | { type: "unhealthy"; why: string }
  /** The token in each notice that `onFailure` has sent. */
  | { type: "notices"; tokens: string[] }
  | { type: "overdue"; what: string; tokens: string[] }
  /** `listed` comes from `list`. `current` has the result of `get` for each id that the application has chosen. */
  | { type: "stored"; listed: StoredJob[]; current: StoredJob[] }
  | { type: "witnesses"; place: string; names: string[] };

export type Event = Fact & { at: number; pid: number };
export type EventOf<Type extends Event["type"]> = Event & { type: Type };

/** `tokens` selects the jobs whose history the report shows. */
export type Violation = { rule: string; text: string; tokens: string[] };
