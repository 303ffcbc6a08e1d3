/** Pools of `pg`, and of all that have their shape: each transaction has a client of its own. */

import { TIMED_OUT, within } from "../../../../async/deadline.js";
import type { Statement } from "../../../../participants/sql-branch/fragment.js";
import { Gate } from "../../../../participants/sql-branch/statement-gate.js";
import { call } from "../../library-objects.js";
import { OpenTransactions } from "../../open-transactions.js";
import type { Watchdog } from "../../watchdog.js";
import {
  ANSWER_MS,
  type Answer,
  answered,
  type BeginOptions,
  type Begun,
  type Database,
  endOrDrop,
  HEARTBEAT,
  IS_PRIMARY,
  noConnection,
  type Session,
  type Settings,
  type Spares,
} from "../connection.js";
import { TOKENS } from "../dialect.js";
import { NOT_ALLOWED, READ_ONLY, stateOf } from "../errors.js";
import {
  factsIn,
  isSerializable,
  openingQuery,
  openingStatements,
  PoolFacts,
  SESSION_FACTS,
  type SessionFacts,
  takesSnapshot,
} from "../session/opening.js";
import { retryAsRole } from "../session/role.js";
import { GuardedClient } from "./pg-guarded-client.js";
import { type Borrowed, takeFromPool } from "./pg-idle-client.js";
import { sendAll } from "./pg-pipeline.js";
import { PreparedStatements } from "./pg-prepared.js";
import { closeWhenIdle, watchdogOfPool } from "./pg-watchdog.js";
import { sparesOf } from "./spare-connections.js";

type Listened = {
  on(event: "error" | "notice", listener: (said: { routine?: string }) => void): unknown;
  off(event: "error" | "notice", listener: (said: { routine?: string }) => void): unknown;
};

type Take = (error: unknown, client?: unknown) => void;
export type Pool = Partial<Listened> & { connect(take?: Take): unknown; query(text: string): Promise<unknown> };

/** The statements that begin a transaction. They depend on whether the first statement takes the snapshot. */
type Begin = (takesSnapshot: boolean) => readonly Statement[];

const SESSION = "select pg_backend_pid()::text as session";
/** How long a pool may take to give a second client. */
const SECOND_CLIENT_MS = 1000;

export class PoolDatabase<Handle extends object> implements Database<Handle> {
  readonly #pool: Pool;
  readonly #watchdog: Watchdog | undefined;
  readonly #sessions = new WeakMap<object, SessionFacts>();
  readonly facts: PoolFacts = new PoolFacts((text) => this.run(text));
  readonly openTransactions: OpenTransactions = new OpenTransactions();

  /** Without a listener, a server that stops would end the program by the connections that lie in its pool. */
  constructor(pool: Pool) {
    this.#pool = pool;
    this.#watchdog = watchdogOfPool(pool);
    pool.off?.("error", ignore);
    pool.on?.("error", ignore);
  }

  async begin(settings: Settings, { isolation, isLazy, isOwn = false }: BeginOptions): Promise<Begun<Handle>> {
    const { role } = this.facts.known ?? (await this.facts.get());
    const taken = await this.#take();
    const { client } = taken;
    const session = new ClientSession<Handle>(taken, this.#watchdog);
    const level = isolation === undefined ? "" : ` isolation level ${isolation}`;
    try {
      const known = this.#sessions.get(client);
      const facts = known ?? factsIn(await session.run(`${SESSION_FACTS} where ${IS_PRIMARY}`));
      if (!known) PreparedStatements.allow(client, facts.backend);
      this.#sessions.set(client, facts);
      const begin: Begin = (takesSnapshot) => [
        `begin${level}`,
        ...(takesSnapshot ? [openingQuery(settings, isOwn)] : openingStatements(settings, facts)),
      ];
      if (isLazy) session.beginWith(begin);
      else await session.ask(begin(isOwn));
      const { connection, hasStandby } = facts;
      return {
        session,
        connection,
        hasStandby,
        role,
        settings,
        isPristine: false,
        isSerializable: isSerializable(isolation, facts),
      };
    } catch (error) {
      session.drop();
      throw error;
    }
  }

  run(statement: Statement, withinMs?: number): Promise<Answer> {
    return this.#run(statement, withinMs).catch((error: unknown) => retryAsRole(this, statement, error));
  }

  /** A client whose statement fails is closed, because it may be dead or lead to a standby. A missing privilege shows neither. */
  async #run(statement: Statement, withinMs?: number): Promise<Answer> {
    const taking = this.#take();
    const taken = await within(ANSWER_MS, taking);
    if (taken === TIMED_OUT) {
      taking.then((late) => late.release(), ignore);
      throw noConnection(this, ANSWER_MS);
    }
    const { client, release } = taken;
    try {
      const result = await answered(sendAll(client, [statement], PreparedStatements.of(client)), this, withinMs);
      release();
      return answerIn(result);
    } catch (error) {
      if (stateOf(error) === NOT_ALLOWED) release();
      else closeWhenIdle(client, this.#watchdog, () => release(true));
      throw error;
    }
  }

  #take(): Promise<Borrowed> {
    return takeFromPool(this.#pool, this.openTransactions);
  }

  spares(): Spares {
    return sparesOf(this.#pool);
  }

  isExhausted(): boolean {
    return isWaitedFor(this.#pool);
  }

  /** Looks whether two clients have a session each, and keep it. */
  async isMultiplexed(): Promise<boolean> {
    const clients = [this.#take(), this.#take()];
    try {
      const both = await within(SECOND_CLIENT_MS, Promise.all(clients));
      // A pool of one connection has nothing to compare.
      if (both === TIMED_OUT) return false;
      const seen: unknown[] = [];
      for (const { client } of [...both, ...both])
        seen.push(answerIn(await answered(call(client, "query", SESSION) as Promise<unknown>, this)).rows[0]?.session);
      const [one, other] = seen;
      return one === other || one !== seen[2] || other !== seen[3];
    } finally {
      const leave = ({ client, release }: Borrowed) => closeWhenIdle(client, this.#watchdog, release);
      for (const client of clients) client.then(leave, ignore);
    }
  }
}

class ClientSession<Handle extends object> implements Session<Handle> {
  readonly #client: Listened;
  readonly #release: Borrowed["release"];
  readonly #watchdog: Watchdog | undefined;
  readonly #guarded: GuardedClient<Handle>;
  readonly gate = new Gate(TOKENS);
  readonly isPipelined = true;
  isLazy = false;
  hasLeftStandbyBehind = false;
  /** How it begins, until it has. */
  #begin: Begin | undefined;
  #restore: Statement | undefined;
  #isBack = false;
  #isReadOnly = false;

  constructor({ client, release }: Borrowed, watchdog: Watchdog | undefined) {
    this.#watchdog = watchdog;
    this.#client = client as Listened;
    this.#release = release;
    const fail = (error: unknown) => {
      this.gate.lose(error);
      this.drop();
    };
    this.#guarded = new GuardedClient(client as Handle, this.gate, {
      take: (text) => this.#takeBegin(takesSnapshot(text)),
      fail,
    });
    this.#client.on("notice", this.#noteWarning);
  }

  /** The message depends on the server's language, and the name of the routine does not. */
  readonly #noteWarning = ({ routine }: { routine?: string }): void => {
    this.hasLeftStandbyBehind ||= routine === "SyncRepWaitForLSN";
  };

  get handle(): Handle {
    return this.#guarded.handle;
  }

  get hasWritten(): boolean {
    return this.#guarded.hasWritten;
  }

  /** Has it begin with the next statement. */
  beginWith(begin: Begin): void {
    this.isLazy = true;
    this.#begin = begin;
  }

  run(statement: Statement): Promise<Answer> {
    // A transaction that has not begun has no timeout to restart.
    return statement === HEARTBEAT && this.#begin ? Promise.resolve({ rows: [] }) : this.ask([statement]);
  }

  async ask(statements: readonly Statement[]): Promise<Answer> {
    try {
      return answerIn(
        await sendAll(
          this.#client,
          [...(this.#takeBegin(true) ?? []), ...statements],
          PreparedStatements.of(this.#client),
        ),
      );
    } catch (error) {
      this.#isReadOnly ||= stateOf(error) === READ_ONLY;
      throw error;
    }
  }

  #takeBegin(takesSnapshot: boolean): readonly Statement[] | undefined {
    const begin = this.#begin;
    this.#begin = undefined;
    return begin?.(takesSnapshot);
  }

  async commit(last: readonly Statement[] = []): Promise<Answer> {
    const answer = await this.ask([...last, "commit"]);
    this.#giveBack();
    return answer;
  }

  async rollback(): Promise<void> {
    this.gate.close();
    // Its client may have another transaction by then.
    if (this.#isBack) return;
    if (this.#begin) return this.#giveBack();
    // A session stays read-only after its database accepts writes again, and a new one may reach the primary.
    if (this.#isReadOnly || stateOf(this.gate.failure) === READ_ONLY) return this.drop();
    try {
      await endOrDrop(this, this.run("rollback"));
      this.#giveBack();
    } catch {
      // The server undoes what a lost connection has left.
      this.drop();
    }
  }

  restoreWith(statement: Statement): void {
    this.#restore = statement;
  }

  async release(): Promise<void> {
    if (this.#restore !== undefined && !this.#isBack) await this.run(this.#restore).catch(() => this.drop());
    this.#giveBack();
  }

  drop(): void {
    this.#giveBack(true);
  }

  #giveBack(isLost = false): void {
    if (this.#isBack) return;
    this.#isBack = true;
    this.#client.off("notice", this.#noteWarning);
    this.gate.close();
    if (isLost) closeWhenIdle(this.#client, this.#watchdog, () => this.#release(true));
    else this.#release();
  }
}

/** Whether a request waits for a connection in a pool of `pg` or Knex. */
export function isWaitedFor(pool: unknown): boolean {
  const queue = (pool ?? {}) as { readonly waitingCount?: number; numPendingAcquires?(): number };
  return (queue.waitingCount ?? queue.numPendingAcquires?.() ?? 0) > 0;
}

function ignore(): void {}

/** The answer to a text: the tag of its last statement, and the last rows. */
function answerIn(result: unknown): Answer {
  const answers = (Array.isArray(result) ? result : [result]) as (Partial<Answer> | undefined)[];
  const rows = answers.findLast((answer) => answer?.rows?.length)?.rows ?? [];
  return { rows, command: answers.at(-1)?.command };
}
