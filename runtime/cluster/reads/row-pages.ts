/** Reads a range of rows page by page, undecided ones when they are decided. */

import { afterKey } from "../../../actors/data/key-order.js";
import type { Page } from "../../../actors/message.js";
import type { KeyRange, Millis, Position } from "../../../actors/transaction.js";
import type { ReadAnswer } from "../../encoding/results.js";
import type { ReadQuestion } from "../../validation/reads.js";

export type Ask = (question: ReadQuestion) => Promise<ReadAnswer>;
type RowPage = Pick<Page, "entries" | "more"> & { position: Position | undefined };

/** A question about the present state of rows, to any replica. */
export function questionFor(about: Pick<ReadQuestion, "keys" | "ranges">, deadlineMs: Millis): ReadQuestion {
  return { ...about, consistency: "linearizable", replica: undefined, deadlineMs };
}

/** `deadlineMs` holds for each page of `limit` rows. */
export async function* rowPages(ask: Ask, range: KeyRange, limit: number, deadlineMs: Millis): AsyncGenerator<RowPage> {
  for (let rest: KeyRange | undefined = range; rest;) {
    const ranges = [{ range: rest, limit, reverse: false }];
    const { pages, position } = await ask(questionFor({ keys: [], ranges }, deadlineMs));
    const [{ entries, more }] = pages as [Page];
    yield { entries, more, position };
    const last = entries.at(-1);
    rest = more && last ? { ...rest, start: afterKey(last.key) } : undefined;
  }
}
