/**
 * Finds out which steps depend on a failure. The order in time cannot tell a fallback from the step of another branch, and a handler can
 * pass a failure on through any variable. So the handler is replayed from memory while the failure stays pending. No step runs.
 */

import { setImmediate } from "node:timers/promises";
import { Deadline, TIMED_OUT, within } from "../../../async/deadline.js";
import { type Deferred, deferred } from "../../../async/deferred.js";
import { handled } from "../../../async/handled-promises.js";
import { decodePayload } from "../../../encoding/payloads.js";
import { parsedBy } from "../../../validation/schemas.js";
import type { ClaimedJob } from "../../job-store.js";
import type { Task } from "../../validation.js";
import type { StepRow } from "../layout.js";
import type { StepHost } from "./host.js";
import type { Journal } from "./journal.js";

/** The handler has begun the step of this name, or has received its `outcome`. */
export type Moment = { name: unknown; outcome?: { row: StepRow | undefined } | { error: unknown } };
type Handled = Parameters<Task["handler"]>[0];
type Moments = readonly Moment[];
type Choice = (reached: readonly number[]) => number;
/** `hasWaited`: the handler has got there only after a timer or I/O. */
type Gate = { isReached: boolean; hasWaited?: boolean; reached: Deferred<void>; outcome: Deferred<unknown> };

const END: Moment = { name: Symbol("the end of the handler") };
/** The dry runs of one attempt may take this multiple of the patience. The next retry continues with the remaining failures. */
const BUDGET = 10;
/** How long a handler may take for work that is not a step, compared with a dry run that holds nothing back. */
const SLACK = { factor: 3, ms: 250 };

export class DryRuns {
  readonly #host: StepHost;
  readonly #journal: Journal;
  readonly #trace: Moments;

  constructor(host: StepHost, journal: Journal, trace: Moments) {
    this.#host = host;
    this.#journal = journal;
    this.#trace = trace;
  }

  /**
   * For a job that has ended with the `thrown` failures, in the order of their arrival. Resolves with the failures that no step but the
   * clean-up depends on. A `doubtful` failure that has arrived during the clean-up may have its fallback among those steps.
   */
  async thrownWith(thrown: readonly string[], doubtful: readonly string[]): Promise<string[]> {
    const last = this.#trace.findIndex(({ name, outcome }) => outcome && name === thrown.at(-1));
    // The trace does not show a step within a call.
    if (last < 0) return [];
    const moments = untilLastStep(this.#trace);
    const later = doubtful.filter((name) => hasOutcomeOf(moments.slice(last), [name]));
    const isFree = later.length > 0 && (await this.#play(moments, later)).length === moments.length;
    return [...(await this.#withoutFallbacks(thrown)), ...(isFree ? later : [])];
  }

  /** For any other end: the failures that the end of the handler waits for, but no step. The loser of a race is not among them. */
  async awaitedByEnd(doubtful: readonly string[]): Promise<string[]> {
    return doubtful.length > 0 ? this.#holdingUp([...this.#trace, END], doubtful, () => this.#trace.length) : [];
  }

  /** Clean-up waits for all members of an aggregate. If the members hold up different steps, each of those steps may be a fallback. */
  async #withoutFallbacks(thrown: readonly string[]): Promise<readonly string[]> {
    const moments = untilLastStep(
      this.#trace.filter(({ name, outcome }) => outcome || !thrown.includes(name as string)),
    );
    if (thrown.length === 1 || !hasOutcomeOf(moments, thrown)) return thrown;
    return this.#holdingUp(moments, thrown, (reached) =>
      new Set(reached).size === 1 ? Math.max(...reached) : moments.length,
    );
  }

  /** Holds back each failure by itself. Resolves with those that stop the handler exactly at the moment that `choose` returns. */
  async #holdingUp(moments: Moments, failures: readonly string[], choose: Choice): Promise<string[]> {
    const { patienceMs } = this.#journal.order;
    const waitsMs = await this.#play(moments, []);
    if (waitsMs.length < moments.length) return [];
    const limitsMs = waitsMs.map((ms) => ms && Math.min(patienceMs, SLACK.factor * ms + SLACK.ms));
    const [deadline, reached]: [Deadline, number[]] = [new Deadline(BUDGET * patienceMs), []];
    for (const name of failures)
      if (deadline.leftMs > 0) reached.push((await this.#play(moments, [name], limitsMs)).length);
    const stop = choose(reached);
    const isStop = (count: number | undefined): boolean => count === stop;
    const found = failures.filter((_, index) => isStop(reached[index]));
    // A slow handler looks like a handler that is held up, so the last run waits longer.
    const longerMs = waitsMs.map((ms) => (ms ? patienceMs : Math.min(patienceMs, SLACK.ms)));
    const isConfirmed = found.length > 0 && isStop((await this.#play(moments, found, longerMs)).length);
    return isConfirmed && !this.#host.signal.aborted ? found : [];
  }

  /** Resolves with how long each moment has taken, up to the first step that the handler does not begin in its turn. */
  async #play(moments: Moments, held: readonly unknown[], limitsMs?: readonly number[]): Promise<number[]> {
    if (this.#host.signal.aborted) return [];
    await this.#journal.readValues(this.#journal.known.filter(({ state }) => state === "done"));
    let isWaiting = false;
    const gateOf = this.#start(() => isWaiting);
    const waitsMs: number[] = [];
    for (const [index, { name, outcome }] of moments.entries()) {
      const gate = gateOf(name);
      if (outcome && !held.includes(name)) {
        isWaiting = false;
        if ("error" in outcome) gate.outcome.reject(outcome.error);
        else gate.outcome.resolve(outcome.row && this.#journal.copyOfValue(outcome.row));
      }
      if (outcome || !gate.isReached) {
        // This tick follows all promises that can settle at once.
        process.nextTick(() => (isWaiting = true));
        await setImmediate();
      }
      const waitMs = outcome ? 0 : await waitFor(gate, limitsMs?.[index] ?? this.#journal.order.patienceMs);
      if (waitMs === undefined) break;
      waitsMs.push(waitMs);
    }
    return waitsMs;
  }

  /** Like a suspended handler, the handler of a dry run is left to the garbage collector. */
  #start(isWaiting: () => boolean): (name: unknown) => Gate {
    const gates = new Map<unknown, Gate>();
    const gateOf = (name: unknown): Gate => {
      const gate = gates.get(name) ?? { isReached: false, reached: deferred(), outcome: deferred<unknown>() };
      handled(gate.outcome.promise);
      gates.set(name, gate);
      return gate;
    };
    const reach = (name: unknown): Promise<never> => {
      Object.assign(gateOf(name), { isReached: true, hasWaited: isWaiting() }).reached.resolve();
      return gateOf(name).outcome.promise as Promise<never>;
    };
    const end = (): void => void reach(END.name);
    const leave = (): never => {
      end();
      throw new Error("the dry run of the handler has ended");
    };
    const steps = { step: reach, call: reach, child: reach, sleep: reach, waitFor: reach };
    const endings = { fail: leave, cancel: leave, retryAfter: leave, transaction: () => reach(undefined) };
    const signal = AbortSignal.any([this.#host.signal]);
    this.#host.runHandler({ ...steps, ...endings, signal, progress: async () => undefined }).then(end, end);
    return gateOf;
  }
}

/** A dry run that ends there does not repeat what the handler does after its last step. */
function untilLastStep(trace: Moments): Moments {
  return trace.slice(0, trace.findLastIndex(({ outcome }) => !outcome) + 1);
}

function hasOutcomeOf(moments: Moments, names: readonly unknown[]): boolean {
  return moments.some(({ name, outcome }) => outcome && names.includes(name));
}

/** The first run may have changed its data. */
export async function runAgain({ handler, schema }: Task, claimed: ClaimedJob, job: Handled): Promise<unknown> {
  const sent = decodePayload(claimed.data ?? "null");
  return handler({
    ...job,
    data: schema ? parsedBy(await schema["~standard"].validate(sent), () => "the data") : sent,
  });
}

/** Resolves with the time that the handler has needed to get there, or with undefined. */
async function waitFor({ isReached, hasWaited, reached }: Gate, limitMs: number): Promise<number | undefined> {
  if (isReached) return hasWaited ? 1 : 0;
  const startedAt = performance.now();
  if (limitMs === 0 || (await within(limitMs, reached.promise)) === TIMED_OUT) return undefined;
  return 1 + performance.now() - startedAt;
}
