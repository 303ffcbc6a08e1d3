/**
 * Limits how many node threads of a process are inside their storage at the same time.
 *
 * On macOS, LMDB locks with System V semaphores, and a process can hold only ten of them (`kern.sysv.semume`). The eleventh lock
 * fails with EINVAL. A thread holds one semaphore during a write transaction, or briefly when it begins to read.
 */

import { threadId } from "node:worker_threads";

/** This leaves two semaphores for the application's own thread. */
export const SLOTS = 8;
const FREE = 0;
/** The index of a counter of releases, on which threads wait. */
const RELEASES = SLOTS;

/** Each slot holds the id of the thread that has taken it, so that the slot of a dead thread can be released. */
export class StorageSlots {
  readonly shared: SharedArrayBuffer;
  readonly #cells: Int32Array;

  constructor(shared: SharedArrayBuffer = new SharedArrayBuffer(4 * (SLOTS + 1))) {
    this.shared = shared;
    this.#cells = new Int32Array(shared);
  }

  /** Blocks until a slot is free. */
  take(thread: number = threadId): void {
    for (;;) {
      const releases = Atomics.load(this.#cells, RELEASES);
      for (let slot = 0; slot < SLOTS; slot += 1) {
        if (Atomics.compareExchange(this.#cells, slot, FREE, thread) === FREE) return;
      }
      Atomics.wait(this.#cells, RELEASES, releases);
    }
  }

  release(thread: number = threadId): void {
    for (let slot = 0; slot < SLOTS; slot += 1) Atomics.compareExchange(this.#cells, slot, thread, FREE);
    Atomics.add(this.#cells, RELEASES, 1);
    Atomics.notify(this.#cells, RELEASES);
  }
}

let slots: StorageSlots | undefined;

/** The slots that the nodes of all clusters share. Returns undefined on a system that needs no limit. */
export function storageSlots(): StorageSlots | undefined {
  if (process.platform !== "darwin") return undefined;
  slots ??= new StorageSlots();
  return slots;
}
