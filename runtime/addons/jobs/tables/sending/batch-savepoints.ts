/** Keeps a batch atomic in a database where the application can still commit after one of our statements has failed. */

import type { ApplicationTransaction } from "../../../databases/connections.js";

const SAVEPOINT = "savepoint ayes_batch";

type Sending = Promise<void> | undefined;

/** For each transaction object, when its sends so far have ended, and when its latest batch has. */
const pending = new WeakMap<object, { all: Promise<unknown>; batch: Promise<unknown> | undefined }>();

/** A batch overlaps with no other send of its transaction, because its rollback would undo that send too. */
export function inTurn(transaction: object, isBatch: boolean, send: () => Sending): Sending {
  const earlier = pending.get(transaction);
  const turn = isBatch ? earlier?.all : earlier?.batch;
  const sending = turn ? turn.then(send) : send();
  if (!sending) return undefined;
  const all: Promise<unknown> = Promise.allSettled([earlier?.all, sending]).then(
    () => pending.get(transaction)?.all === all && pending.delete(transaction),
  );
  pending.set(transaction, { all, batch: isBatch ? all : earlier?.batch });
  return sending;
}

/** It stays synchronous if the driver is. The rollback fails only if the whole transaction has ended, which the first error reports. */
export function inSavepoint(transaction: ApplicationTransaction, send: () => Sending): Sending {
  const release = () => transaction.ask([`release ${SAVEPOINT}`]);
  const rollBack = async () => transaction.ask([`rollback to ${SAVEPOINT}`, `release ${SAVEPOINT}`]);
  const undo = (): Promise<unknown> => rollBack().catch(() => undefined);
  const begun = transaction.ask([SAVEPOINT]);
  try {
    const sending = "then" in begun ? begun.then(send) : send();
    if (!sending) return void release();
    return sending.then(
      async () => void (await release()),
      (error: unknown) => undo().then(() => Promise.reject(error)),
    );
  } catch (error) {
    void undo();
    throw error;
  }
}
