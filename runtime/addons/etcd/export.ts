/** Reads all keys and files of etcd as they were at one moment. */

import { FILE_ROWS } from "../../../actors/data/key-order.js";
import type { Value } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import { shownKey } from "../../encoding/user-keys.js";
import { decodeValue } from "../../encoding/values.js";
import type { CopiedEntry } from "../../engines/engine.js";
import { withContent } from "../../engines/files/chunks.js";
import type { Answer, EtcdClient } from "../../network/etcd/client.js";
import type { EtcdEntry, Found, Range } from "../../network/etcd/messages.js";
import { TRANSFER } from "./files.js";
import { after, DATA, entryOf, keyAt, LATEST } from "./key-layout.js";
import { endOfLease } from "./leases.js";
import type { Moment } from "./restore-detection.js";
import { expiryOf, storedIn } from "./values.js";

const PAGE_MOST = 100;
const PAGE_BYTES = 1024 * 1024;
const NOTHING: Found = { entries: [], more: false };

export async function* entriesOf(etcd: EtcdClient): AsyncGenerator<CopiedEntry> {
  let moment: Moment | undefined;
  const read = async (action: { get: string } & Range): Promise<Found> => {
    const at = moment && { revision: moment.revision };
    const actions = [action, { get: LATEST }].map((one) => ({ ...one, ...at }));
    const { revision, found }: Answer = await etcd.transact({ do: actions }, TRANSFER);
    const mark = found[1]?.entries[0]?.value ?? "";
    if (moment && moment.mark !== mark)
      throw new AyesError("unavailable", "etcd was restored from a snapshot while its keys were being read");
    moment ??= { revision, mark };
    return found[0] ?? NOTHING;
  };
  const valueAt = async (key: string): Promise<Value | undefined> =>
    (await read({ get: entryOf(key) })).entries.map(({ value }) => storedIn(value).value)[0];
  for (const place of [entryOf(FILE_ROWS), DATA]) {
    for (let get: string | undefined = place, limit = 1; get !== undefined;) {
      const { entries, more }: Found = await read({ get, end: after(place), limit });
      limit = nextLimit(entries);
      for (const entry of entries)
        if (expiryOf(entry) > Date.now()) yield withContent(await copied(etcd, entry), valueAt);
      get = more ? `${entries.at(-1)?.key}\0` : undefined;
    }
  }
}

/** etcd limits a page only by the number of its entries. So the largest entry of one page sets the length of the next page. */
function nextLimit(entries: readonly EtcdEntry[]): number {
  const largest = Math.max(1, ...entries.map(({ key, value }) => key.length + value.length));
  return Math.min(PAGE_MOST, 4 * entries.length, Math.ceil(PAGE_BYTES / largest));
}

async function copied(etcd: EtcdClient, entry: EtcdEntry): Promise<CopiedEntry> {
  const { key, value, lease } = entry;
  const copy = { key: shownKey(keyAt(key)), value: decodeValue(storedIn(value).value) };
  if (lease === undefined) return copy;
  const expiresAt = expiryOf(entry);
  return { ...copy, expiresAt: Number.isFinite(expiresAt) ? expiresAt : await endOfLease(etcd, lease) };
}
