/** Derives from a history what is certain about each call and each job. The rules judge only what is certain. */

import type {
  Answer,
  Bulk,
  Call,
  Ending,
  Event,
  EventOf,
  Outcome,
  Request,
  Send,
  StoredError,
  StoredJob,
} from "./history.js";
import { LEASE_MS, RECOVERY_MS } from "./queues.js";

export const NEVER = Number.POSITIVE_INFINITY;

export type Span = { from: number; to: number };
/** A call takes effect within its span, which has no end unless it was acknowledged. A witness decides an unknown `outcome`. */
export type TimedCall = Call & Span & { reported: Outcome; outcome: Outcome; answer: Answer | undefined };
export type Run = EventOf<"started"> & {
  endedAt: number;
  ending: Ending | undefined;
  signal: EventOf<"signalled"> | undefined;
};
/** One send, and all that became of it. */
export type Job = Send & { call: TimedCall; outcome: Outcome; runs: Run[]; stored: StoredJob | undefined };

export class Model {
  readonly calls: Map<string, TimedCall>;
  readonly runs: Run[];
  readonly jobs: Job[];
  /** The sends that share a queue and an id, by `keyOf`. A send without an id is alone. */
  readonly families: Map<string, Job[]>;
  readonly #events: Map<string, Event[]>;
  readonly #disturbances: (Span & { cause: string })[];

  constructor(events: readonly Event[]) {
    this.#events = Map.groupBy(events, ({ type }) => type);
    this.calls = new Map(this.#timedCalls().map((call) => [call.name, call]));
    this.runs = this.#timedRuns();
    const runs = Map.groupBy(this.runs, ({ token }) => token);
    const stored = new Map(this.stored.map((job) => [job.token, job]));
    this.jobs = [...this.calls.values()].flatMap((call) =>
      sendsOf(call).map((send): Job => {
        const outcome = send.savepoint === "undone" ? "aborted" : call.outcome;
        return { ...send, call, outcome, runs: runs.get(send.token) ?? [], stored: stored.get(send.token) };
      }),
    );
    this.families = Map.groupBy(this.jobs, keyOf);
    this.#disturbances = this.#findDisturbances();
  }

  all<Type extends Event["type"]>(type: Type): EventOf<Type>[] {
    return (this.#events.get(type) ?? []) as EventOf<Type>[];
  }

  get stored(): StoredJob[] {
    return this.all("stored").flatMap(({ listed, current }) => [...listed, ...current]);
  }

  /** The calls that may have cancelled the job, retried it or made it due. A replacement can inherit the group of another send. */
  changes(kind: Bulk["action"], job: Job): TimedCall[] {
    const groups = this.families.get(keyOf(job))?.map(({ group }) => group) ?? [];
    if (job.id === undefined && job.group === undefined) return [];
    const concerns = (request: Request): boolean =>
      request.kind === "bulk"
        ? request.action === kind && request.queue === job.queue && groups.includes(request.group)
        : request.kind === kind && keyOf(request) === keyOf(job);
    return [...this.calls.values()].filter(
      ({ requests, outcome, answer, to }) =>
        outcome !== "aborted" && answer !== false && to >= job.call.from && requests.some(concerns),
    );
  }

  /** Whether no send with the job's id can have replaced a job, or have followed a cancelled job. */
  isAlone(job: Job): boolean {
    const family = this.families.get(keyOf(job)) ?? [];
    return !family.some((one) => one.outcome !== "aborted" && (one.replace || this.mayFindIdFreed(one)));
  }

  /** Whether the cancellation of another job may have freed the id before this send. */
  mayFindIdFreed(job: Job): boolean {
    const others = this.families.get(keyOf(job))?.filter((one) => one !== job && one.outcome !== "aborted") ?? [];
    return others.some(
      (other) => !precedes(job, other) && this.changes("cancel", other).some(({ from }) => from <= job.call.to),
    );
  }

  /** Whether a fault, the recovery from a fault, or a slow machine may have held up a worker during the span. */
  isDisturbed({ from, to }: Span, counts: (cause: string) => boolean = () => true): boolean {
    return this.#disturbances.some((other) => other.from <= to && from <= other.to && counts(other.cause));
  }

  #timedCalls(): TimedCall[] {
    const returns = new Map(this.all("returned").map((event) => [event.name, event]));
    const witnesses = new Set(this.all("witnesses").flatMap(({ names }) => names));
    return this.all("called").map((call) => {
      const { outcome: reported = "unknown", at = NEVER, answer } = returns.get(call.name) ?? {};
      const witnessed = witnesses.has(call.name) ? "committed" : "aborted";
      const outcome = reported === "unknown" && call.hasWitness ? witnessed : reported;
      return { ...call, from: call.at, to: reported === "unknown" ? NEVER : at, reported, outcome, answer };
    });
  }

  #timedRuns(): Run[] {
    const ends = new Map(this.all("ended").map((event) => [event.run, event]));
    const signals = new Map(this.all("signalled").map((event) => [event.run, event]));
    return this.all("started").map((start) => {
      const end = ends.get(start.run);
      return { ...start, endedAt: end?.at ?? NEVER, ending: end?.ending, signal: signals.get(start.run) };
    });
  }

  #findDisturbances(): (Span & { cause: string })[] {
    const faults = this.all("fault").map(({ fault, at }, index) => {
      return { cause: fault, from: at, to: (this.all("healed")[index]?.at ?? NEVER) + RECOVERY_MS };
    });
    const lags = this.all("lagged").map(({ at, ms }) => ({ from: at - ms, to: at }));
    // A slow disk or server shows in the time that calls take.
    const slow = this.all("returned")
      .map(({ name, at }) => ({ from: this.calls.get(name)?.from ?? at, to: at }))
      .filter(({ from, to }) => to - from > LEASE_MS / 3);
    return [...faults, ...[...lags, ...slow].map(({ from, to }) => ({ cause: "load", from, to: to + LEASE_MS }))];
  }
}

export function sendsOf({ requests }: Pick<Call, "requests">): Send[] {
  return requests.filter((request) => request.kind === "send");
}

export function keyOf({ queue, id, token }: { queue: string; id?: string; token?: string }): string {
  return `${queue}/${id ?? token}`;
}

/** Whether the first send has certainly taken effect before the second, provided that both have. */
export function precedes(first: Job, second: Job): boolean {
  if (first.call !== second.call) return first.call.to < second.call.from;
  const tokens = sendsOf(first.call).map(({ token }) => token);
  return !first.call.isParallel && tokens.indexOf(first.token) < tokens.indexOf(second.token);
}

export function isExpiry({ error }: StoredError): boolean {
  return /lease .* expired/.test(error);
}

export function pidOf({ worker }: StoredError): number {
  return Number(worker?.split(":").at(-1));
}

/** The run whose attempt has ended with this stored error. A worker that was frozen can start the run after its lease has expired. */
export function runOf({ runs }: Job, error: StoredError): Run | undefined {
  const { attempt, startedAt = NEVER } = error;
  return runs.find((run) => run.attempt === attempt && run.pid === pidOf(error) && run.at >= startedAt - 1);
}

export function finalRunOf({ runs, stored }: Job): Run | undefined {
  return runs.find(({ run }) => stored?.state === "done" && stored.result === run);
}
