/** Stops a coordinator that a participant has found to be an older copy. Its list of members may name a removed machine. */

import type { NodeId } from "../../../../actors/transaction.js";
import { writeVerdict } from "../../../../storage/verdict.js";
import { AyesError } from "../../../api/errors.js";
import type { Log } from "../../../api/log.js";
import { handled } from "../../../async/handled-promises.js";
import type { Outdated } from "../../../network/connection.js";
import type { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import { messageOf } from "../../../support/thrown-values.js";
import { writeOutdated } from "../data-folder/cluster-file.js";

const ADVICE: Readonly<Record<Outdated, (node: NodeId) => string>> = {
  log: (node) =>
    `put the newer folder back. If it is lost, start the coordinator again and run \`ayes repair ${node}\``,
  members: () =>
    "put the newer folder back. If it is lost, run `ayes export` against that participant to save the data",
};

export class OutdatedCoordinator {
  readonly #folder: string;
  readonly #log: Log | undefined;
  /** The latest refusal, if there has been one. */
  error: AyesError | undefined;

  constructor(folder: string, log: Log | undefined) {
    this.#folder = folder;
    this.#log = log;
  }

  /** Saves the verdict. With outdated members, it also disconnects all participants, so that no read is served. */
  standDown(what: Outdated, reason: string, supervisor: Supervisor): void {
    const [coordinator, ...participants] = supervisor.children();
    // Every participant reports the same finding.
    const isKnown = what === "log" ? coordinator?.state !== "up" : participants.every(({ keeper }) => keeper);
    if (!coordinator || isKnown) return;
    const node = coordinator.spec.self;
    this.error = new AyesError("stale-store", reason, { node, next: ADVICE[what](node) });
    try {
      if (what === "members") writeOutdated(this.#folder, this.error.message);
      else writeVerdict(coordinator.spec.folder, reason);
    } catch (error) {
      const says = `cannot save that coordinator ${node} is outdated: ${messageOf(error)}`;
      this.#log?.({ level: "error", event: "node-damaged", says, node });
    }
    supervisor.giveUp(node, new AyesError("stale-store", reason));
    for (const { spec } of what === "members" ? participants : [])
      void handled(
        supervisor.fence(spec.self, "disconnected, because the coordinator has an outdated list of members"),
      );
  }
}
