/** Makes transaction ids whose coordinator is up. An id always has the same coordinator, so a client can avoid one only with a new id. */

import { homeOf, type NodeId, type TxnId } from "../../../actors/transaction.js";
import type { Status } from "../../api/cluster/status.js";
import { within } from "../../async/deadline.js";
import type { CheckedTransaction } from "../../validation/transactions.js";
import type { Failed, NodeOutlook } from "../engine.js";
import { isBeingRepaired, staysDown } from "../retries.js";

/** How often a client that avoids a coordinator checks whether it is back. */
const RECHECK_MS = 1000;

export class LiveCoordinators {
  readonly #status: () => Promise<Status>;
  readonly #newId: () => TxnId;
  /** Undefined before the first status. */
  #all: readonly NodeId[] | undefined;
  /** Empty if no coordinator is up, because no id is better than another then. */
  #avoided: readonly NodeId[] = [];
  #checkedAt = 0;
  #checking: Promise<Status | undefined> | undefined;

  constructor(status: () => Promise<Status>, newId: () => TxnId) {
    this.#status = status;
    this.#newId = newId;
  }

  newId(): TxnId {
    if (this.#avoided.length > 0 && performance.now() - this.#checkedAt > RECHECK_MS) void this.#check();
    let id = this.#newId();
    while (this.#avoids(id)) id = this.#newId();
    return id;
  }

  /** It asks the server only if another attempt can follow. */
  async outlookOf(failed: Failed, { id, retry, deadline }: CheckedTransaction): Promise<NodeOutlook> {
    if (id === undefined && (await this.#mayReroute(failed, deadline.patienceMs()))) return "avoided";
    const { code, node = "" } = failed.why;
    const mayFollow =
      retry !== false && (id === undefined || failed.outcome === "unknown") && deadline.patienceMs() > 0;
    const seen = code === "unavailable" && mayFollow ? await this.#check() : undefined;
    // Among in-sync replicas, the next attempt does not need this node.
    if (!seen || seen.membership === "up-set" || isBeingRepaired(node, seen.tasks)) return undefined;
    return staysDown(seen.nodes.find(({ id }) => id === node)?.state) ? "stays-down" : undefined;
  }

  /** Whether a transaction has aborted for lack of its coordinator, while another coordinator is up. */
  async #mayReroute(result: Failed, withinMs: number): Promise<boolean> {
    const { code, node } = result.why;
    if (node === undefined || (code !== "unavailable" && code !== "timeout")) return false;
    if (this.#all && (this.#all.length < 2 || !this.#all.includes(node))) return false;
    const checked = this.#avoided.includes(node) ? undefined : this.#check();
    // After an unknown outcome or a timeout, only later transactions use another coordinator.
    if (result.outcome !== "aborted" || code !== "unavailable") return false;
    if (checked) await within(withinMs, checked);
    return this.#avoided.includes(node) && this.#avoids(result.txn);
  }

  /** A status lists all open transactions, so the writes that fail together share one. Undefined if the server gives none. */
  #check(): Promise<Status | undefined> {
    this.#checking ??= this.#status()
      .then((status) => this.#note(status))
      .catch(() => undefined)
      .finally(() => {
        this.#checking = undefined;
        this.#checkedAt = performance.now();
      });
    return this.#checking;
  }

  #note(status: Status): Status {
    // Among in-sync replicas the leader coordinates, whatever the id.
    const all = status.membership === "up-set" ? [] : status.nodes.filter(({ role }) => role !== "replica");
    const down = all.filter(({ state }) => state !== "up");
    this.#all = all.map(({ id }) => id);
    this.#avoided = down.length < all.length ? down.map(({ id }) => id) : [];
    return status;
  }

  #avoids(txn: TxnId): boolean {
    return this.#avoided.length > 0 && this.#avoided.includes(homeOf(txn, this.#all ?? []));
  }
}
