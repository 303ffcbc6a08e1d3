/** Finds rows in a table of sockets of Linux, such as `/proc/net/tcp`. */

import { existsSync } from "node:fs";
import { open } from "node:fs/promises";
import { SharedRuns } from "../../async/shared-runs.js";

/** `search` gets whole lines, and returns undefined if its row is not among them. */
type Lookup<Row> = { search(lines: string): Row | undefined; row?: Row | undefined };

const PIECE_BYTES = 64 * 1024;

/** The kernel walks its whole hash table to list the sockets, and again to report the end. So concurrent lookups share a read, which stops early. */
export class SocketTable<Row> {
  readonly #path: string;
  readonly #waiting: Lookup<Row>[] = [];
  readonly #reads = new SharedRuns(() => this.#read(this.#waiting.splice(0)));

  constructor(path: string) {
    this.#path = path;
  }

  async find(search: Lookup<Row>["search"]): Promise<Row | undefined> {
    const lookup: Lookup<Row> = { search };
    this.#waiting.push(lookup);
    await this.#reads.run();
    return lookup.row;
  }

  async #read(lookups: Lookup<Row>[]): Promise<void> {
    // A system without IPv6 has no table for it.
    if (!existsSync(this.#path)) return;
    const [file, piece] = [await open(this.#path), Buffer.allocUnsafe(PIECE_BYTES)];
    try {
      for (let text = ""; lookups.some(({ row }) => row === undefined);) {
        const { bytesRead } = await file.read(piece);
        if (bytesRead === 0) return;
        text += piece.toString("latin1", 0, bytesRead);
        const end = text.lastIndexOf("\n") + 1;
        for (const lookup of lookups) lookup.row ??= lookup.search(text.slice(0, end));
        text = text.slice(end);
      }
    } finally {
      await file.close();
    }
  }
}
