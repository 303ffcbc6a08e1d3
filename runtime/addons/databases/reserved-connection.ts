/** One connection for each pool that stays available when the pool is exhausted. All instances of Ayes in a process share it. */

import { AyesError } from "../../api/errors.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import type { Abandoned } from "./watchdog.js";

/** A connection that `Open` has provided. `close` does not throw, and returns something if the session lives on. */
export type Closable = { close(isBroken: boolean): Abandoned | undefined };
/** Opens the connection, and calls `lose` if it notices that the connection has ended. */
export type Open<Connection> = (lose: () => void) => Promise<Connection>;
/** `pool` identifies the pool among all instances. */
export type SpareSource<Connection> = { pool: object; open: Open<Connection> };

/** How long a statement waits for the connection to open before it uses the pool. */
const OPEN_MS = 1000;
/** How long the connection may take to open before the next one is tried. */
const CONNECT_MS = 10_000;
/** A connection can die silently. This leaves time for another heartbeat within the default lease. */
const ANSWER_MS = 4000;
/** The backoff after a connection could not be opened, or has failed before its first answer. */
const BACKOFF: Backoff = { firstMs: 1000, maxMs: 60_000 };
/** The size of the smallest pool that can spare one of its own connections. */
export const SPARE_FROM = 4;
/** How long a pool may take to show that it has that many connections. */
const SIZE_PROBE_MS = 250;

/** Global, because a hot reload loads this module again and keeps the pool. */
const REGISTRY = Symbol.for("ayes.reserved-connections.1");
const holder = globalThis as { [REGISTRY]?: WeakMap<object, unknown> };

export class ReservedConnection<Connection extends Closable> {
  readonly #open: Open<Connection>;
  #holders = 0;
  #connection: Connection | undefined;
  #opening: Promise<void> | undefined;
  /** The previous connection, until its session has ended. */
  #abandoned: Abandoned | undefined;
  #hasAnswered = false;
  #failures = 0;
  #retryAt = 0;
  #lastWork: Promise<unknown> = Promise.resolve();

  private constructor(open: Open<Connection>) {
    this.#open = open;
  }

  static of<Connection extends Closable>({ pool, open }: SpareSource<Connection>): ReservedConnection<Connection> {
    holder[REGISTRY] ??= new WeakMap();
    return holder[REGISTRY].getOrInsertComputed(
      pool,
      () => new ReservedConnection(open),
    ) as ReservedConnection<Connection>;
  }

  /** Opens the connection. It is closed when each holder has called the returned function. */
  hold(): () => void {
    let isHeld = true;
    this.#holders += 1;
    this.#connect();
    return () => {
      if (!isHeld) return;
      isHeld = false;
      this.#holders -= 1;
      void this.#lastWork.then(() => this.#closeIfUnused());
    };
  }

  /**
   * Runs `work` after all earlier work, or runs `withPool` if there is no connection. A failure closes the connection, which may
   * be dead or lead to a standby. The work is not repeated, because it may have taken effect.
   */
  async use<Result>(
    work: (connection: Connection) => Promise<Result>,
    withPool: () => Promise<Result>,
    openMs: number = OPEN_MS,
  ): Promise<Result> {
    this.#connect();
    if (this.#opening) await within(openMs, this.#opening);
    const running = this.#lastWork.then(() => this.#connection && this.#run(this.#connection, work));
    this.#lastWork = running.catch(() => undefined);
    const done = await running;
    if (done) return done.result;
    if (this.#abandoned) await within(OPEN_MS, this.#abandoned.closed);
    // Further statements would stall too, until they had taken all of the application's connections.
    if (this.#abandoned?.isStalled) throw noResponse();
    return withPool();
  }

  async #run<Result>(
    connection: Connection,
    work: (connection: Connection) => Promise<Result>,
  ): Promise<{ result: Result }> {
    try {
      const result = await within(ANSWER_MS, work(connection));
      if (result === TIMED_OUT) throw noResponse();
      this.#hasAnswered = true;
      this.#failures = 0;
      return { result };
    } catch (error) {
      // The pool may succeed where this connection never does, for example if a wrapper of the pool sets the role.
      if (!this.#hasAnswered) this.#backOff();
      this.#drop(connection);
      throw error;
    }
  }

  #connect(): void {
    if (this.#connection || this.#opening || this.#abandoned) return;
    if (this.#holders === 0 || performance.now() < this.#retryAt) return;
    let opened: Connection | undefined;
    const take = (connection: Connection) => {
      opened = connection;
      this.#connection = connection;
      this.#opening = undefined;
      this.#hasAnswered = false;
      this.#closeIfUnused();
    };
    // Statements use the pool meanwhile, and report the failure if the database is down.
    const fail = () => {
      this.#opening = undefined;
      this.#backOff();
    };
    const opening = this.#open(() => opened && this.#drop(opened));
    this.#opening = within(CONNECT_MS, opening, { ref: false }).then((connection) => {
      if (connection !== TIMED_OUT) return take(connection);
      opening.then((late) => late.close(false)).catch(() => undefined);
      fail();
    }, fail);
  }

  #backOff(): void {
    this.#failures += 1;
    this.#retryAt = performance.now() + backoffMs(BACKOFF, this.#failures);
  }

  #drop(connection: Connection): void {
    if (this.#connection !== connection) return;
    this.#connection = undefined;
    this.#abandoned = connection.close(true);
    void this.#abandoned?.closed.then(() => {
      this.#abandoned = undefined;
    });
  }

  #closeIfUnused(): void {
    if (this.#holders > 0) return;
    const connection = this.#connection;
    this.#connection = undefined;
    connection?.close(false);
  }
}

function noResponse(): AyesError {
  return new AyesError("unavailable", `the database did not respond within ${ANSWER_MS} ms`);
}

/** For a pool that hides its settings. The returned function keeps a connection only if the pool has shown that it has several. */
export function sparing<Connection extends Closable>(take: () => Promise<Connection>): () => Promise<Connection> {
  let isLarge = false;
  return async () => {
    if (isLarge) return take();
    const taking = Array.from({ length: SPARE_FROM }, take);
    const taken = await within(SIZE_PROBE_MS, Promise.all(taking)).catch(() => TIMED_OUT);
    const kept = Array.isArray(taken) ? taken[0] : undefined;
    const giveBack = (connection: Connection) => connection !== kept && connection.close(false);
    for (const one of taking) one.then(giveBack, () => undefined);
    if (!kept) throw new AyesError("unavailable", "the pool has no connection to spare");
    isLarge = true;
    return kept;
  };
}
