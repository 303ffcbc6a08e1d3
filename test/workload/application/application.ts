/** One instance of the application: its connection to Ayes, and the recording of its calls. It uses only the public API. */

import type { JobOptions, Log, Store, StoreTransaction } from "../../../runtime/client.js";
import type { HistoryFile } from "../history-file.js";
import type { Answer, Call, Send } from "../model/history.js";
import { type Database, type DatabaseAddress, LIBRARIES, type Package } from "./libraries.js";

/** With `url` the application calls `connect`, with `data` it calls `open`, and otherwise `join`. */
export type Address = { databases: Record<string, DatabaseAddress>; url?: string; data?: string };
/** `entry` is the URL of the module that exports the package under test. */
export type Settings = Address & { entry: string; poolSize: number };
export type Data = Pick<Send, "token" | "behavior" | "workMs" | "cancelled"> & { sentAt: number };

/** The application knows that it has not asked for a commit. */
export class RolledBack extends Error {}

export class Application {
  readonly store: Store;
  readonly databases: ReadonlyMap<string, Database>;
  readonly history: HistoryFile;
  /** The calls that have not returned yet. */
  readonly pending = new Set<Call>();

  private constructor(store: Store, databases: ReadonlyMap<string, Database>, history: HistoryFile) {
    this.store = store;
    this.databases = databases;
    this.history = history;
  }

  static async open(settings: Settings, history: HistoryFile): Promise<Application> {
    const { entry, poolSize, url, data } = settings;
    const ayes: Package = await import(entry);
    const databases = new Map<string, Database>();
    for (const [name, address] of Object.entries(settings.databases))
      databases.set(name, await LIBRARIES[address.library](ayes, address, poolSize));
    const stores = Object.fromEntries([...databases].map(([name, { participant }]) => [name, participant]));
    const log: Log = ({ level, event, says, job }) => {
      if (level === "warn" || level === "error")
        history.record({ type: "logged", text: `${event}: ${says}`, id: job as string | undefined });
    };
    const options = { aborts: "throw", log } as const;
    const withStores = { ...options, ...(databases.size > 0 && { stores }) };
    const enter = (): Promise<unknown> => {
      if (url !== undefined) return ayes.connect(url, withStores);
      return data === undefined ? ayes.join(stores, options) : ayes.open({ ...withStores, data, replicas: 1 });
    };
    return new Application((await enter()) as Store, databases, history);
  }

  /** Records a call and its outcome. It never rejects. */
  async record(call: Call, perform: () => Promise<Answer | undefined>): Promise<void> {
    const { name } = call;
    this.pending.add(call);
    this.history.record({ type: "called", ...call });
    try {
      const answer = await perform();
      this.history.record({ type: "returned", name, outcome: "committed", ...(answer !== undefined && { answer }) });
    } catch (thrown) {
      const isRolledBack = thrown instanceof RolledBack;
      const { definite, code, message } = Object(isRolledBack ? (thrown.cause ?? thrown) : thrown);
      const outcome = isRolledBack || definite === true ? "aborted" : "unknown";
      this.history.record({ type: "returned", name, outcome, code, error: message });
    }
    this.pending.delete(call);
  }

  /** Writes the witness of a call to the keys and to every database. */
  async witness(t: StoreTransaction, call: Call): Promise<void> {
    t.add(["witness", call.name], 1);
    for (const [name, { execute }] of this.databases)
      await execute(await t.join(name as never), witnessStatement(call));
  }
}

export function witnessStatement({ name }: Call): string {
  return `insert into witnesses values ('${name}')`;
}

export function dataOf({ token, behavior, workMs, cancelled }: Send): Data {
  return { token, behavior, workMs, ...(cancelled && { cancelled }), sentAt: Date.now() };
}

/** Odd delays are given as a time, so that both options are used. */
export function optionsOf({ id, replace, group, priority, delayMs, maxAttempts }: Send): JobOptions {
  return {
    maxAttempts,
    id,
    replace,
    group,
    priority,
    ...(delayMs && delayMs % 2 === 1 ? { at: Date.now() + delayMs } : { delayMs }),
  };
}
