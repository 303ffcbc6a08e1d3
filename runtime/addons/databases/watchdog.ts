/**
 * Decides what becomes of connections that do not answer. The rules are the same for every driver:
 *
 * 1. Ayes sets the deadline of each wait, for a connection and for an answer. After it, the statement's outcome is unknown.
 * 2. Closing a socket does not end a session that is busy. So a connection keeps its place in the pool while the server works on its
 *    statement, and the pool's size limits the sessions.
 * 3. One more connection, the probe, asks the server about these sessions. A connection is closed if its session is idle or missing.
 *    A user sees only its own sessions, and a pool can change its user. So the probe logs in like the connections that it examines.
 * 4. A commit is never interrupted. A commit that waits for a standby would become visible, and be acknowledged, before the standby has it.
 * 5. A session that waits for a table's lock is ended. That and `UNPROBED_MS` do not apply to a connection that an ORM holds.
 */

import { Rounds } from "../../async/background-loop.js";
import { withinOrThrow } from "../../async/deadline.js";
import { deferred } from "../../async/deferred.js";

const ROUND_MS = 1000;
/** Most connections that are abandoned get their answer within this time, and need no probe. */
const FIRST_ROUND_MS = 100;
/** How long the pool is watched after a timeout. */
const ALERT_MS = 30_000;
/** A connection that a caller still waits for is examined after it has had no traffic for this long. */
export const QUIET_MS = 2000;
const PROBE_MS = 5000;
/** If no probe succeeds for this long, the abandoned connections are closed: they may be what keeps the probe from connecting. */
const UNPROBED_MS = 60_000;

/** What is used of `net.Socket`. The package's declarations must compile without the types of Node. */
type Socket = {
  readonly bytesRead: number;
  readonly bytesWritten: number;
  readonly destroyed: boolean;
  readonly localPort?: number;
  isPaused(): boolean;
  on(event: "error", listener: () => void): Socket;
  once(event: "close", listener: () => void): unknown;
  destroy(error?: Error): unknown;
};

/** A connection that waits for the server. It has no session before the server's greeting. */
export type Waiting = {
  socket: Socket;
  session: number | undefined;
  /** The driver's object. Connections with the same `login` have the same user and server. */
  client: object;
  login: string;
};

export type ServerSession = {
  id: number;
  /** `locked` waits for a lock. `reading` waits for its client in the middle of a statement, as a cursor does. */
  state: "idle" | "working" | "locked" | "reading";
  /** Whether it has been in its statement for a second or more. */
  isSlow: boolean;
  clientPort: number | undefined;
};

/** A new connection outside of the pool. */
export type Probe = {
  /** The other sessions of the same user. `isDirect` is false behind a pooler, which makes up the ids that it tells its clients. */
  sessions(): Promise<{ sessions: ServerSession[]; isDirect: boolean }>;
  /** Ends the session, unless it has begun to work again. */
  end(session: ServerSession): Promise<unknown>;
  close(): void;
};

export type WatchedPool = {
  /** The connections that wait, including those of the application. An ORM does not show which connection has a statement of Ayes. */
  waiting(): Waiting[];
  /** Logs in like this `Waiting.client`. */
  probe(client: object): Probe;
  /** Sends a statement over each idle connection. Connections fail together, and each would otherwise cause a timeout. */
  testIdle(): void;
  isEnded(): boolean;
};

/** `isStalled` says that the server was last seen working on the statement. */
export type Abandoned = { readonly closed: Promise<void>; readonly isStalled: boolean };

type Suspect = Waiting & {
  traffic: number;
  since: number;
  probedAt?: number;
  wasIdle?: boolean;
  isStalled?: boolean;
  isAbandoned?: boolean;
  onClosed?: () => void;
};

export class Watchdog {
  readonly #pool: WatchedPool;
  readonly #rounds = new Rounds(() => this.#round());
  readonly #suspects = new Map<Socket, Suspect>();
  #alertUntil = 0;

  constructor(pool: WatchedPool) {
    this.#pool = pool;
  }

  /** Is called when a wait has timed out. The watchdog costs nothing before that. */
  alert(): void {
    this.#alertUntil = performance.now() + ALERT_MS;
    this.#rounds.wake(FIRST_ROUND_MS);
  }

  /** The caller destroys the socket if the answer arrives, and frees the connection's place when it is `closed`. */
  abandon(connection: Waiting): Abandoned {
    const closed = deferred();
    const suspect: Suspect = { ...connection, traffic: 0, since: performance.now(), isAbandoned: true };
    this.#suspects.set(connection.socket, suspect);
    suspect.onClosed = () => {
      this.#suspects.delete(connection.socket);
      closed.resolve();
    };
    connection.socket.once("close", suspect.onClosed);
    this.#rounds.wake(FIRST_ROUND_MS);
    return {
      closed: closed.promise,
      get isStalled() {
        return suspect.isStalled === true;
      },
    };
  }

  async #round(): Promise<number | undefined> {
    const now = performance.now();
    // mariadb removes all listeners from a socket that fails, so the event "close" may never arrive.
    for (const { socket, onClosed } of this.#suspects.values()) if (socket.destroyed) onClosed?.();
    if (this.#suspects.size === 0 && now > this.#alertUntil) return undefined;
    this.#sample(now);
    for (const { socket, since, probedAt = since, isAbandoned } of this.#suspects.values()) {
      if (isAbandoned && (this.#pool.isEnded() || now - probedAt > UNPROBED_MS)) cut(socket);
    }
    const due = [...this.#suspects.values()].filter(
      ({ socket, since, isAbandoned }) => !socket.destroyed && (isAbandoned || now - since >= QUIET_MS),
    );
    // A probe fails when the database is unreachable, which the calls that time out report.
    for (const [login, client] of new Map(due.map(({ login, client }) => [login, client]))) {
      const alike = due.filter((suspect) => suspect.login === login);
      await this.#examine(client, alike).catch(() => undefined);
    }
    return ROUND_MS;
  }

  #sample(now: number): void {
    // A paused socket has no traffic because its reader is slow.
    const waiting = this.#pool.waiting().filter(({ socket }) => !socket.isPaused());
    const sockets = new Set(waiting.map(({ socket }) => socket));
    for (const [socket, { isAbandoned, traffic }] of this.#suspects) {
      if (!isAbandoned && (!sockets.has(socket) || traffic !== trafficOf(socket))) this.#suspects.delete(socket);
    }
    if (now > this.#alertUntil) return;
    for (const one of waiting.filter(({ socket }) => !this.#suspects.has(socket))) {
      this.#suspects.set(one.socket, { ...one, traffic: trafficOf(one.socket), since: now });
    }
  }

  async #examine(client: object, due: readonly Suspect[]): Promise<void> {
    const probe = this.#pool.probe(client);
    const inTime = <T>(work: Promise<T>): Promise<T> => withinOrThrow(PROBE_MS, work, () => new Error("no answer"));
    try {
      const { sessions, isDirect } = await inTime(probe.sessions());
      let hasCut = false;
      for (const suspect of due) {
        suspect.probedAt = performance.now();
        const own = isDirect ? sessions.find(({ id }) => id === suspect.session) : undefined;
        // After a failover the same id can belong to another client, so only the port proves whose session it is.
        const isProven = own?.clientPort !== undefined && own.clientPort === suspect.socket.localPort;
        // Behind a pooler, any slow session can be the one.
        const candidates = sessions.filter((one) => (isDirect ? one === own : one.isSlow));
        if (isDead(suspect, candidates)) {
          cut(suspect.socket);
          hasCut = true;
        } else if (!suspect.isAbandoned || own?.state !== "locked") continue;
        if (isProven) await inTime(probe.end(own));
      }
      if (hasCut) this.#testIdle();
    } finally {
      probe.close();
    }
  }

  #testIdle(): void {
    if (this.#pool.isEnded()) return;
    this.#pool.testIdle();
    this.#alertUntil = performance.now() + ALERT_MS;
  }
}

/** An answer can be on its way during one probe, so a connection that a caller waits for is dead only after two probes agree. */
function isDead(suspect: Suspect, sessions: readonly ServerSession[]): boolean {
  const { isAbandoned, wasIdle, socket, traffic } = suspect;
  suspect.isStalled = sessions.some(({ state }) => state !== "idle" && !(isAbandoned && state === "reading"));
  suspect.wasIdle = !suspect.isStalled;
  if (suspect.isStalled || socket.destroyed) return false;
  return isAbandoned === true || (wasIdle === true && traffic === trafficOf(socket));
}

/** Changes whenever bytes move. The queue of the handle shows the progress of one large write. */
function trafficOf(socket: Socket): number {
  const queued = Number(Object(Reflect.get(socket, "_handle")).writeQueueSize ?? 0);
  return socket.bytesRead + socket.bytesWritten - queued;
}

/** Every driver treats this like a reset by the network: it rejects the pending statements, and sends no more. */
export function cut(socket: Socket): void {
  const message = "the connection was closed, because the database did not answer on it in time";
  socket.on("error", () => undefined).destroy(Object.assign(new Error(message), { code: "ETIMEDOUT" }));
}

/** Native drivers and drivers over WebSockets have no such socket. */
export function isOpenSocket(stream: unknown): stream is Socket {
  const { bytesRead, destroyed } = Object(stream) as Partial<Socket>;
  return typeof bytesRead === "number" && destroyed === false;
}
