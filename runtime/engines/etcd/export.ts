/** Reads all keys of etcd as they were at one moment. */

import { AyesError } from "../../api/errors.js";
import { shownKey } from "../../encoding/user-keys.js";
import { decodeValue } from "../../encoding/values.js";
import type { Answer, EtcdClient } from "../../network/etcd/client.js";
import type { EtcdEntry, Found } from "../../network/etcd/messages.js";
import type { CopiedEntry } from "../engine.js";
import { after, DATA, LATEST } from "./key-layout.js";
import { endOfLease } from "./leases.js";
import type { Moment } from "./restore-detection.js";
import { expiryOf, storedIn } from "./values.js";

const PAGE = 100;
const NOTHING: Found = { entries: [], more: false };

export async function* entriesOf(etcd: EtcdClient): AsyncGenerator<CopiedEntry> {
  let moment: Moment | undefined;
  for (let get: string | undefined = DATA; get !== undefined; ) {
    const at = moment && { revision: moment.revision };
    const steps = [
      { get, end: after(DATA), limit: PAGE, ...at },
      { get: LATEST, ...at },
    ];
    const { revision, found }: Answer = await etcd.transact({ do: steps });
    const [{ entries, more } = NOTHING, latest] = found;
    const mark = latest?.entries[0]?.value ?? "";
    if (moment && moment.mark !== mark)
      throw new AyesError("unavailable", "etcd was restored from a snapshot while its keys were being read");
    moment ??= { revision, mark };
    for (const entry of entries) if (expiryOf(entry) > Date.now()) yield await copied(etcd, entry);
    get = more ? `${entries.at(-1)?.key}\0` : undefined;
  }
}

async function copied(etcd: EtcdClient, entry: EtcdEntry): Promise<CopiedEntry> {
  const { key, value, lease } = entry;
  const copy = { key: shownKey(key.slice(DATA.length)), value: decodeValue(storedIn(value).value) };
  if (lease === undefined) return copy;
  const expiresAt = expiryOf(entry);
  return { ...copy, expiresAt: Number.isFinite(expiresAt) ? expiresAt : await endOfLease(etcd, lease) };
}
