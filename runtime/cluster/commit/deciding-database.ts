/** A database that cannot prepare decides (STORE1 to STORE4). The commit point is the commit of that database. */

import type { Why } from "../../api/errors.js";
import type { Result } from "../../api/operations.js";
import { notBegun } from "../../encoding/results.js";
import { COUNTER } from "./reported-outcomes.js";
import { commitTextbook } from "./textbook.js";
import { type Client, countedOf, resultFor, type Write } from "./write.js";

export async function commitWithDecidingDatabase(client: Client, write: Write): Promise<Result> {
  const { router, counter, claims, reported } = client;
  // The database commits only after every replica has prepared, so a missing replica is a certain abort.
  const node = router.members.replicas.find((replica) => !router.isUp(replica));
  const why: Why | undefined = node ? { code: "unavailable", node, detail: `${node} is down` } : router.overload();
  if (why) return { ...(await notBegun(write.txn, why)), outcome: "aborted", why };

  // 1. Ask every replica to prepare.
  const coordinator = router.coordinators.homeOf(write.txn);
  const request = reported.mark(COUNTER, countedOf(write));
  const votes = await counter.count(request, coordinator);
  if (votes === "read") return commitTextbook(client, write);

  // 2. Let the application commit in its database, and wait until it reports the outcome.
  const end = await claims.decide(request, votes);
  reported.note(COUNTER, write.txn, end);
  return resultFor(client, write, coordinator, end);
}
