/** Pending deletions of uploads. Do not change what `leaveUploads` stores. */

import { readdirSync } from "node:fs";
import type { ReturningStore, Uploads } from "../../../runtime/client.js";
import type { Test } from "../../tap.js";
import { HOUR_MS } from "./plain-jobs.js";

export async function leaveUploads(uploads: Uploads): Promise<void> {
  const write = async (name: string): Promise<string> => (await uploads.write((id) => `${name}-${id}`, name)).key;
  await uploads.keep(await write("kept"));
  const deleted = await write("deleted");
  await uploads.keep(deleted);
  await uploads.delete(deleted, { delayMs: HOUR_MS });
  await write("abandoned");
  // The first sweep stores the fingerprint of the database.
  await uploads.sweep();
}

/** `isCopy` is set if the release has stored a fingerprint that the unpacked database does not have. */
export async function expectUploads(
  t: Test,
  app: ReturningStore,
  { folder, open, isCopy }: { folder: string; open(): Uploads; isCopy: boolean },
): Promise<void> {
  const names = (): string[] => readdirSync(folder).flatMap((name) => /^(\w+)-/.exec(name)?.[1] ?? []);
  const queue = app.queue("ayes-uploads.pictures");
  t.match(await queue.counts(), { waiting: 3 });
  const uploads = open();
  if (isCopy) {
    await uploads.sweep().catch(() => undefined);
    t.same(names().sort(), ["abandoned", "deleted", "kept"], "a copy of the database deletes nothing");
    await queue.resume();
  }
  await uploads.sweep();
  t.same(names(), ["kept"]);
  t.match(await queue.counts(), { waiting: 0, running: 0, failed: 0 });
}
