/**
 * Adds, removes and replaces replicas while the cluster runs.
 *
 * A transaction is right because every member has promised it. So the members change only when no vote is missing and no promise
 * is open, and no node may act on the old list afterwards:
 *
 * 1. The newcomer's store is copied while all go on, then brought up to date in ever shorter rounds.
 * 2. Transactions wait. That spares clients an abort; the next steps hold without it.
 * 3. The node that comes or goes is a member that is down, and all know it (MEM2), so coordinators refuse what is new.
 * 4. What has committed is concluded at every replica that is up. The rest is copied, and `cluster.json` is replaced in one step:
 *    a crash leaves the old members or the new ones.
 * 5. All hear the new list, the newcomer starts, and transactions go on.
 *
 * A commit that only lacks the acknowledgement of a replica that is down may stay open (MEM1). What is in doubt at a replica that
 * is up stops the change, since the answer may stand in the log that leaves. In an up-set step 3 also waits until the others have
 * forced that the node is out of their up-set, or a total failure would wait for it for ever.
 */

import { dirname } from "node:path";
import type { NodeId } from "../../../../actors/transaction.js";
import {
  type Added,
  type Nodes,
  REPLACE_RULES,
  type Removed,
  type ReplaceOptions,
} from "../../../api/cluster/nodes.js";
import type { Task } from "../../../api/cluster/repair.js";
import { AyesError } from "../../../api/errors.js";
import type { NodeSpec } from "../../../nodes/node-spec.js";
import type { StepControl } from "../../../nodes/supervisor/step-control.js";
import type { Supervisor } from "../../../nodes/supervisor/supervisor.js";
import { warnOfOptions } from "../../../validation/options.js";
import { writeMembers } from "../data-folder/cluster-file.js";
import type { Epochs } from "../data-folder/epochs.js";
import { requireRoom } from "../data-folder/room-for-copy.js";
import { specsOf } from "../data-folder/specs.js";
import type { Examiners } from "../examiner/examiner.js";
import type { FileService } from "../files/file-service.js";
import { registerPlace } from "../machines/register-setup.js";
import type { Parts } from "../parts.js";
import type { Barrier } from "../routing/barrier.js";
import { requireOthers } from "../status/serving-replicas.js";
import type { Tasks } from "../tasks.js";
import type { Validators } from "../validators/validators.js";
import { assignMembers, checkMember, checkNewcomer, enroll, type Members, membersWith } from "./members.js";
import { draftOf, place, requireMovable } from "./placement.js";
import { inStandstill, requireAbsent } from "./standstill.js";
import { StoreCopy } from "./store-copy.js";

export type NodeServiceOptions = {
  parts: Parts;
  supervisor: Supervisor;
  epochs: Epochs;
  files: FileService;
  examiners: Examiners;
  tasks: Tasks;
  stepping: StepControl;
  validators: Validators;
  /** Holds transactions back meanwhile. */
  barrier: Barrier;
  /** Throws when the cluster is closed. */
  checkOpen(): void;
};

export class NodeService implements Nodes {
  readonly #options: NodeServiceOptions;
  #changing: string | undefined;
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: NodeServiceOptions) {
    this.#options = options;
  }

  async add(asked?: string): Promise<Added> {
    const node = checkNewcomer(asked, this.#options.parts.shape);
    const spec = this.#specOf(node);
    return this.#change(`add ${node}`, (newcomer) => this.#still(() => this.#admit(spec, newcomer)), spec);
  }

  async remove(asked: string): Promise<Removed> {
    const { shape } = this.#options.parts;
    const node = checkMember(asked, shape, "removed");
    if (shape.replicas.length === 1)
      throw new AyesError("invalid", `${node} cannot be removed, because it is the last replica`, { node });
    await this.#sourcesFor(node);
    return this.#alone(`remove ${node}`, () => this.#still(() => this.#expel(node)));
  }

  async replace(asked: string, options: ReplaceOptions = {}): Promise<Added> {
    warnOfOptions("nodes.replace", options, REPLACE_RULES);
    if (options.at !== undefined)
      throw new AyesError("invalid", "`at` does not apply, because all replicas of this cluster are on one machine", {
        next: "leave out `at`",
      });
    const node = checkMember(asked, this.#options.parts.shape, "replaced");
    const { spec } = this.#options.supervisor.child(node);
    return this.#change(`replace ${node}`, (newcomer) => this.#still(() => this.#exchange(spec, newcomer)), spec);
  }

  /** Rejects with `changing` while members are being changed. */
  requireIdle(): void {
    if (this.#changing !== undefined) throw inProgress(this.#changing);
  }

  /** Resolves when no change is under way. To end a copy, close the examiners first. */
  async close(): Promise<void> {
    await this.#last;
  }

  /** Copies a replica while transactions go on, does the rest of the change, then waits for the contents of files. */
  async #change(
    what: string,
    work: (newcomer: StoreCopy) => Promise<Pick<Added, "kept" | "waitedMs">>,
    { self: node, cluster, folder }: NodeSpec,
  ): Promise<Added> {
    const { examiners, epochs, files, supervisor } = this.#options;
    requireMovable(folder);
    return this.#alone(what, async (task) => {
      const sources = await this.#sourcesFor(node);
      for (const source of sources) requireRoom(supervisor.child(source).spec.folder, dirname(folder));
      const identity = { cluster, node };
      const epoch = () => epochs.of(node);
      const newcomer = new StoreCopy({ folder: draftOf(folder), identity, epoch, task, examiners, supervisor });
      try {
        const { source } = await newcomer.copy(sources);
        const done = await work(newcomer);
        const { contents, lost } = await files.restorer.restored(node);
        return { node, source, keys: await this.#keysAt(node), contents, ...(lost.length > 0 && { lost }), ...done };
      } finally {
        newcomer.close();
      }
    });
  }

  /** For all nodes the new replica is first a member that is down. */
  async #admit(spec: NodeSpec, newcomer: StoreCopy): Promise<Pick<Added, "kept">> {
    const { parts, supervisor, validators } = this.#options;
    const { folder, shape } = parts;
    const [before, after] = [membersWith(shape, shape.replicas), membersWith(shape, spec.replicas)];
    let kept: string | undefined;
    await enroll(supervisor, shape, after);
    try {
      await requireAbsent(supervisor, spec.self);
      await renew(newcomer);
      validators.forget(spec.self);
      kept = place(spec.folder, "removed");
      writeMembers(folder, after);
    } catch (error) {
      await enroll(supervisor, shape, before);
      throw error;
    }
    this.#assign(after);
    try {
      await supervisor.add(spec);
    } catch (error) {
      await this.#expel(spec.self);
      throw error;
    }
    await this.#options.files.uploads.spread();
    return { ...(kept !== undefined && { kept }) };
  }

  async #expel(node: NodeId): Promise<Pick<Removed, "node" | "kept">> {
    const { parts, supervisor } = this.#options;
    const { folder, shape } = parts;
    const others = shape.replicas.filter((replica) => replica !== node);
    const after = membersWith(shape, others);
    const release = await supervisor.keepDown(node, "being removed");
    try {
      await requireAbsent(supervisor, node);
      writeMembers(folder, after);
    } catch (error) {
      await release(false);
      throw error;
    }
    const { spec } = this.#options.supervisor.child(node);
    supervisor.remove(node);
    this.#assign(after);
    await enroll(supervisor, shape, after);
    return { node, kept: spec.folder };
  }

  /** The members stay the same. */
  async #exchange({ self: node, folder }: NodeSpec, newcomer: StoreCopy): Promise<Pick<Added, "kept">> {
    const { supervisor, files } = this.#options;
    const kept = await supervisor.replaceStorage(node, "being replaced", async () => {
      await requireAbsent(supervisor, node);
      await renew(newcomer);
      return place(folder, "replaced");
    });
    await files.uploads.spread();
    return { ...(kept !== undefined && { kept }) };
  }

  #still<T>(work: () => Promise<T>): Promise<T & { waitedMs: number }> {
    return inStandstill(this.#options.supervisor, this.#options.barrier, work);
  }

  /** Runs one change at a time, and none during a repair, a compaction or stepping. */
  async #alone<T>(what: string, work: (task: Task) => Promise<T>): Promise<T> {
    const { checkOpen, tasks, stepping } = this.#options;
    checkOpen();
    this.requireIdle();
    const other = tasks.all.find((task) => /^(repair|compact) /.test(task.what));
    if (other) throw inProgress(other.what);
    if (stepping.isOn)
      throw new AyesError("in-doubt", "the replicas cannot be changed while stepping is on", {
        next: "run `ayes step off` to release the held transactions",
      });
    this.#changing = what;
    const done = tasks.run(what, work).finally(() => {
      this.#changing = undefined;
    });
    this.#last = done.catch(() => undefined);
    return done;
  }

  #assign(members: Members): void {
    const { parts, files } = this.#options;
    assignMembers(parts.shape, members);
    files.enroll(members.replicas);
  }

  /** The replicas that can be copied, and have the data when this one is gone. */
  #sourcesFor(node: NodeId): Promise<NodeId[]> {
    const { supervisor, parts } = this.#options;
    return requireOthers(node, parts.shape.replicas, supervisor);
  }

  #specOf(node: NodeId): NodeSpec {
    const { parts, epochs } = this.#options;
    const { folder, sockets, options } = parts;
    const { settings, detour } = options;
    const members = membersWith(parts.shape, [...parts.shape.replicas, node]);
    const shape = { ...parts.shape, ...members, complete: true };
    const known = { [node]: epochs.of(node) };
    const [spec] = specsOf({
      folder,
      shape,
      sockets,
      settings,
      detour,
      register: registerPlace(options),
      epochs: known,
    }).filter((one) => one.self === node);
    return spec as NodeSpec;
  }

  async #keysAt(node: NodeId): Promise<number> {
    const report = await this.#options.supervisor.host(node)?.control.call((control) => control.inspect());
    return report?.details?.keys ?? 0;
  }
}

function inProgress(what: string): AyesError {
  return new AyesError("changing", `another operation is in progress: ${what}`);
}

async function renew(newcomer: StoreCopy): Promise<void> {
  if (await newcomer.renew()) return;
  throw new AyesError("unavailable", "the new replica could not catch up with concurrent writes. Nothing was changed", {
    next: "try again when there are fewer writes",
  });
}
