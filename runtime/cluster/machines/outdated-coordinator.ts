/** Stops a coordinator that a participant has found to be an older copy. Its list of members may name a removed machine. */

import { writeVerdict } from "../../../storage/verdict.js";
import { AyesError, type Why } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { handled } from "../../async/handled-promises.js";
import type { Outdated } from "../../network/connection.js";
import { callIfUp } from "../../nodes/supervisor/child.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { messageOf } from "../../support/thrown-values.js";
import { writeOutdated } from "../data-folder/cluster-file.js";

export const REBUILD_ADVICE =
  "if another coordinator has taken over, leave this one stopped. If you have the coordinator's latest folder, put it back. Otherwise start `ayes coordinator` with --rebuild (`rebuild: true` in code)";

/** The aborts that a coordinator decides without a participant's no vote. */
const UNVOTED: ReadonlySet<Why["code"]> = new Set(["unavailable", "timeout", "abandoned"]);
const CONFIRMED_WITHIN_MS = 1000;

/**
 * MEM10. Whether a successor may have committed an id that this coordinator has aborted. A rebuild needs all participants, so the
 * answer of one proves that there is no successor.
 */
export async function mayBeOverruled(why: Why, supervisor: Supervisor): Promise<boolean> {
  const participants = supervisor.children().filter(({ spec }) => spec.machine !== undefined);
  if (participants.length === 0 || !UNVOTED.has(why.code)) return false;
  const proofs = participants.map(async (child) => {
    const answer = await callIfUp(child, (control) => control.restsWithout(child.spec.self), CONFIRMED_WITHIN_MS);
    return answer === undefined && Promise.reject();
  });
  return Promise.any(proofs).catch(() => true);
}

export const ISOLATED = "the coordinator reaches no participant, so another coordinator may have run this id";

export class OutdatedCoordinator {
  readonly #folder: string;
  readonly #log: Log | undefined;
  readonly #endWatches: (error: AyesError) => void;
  /** The latest refusal, if there has been one. */
  error: AyesError | undefined;

  constructor(folder: string, log: Log | undefined, endWatches: (error: AyesError) => void) {
    this.#folder = folder;
    this.#log = log;
    this.#endWatches = endWatches;
  }

  /** Saves the verdict. With outdated members, it also disconnects all participants, so that no read is served. */
  standDown(what: Outdated, reason: string, supervisor: Supervisor): void {
    const [coordinator, ...participants] = supervisor.children();
    // Every participant reports the same finding.
    const isKnown = what === "log" ? coordinator?.state !== "up" : participants.every(({ keeper }) => keeper);
    if (!coordinator || isKnown) return;
    const node = coordinator.spec.self;
    this.error = new AyesError("stale-store", reason, { node, next: REBUILD_ADVICE });
    try {
      if (what === "members") writeOutdated(this.#folder, reason);
      else writeVerdict(coordinator.spec.folder, reason);
    } catch (error) {
      const says = `cannot save that coordinator ${node} is outdated: ${messageOf(error)}`;
      this.#log?.({ level: "error", event: "node-damaged", says, node });
    }
    // With outdated members, a repair cannot help, and no watch would ever get another change.
    supervisor.giveUp(node, { code: "stale-store", reason, remedy: what === "members" ? REBUILD_ADVICE : undefined });
    if (what === "log") return;
    this.#endWatches(this.error);
    for (const { spec } of participants)
      void handled(supervisor.fence(spec.self, "disconnected, because this coordinator is outdated or was replaced"));
  }
}
