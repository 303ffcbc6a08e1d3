/** Records the trace of a playground. The nodes' clocks stand still there, so events are timed by the action that caused them. */

import type { Life, Step, TraceEvent } from "../../runtime/api/cluster/tracing.js";
import type { Loss, PlayedTrace } from "../diagram/causality.js";
import { LONG_MS, withoutPolls } from "../diagram/folding.js";
import { cutsAfter, isAmong, type LinkChange } from "../diagram/shows/links.js";
import type { Pair } from "../diagram/stage.js";

/** The player starts a new frame after a gap of this length. */
const ACTION_MS = LONG_MS + 50;
const EVENT_MS = 0.01;

/** What has happened to one transaction. */
type Recording = { steps: Step[]; losses: Loss[] };

/** A held message, as far as the recorder needs it. */
type Sent = { source: string; node: string; txn: string | undefined; body: { kind: string } };

export class PlaygroundRecorder {
  readonly nodes: readonly string[];
  readonly #recordings: ReadonlyMap<string, Recording>;
  readonly #lives: Life[] = [];
  readonly #links: LinkChange[] = [];
  #progress = 0;
  #events = 0;
  #at = Date.now();
  #isTiming = false;

  constructor(txns: readonly string[], nodes: readonly string[]) {
    this.#recordings = new Map(txns.map((txn) => [txn, { steps: [], losses: [] }]));
    this.nodes = nodes;
  }

  get traces(): PlayedTrace[] {
    return [...this.#recordings].map(([txn, { steps, losses }]) => {
      const recorded = { steps: [...steps], lives: [...this.#lives], stepped: { losses: [...losses] } };
      return { txn, source: "journal", nodes: this.nodes, partitioned: true, ...recorded };
    });
  }

  get links(): readonly LinkChange[] {
    return [...this.#links];
  }

  get events(): number {
    return this.#events;
  }

  /** Counts the events that can change the outcome. A repeated question, its answer and its loss on a cut link do not count. */
  get progress(): number {
    return this.#progress;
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
    if (event.kind === "life") this.#lives.push({ ...event.life, at: this.#next(true) });
    if (event.kind !== "step") return;
    for (const step of withoutPolls(event.step)) {
      const isTimeout = this.#isTiming && step.inputs.length === 0;
      const at = this.#next(step.records.length > 0);
      this.#recordings.get(event.txn)?.steps.push({ ...step, at, ...(isTimeout && { inputs: [{ kind: "alarm" }] }) });
    }
  }

  /** A node that has just restarted sends its first messages before it has links. This removes the messages that never left. */
  removeUnsent(node: string, held: readonly Sent[]): void {
    const restartedAt = this.#lives.findLast((life) => life.node === node && life.state === "starting")?.at ?? 0;
    for (const [txn, recording] of this.#recordings) {
      const unmatched = held.filter((one) => one.source === node && one.txn === txn);
      const hasLeft = ({ target, body }: Step["messages"][number]) => {
        const index = unmatched.findIndex((one) => one.node === target && one.body.kind === body.kind);
        if (index >= 0) unmatched.splice(index, 1);
        return index >= 0 || !this.nodes.includes(target);
      };
      recording.steps = recording.steps.map((step) => {
        return step.node === node && step.at > restartedAt
          ? { ...step, messages: step.messages.filter(hasLeft) }
          : step;
      });
    }
  }

  lose({ source, node, txn = "", body }: Sent): void {
    const at = this.#next(!this.isCut(source, node));
    this.#recordings.get(txn)?.losses.push({ source, target: node, kind: body.kind, at });
  }

  isCut(one: string, other: string): boolean {
    return isAmong(cutsAfter(this.#links), one, other);
  }

  changeLink(between: Pair, isCut: boolean): void {
    if (this.isCut(...between) !== isCut) this.#links.push({ between, isCut, at: this.#next(true) });
  }

  #next(isProgress: boolean): number {
    this.#events += 1;
    if (isProgress) this.#progress += 1;
    this.#at += EVENT_MS;
    return this.#at;
  }
}
