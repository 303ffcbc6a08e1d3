/** Commits several transactions with one prepare record (JOINT1). The rules are in `actors/two-phase/variants/joint-ballot.ts`. */

import { isHiddenKey, isOwnKey } from "../../../actors/data/key-order.js";
import { payloadOf } from "../../../actors/data/operations.js";
import { isTimeOrdered } from "../../../actors/outcomes/forgotten-ids.js";
import type { Key, Millis, Why } from "../../../actors/transaction.js";
import { jointOf, standingOf } from "../../../actors/two-phase/variants/vote-count.js";
import type { Result } from "../../api/operations.js";
import { newId } from "../../encoding/ids.js";
import { Bounded } from "../../support/bounded-map.js";
import type { Commits, Ending } from "../key-queues/additions.js";
import { askCoordinator } from "../routing/outcomes.js";
import type { Dispatcher } from "./dispatcher.js";
import { COUNTER } from "./reported-outcomes.js";
import type { End, GivenUp } from "./vote-counter.js";
import { type Client, countedOf, resultFor, type Write } from "./write.js";

/** Characters of a transaction that joins others: a large one would hold them up. */
const SMALL = 4096;
const UNSETTLED_MOST = 10_000;
const GIVEN_UP: Why = { code: "abandoned", detail: "the votes of the replicas did not arrive in time" };

export class JointCommits implements Commits<Write> {
  readonly #dispatcher: Dispatcher;
  readonly #client: Client;
  /** The batch of each part whose batch has an unknown outcome. */
  readonly #unsettled = new Bounded<GivenUp>(UNSETTLED_MOST);
  /** Writes with the caller's own id that their coordinator has neither seen nor forgotten. */
  readonly #unseen = new WeakSet<Write>();

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
    this.#client = dispatcher.client;
  }

  now(): Millis {
    return this.#client.router.clock.now();
  }

  alone(write: Write): Promise<Result> {
    const batch = this.#unsettled.get(write.txn);
    return batch === undefined ? this.#dispatcher.commit(write) : this.#afterBatch(write, batch);
  }

  /** JOINT4. A replica that refuses the part keeps no record of that, and could still prepare the batch. */
  async #afterBatch(write: Write, batch: GivenUp): Promise<Result> {
    const { router } = this.#client;
    const { deadlineMs } = write.deadline;
    const report = await askCoordinator(router, { ...batch, settle: true }, deadlineMs);
    if (report && !report.refused) return this.#dispatcher.commit(write);
    return resultFor(this.#client, write, router.coordinators.homeOf(batch.txn), undefined);
  }

  async together(writes: readonly Write[]): Promise<readonly Ending[]> {
    const { router, counter, reported } = this.#client;
    const txn = newId();
    const batch = jointOf(txn, writes, Math.min(...writes.map(({ deadline }) => deadline.deadlineMs)));
    batch.date = router.expiryClock.now();
    const coordinator = router.coordinators.homeOf(txn);
    const epoch = router.epochOf(coordinator);
    const end = await counter.count(reported.mark(COUNTER, batch), coordinator);
    if (end === "read") return writes.map(() => undefined);
    reported.note(COUNTER, txn, end);
    if (!end || end.refused) for (const part of writes) this.#unsettled.set(part.txn, { txn, gaveUp: GIVEN_UP, epoch });
    return writes.map((write, place) =>
      this.#endingOf(write, end && { ...end, standing: standingOf(end.standing, writes.length, place) }),
    );
  }

  #endingOf(write: Write, end: End): Ending {
    const client = this.#client;
    const coordinator = client.router.coordinators.homeOf(write.txn);
    if (end?.standing.state !== "aborted") return Promise.resolve(resultFor(client, write, coordinator, end));
    // JOINT2. A part that would also fail alone ends here. The other parts are sent again.
    const why = end.unfit?.find(({ txn }) => txn === write.txn)?.why;
    if (!why) return undefined;
    return new Promise<End>((resolve) => client.counter.refuse(countedOf(write), coordinator, why, resolve)).then(
      (own) => resultFor(client, write, coordinator, own),
    );
  }

  /** The batch has a new id, so a part only needs an id that has not been aborted. */
  mayJoin(write: Write): boolean {
    const isUnused = (write.hasNewId || this.#unseen.has(write)) && this.#unsettled.get(write.txn) === undefined;
    if (!isUnused || write.asksFor === "votes" || !isFit(write)) return false;
    return this.#dispatcher.variantOf({ ...write, hasNewId: true }) === "counted";
  }

  holdsKeys(write: Write): boolean {
    return this.#dispatcher.variantOf(write) !== "one-phase";
  }

  /** A replica knows whether it has prepared an id, but only the coordinator may know of an abort. */
  onWait(write: Write): void {
    const { txn, hasNewId, deadline } = write;
    if (hasNewId || !isTimeOrdered(txn) || !isFit(write)) return;
    void askCoordinator(this.#client.router, { txn, settle: false }, deadline.deadlineMs).then((report) => {
      if (report?.standing.state === "unseen") this.#unseen.add(write);
    });
  }
}

/** Whether it consists of small writes and of checks of keys. Replicas judge others only by themselves. */
function isFit({ operations, checks }: Write): boolean {
  const isPlain = (key: Key) => !isOwnKey(key) || isHiddenKey(key);
  let size = 0;
  for (const operation of operations) {
    if (operation.op === "expire" || !isPlain(operation.key)) return false;
    size += operation.key.length + (payloadOf(operation)?.length ?? 0);
  }
  return size <= SMALL && checks.every((check) => "key" in check && isPlain(check.key));
}
