/** Records the trace of a playground. The nodes' clocks stand still there, so events are timed by the action that caused them. */

import type { Life, Step, TraceEvent } from "../../runtime/api/cluster/tracing.js";
import type { Loss, PlayedTrace } from "../diagram/causality.js";
import { LONG_MS, withoutPolls } from "../diagram/folding.js";

/** The player starts a new frame after a gap of this length. */
const ACTION_MS = LONG_MS + 50;
const EVENT_MS = 0.01;

export class PlaygroundRecorder {
  readonly #txn: string;
  readonly #nodes: readonly string[];
  #steps: Step[] = [];
  readonly #lives: Life[] = [];
  readonly #losses: Loss[] = [];
  #at = Date.now();
  #isTiming = false;

  constructor(txn: string, nodes: readonly string[]) {
    this.#txn = txn;
    this.#nodes = nodes;
  }

  get trace(): PlayedTrace {
    const recorded = { steps: [...this.#steps], lives: [...this.#lives], stepped: { losses: [...this.#losses] } };
    return { txn: this.#txn, source: "journal", nodes: this.#nodes, ...recorded };
  }

  get events(): number {
    return this.#steps.length + this.#lives.length + this.#losses.length;
  }

  /** Counts the events that can change the outcome. A repeated question and its answer do not count. */
  get progress(): number {
    return this.#steps.filter(({ records }) => records.length > 0).length + this.#lives.length + this.#losses.length;
  }

  beginAction(): void {
    this.#at = Math.max(Date.now(), this.#at + ACTION_MS);
  }

  /** Marks the steps that happen during `work` as caused by a timeout. */
  async timing(work: () => Promise<unknown>): Promise<void> {
    this.#isTiming = true;
    try {
      await work();
    } finally {
      this.#isTiming = false;
    }
  }

  observe(event: TraceEvent): void {
    if (event.kind === "life") this.#lives.push({ ...event.life, at: this.#next() });
    if (event.kind !== "step" || event.txn !== this.#txn) return;
    for (const step of withoutPolls(event.step)) {
      const isTimeout = this.#isTiming && step.inputs.length === 0;
      this.#steps.push({ ...step, at: this.#next(), ...(isTimeout && { inputs: [{ kind: "alarm" }] }) });
    }
  }

  /** A node that has just restarted sends its first messages before it has links. This removes the messages that never left. */
  removeUnsent(node: string, held: readonly { source: string; node: string; body: { kind: string } }[]): void {
    const restartedAt = this.#lives.findLast((life) => life.node === node && life.state === "starting")?.at ?? 0;
    const unmatched = held.filter(({ source }) => source === node);
    const hasLeft = ({ target, body }: Step["messages"][number]) => {
      const index = unmatched.findIndex((one) => one.node === target && one.body.kind === body.kind);
      if (index >= 0) unmatched.splice(index, 1);
      return index >= 0 || !this.#nodes.includes(target);
    };
    this.#steps = this.#steps.map((step) => {
      return step.node === node && step.at > restartedAt ? { ...step, messages: step.messages.filter(hasLeft) } : step;
    });
  }

  lose(source: string, target: string, kind: string): void {
    this.#losses.push({ source, target, kind, at: this.#next() });
  }

  #next(): number {
    this.#at += EVENT_MS;
    return this.#at;
  }
}
