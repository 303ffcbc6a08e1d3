/** Deletes the keys of a range: those of a transaction function, or all, in as many transactions as they need. */

import type { KeyRange } from "../../actors/transaction.js";
import { AyesError, asAyesError, causeOf, type Why } from "../api/errors.js";
import { LIMITS } from "../api/limits.js";
import type { Key } from "../api/operations.js";
import type { ClearQuery, KeyPage, ScanQuery } from "../api/reads.js";
import type {
  ClearOptions,
  FunctionOptions,
  FunctionResult,
  Transaction,
  TransactionFunction,
} from "../api/transactions.js";
import { grouped } from "../support/text.js";
import { checkClear } from "../validation/deletions.js";
import { requireOptions, requireRecord } from "../validation/options.js";
import { checkScan } from "../validation/reads.js";

/** The calls of a store that `clear` is made of. */
export type Clearing = {
  run<T>(work: TransactionFunction<T>, options?: ClearOptions): Promise<FunctionResult<T>>;
  awaitEarlier(range: KeyRange, options?: ClearOptions): Promise<Why | undefined> | undefined;
};
type Writing = Pick<Transaction, "keys" | "del">;
type Part = ScanQuery & { limit: number };
/** Selects the keys to delete, because the range of a collection also has the keys of the collections below it. */
type Choice = (keys: Key[]) => Key[] | Promise<Key[]>;

const EVERY_KEY: Choice = (keys) => keys;

export async function clearIn(
  t: Writing,
  query: ClearQuery,
  options: unknown,
  choose: Choice = EVERY_KEY,
): Promise<number> {
  requireOptions("t.clear", options, {});
  const range = checkClear(query);
  let deleted = 0;
  const most = range.limit ?? Number.POSITIVE_INFINITY;
  for (let rest: ScanQuery | undefined = range; rest && deleted < most;) {
    const page = await clearPage(t, { ...rest, limit: Math.min(LIMITS.pageEntries, most - deleted) }, choose);
    deleted += page.deleted;
    rest = page.next;
  }
  return deleted;
}

/** Rejects when it fails after a part has committed. */
export async function clear(
  { run, awaitEarlier }: Clearing,
  query: ClearQuery,
  options?: ClearOptions,
  choose: Choice = EVERY_KEY,
): Promise<FunctionResult<number>> {
  requireRecord("clear", options);
  if ((options as FunctionOptions | undefined)?.id !== undefined) {
    const detail = "clear() takes no id, because it can need several transactions. Nothing was deleted";
    throw new AyesError("invalid", detail, { next: "call t.clear() in a transaction with that id" });
  }
  const range = checkClear(query);
  // An earlier write of this process that committed later would bring its key back.
  const waiting = awaitEarlier(checkScan({ ...range, limit: 1 }).range, options);
  const why = waiting && (await waiting);
  if (why) return { outcome: "aborted", why, attempts: 0 };
  let [deleted, attempts] = [0, 0];
  const most = range.limit ?? Number.POSITIVE_INFINITY;
  for (let rest: ScanQuery = { ...range, limit: LIMITS.lightOperations }; ;) {
    const part = { ...rest, limit: Math.min(rest.limit ?? 1, most - deleted) };
    const ended = await clearPart(part, (page) => run((t) => clearPage(t, page, choose), options)).catch(
      (error: unknown) => {
        throw deleted > 0 ? stopped(deleted, asAyesError(error).why) : error;
      },
    );
    if (ended.outcome !== "committed") {
      if (deleted > 0) throw stopped(deleted, ended.why);
      return ended;
    }
    const { next, deleted: more } = ended.value;
    deleted += more;
    attempts += ended.attempts;
    if (next === undefined || deleted >= most) return { ...ended, value: deleted, attempts };
    rest = next;
  }
}

/** etcd takes fewer operations than a cluster. The next part is then as small. */
async function clearPart<Ended>(part: Part, run: (part: Part) => Promise<Ended>): Promise<Ended> {
  try {
    return await run(part);
  } catch (error) {
    if (asAyesError(error).code !== "too-large" || part.limit < 2) throw error;
    return clearPart({ ...part, limit: Math.ceil(part.limit / 2) }, run);
  }
}

async function clearPage(
  t: Writing,
  query: ScanQuery,
  choose: Choice,
): Promise<Pick<KeyPage, "next"> & { deleted: number }> {
  const { keys, next } = await t.keys(query);
  const meant = await choose(keys);
  for (const key of meant) t.del(key);
  return { deleted: meant.length, ...(next && { next }) };
}

function stopped(deleted: number, why: Why): AyesError {
  const { code, detail: _, ...about } = why;
  const says = `${grouped(deleted)} keys were deleted before clear() failed, and other keys remain: ${causeOf(why)}`;
  return Object.assign(
    new AyesError(code, says, { ...about, next: "call clear() again to delete the remaining keys" }),
    {
      outcome: "unknown",
    },
  );
}
