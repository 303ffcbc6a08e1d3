/** Derives from a history what is certain about each saga and its children. */

import type { EventOf, StoredJob } from "./history.js";
import { type Model, NEVER, type TimedCall } from "./model.js";
import { LEASE_MS } from "./queues.js";
import { type Action, actionsOf, BY_GROUP, BY_ID, type Command, type Effect, type Plan } from "./saga-history.js";

/** Stored times are rounded to milliseconds. */
export const ROUNDING_MS = 2;

export type TimedCommand = Command & Pick<TimedCall, "name" | "from" | "to" | "outcome" | "answer">;
export type SagaRun = EventOf<"saga-started"> & {
  workedAt: number | undefined;
  end: EventOf<"saga-ended"> | undefined;
  signal: string | undefined;
};
type RunEvent = "reached" | "injected" | "asked" | "settled" | "went-on";

/** One job of a tree, whether or not it was ever sent. */
export class Saga {
  readonly plan: Plan;
  readonly token: string;
  readonly parent: Saga | undefined;
  readonly children: Saga[];
  /** The send of the tree's root. */
  readonly send: TimedCommand;
  readonly runs: SagaRun[];
  readonly effects: Effect[];
  readonly undoStarts: EventOf<"undo-started">[];
  readonly seen: EventOf<"seen">[];
  /** The job and its compensations, as they are stored at the end. */
  readonly rows: StoredJob[];
  readonly stored: StoredJob | undefined;
  /** The other commands that may have reached this job. */
  readonly commands: TimedCommand[];
  readonly #model: Model;
  readonly #index: Index;

  constructor(model: Model, index: Index, send: TimedCommand, plan: Plan, parent?: Saga) {
    const { token } = plan;
    this.#model = model;
    this.#index = index;
    this.plan = plan;
    this.token = token;
    this.parent = parent;
    this.send = send;
    this.runs = index.runs.get(token) ?? [];
    this.effects = index.effects.get(token) ?? [];
    this.undoStarts = index.undoStarts.get(token) ?? [];
    this.seen = index.seen.get(token) ?? [];
    this.rows = index.rows.get(token) ?? [];
    const own = this.rows.filter(({ queue }) => queue === plan.queue);
    this.stored = own.find(({ state }) => state === "done") ?? own[0];
    const ids = parent ? [...this.runs, ...this.seen, ...own].map(({ id }) => id) : [send.id];
    this.commands = index.commands.filter(
      (command) =>
        command !== send &&
        command.queue === plan.queue &&
        command.to >= send.from &&
        (command.id === undefined ? command.group === plan.group : ids.includes(command.id)),
    );
    this.children = actionsOf(plan).flatMap(({ child }) => (child ? [new Saga(model, index, send, child, this)] : []));
  }

  get root(): Saga {
    return this.parent?.root ?? this;
  }

  /** This job and all jobs below it. */
  get tree(): Saga[] {
    return [this, ...this.children.flatMap((child) => child.tree)];
  }

  /** The jobs that stop with this job. The children of a job that may have succeeded continue. */
  get dependents(): Saga[] {
    return this.children.flatMap((child) => [child, ...(child.hasSucceeded === false ? child.dependents : [])]);
  }

  /** It is undefined if the handler has returned, and the job was removed or replaced before anybody saw its state. */
  get hasSucceeded(): boolean | undefined {
    if (this.plan.ending !== "return") return this.effectsOf("end").length > 0;
    if (this.stored?.state === "done" || this.seen.some(({ state }) => state === "done")) return true;
    const hasReturned = this.runs.some(({ end }) => end?.ending === "return");
    return hasReturned && (!this.stored || this.mayHaveLostRow) ? undefined : false;
  }

  /** A child that was sent again can have several rows, so the row that remains after a removal may be an earlier one. */
  get mayHaveLostRow(): boolean {
    return this.parent !== undefined && this.commands.some(({ kind }) => kind.startsWith("remove"));
  }

  get hasPivoted(): boolean {
    return actionsOf(this.plan).some(({ name, pivot }) => pivot && this.effectsOf(name).length > 0);
  }

  /** Whether a compensation of this job or of a job below it has started. */
  get hasCompensated(): boolean {
    return this.tree.some(({ undoStarts }) => undoStarts.length > 0);
  }

  get hasTrace(): boolean {
    return this.stored !== undefined || this.runs.length > 0 || this.seen.length > 0;
  }

  get retries(): TimedCommand[] {
    return this.commands.filter(({ kind, answer }) => kind.startsWith("retry") && answer !== false);
  }

  /** The commands that may have cancelled, removed or replaced the job. */
  get endings(): TimedCommand[] {
    const kinds: string[] = [...BY_ID, ...BY_GROUP];
    return this.commands.filter(({ kind, replace }) => replace || kinds.includes(kind));
  }

  /** The commands after which the job was certainly done, cancelled or removed. A bulk action may skip a job. */
  get certainEndings(): TimedCommand[] {
    const kinds: readonly string[] = BY_ID;
    return this.commands.filter(
      ({ kind, outcome, from }) =>
        kinds.includes(kind) && outcome === "committed" && (this.parent !== undefined || from > this.send.to),
    );
  }

  /** When the first compensation started that shows the saga being undone. That of a call with a fallback also runs in a saga that succeeds. */
  get undoneAt(): number {
    const starts = this.undoStarts.filter(({ action }) => {
      const { kind, fallback } = this.action(action) ?? {};
      return kind !== "call" || !fallback;
    });
    return Math.min(...starts.map(({ at }) => at));
  }

  /** Whether the retry of an ancestor may have started this job again as a new saga, after it was undone. */
  get mayRestart(): boolean {
    const isRetried = (saga: Saga | undefined): boolean =>
      !!saga && (saga.retries.length > 0 || isRetried(saga.parent));
    return (this.hasCompensated && isRetried(this.parent)) || (this.parent?.mayRestart ?? false);
  }

  action(name: string): Action | undefined {
    return actionsOf(this.plan).find((action) => action.name === name);
  }

  stageOf(action: Action): number {
    return this.plan.stages.findIndex((stage) => stage.some((one) => one === action || one.fallback === action));
  }

  childOf({ child }: Action): Saga | undefined {
    return this.children.find(({ plan }) => plan === child);
  }

  effectsOf(name: string): Effect[] {
    return this.effects.filter((effect) => effect.name === name);
  }

  /** The events of all runs, or those that concern one action. */
  events<Type extends RunEvent>(type: Type, action?: string): EventOf<Type>[] {
    const events = this.runs.flatMap(({ run }) => this.#index.byRun.get(run) ?? []);
    return events.filter(
      (event) => event.type === type && (action === undefined || event.action === action),
    ) as EventOf<Type>[];
  }

  /** The run of the job's latest claim, if that claim came after the time. A handler can start long after its claim. */
  runClaimedAfter(time: number): SagaRun | undefined {
    const { startedAt = 0, worker = "" } = this.stored ?? {};
    if (startedAt <= time + ROUNDING_MS) return undefined;
    const runs = this.runs.filter(({ at, pid }) => at >= startedAt - ROUNDING_MS && worker.endsWith(`:${pid}`));
    return runs.at(-1);
  }

  /** A run that was still working at the time, and certainly held its lease. No lease expires within `LEASE_MS` of the job's send. */
  runWorkingAt(time: number): SagaRun | undefined {
    const reached = this.parent?.events("reached", this.token.split(".").at(-1)) ?? [{ at: this.send.from }];
    const isYoung = time < Math.min(...reached.map(({ at }) => at)) + LEASE_MS - ROUNDING_MS;
    return this.runs.find(
      ({ at, pid, workedAt = 0, signal = "job-cancelled" }) =>
        workedAt > time &&
        signal === "job-cancelled" &&
        !this.#model.all("stopped").some((stop) => stop.target === pid && stop.at <= time) &&
        (isYoung || !this.#model.isDisturbed({ from: Math.min(at, time) - LEASE_MS, to: time })),
    );
  }
}

type Index = ReturnType<typeof indexOf>;

function indexOf(model: Model) {
  const byToken = <Item extends { token: string }>(items: Item[]) => Map.groupBy(items, ({ token }) => token);
  const byName = <Item extends { run: string }>(items: Item[]) => new Map(items.map((item) => [item.run, item]));
  const [worked, ends] = [byName(model.all("worked")), byName(model.all("saga-ended"))];
  const signals = byName(model.all("signalled"));
  const runs = model.all("saga-started").map((start): SagaRun => {
    const { run } = start;
    return { ...start, workedAt: worked.get(run)?.at, end: ends.get(run), signal: signals.get(run)?.code };
  });
  const commands = [...model.calls.values()].flatMap(({ command, name, from, to, outcome, answer }): TimedCommand[] =>
    command ? [{ ...command, name, from, to, outcome, answer }] : [],
  );
  const { jobs = [], effects = [] } = model.all("sagas").at(-1) ?? {};
  const ofRuns = [
    model.all("reached"),
    model.all("injected"),
    model.all("asked"),
    model.all("settled"),
    model.all("went-on"),
  ].flat();
  return {
    runs: byToken(runs),
    byRun: Map.groupBy(ofRuns, ({ run }) => run),
    effects: byToken(effects),
    undoStarts: byToken(model.all("undo-started")),
    seen: byToken(model.all("seen")),
    rows: byToken(jobs),
    sends: commands.filter(({ kind }) => kind === "send"),
    commands: commands.filter(({ outcome }) => outcome !== "aborted"),
  };
}

export function rootsOf(model: Model): Saga[] {
  const index = indexOf(model);
  return index.sends.flatMap((send) => (send.plan ? [new Saga(model, index, send, send.plan)] : []));
}

export function sagasOf(model: Model): Saga[] {
  return rootsOf(model).flatMap(({ tree }) => tree);
}

/** The time of the earliest of these events, or `NEVER`. */
export function firstOf(events: readonly { at: number }[]): number {
  return Math.min(NEVER, ...events.map(({ at }) => at));
}
