/** The nodes that one change of members keeps down. */

import { setTimeout as sleep } from "node:timers/promises";
import type { Keeper } from "../../../actors/changes/steps.js";
import type { NodeId } from "../../../actors/transaction.js";
import { handled } from "../../async/handled-promises.js";
import type { Release, Supervisor } from "../../nodes/supervisor/supervisor.js";
import { responds } from "./survey.js";

const PAUSE_MS = 500;

export class StoppedNodes {
  readonly #supervisor: Supervisor;
  readonly #stopped = new Map<NodeId, Promise<Release>>();
  #hung: Promise<Release | undefined>[] = [];
  #isWatching = false;

  constructor(supervisor: Supervisor) {
    this.#supervisor = supervisor;
  }

  /** A removal leaves the node's folder alone, so it does not wait for a node that is stuck on its disk. */
  async stop(node: NodeId, keeper: Keeper): Promise<void> {
    const supervisor = this.#supervisor;
    await this.#stopped.getOrInsertComputed(node, () =>
      keeper === "being removed" ? supervisor.fence(node, keeper) : supervisor.keepDown(node, keeper),
    );
  }

  async stopIfFailing(node: NodeId, keeper: Keeper): Promise<void> {
    const child = this.#supervisor.child(node);
    if (!(await responds(child))) return this.stop(node, keeper);
    this.#isWatching = true;
    const watch = async (): Promise<void> => {
      while (this.#isWatching && (await responds(child))) await sleep(PAUSE_MS, undefined, { ref: false });
      if (this.#isWatching) await this.stop(node, keeper);
    };
    // The procedure stops the node too, and reports the failure of that.
    void handled(watch());
  }

  async stopHung(nodes: readonly NodeId[]): Promise<void> {
    const supervisor = this.#supervisor;
    const stopIfHung = async (node: NodeId): Promise<Release | undefined> =>
      supervisor.host(node) && !(await responds(supervisor.child(node)))
        ? supervisor.fence(node, "being restarted")
        : undefined;
    this.#hung = nodes.map(stopIfHung);
    await Promise.all(this.#hung);
  }

  /** A failed node may not start, and the status says so. The caller has to report another error. */
  async release(node: NodeId): Promise<void> {
    await this.#take(node)
      ?.then((release) => release(false))
      .catch(() => undefined);
  }

  /** `isChecked`: the new storage needs no check of its rows. */
  async restart(node: NodeId, isChecked: boolean): Promise<void> {
    await (await this.#take(node))?.(true, isChecked);
  }

  /** A start on a hung disk takes long, so nothing waits for it. */
  end(): void {
    this.#isWatching = false;
    for (const stopped of this.#hung) void handled(stopped.then((release) => release?.(false)));
  }

  #take(node: NodeId): Promise<Release> | undefined {
    const stopped = this.#stopped.get(node);
    this.#isWatching = false;
    this.#stopped.delete(node);
    return stopped;
  }
}
