/** The write gate: keeps a thread from being ended while it is inside its storage, which can hang the whole process. */

import type { Storage } from "../../../../../storage/storage.js";
import { onExit } from "../../../../support/on-exit.js";

const OPEN = 0;
const TAKEN = 1;
const SHUT = 2;

/** One shared integer. The node takes it around each call into its storage, the supervisor shuts it before it ends the thread. */
export class WriteGate {
  readonly shared: SharedArrayBuffer;
  readonly #state: Int32Array;

  constructor(shared: SharedArrayBuffer = new SharedArrayBuffer(4)) {
    this.shared = shared;
    this.#state = new Int32Array(shared);
  }

  /** Runs `work` with the gate taken. Once the gate is shut, waits for the end of the thread. */
  pass<T>(work: () => T): T {
    this.#take();
    try {
      return work();
    } finally {
      Atomics.store(this.#state, 0, OPEN);
    }
  }

  /** Runs a part of that work which takes long and is not inside the storage. Meanwhile the thread may be ended. */
  leave(work: () => void): void {
    Atomics.store(this.#state, 0, OPEN);
    try {
      work();
    } finally {
      this.#take();
    }
  }

  #take(): void {
    if (Atomics.compareExchange(this.#state, 0, OPEN, TAKEN) !== OPEN) Atomics.wait(this.#state, 0, SHUT);
  }

  /** True once no call is under way and none will begin. */
  tryShut(): boolean {
    return Atomics.compareExchange(this.#state, 0, OPEN, SHUT) !== TAKEN;
  }
}

/** Opens a storage whose every call passes the gate, reads too: each of them runs inside LMDB. */
export function gated(gate: WriteGate, open: () => Storage): Storage {
  const storage = gate.pass(open);
  const calls: Partial<Record<keyof Storage, unknown>> = { replay: () => stepwise(gate, storage.replay()) };
  return new Proxy(storage, {
    get: (_, name: keyof Storage) => {
      const member = storage[name];
      if (typeof member !== "function") return member;
      calls[name] ??= (...values: unknown[]) => gate.pass(() => Reflect.apply(member, storage, values));
      return calls[name];
    },
  });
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
