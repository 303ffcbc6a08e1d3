/** A tour under way: a cluster of its own, one step after the other, and what was found after each. */

import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../runtime/api/cluster/open-options.js";
import type { Trace } from "../../runtime/api/cluster/tracing.js";
import type { Operation, Result } from "../../runtime/api/operations.js";
import { poll } from "../../runtime/async/polling.js";
import type { PlayedTrace } from "../diagram/causality.js";
import { diagramOf } from "../diagram/diagram.js";
import type { Claim, Lab, LabStep, Stage } from "./lab.js";

/** A step that was taken. */
export type StepResult = {
  say: string;
  found: { that: string; holds: boolean }[];
  lines: string[];
  trace?: PlayedTrace;
};

export type TourOptions = {
  open(options: OpenOptions): Promise<ReturningCluster>;
  hosts?: "threads" | "processes" | undefined;
  /** How long a claim may take to become true. */
  patienceMs?: number;
};

const PATIENCE_MS = 30_000;
/** A reader may take this long for a step that holds a transaction. */
const DEADLINE_MS = 300_000;
/** How long a picture waits for messages that are in flight. */
const ARRIVAL_MS = 500;
/** How long a picture waits for the report of a step that has certainly happened. */
const REPORT_MS = 10_000;
/** On a busy computer, the default timeout would make participants ask for the outcome before the crash that a tour is about. */
const SETTINGS = { inquireAfterMs: 2000 };

export class Tour {
  readonly lab: Lab;
  readonly taken: StepResult[] = [];
  readonly #options: TourOptions;
  readonly #told = new Map<string, Result>();
  #lines: string[] = [];
  #drawn: Trace | undefined;
  #cluster: ReturningCluster | undefined;

  constructor(lab: Lab, options: TourOptions) {
    this.lab = lab;
    this.#options = options;
  }

  get isOver(): boolean {
    return this.taken.length === this.lab.steps.length || this.hasFailed;
  }

  /** Whether something that was claimed did not become true. */
  get hasFailed(): boolean {
    return this.taken.some(({ found }) => found.some(({ holds }) => !holds));
  }

  async start(): Promise<void> {
    const { cluster } = this.lab;
    if (!cluster) return;
    const { open, hosts = "threads" } = this.#options;
    this.#cluster = await open({ temporary: true, chaos: true, trace: true, hosts, settings: SETTINGS, ...cluster });
  }

  /** Takes the next step; undefined after the last one. */
  async next(): Promise<StepResult | undefined> {
    const step = this.lab.steps[this.taken.length];
    if (!step || this.isOver) return undefined;
    this.#lines = [];
    this.#drawn = undefined;
    await step.do(this.#stage);
    const found: StepResult["found"] = [];
    for (const claim of step.expect) found.push({ that: claim.that, holds: await this.#becomesTrue(claim) });
    const taken = { say: step.say, found, lines: this.#lines, ...(await this.#pictureOf(step)) };
    this.taken.push(taken);
    return taken;
  }

  async close(): Promise<void> {
    const cluster = this.#cluster;
    this.#cluster = undefined;
    await cluster?.close();
  }

  #becomesTrue({ holds }: Claim): Promise<boolean> {
    // Claims that cannot be checked yet count as not true yet.
    const check = () => Promise.resolve(holds(this.#stage)).catch(() => false);
    const isClosed = () => this.lab.cluster !== undefined && !this.#cluster;
    return poll(check, (isTrue) => isTrue || isClosed(), this.#options.patienceMs ?? PATIENCE_MS);
  }

  async #pictureOf({ picture }: LabStep): Promise<{ trace?: PlayedTrace }> {
    if (this.#drawn) return { trace: this.#drawn };
    if (picture === undefined || !this.#cluster) return {};
    const { tracing } = this.#cluster;
    const others = (await this.#cluster.locks()).filter(({ txn }) => txn !== picture);
    const otherLocks = others.flatMap(({ node, txn, writes }) =>
      writes.map((key) => ({ node, txn, key: String(key) })),
    );
    // The claims can hold before the last messages have arrived, and the picture must not end in the middle of an exchange.
    const isComplete = (trace: Trace | undefined) =>
      trace === undefined || diagramOf(trace).arrows.every(({ takenAt, isLost }) => takenAt !== undefined || isLost);
    const read = () => tracing.trace(picture).catch(() => undefined);
    const arrived = await poll(read, isComplete, ARRIVAL_MS);
    const trace = hasEverySender(arrived) ? arrived : await poll(read, hasEverySender, REPORT_MS);
    return trace ? { trace: { ...trace, otherLocks } } : {};
  }

  get #stage(): Stage {
    const current = this.#cluster;
    const told = this.#told;
    return {
      get cluster() {
        if (!current) throw new Error("this tour has ended or has no cluster");
        return current;
      },
      begin: (id, operations: readonly Operation[]) => {
        current?.transact(operations, { id, deadlineMs: DEADLINE_MS, retry: false }).then(
          // Not every tour speaks of each of them.
          (result) => told.set(id, { ...result }),
          (error: Error) => void this.#lines.push(`${id}: ${error.message}`),
        );
      },
      told: (txn) => told.get(txn),
      draw: (trace) => {
        this.#drawn = trace;
      },
      show: (...lines) => void this.#lines.push(...lines),
    };
  }
}

/** Nodes report their steps independently, so a receipt can be in the trace before its sending. */
function hasEverySender(trace: Trace | undefined): boolean {
  return (
    !trace || diagramOf(trace).arrows.every(({ source, epoch }) => epoch !== undefined || !trace.nodes.includes(source))
  );
}
