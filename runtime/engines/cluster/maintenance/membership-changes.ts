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
 * A replica that leaves is ended before step 2 if it does not respond. A new machine copies its storage in step 4, and starts before
 * `cluster.json` names it. That is safe, because every old member still takes part in every commit.
 *
 * A commit that only lacks the acknowledgement of a replica that is down may stay open (MEM1). What is in doubt at a replica that
 * is up stops the change, since the answer may stand in the log that leaves. In an up-set step 3 also waits until the others have
 * forced that the node is out of their up-set, or a total failure would wait for it for ever.
 */

import { dirname } from "node:path";
import type { NodeId } from "../../../../actors/transaction.js";
import {
  type Added,
  type AddOptions,
  type Nodes,
  REPLACE_RULES,
  type Removed,
  type ReplaceOptions,
} from "../../../api/cluster/nodes.js";
import type { Task } from "../../../api/cluster/repair.js";
import type { MachineAddress } from "../../../api/cluster/shape.js";
import { AyesError, asAyesError } from "../../../api/errors.js";
import { poll } from "../../../async/polling.js";
import type { NodeSpec } from "../../../nodes/node-spec.js";
import type { StepControl } from "../../../nodes/supervisor/step-control.js";
import type { Release, Supervisor } from "../../../nodes/supervisor/supervisor.js";
import { warnOfOptions } from "../../../validation/options.js";
import { writeGeneration, writeMembers } from "../data-folder/cluster-file.js";
import type { Epochs } from "../data-folder/epochs.js";
import { requireDisk } from "../data-folder/own-disk.js";
import { requireRoom } from "../data-folder/room-for-copy.js";
import type { Examiners } from "../examiner/examiner.js";
import type { FileService } from "../files/file-service.js";
import { type Parts, specsFor } from "../parts.js";
import type { Barrier } from "../routing/barrier.js";
import { requireOthers } from "../status/serving-replicas.js";
import type { Tasks } from "../tasks.js";
import type { Validators } from "../validators/validators.js";
import { admitMachine, cancelCopy, replaceAway, requireVacant } from "./machine-changes.js";
import { assignMembers, checkMember, checkNewcomer, enroll, type Members, membersWith } from "./members.js";
import { draftOf, place } from "./placement.js";
import type { RepairService } from "./repair-service.js";
import { inStandstill, requireAbsent, restartingHung, stoppingIfFailed } from "./standstill.js";
import { StoreCopy } from "./store-copy.js";
import { requireContents, requireFollowers } from "./survivors.js";

export type NodeServiceOptions = {
  parts: Parts;
  supervisor: Supervisor;
  epochs: Epochs;
  repairs: Pick<RepairService, "requireAgreement">;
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

const CANCELLED_WITHIN_MS = 10_000;

export class NodeService implements Nodes {
  readonly #options: NodeServiceOptions;
  #changing: string | undefined;
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: NodeServiceOptions) {
    this.#options = options;
  }

  async add(asked?: string, options: AddOptions = {}): Promise<Added> {
    const { parts, supervisor, validators, files } = this.#options;
    const { folder, shape, distance } = parts;
    const at = this.#addressIn("nodes.add", options);
    const node = checkNewcomer(asked, shape);
    const spec = this.#specOf(node);
    if (!distance)
      return this.#change(`add ${node}`, (newcomer) => this.#still(() => this.#admit(spec, newcomer)), spec);
    if (asked === undefined || at === undefined) {
      throw new AyesError("invalid", "a new replica of a cluster on several machines needs a name and an address", {
        next: "start `ayes participant --id NODE` with an empty data folder, then run `ayes node add NODE --at HOST:PORT`",
      });
    }
    return this.#alone(`add ${node}`, async () => {
      await requireVacant(node, at, shape.cluster, distance);
      await this.#options.repairs.requireAgreement();
      await requireFollowers(await this.#sourcesFor(node), supervisor);
      validators.forget(node);
      const assign = (members: Members): void => this.#assign(members);
      const done = await this.#still(async () => {
        const admitted = await admitMachine(spec, at, { folder, shape, supervisor, assign });
        await files.uploads.spread();
        return admitted;
      });
      return { ...(await this.#filled(node)), ...done };
    });
  }

  async remove(asked: string): Promise<Removed> {
    const { parts, supervisor, tasks } = this.#options;
    const { shape, distance } = parts;
    const node = checkMember(asked, shape, "removed");
    if (shape.replicas.length === 1)
      throw new AyesError("invalid", `${node} cannot be removed, because it is the last replica`, { node });
    const isOver = (): boolean => !tasks.all.some(({ what }) => what.endsWith(` ${node}`));
    if (cancelCopy(supervisor.child(node))) await poll(isOver, Boolean, CANCELLED_WITHIN_MS);
    if (!shape.replicas.includes(node)) return { node, waitedMs: 0 };
    return this.#alone(`remove ${node}`, async () => {
      const survivors = await this.#sourcesFor(node);
      if (distance) await requireFollowers(survivors, supervisor);
      const lost = await requireContents(node, survivors, supervisor);
      const others = shape.replicas.filter((other) => other !== node && !survivors.includes(other));
      const stop = (): Promise<Release> => supervisor.fence(node, "being removed");
      const removed = await restartingHung(others, supervisor, () =>
        this.#without(node, stop, () => this.#expel(node)),
      );
      return { ...removed, ...(lost.length > 0 && { lost }) };
    });
  }

  async replace(asked: string, options: ReplaceOptions = {}): Promise<Added> {
    const { parts, supervisor, files } = this.#options;
    const { folder, shape, distance } = parts;
    const at = this.#addressIn("nodes.replace", options);
    const node = checkMember(asked, shape, "replaced");
    const { spec } = supervisor.child(node);
    if (!distance) return this.#change(`replace ${node}`, (newcomer) => this.#exchange(spec, newcomer), spec);
    const { restorer } = files;
    return this.#alone(`replace ${node}`, async () => {
      await this.#options.repairs.requireAgreement(node);
      return replaceAway(node, at, { folder, shape, supervisor, distance, restorer });
    });
  }

  #addressIn(call: string, options: ReplaceOptions): MachineAddress | undefined {
    warnOfOptions(call, options, REPLACE_RULES);
    if (options.at === undefined || this.#options.parts.distance) return options.at;
    throw new AyesError("invalid", "`at` does not apply, because all replicas of this cluster are on one machine", {
      next: "leave out `at`",
    });
  }

  /** Rejects with `changing` while members are being changed. */
  requireIdle(): void {
    if (this.#changing !== undefined) throw inProgress(this.#changing);
  }

  /** Resolves when no change is under way. To end a copy, close the examiners first. */
  async close(): Promise<void> {
    for (const child of this.#options.supervisor.children()) cancelCopy(child);
    await this.#last;
  }

  /** Copies a replica while transactions go on, does the rest of the change, then waits for the contents of files. */
  async #change(
    what: string,
    work: (newcomer: StoreCopy) => Promise<Pick<Added, "kept" | "waitedMs">>,
    { self: node, cluster, folder }: NodeSpec,
  ): Promise<Added> {
    const { examiners, epochs, supervisor } = this.#options;
    return this.#alone(what, async (task) => {
      await supervisor.requireEnded(node);
      requireDisk(folder);
      await this.#options.repairs.requireAgreement(node);
      const sources = await this.#sourcesFor(node);
      if (this.#options.parts.shape.replicas.includes(node)) await requireContents(node, sources, supervisor);
      for (const source of sources) requireRoom(supervisor.child(source).spec.folder, dirname(draftOf(folder)));
      const identity = { cluster, node };
      const epoch = () => epochs.of(node);
      const newcomer = new StoreCopy({ folder: draftOf(folder), identity, epoch, task, examiners, supervisor });
      try {
        const { source } = await newcomer.copy(sources);
        const done = await work(newcomer);
        return { ...(await this.#filled(node)), source, ...done };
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
      const release = await supervisor.fence(spec.self, "being removed");
      await this.#expel(spec.self).catch(() => release(false));
      throw error;
    }
    await this.#options.files.uploads.spread();
    return { ...(kept !== undefined && { kept }) };
  }

  /** Removes a node that is kept down. */
  async #expel(node: NodeId): Promise<Pick<Removed, "node" | "kept">> {
    const { parts, supervisor } = this.#options;
    const { folder, shape, distance } = parts;
    const others = shape.replicas.filter((replica) => replica !== node);
    const after = membersWith(shape, others);
    await requireAbsent(supervisor, node);
    if (distance) writeGeneration(folder, shape, node, undefined);
    else writeMembers(folder, after);
    const { spec } = supervisor.child(node);
    supervisor.remove(node);
    this.#assign(after);
    await enroll(supervisor, shape, after);
    return { node, ...(!distance && { kept: spec.folder }) };
  }

  /** The members stay the same. */
  #exchange({ self: node, folder }: NodeSpec, newcomer: StoreCopy): Promise<Pick<Added, "kept" | "waitedMs">> {
    const { supervisor, files } = this.#options;
    const stop = (): Promise<Release> => supervisor.keepDown(node, "being replaced");
    return this.#without(node, stop, async (release) => {
      await requireAbsent(supervisor, node);
      await renew(newcomer);
      const kept = place(folder, "replaced");
      await release(true, true);
      await files.uploads.spread();
      return { ...(kept !== undefined && { kept }) };
    });
  }

  /** Does the work in a standstill, with the node down. If the work fails, the node is started again if it was running. */
  async #without<T>(
    node: NodeId,
    stop: () => Promise<Release>,
    work: (release: Release) => Promise<T>,
  ): Promise<T & { waitedMs: number }> {
    const child = this.#options.supervisor.child(node);
    let stopped: Promise<Release> | undefined;
    const stopOnce = (): Promise<Release> => (stopped ??= stop());
    try {
      return await stoppingIfFailed(child, stopOnce, () => this.#still(async () => work(await stopOnce()), node));
    } catch (error) {
      // A failed node may not start, and the status says so. The caller needs the reason of the refusal.
      if (child.keeper !== undefined) await stopped?.then((release) => release(false)).catch(() => undefined);
      throw error;
    }
  }

  #still<T>(work: () => Promise<T>, leaving?: NodeId): Promise<T & { waitedMs: number }> {
    return inStandstill(this.#options.supervisor, this.#options.barrier, work, leaving);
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
    const shape = { ...parts.shape, ...membersWith(parts.shape, [...parts.shape.replicas, node]), complete: true };
    const spec = specsFor({ ...parts, shape }, { [node]: epochs.of(node) }).find((one) => one.self === node);
    return spec as NodeSpec;
  }

  /** Waits until a new replica has the contents of all files. */
  async #filled(node: NodeId): Promise<Pick<Added, "node" | "keys" | "contents" | "lost">> {
    const { contents, lost } = await this.#options.files.restorer.restored(node).catch((error: unknown) => {
      const { code, message } = asAyesError(error);
      const next = "run `ayes status`. The copy continues whenever the replica is up";
      throw new AyesError(code, `${node} is now a member, but may lack the contents of files: ${message}`, {
        node,
        next,
      });
    });
    const report = await this.#options.supervisor.ask(node, (control) => control.inspect());
    return { node, keys: report?.details?.keys ?? 0, contents, ...(lost.length > 0 && { lost }) };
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
