/** Shows the `Watchdog` the clients of `pg` in a pool of `pg` or Knex, and their sessions on the server. */

import { call, hasAll, objectAt, propertyAt } from "../../library-objects.js";
import { requireMembers } from "../../private-members.js";
import {
  type Abandoned,
  isOpenSocket,
  type Probe,
  type ServerSession,
  type Waiting,
  Watchdog,
  type WatchedPool,
} from "../../watchdog.js";

/** A session that cannot send to a client which is reading has lost its connection, like one that is idle. */
const STATE = `case when state like 'idle%' or wait_event = 'ClientWrite' then 'idle' when wait_event = 'ClientRead' then 'reading'
  when wait_event_type = 'Lock' then 'locked' else 'working' end`;
/** A role that the connection settings select may not see the sessions of the user. */
const AS_USER = "set local role none";
const SESSIONS = `select pid::text, ${STATE} as state, nullif(client_port, -1)::text as port,
    (query_start < now() - interval '1 second')::text as slow, (pid = pg_backend_pid())::text as probe
  from pg_stat_activity where usename = session_user and datname = current_database() and backend_type = 'client backend'`;

/** The server answers a comment without running a statement, so a transaction that the application has left open is not affected. */
const PING = "-- ping";

type SessionRow = { pid: string; state: ServerSession["state"]; port: string | null; slow: string; probe: string };

const watchdogs = new WeakMap<object, Watchdog>();

/** Undefined if the object only has the shape of a pool of `pg`. */
export function watchdogOfPool(pool: object): Watchdog | undefined {
  // A wrapper that forwards every method has a function `Client` too, but not the class.
  if (hasAll(Object(Reflect.get(pool, "Client")?.prototype), ["query"])) requireMembers("pg pool", pool);
  if (!hasAll(pool, ["Client"]) || !Array.isArray(propertyAt(pool, "_clients"))) return undefined;
  return watchdogOf(pool, {
    waiting: () => (propertyAt(pool, "_clients") as object[]).flatMap((client) => waitingOf(client) ?? []),
    probe: (client) => probeOver(clientLike(client, Reflect.get(pool, "Client"), objectAt(pool, "options"))),
    testIdle: () => repeat(Number(propertyAt(pool, "idleCount")), () => call(pool, "query", PING)),
    isEnded: () => propertyAt(pool, "ending") === true,
  });
}

/** The pool of Knex does not show a client that is still connecting, and has its own timeout for that. */
export function watchdogOfKnex(knex: object): Watchdog | undefined {
  const [pool, driver] = [objectAt(knex, "client", "pool"), objectAt(knex, "client", "driver")];
  if (!hasAll(driver, ["Client"]) || !Array.isArray(propertyAt(pool, "used"))) return undefined;
  return watchdogOf(pool, {
    waiting: () =>
      (propertyAt(pool, "used") as object[]).flatMap((used) => waitingOf(objectAt(used, "resource")) ?? []),
    probe: (client) =>
      probeOver(clientLike(client, Reflect.get(driver, "Client"), objectAt(knex, "client", "connectionSettings"))),
    testIdle: () => repeat(Number(call(pool, "numFree")), () => call(knex, "raw", PING)),
    isEnded: () => propertyAt(pool, "destroyed") === true,
  });
}

/** Calls `close` when the server no longer works for this client. Returns undefined if it has done so already. */
export function closeWhenIdle(
  client: object,
  watchdog: Watchdog | undefined,
  close: () => void,
): Abandoned | undefined {
  const waiting = watchdog && waitingOf(client);
  if (!waiting) return void close();
  // This listener comes first, so that the client sends none of its queued statements.
  call(objectAt(client, "connection"), "prependOnceListener", "readyForQuery", () => {
    endClient(client);
    waiting.socket.destroy();
  });
  const abandoned = watchdog.abandon(waiting);
  void abandoned.closed.then(close);
  return abandoned;
}

/** `end` alone would wait for the server to close its side. */
export function endClient(client: object): void {
  Promise.resolve(call(client, "end")).catch(ignore);
  const socket = propertyAt(client, "connection", "stream");
  if (isOpenSocket(socket)) setImmediate(() => socket.destroy());
}

function watchdogOf(pool: object, watched: WatchedPool): Watchdog {
  return watchdogs.getOrInsertComputed(pool, () => new Watchdog(watched));
}

function waitingOf(client: object): Waiting | undefined {
  const socket = propertyAt(client, "connection", "stream");
  if (!isOpenSocket(socket) || propertyAt(client, "readyForQuery") === true) return undefined;
  // The watchdog may close the socket, and an error without a listener would end the process.
  call(client, "off", "error", ignore);
  call(client, "on", "error", ignore);
  const session = (propertyAt(client, "processID") as number | null) ?? undefined;
  return { socket, session, client, login: loginOf(client) };
}

function loginOf(client: object): string {
  return JSON.stringify(["user", "host", "port", "database"].map((name) => propertyAt(client, name)));
}

/** The current settings of the pool are preferred, because the password of an older connection may have expired. */
function clientLike(model: object, Client: new (settings: object) => object, current: object): object {
  const client = new Client(current);
  if (loginOf(client) === loginOf(model)) return client;
  const stream = { value: propertyAt(current, "stream") };
  return new Client(Object.create(objectAt(model, "connectionParameters"), { stream }));
}

function probeOver(client: object): Probe {
  call(client, "on", "error", ignore);
  const run = async (text: string) => propertyAt(await call(client, "query", `${AS_USER}; ${text}`), "1", "rows");
  return {
    async sessions() {
      await call(client, "connect");
      const rows = (await run(SESSIONS)) as SessionRow[];
      const own = rows.find(({ probe }) => probe === "true");
      if (!own) throw new Error("the server does not list its sessions");
      const sessions = rows
        .filter((row) => row !== own)
        .map(({ pid, state, port, slow }) => ({
          id: Number(pid),
          state,
          isSlow: slow !== "false",
          clientPort: Number(port) || undefined,
        }));
      return { sessions, isDirect: own.pid === String(propertyAt(client, "processID")) };
    },
    end: ({ id, clientPort }) =>
      run(
        `select pg_terminate_backend(pid) from pg_stat_activity where pid = ${id} and client_port = ${clientPort} and ${STATE} <> 'working'`,
      ),
    close: () => endClient(client),
  };
}

function repeat(times: number, query: () => unknown): void {
  for (let count = 0; count < times; count += 1) Promise.resolve(query()).catch(ignore);
}

function ignore(): void {}
