/**
 * The client counts the votes (VOTE1 to VOTE6). The commit point is the flush of the last replica's prepare record, so the
 * caller waits for one flush instead of two.
 */

import type { Result } from "../../api/operations.js";
import { COUNTER } from "./reported-outcomes.js";
import { commitTextbook } from "./textbook.js";
import { type Client, countedOf, refusalAt, resultFor, type Write } from "./write.js";

export async function commitCounted(client: Client, write: Write): Promise<Result> {
  // The coordinator takes no part in a commit, but it must be there to record an abort.
  const coordinator = client.router.coordinators.homeOf(write.txn);
  const refusal = refusalAt(client, write, coordinator);
  if (refusal) return refusal;

  // 1. Ask every replica to prepare, count the votes, and send the outcome to the replicas.
  const end = await client.counter.count(client.reported.mark(COUNTER, countedOf(write)), coordinator);

  // 2. No replica logs a transaction that writes nothing. The coordinator runs it again, so that its id has an outcome.
  if (end === "read") return commitTextbook(client, write);
  client.reported.note(COUNTER, write.txn, end);
  return resultFor(client, write, coordinator, end);
}
