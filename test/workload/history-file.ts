/** The history of a run, as one file of JSON lines to which all processes append. */

import { closeSync, fstatSync, openSync, readSync, writeSync } from "node:fs";
import type { Event, Fact } from "./model/history.js";

const TICK_MS = 100;
const LAG_MS = 300;

export class HistoryFile {
  readonly path: string;
  readonly #descriptor: number;
  readonly #events: Event[] = [];
  readonly #timer: NodeJS.Timeout;
  #position = 0;

  /** It also records each time that the event loop of this process is held up. */
  constructor(path: string) {
    this.path = path;
    this.#descriptor = openSync(path, "a+");
    let tickedAt = Date.now();
    this.#timer = setInterval(() => {
      const ms = Date.now() - tickedAt;
      tickedAt += ms;
      if (ms > LAG_MS) this.record({ type: "lagged", ms });
    }, TICK_MS).unref();
  }

  /** The write is synchronous, so that a kill cannot lose it. The first line break ends any line that a kill has cut short. */
  record(fact: Fact): void {
    writeSync(this.#descriptor, `\n${JSON.stringify({ at: Date.now(), pid: process.pid, ...fact })}\n`);
  }

  /** Returns all events so far. */
  read(): readonly Event[] {
    const bytes = Buffer.alloc(fstatSync(this.#descriptor).size - this.#position);
    readSync(this.#descriptor, bytes, { position: this.#position });
    const length = bytes.lastIndexOf("\n") + 1;
    this.#position += length;
    for (const line of bytes.toString("utf8", 0, length).split("\n")) {
      try {
        if (line !== "") this.#events.push(JSON.parse(line));
      } catch {
        // The process was killed during the write, so it has not acted on this event.
      }
    }
    return this.#events;
  }

  close(): void {
    clearInterval(this.#timer);
    closeSync(this.#descriptor);
  }
}
