/** LISTEN and NOTIFY, over the reserved connection where the library has one. */

import { TIMED_OUT, within } from "../../../async/deadline.js";
import { deferred } from "../../../async/deferred.js";
import { parameter, q } from "../../../participants/sql-branch/fragment.js";
import type { Listening } from "../adapter.js";
import { call, propertyAt } from "../library-objects.js";
import { ReservedConnection } from "../reserved-connection.js";
import { answered, type Database, type SpareConnection } from "./connection.js";

/** Gets each payload, and no payload when notifications may have been lost. */
type Hear = (payload?: string) => void;

const BACKEND = "select pg_backend_pid()::text as pid";
/** How long a test notification may take. */
const HEARD_MS = 1000;
/** Nothing waits for `listen`, so it can be patient with a slow connection. */
const OPEN_MS = 10_000;

/** `NOTIFY` would add an entry to `pg_stat_statements` for each payload. */
export function notify(database: Database<unknown>, channel: string, payload: string): Promise<unknown> {
  const statement = q`select 1 as one where pg_notify(${parameter(channel)}, ${parameter(payload)}) is null`;
  const { source } = database.spares();
  const withPool = (): Promise<unknown> => database.run(statement);
  return source ? ReservedConnection.of(source).use<unknown>((spare) => spare.run(statement), withPool) : withPool();
}

/** Resolves with undefined if the library cannot listen, or a pooler in transaction mode is in between. */
export async function listen(database: Database<unknown>, channel: string, hear: Hear): Promise<Listening | undefined> {
  const { source, postgresJs } = database.spares();
  if (postgresJs) return listenWithPostgresJs(postgresJs, channel, hear);
  if (!source?.canListen) return undefined;
  const reserved = ReservedConnection.of(source);
  const subscription = new Subscription(reserved, channel, hear);
  let isListening = false;
  try {
    isListening = await subscription.start(database);
    return isListening ? subscription : undefined;
  } finally {
    if (!isListening) subscription.close();
  }
}

class Subscription implements Listening {
  isOver = false;
  readonly #reserved: ReservedConnection<SpareConnection>;
  readonly #channel: string;
  readonly #hear: Hear;
  readonly #release: () => void;
  /** Present while `start` waits for its test notification. */
  #onHeard: (() => void) | undefined;
  #listeners: Set<Hear> | undefined;

  constructor(reserved: ReservedConnection<SpareConnection>, channel: string, hear: Hear) {
    this.#reserved = reserved;
    this.#channel = channel;
    this.#hear = hear;
    this.#release = reserved.hold();
  }

  /** Resolves with whether notifications arrive. */
  async start(database: Database<unknown>): Promise<boolean> {
    const backend = await this.#backend();
    if (!backend) return false;
    if (backend.isDirect) return this.#listen();
    // In transaction mode, a LISTEN would stay on a server connection of the pooler, which logs a warning for each notification.
    const other = (await database.run(BACKEND)).rows[0]?.pid;
    if (other === backend.pid || (await this.#backend())?.pid !== backend.pid || !(await this.#listen())) return false;
    // That comparison can miss a pooler that is busy, so a test notification has the last word.
    const heard = deferred();
    this.#onHeard = heard.resolve;
    await database.run(`notify ${this.#channel}`);
    return (await within(HEARD_MS, heard.promise)) !== TIMED_OUT;
  }

  /** The connection goes on listening while others hold it, and drops what nobody waits for. */
  close(): void {
    this.isOver = true;
    this.#listeners?.delete(this.#receive);
    this.#release();
  }

  /** A pooler makes up the process id that it tells its clients. */
  #backend(): Promise<{ pid: unknown; isDirect: boolean } | undefined> {
    const read = async (spare: SpareConnection) => {
      const pid = propertyAt((await spare.run(BACKEND))[0], "pid");
      return { pid, isDirect: pid === String(spare.processId) };
    };
    return this.#reserved.use<{ pid: unknown; isDirect: boolean } | undefined>(read, async () => undefined, OPEN_MS);
  }

  #listen(): Promise<boolean> {
    const subscribe = async ({ listeners, run }: SpareConnection) => {
      this.#listeners = (listeners?.get(this.#channel) ?? new Set<Hear>()).add(this.#receive);
      listeners?.set(this.#channel, this.#listeners);
      await run(`listen ${this.#channel}`);
      return true;
    };
    return this.#reserved.use(subscribe, async () => false);
  }

  readonly #receive: Hear = (payload) => {
    if (payload === undefined) this.close();
    else this.#onHeard?.();
    this.#onHeard = undefined;
    this.#hear(payload);
  };
}

/** postgres.js has its own connection for listening, which cannot be examined. So it does not listen behind any pooler. */
async function listenWithPostgresJs(sql: object, channel: string, hear: Hear): Promise<Listening | undefined> {
  const result = await answered(Promise.resolve(call(sql, "unsafe", BACKEND)));
  if (propertyAt(result, "0", "pid") !== String(propertyAt(result, "state", "pid"))) return undefined;
  let subscription: object | undefined;
  let isOver = false;
  const close = () => {
    if (!isOver && subscription) Promise.resolve(call(subscription, "unlisten")).catch(() => undefined);
    isOver = true;
  };
  // The library listens again by itself after a lost connection. The caller is told then, and starts over as with other libraries.
  const restarted = () => {
    if (!subscription || isOver) return;
    close();
    hear();
  };
  subscription = (await call(sql, "listen", channel, hear, restarted, restarted)) as object;
  return {
    get isOver() {
      return isOver;
    },
    close,
  };
}
