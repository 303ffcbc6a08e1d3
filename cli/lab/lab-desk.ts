/** Serves the tours over HTTP: one at a time, step by step. A tour that is left ends by itself. */

import { AyesError } from "../../runtime/api/errors.js";
import { newId } from "../../runtime/encoding/ids.js";
import type { Extra } from "../../runtime/server/http/routes/extra.js";
import { type Experiment, NODES } from "./lab.js";
import { LABS } from "./labs.js";
import { type StepResult, Tour, type TourOptions } from "./tour.js";

/** The tour under way, as a page sees it. */
export type LabState = {
  id: string;
  lab: string;
  /** The nodes of the first step, with the coordinator first. */
  nodes: readonly string[];
  /** How many steps there are, and those that were taken. */
  steps: number;
  taken: StepResult[];
  /** Text of the next step. Missing when the tour is over. */
  next?: string;
  experiment?: Experiment;
  /** Whether its cluster is starting, or a step is under way: the next one must wait. */
  busy: boolean;
  over: boolean;
  failed: boolean;
};

export type LabList = { labs: { lab: string; title: string; about: string; steps: number }[]; running?: LabState };

type LabDeskOptions = TourOptions & { leftMs?: number };

/** A tour ends when no step was asked for during this time. */
const LEFT_MS = 10 * 60_000;

export class LabDesk {
  readonly #options: LabDeskOptions;
  #running: { id: string; tour: Tour; busy: boolean } | undefined;
  #left: NodeJS.Timeout | undefined;

  constructor(options: LabDeskOptions) {
    this.#options = options;
  }

  readonly extras: readonly Extra[] = [
    {
      name: "readLabs",
      method: "get",
      path: "/v1/labs",
      summary: "List the guided tours",
      word: "lab",
      answer: async () => this.list(),
    },
    {
      name: "startLab",
      path: "/v1/labs",
      summary: "Start a guided tour. Only one can run at a time",
      word: "lab",
      fields: ["lab"],
      answer: ({ lab }) => this.start(lab),
    },
    {
      name: "stepLab",
      path: "/v1/labs/{id}",
      summary: "Take the next step of a tour, or end it",
      word: "lab",
      fields: ["step"],
      answer: ({ step }, id) => this.step(id, step),
    },
  ];

  list(): LabList {
    const labs = LABS.map(({ name, title, about, steps }) => ({ lab: name, title, about, steps: steps.length }));
    return { labs, ...(this.#running && { running: stateOf(this.#running) }) };
  }

  async start(name: unknown): Promise<LabState> {
    const lab = LABS.find((one) => one.name === name);
    if (!lab)
      throw new AyesError(
        "not-found",
        `there is no such tour. The tours are ${LABS.map((one) => one.name).join(", ")}`,
      );
    if (this.#running && !this.#running.tour.isOver) {
      throw new AyesError("overloaded", `the tour "${this.#running.tour.lab.name}" is still running. End it first`);
    }
    await this.close();
    const running = { id: newId(), tour: new Tour(lab, this.#options), busy: true };
    this.#running = running;
    try {
      await running.tour.start();
    } catch (error) {
      this.#running = undefined;
      throw error;
    }
    running.busy = false;
    this.#rest();
    return stateOf(running);
  }

  async step(id: string | undefined, step: unknown): Promise<LabState> {
    const running = this.#running;
    if (!running || running.id !== id) throw new AyesError("not-found", "this tour has ended");
    if (step === "end") {
      await this.close();
      return stateOf(running);
    }
    if (step !== "next") throw new AyesError("invalid", '"step" must be "next" or "end"');
    if (running.busy) throw new AyesError("overloaded", "the previous step of the tour is still running");
    running.busy = true;
    clearTimeout(this.#left);
    try {
      await running.tour.next();
    } finally {
      running.busy = false;
      // Results stay visible after the tour; only its cluster is closed.
      if (running.tour.isOver) await running.tour.close();
      this.#rest();
    }
    return stateOf(running);
  }

  /** Ends the tour under way. */
  async close(): Promise<void> {
    clearTimeout(this.#left);
    const running = this.#running;
    this.#running = undefined;
    await running?.tour.close();
  }

  #rest(): void {
    clearTimeout(this.#left);
    this.#left = setTimeout(() => void this.close(), this.#options.leftMs ?? LEFT_MS).unref();
  }
}

function stateOf({ id, tour, busy }: { id: string; tour: Tour; busy: boolean }): LabState {
  const { lab, taken, isOver, hasFailed } = tour;
  const next = isOver ? undefined : lab.steps[taken.length]?.say;
  const about = { id, lab: lab.name, steps: lab.steps.length, taken, busy, over: isOver, failed: hasFailed };
  return {
    ...about,
    ...(lab.experiment && { experiment: lab.experiment }),
    nodes: lab.nodes ?? ["c1", ...NODES],
    ...(next !== undefined && { next }),
  };
}
