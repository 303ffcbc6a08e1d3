/** Copies the store of a replica that serves for another node, and brings the copy up to date. */

import type { NodeId } from "../../../actors/transaction.js";
import { contentSizes, digestsIn } from "../../../storage/contents/kept-contents.js";
import type { Identity } from "../../../storage/guard.js";
import type { Copied, Copy } from "../../../storage/maintenance/copy.js";
import type { Task } from "../../api/cluster/repair.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { tryOr } from "../../support/thrown-values.js";
import { storeBytes } from "../data-folder/room-for-copy.js";
import type { Examiner, Examiners } from "../examiner/examiner.js";
import { openServing } from "../status/serving-replicas.js";

export type StoreCopyOptions = {
  /** Where the copy is made. */
  folder: string;
  identity: Identity;
  epoch: number;
  task: Task;
  supervisor: Supervisor;
  examiners: Examiners;
};

/** Later writes are copied in rounds until a round takes no longer than this. */
const QUICK_MS = 200;
const ROUNDS = 8;

/** The bytes that new storage in `folder` takes: the largest store of the sources, and the contents that the old storage lacks. */
export async function bytesToCopy(folder: string, sources: readonly NodeId[], supervisor: Supervisor): Promise<number> {
  const folders = sources.map((source) => supervisor.child(source).spec.folder);
  const known = await digestsIn(folder);
  let bytes = Math.max(0, ...folders.map((source) => tryOr(0, () => storeBytes(source))));
  for (const source of folders) {
    for (const [digest, size] of await contentSizes(source, known)) {
      known.add(digest);
      bytes += size;
    }
  }
  return bytes;
}

export class StoreCopy {
  readonly #options: StoreCopyOptions;
  #examiner: Examiner | undefined;
  #source: NodeId | undefined;

  constructor(options: StoreCopyOptions) {
    this.#options = options;
  }

  /** Copies the first of these replicas that is not damaged. */
  async copy(sources: readonly NodeId[]): Promise<Copied & { source: NodeId }> {
    let failure = new AyesError("unavailable", "there is no other running replica to copy from");
    for (const source of sources) {
      this.#source = source;
      try {
        return { source, ...(await this.#copy(source)) };
      } catch (error) {
        const { code, message } = asAyesError(error);
        failure = new AyesError(code, `cannot copy ${source}: ${message}`, { node: source });
        this.close();
        if (code === "disk-full" || code === "closed") break;
      }
    }
    throw failure;
  }

  /** Copies later writes. False when the source has forgotten some of them. */
  async renew(epoch: number = this.#options.epoch): Promise<boolean> {
    if (!this.#source || !this.#examiner) return false;
    await openServing(this.#source, this.#examiner, this.#options.supervisor);
    return (await this.#examiner.renew({ ...this.#made, epoch }, () => undefined)) !== undefined;
  }

  close(): void {
    this.#examiner?.close();
    this.#examiner = undefined;
  }

  get #made(): Copy {
    const { folder, identity, epoch } = this.#options;
    return { folder, identity, epoch };
  }

  async #copy(source: NodeId): Promise<Copied> {
    const { task, examiners, supervisor } = this.#options;
    this.#examiner = examiners.start();
    let copied: Copied | undefined;
    for (let round = 0; round < ROUNDS; round += 1) {
      const begunAt = performance.now();
      if (!copied) {
        const { size } = await openServing(source, this.#examiner, supervisor);
        Object.assign(task, { done: 0, of: size, unit: undefined });
        copied = await this.#examiner.copy(this.#made, (rows) => {
          task.done = rows;
        });
      } else if (!(await this.renew())) copied = undefined;
      if (copied && round > 0 && performance.now() - begunAt < QUICK_MS) return copied;
    }
    // The source writes faster than it is copied: the last round takes longer, and is as right.
    if (copied) return copied;
    throw new AyesError(
      "unavailable",
      `${source} is written to so quickly that it discards changes before they can be copied`,
    );
  }
}
