/** What the bulk actions must report for jobs that no worker touches. */

import type { Rules } from "./rule.js";

/** A sweep sends two delayed jobs and a ready job to a group, and one job outside of that group. */
export const SWEPT = { cancelled: 1, due: 2, listed: 2, removed: 3, left: 0, spared: true };

/** What has become of a dead letter: whether it was removed before its time, its group has gone on, and its id is free. */
export type Expired = { isEarly: boolean; hasFollowed: boolean; isFree: boolean };

export const BULK_RULES: Rules = {
  /** A fault can end a drain before the job has failed, but the group never goes on while the id is taken. */
  *"dead-letter"(model) {
    for (const call of model.calls.values()) {
      if (call.operation !== "expire" || call.reported !== "committed") continue;
      const { isEarly, hasFollowed, isFree }: Expired = JSON.parse(String(call.answer));
      if (isEarly || (hasFollowed ? !isFree : !model.isDisturbed(call)))
        yield [`keepFailedMs has led to ${call.answer} in call ${call.name}`];
    }
  },

  *bulk({ calls }) {
    for (const { name, operation, reported, answer } of calls.values()) {
      if (operation === "sweep" && reported === "committed" && answer !== JSON.stringify(SWEPT))
        yield [`the bulk actions of call ${name} have counted ${answer} instead of ${JSON.stringify(SWEPT)}`];
    }
  },
};
