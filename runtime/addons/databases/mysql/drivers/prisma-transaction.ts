/**
 * Runs our statements in a transaction of Prisma. Prisma sends one query at a time, and its ROLLBACK can overtake a query. So each write
 * must check its transaction within the same message, which needs the blocks of MariaDB.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { AyesError } from "../../../../api/errors.js";
import { failuresIn } from "../../../../participants/error-causes.js";
import type { Statement } from "../../../../participants/sql-branch/fragment.js";
import type { Row } from "../../../../participants/sql-branch/key-branch.js";
import { endedDuringCall, NOT_WRITTEN, notATransaction, notOpen, unsupported } from "../../application-transaction.js";
import { hasAll, PRISMA_SCOPE, prismaScopesOf, propertyAt, runPrisma } from "../../library-objects.js";
import { requireMembers } from "../../private-members.js";
import { askOne, failIf, messagesOf, NO_TRANSACTION, type Product, REQUIRE_TRANSACTION } from "../session.js";

type Ask = (text: string) => Promise<readonly Row[]>;
export type Send = (product: Product, statements: readonly Statement[]) => Promise<readonly Row[]>;

/** Prisma does not show what else it sends, but the server counts the rollbacks to savepoints of each session. */
const ROLLBACKS =
  "(select variable_value from information_schema.session_status where variable_name = 'COM_ROLLBACK_TO_SAVEPOINT')";
const QUERY = /^(?:select|show) /;
/** Such a statement fails by itself if its savepoint is gone. */
const ENDS_SAVEPOINT = /^(?:release|rollback to) /;
const DEADLOCK = 1213;

/** A session never forgets the name of a variable, so the names are reused. */
const takenSlots = new Set<number>();

export function prismaTransaction(tx: object): { ask: Ask; send: Send } {
  if (hasAll(tx, ["$connect"])) throw notATransaction("Prisma");
  if (propertyAt(tx, "_engine")) requireMembers("Prisma transaction", tx);
  // Prisma runs the queries of one turn of the event loop as a batch, and skips the rest of a batch after a failure.
  const ask: Ask = (text) => nextTurn().then(() => rowsOf(tx, text));
  const own = propertyAt(Reflect.get(tx, PRISMA_SCOPE), "scopeId");
  const scopes = [...prismaScopesOf(tx), ...(own === undefined ? [] : [own])];
  const counting = countRollbacks(tx);
  // The call reports this failure when it sends its statements.
  counting.catch(() => undefined);
  const send: Send = async (product, statements) => {
    if (!product.isMariadb)
      throw unsupported("Prisma", "MySQL", "write the rows in a transaction of mysql2, and pass that connection");
    const isSame = failIf(`${ROLLBACKS} <> ${await counting}`, NO_TRANSACTION, "rolled back to a savepoint");
    if (scopes.some((scope) => !prismaScopesOf(tx).includes(scope))) throw notOpen("Prisma");
    const texts = statements.map(String);
    const [first = ""] = texts;
    if (texts.length === 1 && QUERY.test(first)) return askOne(ask, product, first);
    const checks = ENDS_SAVEPOINT.test(first) ? [REQUIRE_TRANSACTION] : [REQUIRE_TRANSACTION, isSame];
    return sendBlock(ask, product, [...checks, ...texts]);
  };
  return { ask, send };
}

/**
 * The rollback of a nested transaction can overtake the count. Prisma then releases the savepoint before our second query, and closes
 * the scope in the turn of the event loop that brings that answer.
 */
async function countRollbacks(tx: object): Promise<number> {
  const isNested = prismaScopesOf(tx).length > 1;
  const [[, count] = []] = await rowsOf(tx, "show session status like 'Com_rollback_to_savepoint'").catch(skipped);
  if (isNested)
    await rowsOf(tx, "do 0")
      .catch(skipped)
      .then(() => nextTurn());
  return Number(count);
}

/** Prisma drops the rows of a block. The only query that shares a message with writes selects one column of numbers. */
async function sendBlock(ask: Ask, product: Product, texts: readonly string[]): Promise<readonly Row[]> {
  const run = (all: readonly string[]): Promise<readonly Row[]> => ask(messagesOf(product, all).join(""));
  if (!texts.some((text) => QUERY.test(text))) return run(texts).then(() => []);
  let slot = 0;
  while (takenSlots.has(slot)) slot += 1;
  takenSlots.add(slot);
  const keeping = (query: string): string => `set statement group_concat_max_len = 1048576 for
    with selected (n) as (${query}) select group_concat(n) into @ayes_rows_${slot} from selected`;
  try {
    await run(texts.map((text) => (QUERY.test(text) ? keeping(text) : text)));
    const [[list] = []] = await askOne(ask, product, `select cast(@ayes_rows_${slot} as char) as list`).catch(tooLate);
    return list
      ? String(list)
          .split(",")
          .map((number) => [number])
      : [];
  } finally {
    takenSlots.delete(slot);
  }
}

/** The count must keep its place among the application's queries, so it can share their batch. Prisma fails to parse a skipped query. */
function skipped(error: unknown): never {
  if (!(error instanceof TypeError)) throw error;
  const detail = `Prisma has skipped a query of Ayes, because a concurrent query in the transaction failed. ${NOT_WRITTEN}`;
  throw new AyesError("invalid", detail, { next: "await the other query before this call" });
}

function tooLate(error: unknown): never {
  throw endedDuringCall(error);
}

async function rowsOf(tx: object, text: string): Promise<readonly Row[]> {
  try {
    const rows = (await runPrisma(tx, text)) as object[];
    const plain = (value: unknown): unknown => (value instanceof Uint8Array ? Buffer.from(value).toString() : value);
    return rows.map((row) => Object.values(row).map(plain));
  } catch (error) {
    if (propertyAt(error, "code") === "P2028") throw notOpen("Prisma", error);
    const number = failuresIn(error).find(({ originalCode }) => originalCode)?.originalCode;
    const errno = Number(number ?? propertyAt(error, "meta", "code"));
    // Applications retry on P2034, but Prisma reports every failure of a raw query as P2010.
    throw errno > 0 ? Object.assign(Object(error), { errno }, errno === DEADLOCK && { code: "P2034" }) : error;
  }
}
