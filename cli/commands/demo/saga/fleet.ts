/** Runs the worker processes of the checkout saga, replaces those that it kills, and audits the orders. */

import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import type { ReturningStore } from "../../../../runtime/client.js";
import { childEnvironment, childFlags, hasAnyField } from "../../../../runtime/support/child-programs.js";
import type { Arrival } from "./checkout.js";
import type { Payments } from "./payments.js";

export class Fleet {
  /** Is set when a worker has exited by itself. */
  failure: Error | undefined;
  readonly #workers: ChildProcess[] = [];
  #isClosed = false;

  /** `isFatal` decides at each point whether the worker dies there. `commands` has the program and the arguments of each worker. */
  constructor(commands: readonly (readonly string[])[], isFatal: (arrival: Arrival) => boolean) {
    const start = ([program = "", ...words]: readonly string[], index: number): void => {
      const worker = fork(program, words, {
        execArgv: childFlags(),
        env: childEnvironment(),
        stdio: ["ignore", "ignore", "inherit", "ipc"],
      });
      this.#workers[index] = worker;
      worker.on("message", (arrival: Arrival) => {
        if (worker.killed || !hasAnyField(arrival, "serial")) return;
        if (isFatal(arrival)) this.kill(index);
        else worker.send(arrival.serial, () => undefined);
      });
      worker.on("exit", (code) => {
        if (!worker.killed) this.failure ??= new Error(`a worker has exited with code ${code}`);
        else if (!this.#isClosed) start([program, ...words], index);
      });
    };
    commands.forEach(start);
  }

  kill(index: number): void {
    this.#workers[index]?.kill("SIGKILL");
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const alive = this.#workers.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
    for (const worker of alive) worker.kill("SIGKILL");
    await Promise.all(alive.map((worker) => once(worker, "exit")));
  }
}

export type Audit = Record<"reserved" | "charges" | "shipped" | "refunds" | "restocked", number> & {
  verdict: "whole" | "undone" | "wrong";
};

/** Whether the saga of an order has succeeded, or has nothing left to undo. */
export async function hasEnded(app: Pick<ReturningStore, "queue">, order: string): Promise<boolean> {
  const { state, compensation, steps } = (await app.queue("checkout").get(order)) ?? {};
  return state === "done" || compensation === "done" || (state === "cancelled" && !steps);
}

export async function audit(app: Pick<ReturningStore, "read">, payments: Payments, order: string): Promise<Audit> {
  const counters = await app.read(["reserved", "shipped", "restocked"].map((effect) => [effect, order]));
  const [reserved = 0, shipped = 0, restocked = 0] = counters.map(({ value }) => Number(value ?? 0));
  const { charges, refunds } = payments.ledgerOf(order);
  const isWhole = [reserved, charges, shipped].every((count) => count === 1) && refunds + restocked === 0;
  const isUndone = shipped === 0 && reserved <= 1 && restocked === reserved && charges <= 1 && refunds === charges;
  return { reserved, charges, shipped, refunds, restocked, verdict: isWhole ? "whole" : isUndone ? "undone" : "wrong" };
}
