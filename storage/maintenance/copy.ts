/**
 * Copies of a store: a replica's for another replica, a smaller one for the same node, and later changes for an earlier
 * copy.
 */

import { COPY_LEAP, isCopied } from "../../actors/changes/copy.js";
import { Broken } from "../../actors/protocol.js";
import { decodeChanges, encodeRecords } from "../codec.js";
import { type Identity, MarkWriter } from "../guard.js";
import { bytesOf, type Environment, openEnvironment, transact } from "../lmdb/environment.js";
import type { Damage } from "./scrub.js";
import type { LogRow, Snapshot } from "./snapshot.js";
import { pages, StoreDraft } from "./store-draft.js";

export type Copy = {
  /** Where the copy is made. Anything there is a draft that was left behind. */
  folder: string;
  identity: Identity;
  /** The last incarnation of the store that the copy replaces. */
  epoch: number;
};

export type Copied = { keys: number; records: number };

/**
 * Copies a replica's data and promises for another node. Its identity comes last: before that, the copy cannot be
 * opened. Yields how many rows are written. Throws `Broken` at the first damage of the source.
 */
export function* copyStore(source: Snapshot, { folder, identity, epoch }: Copy): Generator<number, Copied> {
  const draft = new StoreDraft(folder);
  const { copied, placed } = yield* copyRows(source, participantRows(source), draft);
  const { reach, left, hasInlineExpiries } = source.progress;
  draft.finish(identity, {
    epoch,
    reach: { ...reach, clock: reach.clock + COPY_LEAP },
    left,
    placed,
    hasInlineExpiries,
  });
  return copied;
}

/** Copies a store without its free pages. Its owner must not have it open. */
export function* compactStore(source: Snapshot, folder: string): Generator<number, Copied> {
  const draft = new StoreDraft(folder);
  const { copied, placed } = yield* copyRows(source, source.log(refuse), draft);
  const { cluster, node } = source.progress;
  draft.finish({ cluster, node }, { ...source.progress, placed });
  return copied;
}

function* copyRows(
  source: Snapshot,
  log: Iterable<LogRow>,
  draft: StoreDraft,
): Generator<number, { copied: Copied; placed: number }> {
  try {
    const copied: Copied = { keys: 0, records: 0 };
    for (const page of pages(source.data(refuse))) {
      draft.putData(page);
      copied.keys += page.length;
      yield copied.keys;
    }
    for (const page of pages(log)) {
      draft.put("log", page);
      copied.records += page.reduce((sum, { records }) => sum + records.length, 0);
      yield copied.keys + copied.records;
    }
    // All changes are in their place in the copy.
    let placed = source.progress.placed;
    for (const page of pages(source.changes(refuse))) {
      draft.put("changes", page);
      placed = page.at(-1)?.key ?? placed;
      yield copied.keys + copied.records;
    }
    return { copied, placed };
  } catch (error) {
    // Windows cannot remove a draft that is open.
    draft.abandon();
    throw error;
  }
}

export function* participantRows(source: Snapshot): Iterable<LogRow> {
  for (const row of source.log(refuse)) {
    const records = row.records.filter(isCopied);
    if (records.length === row.records.length) yield row;
    else if (records.length > 0) yield { key: row.key, records, value: encodeRecords(String(row.key), records) };
  }
}

/** Throws at the first damage, where only a whole store will do. */
export function refuse({ code, message }: Damage): never {
  throw new Broken(code, message);
}

/**
 * Brings a copy up to a later moment of its source by the changes since then, so it takes as long as there was written,
 * however large the store is. Yields how many rows are written. Undefined when the source does not know all changes any
 * more: it has to be copied again.
 */
export function* renewCopy(source: Snapshot, copy: Copy): Generator<number, Copied | undefined> {
  const target = openEnvironment(copy.folder, "write");
  const found = target.root.get("progress");
  const news = found && source.changesSince(found.placed);
  if (!news) {
    target.root.close();
    return undefined;
  }
  let { commits, placed } = found;
  const copied: Copied = { keys: 0, records: 0 };
  for (const page of pages(news)) {
    transact(target, () => page.forEach((row) => void take(target, row)));
    placed = page.at(-1)?.key ?? placed;
    copied.keys += page.length;
    commits += 1;
    yield copied.keys;
  }
  transact(target, () => {
    for (const key of [...target.changes.getKeys({ end: source.firstChange })]) target.changes.removeSync(key);
    copied.records = renewLog(source, target);
  });
  finish(source, target, copy, { commits: commits + 1, placed });
  return copied;
}

/** Applies one commit of the source: its data, and the row of changes. */
function take(target: Environment, { key: number, value }: { key: number; value: Buffer }): void {
  const changed = decodeChanges(number, value);
  if (!changed) throw new Broken("corrupt-log", `row ${number} of the change history is damaged`);
  for (const [key, row] of changed.parts().flatMap(({ rows }) => rows)) {
    if (row === undefined) target.data.removeSync(Buffer.from(key));
    else target.data.putSync(Buffer.from(key), Buffer.from(row));
  }
  target.changes.putSync(number, value);
}

/** Brings the log up to date, whose rows come, go, and become shorter. Returns the number of records. */
function renewLog(source: Snapshot, { log }: Environment): number {
  const old = new Set(log.getKeys());
  let records = 0;
  for (const row of participantRows(source)) {
    if (!old.delete(row.key) || !log.get(row.key)?.equals(row.value)) log.putSync(row.key, row.value);
    records += row.records.length;
  }
  for (const key of old) log.removeSync(key);
  return records;
}

/** Notes how far the copy has come, in a last commit and beside it. */
function finish(
  source: Snapshot,
  target: Environment,
  { folder, identity, epoch }: Copy,
  { commits, placed }: { commits: number; placed: number },
): void {
  const { reach: come } = source.progress;
  const reach = { ...come, clock: come.clock + COPY_LEAP };
  const progress = { ...source.progress, ...identity, epoch, commits: commits + 1, reach, placed };
  transact(target, () => void target.root.putSync("progress", progress));
  target.root.close();
  const mark = new MarkWriter(folder);
  mark.write({ commits: progress.commits, bytes: bytesOf(folder) });
  mark.close();
}
