/** Stores the chunks of files in etcd, and turns the vote on files into conditions of a commit. */

import type { Check, ClientOperation } from "../../../actors/transaction.js";
import type { Why } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import type { Result } from "../../api/operations.js";
import { Deadline } from "../../async/deadline.js";
import { shownWhy } from "../../encoding/user-keys.js";
import { CHUNK_MS, type FileBackend, REQUEST_MS } from "../../engines/files/backend.js";
import type { ReadKeys } from "../../engines/files/layout.js";
import type { FileTransaction, FileVote } from "../../engines/files/vote.js";
import type { EtcdClient } from "../../network/etcd/client.js";
import type { AskOptions } from "../../network/etcd/gateway.js";
import { entryOf } from "./key-layout.js";
import { requireFit } from "./limits.js";
import { type Moment, type Moments, unchangedAt } from "./reads.js";
import { storedIn, valueText } from "./values.js";

/** For chunks and the pages of an export. They go on for as long as their bytes move. */
export const TRANSFER: AskOptions = { isRepeatable: true, isTransfer: true, withinMs: CHUNK_MS };

export function etcdFiles(
  { etcd, moments }: { etcd: EtcdClient; moments: Moments },
  commits: { run(checked: FileTransaction): Promise<Result> },
): FileBackend {
  const how = { isRepeatable: true, withinMs: REQUEST_MS };
  return {
    limit: { bytes: LIMITS.etcdFileBytes, engine: "etcd" },
    isReady: () => true,
    reader: () => (keys, ranges) => moments.read({ keys, ranges, checks: [], withinMs: REQUEST_MS }),
    commit: (operations, checks) =>
      commits.run({ operations, checks, id: undefined, protocol: undefined, deadline: new Deadline(REQUEST_MS) }),
    async getChunk(key) {
      const { found } = await etcd.transact({ do: [{ get: entryOf(key) }] }, TRANSFER);
      return found[0]?.entries.map(({ value }) => storedIn(value).value)[0];
    },
    // In base64, a chunk has 1.4 MB, and etcd accepts 1.5 MiB by default.
    async putChunk(key, bytes) {
      await etcd.transact({ do: [{ put: entryOf(key), value: valueText("", bytes) }] }, TRANSFER);
    },
    async deleteChunks({ start = "", end = "" }) {
      await etcd.transact({ do: [{ remove: entryOf(start), end: entryOf(end) }] }, how);
    },
  };
}

/** The operations to commit, and the checks that everything is still as the vote has read it. */
export type Voted = { operations: ClientOperation[]; guards: Check[] };

export async function voteIn(
  moments: Moments,
  files: FileVote,
  { operations: given, checks }: FileTransaction,
  withinMs: number,
): Promise<Voted | Why> {
  const guards: Check[] = [];
  let failed: Moment["flaw"];
  const read: ReadKeys = async (keys, ranges) => {
    const found = await moments.read({ keys, ranges, checks, withinMs });
    failed ??= found.flaw;
    guards.push(...keys.map((key, index) => unchangedAt(key, found.values[index])));
    guards.push(...found.pages.map(({ covered: range, version }): Check => ({ range, is: "rangeUnchanged", version })));
    return found;
  };
  const operations = await files.cast(given, read, false);
  if (failed) return shownWhy({ code: "check-failed", ...failed });
  if ("code" in operations) return shownWhy(operations);
  requireFit({ operations, checks: [...checks, ...guards] });
  return { operations, guards };
}
