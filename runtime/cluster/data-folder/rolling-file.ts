/**
 * A file of lines that keeps the latest: when it is full, it takes the place of an older one, and a new one begins. Nothing is flushed
 * for it.
 */

import { closeSync, fstatSync, openSync, readFileSync, renameSync, writeSync } from "node:fs";
import { requireHarmless } from "../../../storage/links.js";
import { unlessHeld } from "../../../storage/system.js";
import { tryOr } from "../../support/thrown-values.js";

export class RollingFile {
  readonly #path: string;
  readonly #mostBytes: number;
  #file: number | undefined;
  #size = 0;

  /** The older file has the same name with `.old`. */
  constructor(path: string, mostBytes: number) {
    this.#path = path;
    this.#mostBytes = mostBytes;
  }

  /** Throws what the disk says: a full one costs these lines, and no others. */
  append(lines: readonly string[]): void {
    if (this.#file !== undefined && this.#size > this.#mostBytes) {
      this.close();
      // While a reader on Windows holds one of the files, the present file grows, and the next call tries again.
      unlessHeld(() => renameSync(this.#path, this.#older));
    }
    if (this.#file === undefined) {
      requireHarmless(this.#path);
      this.#file = openSync(this.#path, "a", 0o600);
      this.#size = fstatSync(this.#file).size;
    }
    // The last line of a killed program may be cut, so a line end comes first.
    this.#size += writeSync(this.#file, `\n${lines.join("\n")}`);
  }

  /** All entries, oldest first, also those of earlier programs. `parse` throws for a line that was cut. */
  entries<Entry>(parse: (line: string) => Entry): Entry[] {
    return [this.#older, this.#path].flatMap(linesIn).flatMap((line) => tryOr([], () => [parse(line)]));
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
    this.#file = undefined;
  }

  get #older(): string {
    return `${this.#path}.old`;
  }
}

function linesIn(path: string): string[] {
  const text = tryOr("", () => readFileSync(path, "utf8"));
  return text.split("\n").filter((line) => line !== "");
}
