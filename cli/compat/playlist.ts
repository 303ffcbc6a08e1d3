/** The playlist: songs as keys of the store, URLs as values, and the vote on a change of them. */

import type { Consider, VerdictReport } from "../../actors/message.js";
import type { Key, Operation, Value } from "../../actors/transaction.js";

/** The prefix of songs: none has the name of a key that the engine keeps for itself. */
const SONGS = "song/";

export function songKey(song: string): Key {
  return `${SONGS}${song}`;
}

export function adding(song: string, url: string): Operation {
  return { op: "put", key: songKey(song), value: JSON.stringify(url) };
}

export function deleting(song: string): Operation {
  return { op: "del", key: songKey(song) };
}

export function urlOf(value: Value): string {
  return JSON.parse(String(value)) as string;
}

export class Voter {
  /** Bytes of a URL at most. */
  readonly #longest: number;
  #vetoes = false;

  constructor(longest: number) {
    this.#longest = longest;
  }

  /** Votes no on the next transaction, and only on that one. */
  vetoNext(): void {
    this.#vetoes = true;
  }

  consider({ txn, attempt, operations }: Consider): VerdictReport {
    const isTooLong = operations.some(
      (operation) => operation.op === "put" && Buffer.byteLength(urlOf(operation.value)) > this.#longest,
    );
    const detail = this.#vetoes
      ? "the master ordered a no vote"
      : isTooLong
        ? `the URL is longer than ${this.#longest} bytes`
        : "";
    this.#vetoes = false;
    return { kind: "verdict", txn, attempt, yes: detail === "", detail };
  }
}
