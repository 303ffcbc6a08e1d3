/** What the participants of all adapters that can prepare share. */

import type { Why } from "../../api/errors.js";
import type { BranchId, Ending, PreparedBranch } from "../../api/participants.js";
import type { DecidingAdapter } from "./adapter.js";

export abstract class AdapterParticipant<Handle> {
  readonly explain = (error: unknown): Why | undefined => this.decider.explain(error);
  abstract readonly decider: DecidingAdapter<Handle>;

  abstract prepared(scope?: string): Promise<PreparedBranch[]>;
  abstract endAcknowledged(id: BranchId, ending: Ending): Promise<boolean>;

  async end(id: BranchId, ending: Ending): Promise<void> {
    await this.endAcknowledged(id, ending);
  }

  isExhausted(): boolean {
    return this.decider.isExhausted();
  }
}
