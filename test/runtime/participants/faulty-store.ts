/** A store in memory that keeps the contract of participants, unless it is told to break a rule of it. */

import type {
  BranchId,
  BranchOptions,
  CustomBranch,
  CustomParticipant,
  Ending,
  Finding,
  OpenedParticipant,
  ParticipantSetup,
  PreparedBranch,
} from "../../../runtime/client.js";

/** What it does wrong. */
export type Fault =
  | "hides promises"
  | "shows promises"
  | "forgets to commit"
  | "only the owner ends"
  | "commits twice"
  | "drops what is unknown"
  | "keeps locks"
  | "loses the first half"
  | "keeps what was only read"
  | "leaks connections"
  | "complains of what has ended"
  | "dies with its program"
  | "dies with the store"
  | "waits for a stopped owner"
  | "obeys who wakes"
  | "fails on a second recovery"
  | "cuts names"
  | "lists others"
  | "ends others"
  | "needs a setting"
  | "is vague"
  | "gives connections back"
  | "waits for ever";

type Promised = { id: BranchId; since: number; writes: Map<string, string>; connection: Connection };
type Connection = { promised?: Promised | undefined; isStopped?: boolean };

const POOL = 4;
const MOST_LETTERS = 63;

export class FaultyStore {
  readonly fault: Fault | undefined;
  readonly entries = new Map<string, string>();
  readonly locks = new Map<string, string>();
  promised = new Map<string, Promised>();

  constructor(fault?: Fault) {
    this.fault = fault;
  }

  get setup(): ParticipantSetup<Handle> {
    return {
      // Faults that wait for ever would take long to be found.
      ...(this.fault && { patienceMs: 300 }),
      open: async () => this.open(),
      write: (handle, name, text) => handle.write(name, text),
      read: (handle, name) => handle.read(name),
      outside: {
        write: async (name, text) => this.write(name, text),
        read: async (name) => this.read(name),
      },
      fail: (handle) => handle.fail(),
      restart: async () => {
        if (this.fault === "dies with the store") this.promised.clear();
      },
      start: (id, name, text) => this.start(id, name, text),
      unfit: async () => ({ findings: [UNFIT[this.fault === "is vague" ? 1 : 0]], setting: "promises = 10" }),
    };
  }

  open(): OpenedParticipant<Handle> {
    const participant = new FaultyParticipant(this);
    const write = (name: string, text: string) => participant.writePlainly(name, text);
    return { participant, write, close: async () => undefined };
  }

  async start(id: BranchId, name: string, text: string) {
    const participant = new FaultyParticipant(this);
    const branch = await participant.begin(id, { deadlineMs: 1000 });
    await branch.handle.write(name, text);
    await branch.prepare();
    let wake = () => {};
    const kill = (signal: string) => {
      if (signal === "SIGKILL" && this.fault === "dies with its program") this.promised.delete(keyOf(id));
      branch.handle.connection.isStopped = signal === "SIGSTOP";
      if (signal === "SIGCONT") wake();
    };
    const commit = async () => {
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
      if (this.fault === "obeys who wakes") this.entries.set(name, text);
      await branch.end("committed");
    };
    return { kill, commit };
  }

  read(name: string): string | undefined {
    const promised = [...this.promised.values()].find(({ writes }) => writes.has(name));
    return (this.fault === "shows promises" ? promised?.writes.get(name) : undefined) ?? this.entries.get(name);
  }

  write(name: string, text: string): void {
    if (this.locks.has(name)) throw new Error(`${name} is locked`);
    this.entries.set(name, text);
  }

  free(txn: string): void {
    if (this.fault === "keeps locks") return;
    for (const [name, holder] of this.locks) if (holder === txn) this.locks.delete(name);
  }
}

class FaultyParticipant implements CustomParticipant<Handle> {
  readonly store: FaultyStore;
  readonly pool: Connection[] = Array.from({ length: POOL }, () => ({}));
  readonly ended = new Map<string, Promised>();

  constructor(store: FaultyStore) {
    this.store = store;
  }

  async begin(id: BranchId, options: BranchOptions): Promise<FaultyBranch> {
    const connection = this.pool.shift();
    if (!connection) throw new Error("the pool is empty");
    return new FaultyBranch(this, id, connection, options);
  }

  async prepared(scope: string): Promise<PreparedBranch[]> {
    const { fault, promised } = this.store;
    if (fault === "hides promises") return [];
    const ours = [...promised.values()].filter(({ id }) => fault === "lists others" || id.scope === scope);
    return ours.map(({ id, since }) => ({ ...id, since }));
  }

  async end(id: BranchId, ending: Ending, own?: Connection): Promise<void> {
    const { fault, promised, entries } = this.store;
    const key = fault === "ends others" ? ([...promised.keys()].find((key) => key.endsWith(id.txn)) ?? "") : keyOf(id);
    const found = promised.get(key) ?? (fault === "commits twice" ? this.ended.get(key) : undefined);
    if (!found) {
      if (fault === "complains of what has ended") throw new Error("there is no such branch");
      return;
    }
    await this.#stumble(key, found, own);
    if (ending === "committed" && fault !== "forgets to commit") {
      for (const [name, text] of found.writes) entries.set(name, text);
    }
    promised.delete(key);
    this.ended.set(key, found);
    found.connection.promised = undefined;
    this.store.free(id.txn);
  }

  /** Does what keeps a faulty store from ending a promise. */
  async #stumble(key: string, { connection, writes }: Promised, own: Connection | undefined): Promise<void> {
    const { fault, promised } = this.store;
    if (fault === "waits for a stopped owner" && connection.isStopped) await new Promise(() => {});
    if (fault === "only the owner ends" && own !== connection) throw new Error("its connection has it");
    if (fault === "keeps what was only read" && writes.size === 0) throw new Error("it was rolled back");
    if (fault !== "fails on a second recovery") return;
    await new Promise(setImmediate);
    if (!promised.has(key)) throw new Error("another recovery was here");
  }

  async check(): Promise<Finding[]> {
    return this.store.fault === "needs a setting" ? [UNFIT[0]] : [];
  }

  /** A statement over the next connection of the pool. */
  async writePlainly(name: string, text: string): Promise<void> {
    const connection = this.pool.shift() ?? {};
    this.pool.push(connection);
    if (connection.promised) throw new Error("this connection has promised, and can only read");
    this.store.write(name, text);
  }
}

export class FaultyBranch implements CustomBranch<Handle> {
  readonly handle: Handle;
  readonly #participant: FaultyParticipant;
  readonly #id: BranchId;

  constructor(participant: FaultyParticipant, id: BranchId, connection: Connection, options: BranchOptions) {
    this.#participant = participant;
    this.#id = participant.store.fault === "cuts names" ? { ...id, store: id.store.slice(0, MOST_LETTERS) } : id;
    this.handle = new Handle(participant.store, id.txn, connection, options);
  }

  async prepare(): Promise<"prepared" | "unchanged"> {
    const { writes, connection } = this.handle;
    const { store } = this.#participant;
    if (writes.size === 0 && store.fault !== "keeps what was only read") {
      if (store.fault !== "leaks connections") this.#participant.pool.push(connection);
      return "unchanged";
    }
    const promised = { id: this.#id, since: Date.now(), writes, connection };
    connection.promised = promised;
    store.promised.set(keyOf(this.#id), promised);
    return "prepared";
  }

  async end(ending: Ending | "unknown"): Promise<void> {
    const { store, pool } = this.#participant;
    const { connection } = this.handle;
    const isPromised = connection.promised !== undefined;
    const isKept = ending === "unknown" && isPromised && store.fault !== "drops what is unknown";
    if (!isPromised || isKept) {
      if (!isPromised) store.free(this.#id.txn);
      pool.push(isKept && store.fault !== "gives connections back" ? {} : connection);
      return;
    }
    await this.#participant.end(this.#id, ending === "committed" ? ending : "aborted", connection);
    pool.push({});
  }
}

export class Handle {
  readonly connection: Connection;
  writes = new Map<string, string>();
  readonly #store: FaultyStore;
  readonly #txn: string;
  readonly #options: BranchOptions;

  constructor(store: FaultyStore, txn: string, connection: Connection, options: BranchOptions) {
    this.#store = store;
    this.#txn = txn;
    this.connection = connection;
    this.#options = options;
  }

  async write(name: string, text: string): Promise<void> {
    const holder = this.#store.locks.get(name) ?? this.#txn;
    if (holder !== this.#txn) {
      if (this.#store.fault === "waits for ever") await new Promise(() => {});
      throw new Error(`${name} was not free within ${this.#options.deadlineMs} ms`);
    }
    this.#store.locks.set(name, this.#txn);
    this.writes.set(name, text);
  }

  async read(name: string): Promise<string | undefined> {
    return this.writes.get(name) ?? this.#store.entries.get(name);
  }

  async fail(): Promise<never> {
    if (this.#store.fault === "loses the first half") this.writes = new Map();
    throw new Error("there is a mistake in it");
  }
}

const UNFIT: readonly [Finding, Finding] = [
  { prevents: true, says: "it cannot promise", next: "set promises = 10 and restart it" },
  { prevents: true, says: "it cannot promise", next: "see the manual" },
];

function keyOf({ scope, store, txn }: BranchId): string {
  return `${scope}:${store}:${txn}`;
}
