/**
 * Where schedules are stored. They are hidden keys in every engine, and a compare-and-swap fires each time once. Each schedule also has
 * a placeholder among the waiting jobs, by which workers learn of changes.
 */

import { LIMITS } from "../../api/limits.js";
import type { Entry, ScanQuery, Snapshot } from "../../api/reads.js";
import type { Store } from "../../api/store.js";
import { hiddenKey, hiddenParts } from "../../encoding/hidden-keys.js";
import { SCHEDULE, waitingKey } from "./keys/layout.js";
import type { ScheduleName } from "./validation.js";

/** `replaces` is the later time that was stored before `schedule` moved it forward to `dueAt`. */
export type Plan = { pattern: string; timeZone: string; dueAt: number; replaces?: number };
export type StoredSchedule = ScheduleName & { plan: Plan; version: string };

const UNNAMED = "schedule";
const NAMED = "named-schedule";

export function planKey({ queue, name }: ScheduleName): string {
  return hiddenKey(name === undefined ? [UNNAMED, queue] : [NAMED, queue, name]);
}

export function scheduleDataKey({ queue, name }: ScheduleName): string {
  return hiddenKey(["schedule-data", queue, ...(name === undefined ? [] : [name])]);
}

/** Exists if the jobs have options. */
export function scheduleOptionsKey({ queue, name }: ScheduleName): string {
  return hiddenKey(["schedule-options", queue, ...(name === undefined ? [] : [name])]);
}

export function placeholderKey({ queue, name }: ScheduleName, dueAt: number): string {
  if (name !== undefined) return hiddenKey(["waiting", queue, "schedule", name]);
  return waitingKey(queue, SCHEDULE, { attempt: 0, sentAt: dueAt, dueAt });
}

/** The schedules of one queue, or of all queues. */
export async function readSchedules(keys: Pick<Store, "snapshot">, queue?: string): Promise<StoredSchedule[]> {
  const entries: Entry[] = [];
  let scans: ScanQuery[] = [UNNAMED, NAMED].map((kind) => {
    return { prefix: hiddenKey(queue === undefined ? [kind] : [kind, queue]), limit: LIMITS.pageEntries };
  });
  while (scans.length > 0) {
    const { pages }: Snapshot = await keys.snapshot({ scans });
    entries.push(...pages.flatMap((page) => page.entries));
    scans = pages.flatMap(({ next }) => next ?? []);
  }
  return entries.map(({ key, value, version }) => {
    const [, queue = "", name] = hiddenParts(String(key)).map(String);
    return { queue, name, plan: value as Plan, version };
  });
}
