/** Transactions of Prisma, which sends by itself what an operation needs: each operation passes the gate. */

import { type Gate, passPieces } from "../../../../participants/sql-branch/statement-gate.js";
import { call, objectAt, originalMethodOf, PRISMA_ID, propertyAt, runPrisma } from "../../library-objects.js";
import { LONGEST_MS } from "../connection.js";
import { FAILED_BEFORE, refusal } from "../errors.js";
import type { TransactionOptions } from "./callback-session.js";
import { guardAgainstErrorEvents } from "./pg-pool-errors.js";
import { extendLast, WRITES } from "./prisma-extensions.js";

/** By the factory of `@prisma/adapter-pg`. The value is undefined until Prisma connects. */
const pools = new WeakMap<object, object | undefined>();

/** Prisma hides the pool that its adapter creates, so this notes the pool when Prisma connects. */
export function watchPrisma(db: object): void {
  const adapter = objectAt(db, "_engineConfig", "adapter");
  if (propertyAt(adapter, "adapterName") !== "@prisma/adapter-pg" || pools.has(adapter)) return;
  guardAgainstErrorEvents(propertyAt(adapter, "externalPool"));
  const original: () => Promise<object> = Reflect.get(adapter, "connect");
  const connect = async (): Promise<object> => {
    const connected = await original.call(adapter);
    pools.set(adapter, objectAt(connected, "client"));
    guardAgainstErrorEvents(pools.get(adapter));
    return connected;
  };
  pools.set(Object.assign(adapter, { connect }), undefined);
}

/** Undefined if Prisma has no pool of `pg`, or has created it before `watchPrisma`. */
export function poolOfPrisma(db: object): object | undefined {
  const adapter = objectAt(db, "_engineConfig", "adapter");
  return (propertyAt(adapter, "externalPool") as object | null | undefined) ?? pools.get(adapter);
}

export function beginPrisma(
  db: object,
  work: (tx: object) => Promise<void>,
  { isolation, deadlineMs, skipsWrapper }: TransactionOptions,
  gate: Gate,
): unknown {
  const isolationLevel = isolation?.replaceAll(/(?:^| )(\w)/g, (_, letter: string) => letter.toUpperCase());
  // Prisma would end a transaction by itself after 5 s. Our deadline ends it instead, and does not count the transfers of files.
  const limits = { timeout: LONGEST_MS, maxWait: deadlineMs, ...(isolationLevel && { isolationLevel }) };
  const client = extendLast(db, async ({ operation, args, query }) => {
    if (WRITES.test(operation)) gate.undoLog.add(undefined);
    return gate.note(query(passed(args, gate)));
  });
  const given = [(tx: object) => (hasBegun(tx) ? work(tx) : refuseUnbegun(db)), limits];
  const original = skipsWrapper && originalMethodOf(objectAt(client, "_originalClient"), "$transaction");
  return typeof original === "function" ? original.apply(client, given) : call(client, "$transaction", ...given);
}

/** Prisma 5 overlooks a failed BEGIN. It calls the function without a transaction, so that each statement would commit by itself. */
function hasBegun(tx: object): boolean {
  return !(PRISMA_ID in tx) || Reflect.get(tx, PRISMA_ID) !== undefined;
}

/** BEGIN fails in a failed transaction. Prisma has returned that connection to its pool, which lends it next unless it is busy. */
async function refuseUnbegun(db: object): Promise<never> {
  await runPrisma(db, "rollback");
  throw refusal(FAILED_BEFORE, "Prisma could not begin a transaction");
}

/** Prisma sends the savepoints of a nested `$transaction` without an operation. */
export function guardPrisma(tx: object, gate: Gate): object {
  if (typeof Reflect.get(tx, "$transaction") !== "function") return tx;
  const $transaction = (work: unknown, ...more: unknown[]): unknown => {
    const begin = (first: unknown): unknown => call(tx, "$transaction", first, ...more);
    if (typeof work !== "function") return begin(work);
    return gate.undoLog.nest(begin, (inner: object) => work(guardPrisma(inner, gate)));
  };
  return new Proxy(tx, { get: (_, key) => (key === "$transaction" ? $transaction : Reflect.get(tx, key)) });
}

/** Raw statements come as a list that begins with their text, or as a template. */
function passed(args: unknown, gate: Gate): unknown {
  if (Array.isArray(args) && typeof args[0] === "string") return [gate.pass(args[0]), ...args.slice(1)];
  gate.requireOpen();
  const { strings } = (args ?? {}) as { strings?: unknown };
  if (!Array.isArray(strings)) return args;
  const rewritten = passPieces(strings, gate);
  return rewritten === strings
    ? args
    : Object.assign(Object.create(Reflect.getPrototypeOf(args as object)), args, { strings: rewritten });
}
