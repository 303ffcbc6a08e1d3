/** Stops a coordinator that a participant has found to be an older copy. Its list of members may name a removed machine. */

import type { NodeId } from "../../../../actors/transaction.js";
import { AyesError } from "../../../api/errors.js";
import type { Log } from "../../../api/log.js";
import type { Outdated } from "../../../network/connection.js";
import type { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import { messageOf } from "../../../support/thrown-values.js";
import { writeOutdated } from "../data-folder/cluster-file.js";

export class OutdatedCoordinator {
  readonly #folder: string;
  readonly #log: Log | undefined;
  /** The first refusal, if there has been one. */
  error: AyesError | undefined;

  constructor(folder: string, log: Log | undefined) {
    this.#folder = folder;
    this.#log = log;
  }

  /**
   * Disconnects all participants, so that no read is served. Only the verdict on the members is saved. An epoch can also be
   * behind because a copy of this folder has run elsewhere, so the witnesses judge the log at the next start (VOUCH3).
   */
  standDown(what: Outdated, reason: string, supervisor: Supervisor): void {
    if (this.error) return;
    const [node = ""]: (NodeId | undefined)[] = supervisor.children()[0]?.spec.coordinators ?? [];
    this.error = new AyesError("stale-store", reason, { node });
    for (const { spec } of supervisor.children()) {
      if (spec.self === node) supervisor.giveUp(node, this.error);
      else void supervisor.fence(spec.self, "disconnected, because the coordinator is outdated").catch(() => undefined);
    }
    try {
      if (what === "members") writeOutdated(this.#folder, reason);
    } catch (error) {
      const says = `cannot save that coordinator ${node} is outdated: ${messageOf(error)}`;
      this.#log?.({ level: "error", event: "node-damaged", says, node });
    }
  }
}
