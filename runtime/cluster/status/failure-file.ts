/**
 * Keeps the failing nodes of a running cluster in a file of its data folder. `ayes doctor` reads the file, because the cluster may
 * have no server, or may require a token. The file exists only while a node fails.
 */

import { readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileReplaced, retryHeld } from "../../../storage/system.js";
import type { NodeStatus } from "../../api/cluster/status.js";
import type { Log } from "../../api/log.js";
import { messageOf } from "../../support/thrown-values.js";

const NAME = "failures";
const NONE = "[]";

export type Failure = Required<Pick<NodeStatus, "id" | "reason" | "next">>;

/** The nodes that need an operator. */
function failuresIn(nodes: readonly NodeStatus[]): Failure[] {
  return nodes.flatMap(({ id, reason = "it is not up", next }) => (next === undefined ? [] : [{ id, reason, next }]));
}

export async function readFailures(folder: string): Promise<Failure[]> {
  const text = await readFile(join(folder, NAME), "utf8").catch((error: NodeJS.ErrnoException) =>
    error.code === "ENOENT" ? NONE : Promise.reject(error),
  );
  return JSON.parse(text) as Failure[];
}

export class FailureFile {
  readonly #path: string;
  readonly #log: Log | undefined;
  #text: string | undefined;
  #writing: Promise<void> = Promise.resolve();
  #isClosed = false;

  constructor(folder: string, log: Log | undefined) {
    this.#path = join(folder, NAME);
    this.#log = log;
  }

  get isEmpty(): boolean {
    return this.#text === NONE;
  }

  /** Writes in the background, because a status must not wait for a disk that may be the problem. */
  note(nodes: readonly NodeStatus[]): void {
    const text = JSON.stringify(failuresIn(nodes));
    if (text === this.#text || this.#isClosed) return;
    this.#text = text;
    this.#writing = this.#writing.then(() => this.#write(text));
  }

  close(): Promise<void> {
    this.note([]);
    this.#isClosed = true;
    return this.#writing;
  }

  async #write(text: string): Promise<void> {
    const draft = `${this.#path}.draft`;
    try {
      const remove = (path: string): Promise<void> => retryHeld(() => rm(path, { force: true }));
      await remove(draft);
      if (text === NONE) await remove(this.#path);
      else await writeFile(draft, text, { flag: "wx", mode: 0o600 }).then(() => fileReplaced(draft, this.#path));
    } catch (error) {
      const says = `cannot update ${this.#path}, so \`ayes doctor\` may miss a failing node: ${messageOf(error)}`;
      this.#log?.({ level: "warn", event: "failures-not-saved", says });
    }
  }
}
