/** Shows the watchdog that a node works, although one long turn keeps it from responding. Reading rows counts as work. */

import type { Storage } from "../../../storage/storage.js";
import type { Transport } from "../transport/transport.js";
import type { FlushSign } from "./slow-disks.js";

/** The mark of a node that is copying a large response. That is one call, which can take seconds but always ends. */
export const SENDING = -1;
/** A mark costs a process a system call, so it is set only after this many rows. */
const ROWS_A_MARK = 256;

export class Progress {
  readonly #sign: Pick<FlushSign, "worked">;
  #rows = 0;
  #marks = 0;
  #marksAtSend = 0;

  constructor(sign: Pick<FlushSign, "worked">) {
    this.#sign = sign;
  }

  /** Counts the reads of this storage from now on, whether a turn or a call of the supervisor makes them. */
  watch(storage: Storage): void {
    const [get, scan, changes] = [storage.get.bind(storage), storage.scan.bind(storage), storage.changes.bind(storage)];
    storage.get = (key) => this.#counted(get(key), 1);
    storage.scan = (range, limit, reverse) => {
      const entries = scan(range, limit, reverse);
      return this.#counted(entries, 1 + entries.length);
    };
    storage.changes = (query) => {
      const page = changes(query);
      return this.#counted(page, "changes" in page ? 1 + page.changes.length : 1);
    };
  }

  /** Sends over `inner`. A turn sends to its client first, so only the first envelope after a mark can be large. */
  reporting(inner: Transport): Transport {
    const send: Transport["send"] = (envelope) => {
      if (this.#marks === this.#marksAtSend) return inner.send(envelope);
      this.#sign.worked(SENDING);
      inner.send(envelope);
      this.#marksAtSend = ++this.#marks;
      this.#sign.worked(this.#marks);
    };
    return { send, close: () => inner.close() };
  }

  #counted<Found>(found: Found, rows: number): Found {
    this.#rows += rows;
    if (this.#rows < ROWS_A_MARK) return found;
    this.#rows = 0;
    this.#sign.worked(++this.#marks);
    return found;
  }
}
