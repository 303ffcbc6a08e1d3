/** Shows the `Watchdog` the connections of mysql2 and mariadb that Ayes has given up, and their sessions on the server. */

import { AyesError } from "../../../../api/errors.js";
import { TIMED_OUT, within } from "../../../../async/deadline.js";
import type { Row } from "../../../../participants/sql-branch/key-branch.js";
import { call, hasAll, objectAt, propertyAt } from "../../library-objects.js";
import {
  type Abandoned,
  cut,
  isOpenSocket,
  type Probe,
  QUIET_MS,
  type ServerSession,
  Watchdog,
} from "../../watchdog.js";

/** The name of a user may contain `@`, and that of a host may not. The limit overrides `sql_select_limit`. */
const SESSIONS = `select id, command, state, time, host, id = connection_id() from information_schema.processlist
  where user = left(user(), char_length(user()) - char_length(substring_index(user(), '@', -1)) - 1) or id = connection_id()
  limit ${Number.MAX_SAFE_INTEGER}`;
/** The states of a session that waits for its client. */
const NETWORK = /^(?:Writing to net|Reading from net|Sending to client|Receiving from client)$/;

type Ask = (text: string) => Promise<readonly Row[]>;
type Watched = { ask: Ask; release(): void; destroy(): Abandoned | undefined };
type Parts = {
  connect(): Promise<Watched>;
  idleCount(): number;
  isEnded(): boolean;
  /** Runs a text over the connection object with callbacks that is inside of each driver. */
  ask(core: object, text: string): Promise<readonly Row[]>;
};

export class MysqlWatchdog {
  readonly #watchdog: Watchdog;

  constructor({ connect, idleCount, isEnded, ask }: Parts) {
    const test = async (): Promise<void> => {
      const connection = await connect();
      const answer = await within(QUIET_MS, connection.ask("select 1")).catch(() => TIMED_OUT);
      if (answer === TIMED_OUT) connection.destroy();
      else connection.release();
    };
    this.#watchdog = new Watchdog({
      waiting: () => [],
      probe: (core) => probeLike(core, ask),
      testIdle: () => void Promise.allSettled(Array.from({ length: idleCount() }, test)),
      isEnded,
    });
  }

  /** After `destroy`, the connection sends nothing more, and it closes when the server no longer works for it. */
  watch(driven: object, send: Ask): Watched & { cutOff(): boolean } {
    let isReleased = false;
    const pending = new Set<Promise<unknown>>();
    let isDestroyed = false;
    const ask: Ask = (text) => {
      if (isDestroyed) return Promise.reject(new AyesError("unavailable", "the connection was closed"));
      const asking = send(text);
      pending.add(asking);
      return asking.finally(() => pending.delete(asking));
    };
    const destroy = (): Abandoned | undefined => {
      if (isDestroyed) return undefined;
      isDestroyed = true;
      const core = pending.size > 0 ? coreOf(driven) : {};
      const socket = socketOf(core);
      if (!isOpenSocket(socket)) return void call(driven, "destroy");
      call(core, "on", "error", ignore);
      const login = String(propertyAt(core, "config", "user") ?? propertyAt(core, "opts", "user"));
      const session = Number(propertyAt(core, "threadId"));
      const abandoned = this.#watchdog.abandon({ socket, session, client: core, login });
      void Promise.allSettled(pending).then(() => cut(socket));
      // While a statement is pending, mariadb's `destroy` would send KILL, also to a commit that waits for a replica.
      void abandoned.closed.then(() => call(driven, "destroy"));
      return abandoned;
    };
    // A late answer must not return a destroyed connection to the pool. mariadb rejects if the server is unreachable.
    const release = (): void => {
      isReleased = true;
      if (!isDestroyed) Promise.resolve(call(driven, "release")).catch(ignore);
    };
    // The server rolls back when it can no longer send the rows of a stream.
    const cutOff = (): boolean => {
      if (isReleased) return false;
      const core = coreOf(driven);
      const socket = socketOf(core);
      call(core, "on", "error", ignore);
      if (isOpenSocket(socket)) cut(socket);
      return true;
    };
    return { ask, release, destroy, cutOff };
  }
}

/** mariadb hides this object, except from the listeners of its events. */
function coreOf(driven: object): object {
  let core = propertyAt(driven, "connection");
  if (core) return core;
  call(driven, "on", "newListener", function (this: object) {
    core = this;
  });
  call(driven, "on", "error", ignore);
  return Object(core);
}

/** A wrapper of a connection may show no options. */
export function databaseOptionOf(driven: object): string | undefined {
  const core = hasAll(driven, ["on"]) ? coreOf(driven) : {};
  const database = propertyAt(core, "config", "database") ?? propertyAt(core, "opts", "database");
  return typeof database === "string" && database !== "" ? database : undefined;
}

function socketOf(core: object): unknown {
  return propertyAt(core, "socket") ?? propertyAt(core, "stream");
}

export function copyOf(settings: object): object {
  return Object.create(Object.getPrototypeOf(settings), Object.getOwnPropertyDescriptors(settings));
}

function probeLike(model: object, ask: Parts["ask"]): Probe {
  const isMysql2 = "config" in model;
  // The first argument of mysql2 is the pool that the connection belongs to.
  const given = isMysql2
    ? [null, { config: copyOf(objectAt(model, "config")) }]
    : [{ ...objectAt(model, "opts"), _events: {} }];
  const core: object = Reflect.construct(model.constructor, given);
  call(core, "on", "error", ignore);
  return {
    async sessions() {
      if (!isMysql2) await call(core, "connect");
      const rows = await ask(core, SESSIONS);
      const own = rows.find((row) => Number(row[5]) === 1);
      if (!own) throw new Error("the server does not list its sessions");
      const isDirect = Number(own[0]) === Number(propertyAt(core, "threadId"));
      return { sessions: rows.filter((row) => row !== own).map(sessionIn), isDirect };
    },
    // The session may have ended by itself.
    end: ({ id }) => ask(core, `kill ${id}`).catch(ignore),
    close() {
      const socket = socketOf(core);
      if (isOpenSocket(socket)) cut(socket);
    },
  };
}

function sessionIn([id, command, text, seconds, host]: Row): ServerSession {
  const isIdle = command === "Sleep" || NETWORK.test(String(text));
  const state = isIdle ? "idle" : text === "Waiting for table metadata lock" ? "locked" : "working";
  const clientPort = Number(/:(\d+)$/.exec(String(host))?.[1]) || undefined;
  return { id: Number(id), state, isSlow: Number(seconds) >= 1, clientPort };
}

function ignore(): void {}
