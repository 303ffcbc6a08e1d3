/**
 * Repairs contents of files that a replica has lost or damaged: copies them from another one, compares each chunk with its
 * digest, stages them like an upload, and lets the node take them over if a file still needs them.
 */

import type { Digest } from "../../../actors/data/file.js";
import type { NodeId } from "../../../actors/transaction.js";
import { mendingName } from "../../../storage/contents/contents.js";
import type { Task } from "../../api/cluster/repair.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { LoopHealth } from "../../diagnostics/outages.js";
import type { Content } from "../../encoding/file-contents.js";
import { newId } from "../../encoding/ids.js";
import type { Host } from "../../nodes/hosts/host.js";
import { isDiskFull } from "../../support/thrown-values.js";
import { reserveBeside } from "../data-folder/room-for-copy.js";
import { isServing } from "../status/serving-replicas.js";
import type { Keeper } from "./keeper.js";
import { VerifiedContent } from "./verified.js";

export type MenderOptions = {
  keepers: readonly Keeper[];
  /** A node, if it is up. */
  host(node: NodeId): Host | undefined;
  /** Is told of failed repairs that no caller awaits. */
  health?: LoopHealth | undefined;
};

/** Result of mending a content. `lost`: no replica has it. `unwanted`: no file of the node needs it. */
export type Fate = "mended" | "whole" | "lost" | "unwanted";

/** Reports of readers that wait. One that is dropped comes again with the next reading. */
const REPORTS_MOST = 1000;
/** A node flushes what it takes over. */
const TAKE_MS = 30_000;

export class Mender {
  readonly #options: MenderOptions;
  /** The repairs at each node, one after the other. */
  readonly #queues = new Map<NodeId, Map<Digest, Promise<Fate>>>();
  readonly #tasks = new Map<NodeId, Task>();
  #closed = false;

  constructor(options: MenderOptions) {
    this.#options = options;
  }

  /** The repairs under way, with their progress in bytes. */
  get tasks(): Task[] {
    return [...this.#tasks.values()].map((task) => ({ ...task }));
  }

  /** Repairs a content that a reader has found lost or damaged at this node, and whole at another one. */
  readonly report = (node: NodeId, content: Content): void => {
    if (this.#queueOf(node).size >= REPORTS_MOST) return;
    const { health } = this.#options;
    this.mend(node, content).then(
      () => health?.reset(),
      (error: unknown) => health?.failed(error),
    );
  };

  /** Resolves when a content is whole at this node, or cannot be. Rejects when its disk refuses, or the node is down. */
  mend(node: NodeId, content: Content): Promise<Fate> {
    const queue = this.#queueOf(node);
    const known = queue.get(content.digest);
    if (known) return known;
    const task = this.#taskOf(node);
    task.of += content.size;
    const end = task.of;
    const last = [...queue.values()].at(-1);
    const mended = Promise.resolve(last)
      .catch(() => undefined)
      .then(() => this.#mend(node, content, task))
      .finally(() => {
        task.done = end;
        queue.delete(content.digest);
        if (queue.size === 0) this.#tasks.delete(node);
      });
    queue.set(content.digest, mended);
    return mended;
  }

  /** Ends what is under way. */
  async close(): Promise<void> {
    this.#closed = true;
    await Promise.allSettled([...this.#queues.values()].flatMap((queue) => [...queue.values()]));
  }

  async #mend(node: NodeId, content: Content, task: Task): Promise<Fate> {
    const { keepers } = this.#options;
    const keeper = keepers.find((one) => one.node === node);
    const host = this.#options.host(node);
    if (!keeper || !host || this.#closed) throw new AyesError("unavailable", `node ${node} is not running`, { node });
    // A reader that has opened it before the repair reports it again.
    if (!(await keeper.flawIn(content))) return "whole";
    const others = keepers.filter((one) => one !== keeper);
    const source = new VerifiedContent(content, others, this.report);
    try {
      await this.#stage(keeper, source, task);
      const taken = await host.control.call((control) => control.mend(content.digest), TAKE_MS);
      return taken ? "mended" : "unwanted";
    } catch (error) {
      const { code, message } = asFailure(error);
      if (code === "corrupt-data") return (await this.#isNeeded(content.digest, host, others)) ? "lost" : "unwanted";
      throw new AyesError(code, `a file could not be restored on node ${node}: ${message}`, { node });
    } finally {
      await source.close();
      await keeper.unstage(mendingName(content.digest));
    }
  }

  /** All replicas remove the content of a file that was deleted or overwritten. A replica that catches up learns of that late. */
  async #isNeeded(digest: Digest, host: Host, others: readonly Keeper[]): Promise<boolean> {
    const serves = async ({ control }: Host): Promise<boolean> =>
      isServing(await control.call((own) => own.inspect(true)));
    const needs = async ({ control }: Host): Promise<boolean> =>
      (await control.call((own) => own.contentStatus(digest))).needed;
    const witnesses = (await serves(host)) ? [] : others.flatMap(({ node }) => this.#options.host(node) ?? []);
    const denials = witnesses.map(async (other) => (await serves(other)) && !(await needs(other)));
    const isDenied = (await Promise.all(denials.map((denial) => denial.catch(() => false)))).includes(true);
    return !isDenied && needs(host);
  }

  async #stage(keeper: Keeper, source: VerifiedContent, task: Task): Promise<void> {
    const { digest, size } = source.content;
    if (!(await source.open())) throw new AyesError("corrupt-data");
    const { free } = await keeper.room();
    const room = Math.max(0, free - reserveBeside(size));
    if (room < size) throw new AyesError("disk-full", `the file needs ${size} bytes, but only ${room} are available`);
    const file = await keeper.stage(newId());
    try {
      for (let position = 0; position < size;) {
        if (this.#closed) throw new AyesError("closed");
        const bytes = await source.read(position);
        await file.write(bytes, position);
        position += bytes.length;
        task.done += bytes.length;
      }
      await file.seal(mendingName(digest));
    } finally {
      await file.drop();
    }
  }

  #queueOf(node: NodeId): Map<Digest, Promise<Fate>> {
    return this.#queues.getOrInsertComputed(node, () => new Map<Digest, Promise<Fate>>());
  }

  #taskOf(node: NodeId): Task {
    return this.#tasks.getOrInsertComputed(node, () => ({
      what: `repair files of ${node}`,
      done: 0,
      of: 0,
      unit: "bytes",
    }));
  }
}

/** Turns an error of the file system into one of ours. */
function asFailure(error: unknown): AyesError {
  const { code, message } = error as NodeJS.ErrnoException;
  if (isDiskFull(error)) return new AyesError("disk-full", message);
  return error instanceof AyesError || code === undefined
    ? asAyesError(error)
    : new AyesError("storage-failed", message);
}
