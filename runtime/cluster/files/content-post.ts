/**
 * Serves the contents of a participant to its coordinator. What is staged over a line goes with it, so a coordinator that
 * was killed leaves nothing.
 */

import { createHash, type Hash } from "node:crypto";
import type { NodeId } from "../../../actors/transaction.js";
import { clearStaged } from "../../../storage/contents/staging.js";
import { AyesError } from "../../api/errors.js";
import { deferred } from "../../async/deferred.js";
import { CHUNK_BYTES } from "../../encoding/file-contents.js";
import type { Line } from "../../network/connection.js";
import { type Answer, type Ask, type ContentCalls, type Failure, isAsk } from "./content-line.js";
import { FolderKeeper, type Reading, type Staging } from "./keeper.js";

/** Names are those of files, with a digest or an id in front. */
const NAME = /^[0-9A-Za-z]+(\.mending)?$/;

export class ContentPost {
  readonly #folder: string;
  readonly #keeper: FolderKeeper;
  #session: Session | undefined;
  /** When all before it has ended and is cleared away, a line is served. */
  #free: Promise<void> = Promise.resolve();

  /** To be made before the node starts: removes what an earlier run has left. */
  constructor(node: NodeId, folder: string) {
    this.#folder = folder;
    this.#keeper = new FolderKeeper(node, folder);
    clearStaged(folder);
  }

  /** Serves a line, in place of the last one. `end` is to be called when it is lost. */
  accept(line: Line): { hear(frame: unknown): void; end(): void } {
    this.#session?.end();
    const session = new Session(line, this.#keeper, this.#free);
    this.#session = session;
    // What cannot be removed stays until the next start.
    this.#free = session.ended.then(() => clearStaged(this.#folder)).catch(() => undefined);
    return session;
  }
}

type Staged = { file: Staging; hash: Hash; size: number };

class Session {
  readonly ended: Promise<void>;
  readonly #line: Line;
  readonly #begun: Promise<void>;
  readonly #keeper: FolderKeeper;
  readonly #staged = new Map<number, Staged>();
  readonly #read = new Map<number, Reading>();
  readonly #answering = new Set<Promise<void>>();
  #count = 0;
  readonly #end = deferred();
  #isOver = false;

  constructor(line: Line, keeper: FolderKeeper, begun: Promise<void>) {
    this.#line = line;
    this.#keeper = keeper;
    this.#begun = begun;
    this.ended = this.#end.promise.then(() => this.#clean());
  }

  hear(frame: unknown): void {
    if (this.#isOver || !isAsk(frame)) return;
    // All wait for the same promise, so they begin in their order.
    const answering = this.#begun.then(() => this.#answer(frame));
    this.#answering.add(answering);
    void answering.then(() => this.#answering.delete(answering));
  }

  end(): void {
    this.#isOver = true;
    this.#line.end("a newer connection replaced this one");
    this.#end.resolve();
  }

  async #answer({ ask, call, given }: Ask): Promise<void> {
    const answer = (more: Omit<Answer, "answer">) => this.#line.send({ answer: ask, ...more });
    try {
      answer({ value: await Reflect.apply(this.#calls[call], undefined, given) });
    } catch (error) {
      answer({ failed: failureOf(error) });
    }
  }

  async #clean(): Promise<void> {
    await Promise.all(this.#answering);
    await Promise.all([...this.#staged.values()].map(({ file }) => file.drop()));
    await Promise.all([...this.#read.values()].map((reading) => reading.close()));
  }

  readonly #calls: ContentCalls = {
    stage: async (name) => {
      const file = await this.#keeper.stage(checked(name));
      this.#count += 1;
      this.#staged.set(this.#count, { file, hash: createHash("sha256"), size: 0 });
      return this.#count;
    },
    write: async (file, position, bytes) => {
      const staged = found(this.#staged, file);
      if (position !== staged.size) throw new AyesError("invalid", "the chunks of a file arrived out of order");
      staged.size += bytes.length;
      staged.hash.update(bytes);
      await staged.file.write(bytes, position);
    },
    seal: async (file, name) => {
      const staged = found(this.#staged, file);
      if (!checked(name).startsWith(staged.hash.digest("hex"))) {
        throw new AyesError("storage-failed", "a file was corrupted in transit: its checksum does not match");
      }
      await staged.file.seal(name);
      this.#staged.delete(file);
    },
    drop: async (file) => {
      const staged = this.#staged.get(file);
      this.#staged.delete(file);
      await staged?.file.drop();
    },
    holds: (name) => this.#keeper.holds(checked(name)),
    unstage: (name) => this.#keeper.unstage(checked(name)),
    open: async (name, place) => {
      const reading = await this.#keeper.open(checked(name), place);
      if (!reading) return undefined;
      this.#count += 1;
      this.#read.set(this.#count, reading);
      return { file: this.#count, size: reading.size };
    },
    read: async (file, position, length) => {
      const buffer = Buffer.allocUnsafeSlow(Math.min(length, CHUNK_BYTES));
      return buffer.subarray(0, await found(this.#read, file).read(buffer, position));
    },
    close: async (file) => {
      const reading = this.#read.get(file);
      this.#read.delete(file);
      await reading?.close();
    },
    flawIn: (content) => {
      checked(content.digest);
      return this.#keeper.flawIn(content);
    },
    room: () => this.#keeper.room(),
  };
}

function checked(name: string): string {
  if (typeof name === "string" && NAME.test(name)) return name;
  throw new AyesError("invalid", "the name of the file content is not valid");
}

function found<T>(files: ReadonlyMap<number, T>, file: number): T {
  const one = files.get(file);
  if (one) return one;
  throw new AyesError("invalid", "the file is not open");
}

function failureOf(error: unknown): Failure {
  const { code = "storage-failed", message } = error as NodeJS.ErrnoException;
  return { code, message };
}
