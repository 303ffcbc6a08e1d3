/** Waits for a transaction's turn at all its attached folders. It joins all their queues in one step, so there is no deadlock. */

import type { Why } from "../../api/errors.js";
import { CANCELLED, unlessAborted } from "../../async/abort-signals.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { deferred } from "../../async/deferred.js";
import type { FolderPart, FolderPatience } from "./capabilities.js";
import type { FolderDraft } from "./draft.js";

export async function takeTurn(
  drafts: readonly FolderDraft[],
  { patienceMs, signal }: FolderPatience,
): Promise<Pick<FolderPart, "refusal" | "leave">> {
  const ended = deferred();
  const orders = drafts.map(({ folder }) => folder.order);
  const turn = Promise.all(drafts.map(({ folder, writes }) => folder.order.enter(writes.size > 0, ended.promise)));
  const waitMs = patienceMs(Math.max(...orders.map(({ serviceTime }) => serviceTime.ms)));
  if ((await unlessAborted(signal, within(waitMs, turn), (): typeof TIMED_OUT => TIMED_OUT)) === TIMED_OUT) {
    ended.resolve();
    return { refusal: signal?.aborted ? CANCELLED : crowded(drafts), leave: () => undefined };
  }
  const beganAt = performance.now();
  await Promise.all(drafts.map((draft) => draft.folder.rebase(draft)));
  const leave = (): void => {
    for (const { serviceTime } of orders) serviceTime.note(performance.now() - beganAt);
    ended.resolve();
  };
  return { leave };
}

function crowded(drafts: readonly FolderDraft[]): Why {
  const names = drafts.map(({ folder }) => JSON.stringify(folder.name)).join(", ");
  return {
    code: "overloaded",
    detail: `earlier transactions on folder ${names} left too little time for this one. Nothing was written`,
    next: "write several files in one transaction, lower the concurrency, or raise deadlineMs",
  };
}
