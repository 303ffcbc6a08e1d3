/** Lets the steps of a saga that has ended expire, and sends the compensations that its failed calls still need. */

import { encodeValue } from "../../../encoding/values.js";
import { draftOf } from "../job-draft.js";
import type { JobChange, JobTransaction, KeyAccess } from "../job-store.js";
import { commit, inBatches } from "../key-requests.js";
import {
  type Head,
  owesUndo,
  partKey,
  readPart,
  readSteps,
  type StepName,
  type StepRow,
  stepKey,
  undoAlone,
} from "./layout.js";

export const UNDOS_PER_COMMIT = 2;
const EXPIRED_PER_COMMIT = 250;

/** `id` is that of the saga's job. Without `keepMs`, the job is a dead letter, whose steps stay. */
export type Expiry = { id: string; run: string; keepMs: number | undefined };
type Writer = Pick<JobTransaction, "get" | "read" | "put" | "del">;

/** The work of the internal job. It can be repeated. */
export async function expireAll(keys: KeyAccess, queue: string, expiry: Expiry): Promise<void> {
  const steps = await readSteps(keys, expiry.run);
  const expire = (some: readonly StepRow[]): Promise<void> =>
    commit(keys, async (t) => {
      for (const change of await expireSteps(t, queue, expiry, some)) draftOf(t).add(change);
    });
  await inBatches(steps.filter(owesUndo), UNDOS_PER_COMMIT, expire);
  await inBatches(
    steps.filter((row) => !owesUndo(row)),
    EXPIRED_PER_COMMIT,
    expire,
  );
}

/** Resolves with the compensations to send. */
export async function expireSteps(
  t: Writer,
  queue: string,
  { id, run, keepMs }: Expiry,
  steps: readonly StepRow[],
): Promise<JobChange[]> {
  const changes: JobChange[] = [];
  for (const step of steps) {
    const name = { run, order: step.order };
    // The commit checks this read, so the compensation is sent once.
    let row = owesUndo(step) ? (await t.get<StepRow>(stepKey(name))).value : step;
    if (!row) continue;
    if (owesUndo(row)) {
      const data = encodeValue((await readPart(t, partKey(name, "undo"), row.undo?.data)) ?? null);
      const sent = undoAlone(t, { queue, id, run }, row, data);
      changes.push({ kind: "send", job: sent.job });
      row = sent.row;
    } else if (keepMs === undefined) continue;
    expireStep(t, name, row, keepMs);
  }
  return changes;
}

/** Large values are deleted at once, because only a replay or a compensation reads them. */
function expireStep(t: Writer, name: StepName, row: StepRow, keepMs: number | undefined): void {
  keepFor(t, stepKey(name), { ...row, child: row.child && { ...row.child, isClosed: true } }, keepMs);
  if (row.value === true || row.child) t.del(partKey(name, "value"));
  if (row.undo?.data === true) t.del(partKey(name, "undo"));
}

export function keepFor(
  t: Pick<Writer, "put" | "del">,
  key: string,
  value: Head | StepRow,
  keepMs: number | undefined,
): void {
  if (keepMs === 0) t.del(key);
  else t.put(key, value, keepMs === undefined ? {} : { ttlMs: keepMs });
}
