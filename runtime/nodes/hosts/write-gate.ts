/** The write gate: keeps a thread from being ended while it is inside its storage, which can hang the whole process. */

import type { Storage } from "../../../storage/storage.js";
import { onExit } from "../../support/on-exit.js";
import type { StorageSlots } from "./storage-slots.js";

const OPEN = 0;
const TAKEN = 1;
const SHUT = 2;
/** The gate is taken, and shuts when that call ends. */
const SHUTTING = TAKEN | SHUT;

/** One shared integer. The node takes it around each call into its storage, the supervisor shuts it before it ends the thread. */
export class WriteGate {
  readonly shared: SharedArrayBuffer;
  readonly #state: Int32Array;
  readonly #slots: StorageSlots | undefined;

  constructor(shared: SharedArrayBuffer = new SharedArrayBuffer(4), slots?: StorageSlots) {
    this.#slots = slots;
    this.shared = shared;
    this.#state = new Int32Array(shared);
  }

  /** Runs `work` with the gate taken. Once the gate is shut, waits for the end of the thread. */
  pass<T>(work: () => T): T {
    this.#take();
    try {
      return work();
    } finally {
      this.#open();
    }
  }

  /** Runs a part of that work which takes long and is not inside the storage. Meanwhile the thread may be ended. */
  leave(work: () => void): void {
    this.#open();
    try {
      work();
    } finally {
      this.#take();
    }
  }

  #open(): void {
    const before = Atomics.and(this.#state, 0, ~TAKEN);
    this.#slots?.release();
    if (before === SHUTTING) Atomics.wait(this.#state, 0, SHUT);
  }

  #take(): void {
    // The slot comes first, so that a thread can be ended while it waits for a slot.
    this.#slots?.take();
    if (Atomics.compareExchange(this.#state, 0, OPEN, TAKEN) !== OPEN) Atomics.wait(this.#state, 0, SHUT);
  }

  /** True once no call is under way and none will begin. */
  tryShut(): boolean {
    return (Atomics.compareExchange(this.#state, 0, OPEN, SHUT) & TAKEN) === 0;
  }

  /** Makes sure that the thread never returns from the call that is under way, and begins no other. */
  shutBehind(): void {
    Atomics.or(this.#state, 0, SHUT);
  }
}

/** A storage whose every call passes the gate. Reads pass it too, because they also run inside LMDB. */
export class GatedStorage implements Storage {
  readonly #gate: WriteGate;
  readonly #storage: Storage;

  constructor(gate: WriteGate, open: () => Storage) {
    this.#gate = gate;
    this.#storage = gate.pass(open);
  }

  get epoch(): number {
    return this.#storage.epoch;
  }

  get reach(): Storage["reach"] {
    return this.#storage.reach;
  }

  get owes(): boolean {
    return this.#storage.owes;
  }

  get isBehind(): boolean {
    return this.#storage.isBehind;
  }

  get frame(): number {
    return this.#storage.frame;
  }

  get lean(): boolean {
    return this.#storage.lean;
  }

  readonly replay: Storage["replay"] = () => stepwise(this.#gate, this.#storage.replay());
  readonly get: Storage["get"] = (key) => this.#gate.pass(() => this.#storage.get(key));
  readonly keys: Storage["keys"] = (...query) => this.#gate.pass(() => this.#storage.keys(...query));
  readonly changes: Storage["changes"] = (query) => this.#gate.pass(() => this.#storage.changes(query));
  readonly scan: Storage["scan"] = (...query) => this.#gate.pass(() => this.#storage.scan(...query));
  readonly commit: Storage["commit"] = (batch) => this.#gate.pass(() => this.#storage.commit(batch));
  readonly take: Storage["take"] = (batch) => this.#gate.pass(() => this.#storage.take(batch));
  readonly settle: Storage["settle"] = () => this.#gate.pass(() => this.#storage.settle());
  readonly room: Storage["room"] = (isReport) => this.#gate.pass(() => this.#storage.room(isReport));
  readonly spare: Storage["spare"] = () => this.#gate.pass(() => this.#storage.spare());
  readonly stats: Storage["stats"] = () => this.#gate.pass(() => this.#storage.stats());
  readonly close: Storage["close"] = () => this.#gate.pass(() => this.#storage.close());
}

/** Each step of an iterator reads the storage. Between two steps the thread may be ended. */
function* stepwise<Item>(gate: WriteGate, items: Iterable<Item>): Iterable<Item> {
  const iterator = items[Symbol.iterator]();
  const next = () => gate.pass(() => iterator.next());
  for (let step = next(); !step.done; step = next()) yield step.value;
}

/** How long an exit waits for a disk. */
const EXIT_WITHIN_MS = 5000;
const RETRY_MS = 1;

/** Shuts the gate of a thread when the process exits, which ends its threads as they are. Returns how to take that back. */
export function guardExit(gate: WriteGate): () => void {
  return onExit(() => shutAtExit(gate));
}

/** Nothing asynchronous runs during an exit, so it waits on a number that never changes. */
function shutAtExit(gate: WriteGate): void {
  const never = new Int32Array(new SharedArrayBuffer(4));
  for (const end = performance.now() + EXIT_WITHIN_MS; performance.now() < end; Atomics.wait(never, 0, 0, RETRY_MS)) {
    if (gate.tryShut()) return;
  }
  // Acknowledged commits are on disk. Waiting for the rest would hang the process.
  process.kill(process.pid, "SIGKILL");
}
