/** Draws a run from its seed. The seed fixes the faults and the sequence of calls, but not how the processes interleave. */

import { Random } from "../../../cli/prove/simulation/random.js";
import { OPERATIONS } from "../application/operations.js";
import { Requests } from "../application/requests.js";
import type { Call } from "../model/history.js";
import { queuesOf } from "../model/queues.js";
import { FAULTS, type FaultName } from "./faults.js";
import { SETUPS, type SetupName } from "./setups.js";

/** `seconds` is the planned time of the faults and the intervals between them. `faults` and `operations` limit what is drawn. */
export type Choice = {
  setup: SetupName;
  seed: number;
  seconds: number;
  faults?: readonly FaultName[] | undefined;
  operations?: readonly string[] | undefined;
};

/** Unless the step `awaitsRecovery`, the next fault meets processes that are still recovering. */
export type Step = { afterMs: number; fault: FaultName; slot: number; ms: number; awaitsRecovery: boolean };
export type Plan = { processes: number; poolSize: number; steps: Step[]; calmMs: number };
export type Batch = { afterMs: number; slot: number; calls: Call[] };

/** Some rules apply only while nothing disturbs the workers, so each run begins without faults. */
const CALM_MS = 4000;
/** A few chosen operations are each drawn far more often, so the calls come this much slower to keep the backlog small. */
const CHOSEN_STRETCH = 3;

export function planOf({ setup, seed, seconds, faults }: Choice): Plan {
  const random = new Random(seed, `plan of ${setup}`);
  const processes = SETUPS[setup].processes ?? random.pick([2, 2, 3]);
  const poolSize = random.pick([3, 4, 6]);
  const kinds = SETUPS[setup].faults.filter((fault) => faults?.includes(fault) ?? true);
  const calmMs = kinds.length > 0 ? CALM_MS : 1000 * seconds;
  const steps: Step[] = [];
  let deck: FaultName[] = [];
  for (let leftMs = 1000 * seconds - calmMs; leftMs > 0;) {
    if (deck.length === 0) deck = random.shuffled(kinds);
    const fault = deck.pop() as FaultName;
    const ms = Math.min(leftMs, 1000 * random.pick(FAULTS[fault].durations));
    const afterMs = random.whole(1000, 3000);
    steps.push({ afterMs, fault, slot: random.whole(0, processes - 1), ms, awaitsRecovery: random.chance(0.7) });
    leftMs -= afterMs + ms;
  }
  return { processes, poolSize, steps, calmMs };
}

export function* batchesOf({ setup, seed, operations }: Choice, processes: number): Generator<Batch, never> {
  const random = new Random(seed, `calls of ${setup}`);
  const requests = new Requests(random, queuesOf(processes));
  const deck = Object.entries(OPERATIONS)
    .filter(([, { needs }]) => needs === undefined || SETUPS[setup].features?.includes(needs))
    .filter(([name]) => operations?.includes(name) ?? true)
    .flatMap((entry) => Array.from({ length: entry[1].weight }, () => entry));
  const stretch = operations ? CHOSEN_STRETCH : 1;
  for (let count = 1; ; count += 1) {
    const [operation, { draw }] = random.pick(deck);
    const calls = draw(requests).map((draft, index) => ({ name: `call-${count}-${index}`, operation, ...draft }));
    yield { afterMs: stretch * random.pick([0, 0, 50, 250, 500]), slot: random.whole(0, processes - 1), calls };
  }
}
