/** Says what a line of an import stores about jobs. */

import { isHiddenKey } from "../../../actors/data/key-order.js";
import { groupKey, SCHEDULE } from "../../../runtime/addons/jobs/keys/layout.js";
import { planKey } from "../../../runtime/addons/jobs/schedule-keys.js";
import type { Operation } from "../../../runtime/api/operations.js";
import { hiddenParts } from "../../../runtime/encoding/hidden-keys.js";

/** The first part of the keys that record how far each import of jobs has got. */
export const IMPORTS = "import";

/** `name` is the id of a job, or the key that shows whether the target has the group, the schedule or the setting already. */
export type Subject = { type: "job" | "group" | "setting"; queue: string; name: string; group?: string };
/** A line is `lasting` if it does not expire. The history of finished jobs expires. `sentAt` is set for an unfinished job. */
export type JobLine = { key: string; kind: string; isLasting: boolean; subject?: Subject; sentAt?: number };

const ROWS = ["waiting", "running", "failed", "replacement"];
const BY_ID = ["data", "job", "replacement-data", "saga"];
const SCHEDULES = ["schedule", "named-schedule", "schedule-data", "schedule-options"];
const SETTINGS = ["paused", "limit", IMPORTS];
const OTHERS = ["sent", "inbox", "step", "step-value", "step-undo", "teardown", "finished-data", "finished-result"];

export function jobLineOf(operation: Operation): JobLine | undefined {
  if (operation.op !== "put" || typeof operation.key !== "string" || !isHiddenKey(operation.key)) return undefined;
  const [kind = "", queue = "", ...parts] = hiddenParts(operation.key).map(String);
  const about = aboutOf(operation.key, kind, queue, parts, Object(operation.value));
  return about && { key: operation.key, kind, isLasting: operation.expiresAt === undefined, ...about };
}

type Fields = { id: string; sentAt: number; row?: { sentAt: number } };

function aboutOf(
  key: string,
  kind: string,
  queue: string,
  parts: string[],
  value: Fields,
): Pick<JobLine, "subject" | "sentAt"> | undefined {
  const [first = "", last = ""] = [parts[0], parts.at(-1)];
  const of = (type: Subject["type"], name: string): { subject: Subject } => ({ subject: { type, queue, name } });
  if (SCHEDULES.includes(kind)) return of("setting", planKey({ queue, name: parts[0] }));
  if (kind === "waiting" && first === "schedule") return of("setting", planKey({ queue, name: last }));
  if (kind === "waiting" && last === SCHEDULE) return of("setting", planKey({ queue, name: undefined }));
  if (SETTINGS.includes(kind)) return of("setting", key);
  if (ROWS.includes(kind)) return { ...of("job", last), sentAt: value.sentAt };
  if (BY_ID.includes(kind)) return of("job", first);
  if (kind === "done" || kind === "cancelled") return of("job", value.id);
  if (kind !== "group" && kind !== "line") return OTHERS.includes(kind) ? {} : undefined;
  const subject = { type: "group", queue, name: groupKey(queue, first), group: first } as const;
  return { subject, ...(value.row && { sentAt: value.row.sentAt }) };
}
