/** Takes a client of `pg` that has no transaction, and returns it to its pool only without one. */

import { TIMED_OUT, within } from "../../../../async/deadline.js";
import { call, hasAll, propertyAt } from "../../library-objects.js";
import type { OpenTransactions } from "../../open-transactions.js";
import type { Watchdog } from "../../watchdog.js";
import { ANSWER_MS, rowsIn } from "../connection.js";
import { closeWhenIdle, endClient } from "./pg-watchdog.js";
import { probeTransaction, statusOf } from "./transaction-status.js";

/** A client that a pool has lent. With `isLost`, the pool closes it. */
export type Borrowed = { readonly client: object; release(isLost?: boolean): void };

type Take = (error: unknown, client?: object) => void;

/** How long to wait for a statement that the application has left running in a transaction, before the next client is tried. */
const BUSY_MS = 1000;

/** Takes a client from a pool of `pg`. */
export function takeFromPool(pool: object, open: OpenTransactions): Promise<Borrowed> {
  return takeIdle(() => connected(pool), open, pool);
}

/** Like `pool.query`, which also closes a client whose statement has failed. */
export async function queryPool(pool: object, open: OpenTransactions, ...given: unknown[]): Promise<unknown> {
  const { client, release } = await takeFromPool(pool, open);
  try {
    const result = await call(client, "query", ...given);
    release();
    return result;
  } catch (error) {
    release(true);
    throw error;
  }
}

/** `borrow` takes any client of `pool`, which is a pool of `pg` or of Knex. */
export async function takeIdle<Taken extends Borrowed>(
  borrow: () => Promise<Taken>,
  open: OpenTransactions,
  pool: unknown,
): Promise<Taken> {
  const take = async () => {
    const taken = await open.requests.track(settled(borrow));
    const isOpen = (): Promise<boolean> =>
      isInTransaction(taken.client).catch((error: unknown) => {
        taken.release(true);
        throw error;
      });
    const { client } = taken;
    const bytesSent = (): number =>
      isBusy(client) ? Number.NaN : Number(propertyAt(client, "connection", "stream", "bytesWritten"));
    const closeIfExpired = (idleMs: number): boolean => {
      if (!hasExpired(pool, idleMs)) return false;
      endClient(client);
      taken.release(true);
      return true;
    };
    return { taken, key: client, isInTransaction: isOpen, release: () => taken.release(), bytesSent, closeIfExpired };
  };
  const { connection, releaseSkipped } = await open.skip(take, settingOf(pool, "max"));
  const release = (isLost?: boolean): void => {
    connection.taken.release(isLost);
    releaseSkipped();
  };
  return { ...connection.taken, release };
}

/** A number that a pool of `pg`, postgres.js or Knex was configured with, or NaN. */
export function settingOf(pool: unknown, name: "min" | "max" | "idleTimeoutMillis"): number {
  return Number(propertyAt(pool, "options", name) ?? propertyAt(pool, name));
}

/** A pool of `pg` or Knex with a minimum keeps the clients that were released last, and Ayes meets those clients first. */
function hasExpired(pool: unknown, idleMs: number): boolean {
  const timeoutMs = settingOf(pool, "idleTimeoutMillis");
  return timeoutMs > 0 && idleMs >= timeoutMs && !settingOf(pool, "min");
}

/**
 * After a failure, a library releases its client even if the ROLLBACK has timed out or was never sent, and the next commit on that client
 * would store the aborted rows. So the client is closed unless the server has reported the end of the transaction.
 */
export async function releaseAfterFailure(
  { client, release }: Borrowed,
  watchdog: Watchdog | undefined,
): Promise<void> {
  if (!isBusy(client) && !(await isInTransaction(client).catch(() => true))) return release();
  closeWhenIdle(client, watchdog, () => {
    endClient(client);
    release(true);
  });
}

async function isInTransaction(client: object): Promise<boolean> {
  const status = statusOf(client);
  return status ? status !== "I" : probeTransaction(async (text) => rowsIn(await call(client, "query", text)));
}

function isBusy(client: object): boolean {
  return propertyAt(client, "readyForQuery") === false;
}

/** A client can be released while its COMMIT or a slow statement is running. Its status is known only afterwards. */
async function settled<Taken extends Borrowed>(borrow: () => Promise<Taken>): Promise<Taken> {
  const taken = await borrow();
  const { client } = taken;
  if (!isBusy(client)) return taken;
  let stop = ignore;
  const settling = new Promise<void>((resolve) => {
    stop = () => {
      for (const event of ["drain", "error"]) call(client, "off", event, stop);
      resolve();
    };
    for (const event of ["drain", "error"]) call(client, "on", event, stop);
  });
  // Outside of a transaction, the statement may be a hook of the pool, for which the next client would wait as well.
  const maySkip = hasAll(client, ["getTransactionStatus"]) && call(client, "getTransactionStatus") === "T";
  if ((await within(maySkip ? BUSY_MS : ANSWER_MS, settling)) !== TIMED_OUT || !maySkip) {
    stop();
    return taken;
  }
  void within(ANSWER_MS, settling, { ref: false }).then(() => {
    stop();
    taken.release();
  });
  return settled(borrow);
}

/**
 * A client that always has a listener for errors: without one, a lost connection would end the process. It is added when the
 * pool calls back, since a promise comes a moment too late for an error that arrived together with the greeting. The next
 * statement reports that error.
 */
function connected(pool: object): Promise<Borrowed> {
  return new Promise((resolve, reject) => {
    const take: Take = (error, client = {}) => {
      if (error) return reject(error);
      call(client, "on", "error", ignore);
      const giveBack: (isLost: boolean) => void = Reflect.get(client, "release");
      const release = (isLost = false): void => {
        giveBack.call(client, isLost);
        call(client, "off", "error", ignore);
      };
      resolve({ client, release });
    };
    const answer = call(pool, "connect", take);
    if (answer instanceof Promise) answer.then((client) => client && take(undefined, client), reject);
  });
}

function ignore(): void {}
