/** Keeps records in a temporary file, for work that cannot begin before its input has ended. */

import { randomUUID } from "node:crypto";
import { type FileHandle, open, unlink } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TEMPORARY_VARIABLE } from "../../../runtime/support/system-advice.js";
import { Problem } from "../../terminal/problem.js";

export class Spool<Item> {
  readonly #file: FileHandle;

  private constructor(file: FileHandle) {
    this.#file = file;
  }

  /** The file loses its name at once, so no copy of the data is left if the process is killed. */
  static async create<Item>(): Promise<Spool<Item>> {
    const path = join(tmpdir(), `ayes-export-${randomUUID()}`);
    const file = await open(path, "wx+", 0o600).catch(refuse);
    await unlink(path);
    return new Spool(file);
  }

  async add(items: readonly Item[]): Promise<void> {
    const text = items.map((item) => `${JSON.stringify(item)}\n`).join("");
    if (text !== "") await this.#file.appendFile(text).catch(refuse);
  }

  /** `readline` would not do: it reads ahead of a slow consumer. */
  async *items(): AsyncGenerator<Item> {
    let rest = "";
    for await (const text of this.#file.createReadStream({ start: 0, encoding: "utf8", autoClose: false })) {
      const lines = (text as string).split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop() ?? "";
      for (const line of lines) yield JSON.parse(line) as Item;
    }
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

function refuse({ message }: Error): never {
  const advice = `Free some space there, or set ${TEMPORARY_VARIABLE} to another folder`;
  throw new Problem(`cannot write a temporary copy of the data to ${tmpdir()}: ${message}. ${advice}`);
}
