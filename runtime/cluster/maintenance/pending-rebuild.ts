/** Finishes the rebuild of a coordinator. If the rebuild has to wait, the cluster opens without its coordinator meanwhile. */

import { setTimeout as sleep } from "node:timers/promises";
import type { NodeId } from "../../../actors/transaction.js";
import type { Repaired } from "../../api/cluster/repair.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { warn } from "../../diagnostics/warnings.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";

const POLL_MS = 1000;
/** How long an operator may still act on the advice of a rebuild that has ended since. */
const ADVICE_MS = 60_000;

type RebuildOptions = {
  node: NodeId;
  supervisor: Supervisor;
  repair(force: boolean): Promise<Repaired>;
  log?: Log | undefined;
};

export class PendingRebuild {
  readonly #options: RebuildOptions;
  /** Attempts run one after the other, whether the operator or the background loop has begun them. */
  #attempts: Promise<unknown> = Promise.resolve();
  #result: Repaired | undefined;
  #endedAt = 0;
  #reported: string | undefined;

  constructor(options: RebuildOptions) {
    this.#options = options;
  }

  /** Resolves with false if the first attempt has failed. Further attempts follow in the background, until the cluster closes. */
  async begin(): Promise<boolean> {
    await this.#try();
    void this.#retry();
    return this.#result !== undefined;
  }

  /** The operator was advised to run a repair, so that repair also succeeds if the background loop has just been faster. */
  finish(force: boolean): Promise<Repaired> {
    const { node, supervisor, repair, log } = this.#options;
    const attempt = this.#attempts.then(async () => {
      if (this.#result && supervisor.host(node) && performance.now() - this.#endedAt < ADVICE_MS) return this.#result;
      this.#result = await repair(force);
      this.#endedAt = performance.now();
      const says = `coordinator ${node} was rebuilt from the participants, with the outcomes of ${this.#result.logRecords} transactions. A rebuild restores no tokens`;
      log?.({ level: "info", event: "coordinator-rebuilt", says, node });
      return this.#result;
    });
    this.#attempts = attempt.catch(() => undefined);
    return attempt;
  }

  /** An attempt starts a process, so the loop waits until all participants are up and no transaction is in doubt. */
  async #retry(): Promise<void> {
    const { node, supervisor } = this.#options;
    while (!this.#result && supervisor.child(node).state !== "stopped") {
      await sleep(POLL_MS, undefined, { ref: false });
      if (!this.#result && (await this.#awaited())?.length === 0) await this.#try();
    }
  }

  async #try(): Promise<void> {
    const { node, log } = this.#options;
    try {
      // STORE3. Only an application can ask a deciding database, and no application can connect before the cluster is open.
      if ((await this.#awaited())?.some((other) => other.startsWith("store ")))
        throw new AyesError("in-doubt", "a transaction is waiting for its deciding database", {
          next: "connect an application that has this database",
        });
      await this.finish(false);
    } catch (error) {
      const { code, message } = asAyesError(error);
      const says = `the rebuild of ${node} is waiting, and writes fail until it has finished: ${message}`;
      if (says === this.#reported) return;
      this.#reported = says;
      if (log) log({ level: "error", event: "rebuild-waiting", says, node, code });
      else warn("AYES_REBUILD", says);
    }
  }

  /** What the transactions in doubt are waiting for. Undefined unless all participants answer. */
  async #awaited(): Promise<string[] | undefined> {
    const { supervisor } = this.#options;
    const participants = supervisor.children().filter(({ spec }) => spec.machine !== undefined);
    const found = await Promise.all(participants.map(({ spec }) => supervisor.ask(spec.self, (own) => own.doubts())));
    if (!found.every((doubts) => doubts !== undefined)) return undefined;
    return found.flatMap(({ inDoubt }) => inDoubt.flatMap(({ waitingFor }) => waitingFor));
  }
}
