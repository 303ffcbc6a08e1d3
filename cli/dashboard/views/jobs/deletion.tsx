/** Says which file a job of `app.uploads()` deletes, and what that file waits for. */

import { Text, visible } from "../../parts/text.js";
import type { ShownJob } from "./requests.js";

const REASONS: Readonly<Record<string, string>> = {
  "not-kept": "waits for a commit that keeps it, and is deleted if none comes in time.",
  repeated: "is deleted a second time unless it is kept, in case an upload arrives late.",
  requested: "was deleted by the application, and waits for the end of its delay.",
};

export function DeletionText({ job: { data, state, dueAt = 0, error }, now }: { job: ShownJob; now: number }) {
  const { key, reason, storage = "of these uploads" } = Object(data);
  let text = REASONS[reason];
  if (typeof key !== "string" || typeof text !== "string")
    return <>No upload has sent this job, so it deletes nothing.</>;
  if (state !== "waiting") text = state === "running" ? "is being deleted." : "waits for nothing any more.";
  else if (error !== undefined) text = "could not be deleted, and waits for the next attempt.";
  else if (dueAt <= now)
    text = `is due for deletion by a process with the storage ${storage}, unless the queue is paused.`;
  return (
    <span>
      <Text most={120}>{key}</Text> {visible(text)}
    </span>
  );
}
