/** Verifies and repairs the stores of a running cluster. */

import { join } from "node:path";
import { type Grounds, resumeWithoutLost } from "../../../actors/changes/outliving.js";
import { workText } from "../../../actors/changes/work.js";
import type { Digest } from "../../../actors/data/file.js";
import type { Key, NodeId } from "../../../actors/transaction.js";
import { isFile } from "../../../storage/guard.js";
import type { Repaired, Task, Verification } from "../../api/cluster/repair.js";
import type { NodeStatus } from "../../api/cluster/status.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import { poll } from "../../async/polling.js";
import type { ReadAnswer } from "../../encoding/results.js";
import { isBeingRepaired } from "../../engines/retries.js";
import type { ContentStatus } from "../../nodes/state/node-contents.js";
import { messageOf } from "../../support/thrown-values.js";
import { VERSION } from "../../support/version.js";
import type { ReadQuestion } from "../../validation/reads.js";
import { isIrreplaceable, SHAPE_FILE, writeShape } from "../data-folder/cluster-file.js";
import { examinerOf } from "../examiner/distant.js";
import type { Parts } from "../parts.js";
import { servingOf } from "../status/serving-replicas.js";
import type { Tasks } from "../tasks.js";
import { condemn, disputeOf, endDispute, isDisputed, noteComparison, rightIn } from "./disagreement.js";
import { PendingRebuild } from "./pending-rebuild.js";
import { repairAway, repairCoordinator, repairHere } from "./repair.js";
import { Site, type SiteParts } from "./site.js";
import { storeOf, type VerifyParts, verify } from "./verify.js";

export type RepairServiceOptions = SiteParts & {
  tasks: Tasks;
  ask(question: ReadQuestion): Promise<ReadAnswer>;
  /** The parts that keep their settings in a file of the data folder. */
  keepers(): { save(): void }[];
};

/** Attempts to compare a key that changes. One that changes each time counts as equal. */
const TRIES = 5;
const READ_MS = 5000;
const DIFFERS = "has data that differs from the other replicas";

export class RepairService {
  /** The replicas whose automatic repair is about to begin. Writes wait for them as for a repair that is under way. */
  readonly planned = new Set<NodeId>();
  /** The advice for each replica whose repair was refused with `stale-store`. It holds until a node starts or stops. */
  readonly refused = new Map<NodeId, string>();
  readonly #options: RepairServiceOptions & Pick<Parts, "folder" | "shape"> & Pick<Parts["options"], "log">;
  /** What helps replicas that held other data than the rest when all were compared last. */
  readonly #odd = new Map<NodeId, string>();
  readonly #rebuilds = new Map<NodeId, PendingRebuild>();

  constructor(options: RepairServiceOptions) {
    const { folder, shape, options: given } = options.parts;
    this.#options = { ...options, folder, shape, log: given.log };
  }

  get tasks(): Task[] {
    const running = this.#options.tasks.all;
    const planned = [...this.planned].filter((node) => !isBeingRepaired(node, running));
    return [...running, ...planned.map((node) => ({ what: workText({ kind: "repair", node }), done: 0, of: 0 }))];
  }

  /** UP5. Lets in-sync replicas resume without the lost ones, and returns those. Rejects if only an operator can decide that. */
  outlive(grounds: Grounds = {}): Promise<NodeId[]> {
    return new Site(this.#options, { task: { what: "", done: 0, of: 0 } }).run(() => resumeWithoutLost(grounds));
  }

  async repair(node: NodeId, force: boolean): Promise<Repaired> {
    const repairing = this.#rebuilds.get(node)?.finish(force) ?? this.#repair(node, force);
    const repaired = await repairing.catch((error: unknown) => {
      const { code, next } = asAyesError(error).why;
      if (code === "stale-store" && next !== undefined) this.refused.set(node, next);
      throw error;
    });
    this.#rebuilds.delete(node);
    this.#odd.delete(node);
    this.#restoreFiles();
    return repaired;
  }

  /** A data folder that was emptied while the cluster ran has lost more than a node's storage, and would not start again. */
  #restoreFiles(): void {
    const { folder, shape, keepers } = this.#options;
    if (isFile(join(folder, SHAPE_FILE))) return;
    for (const keeper of keepers()) keeper.save();
    writeShape(folder, { ...shape, version: VERSION, complete: true });
  }

  /** Gives a coordinator that was started with `rebuild` its log, now or as soon as that needs no decision. */
  async rebuild(node: NodeId): Promise<void> {
    const pending = new PendingRebuild({ ...this.#options, node, repair: (force) => this.#repair(node, force) });
    if (!(await pending.begin())) this.#rebuilds.set(node, pending);
  }

  #repair(node: NodeId, force: boolean): Promise<Repaired> {
    const { shape, supervisor, tasks } = this.#options;
    tasks.requireAlone({ kind: "repair", node });
    const isAway = supervisor.child(node).spec.machine !== undefined;
    return tasks.run({ kind: "repair", node }, async (task) => {
      const contentStatus = (digest: Digest) => this.#contentStatus(node, digest);
      const soundOf = (sources: readonly NodeId[]) => this.#soundOf(sources, task);
      const around = { ...this.#options, task, contentStatus, soundOf };
      if (isIrreplaceable(node, shape)) return repairCoordinator(node, force, around);
      await this.requireAgreement(node, true);
      return isAway ? repairAway(node, force, around) : repairHere(node, force, around);
    });
  }

  async verify(): Promise<Verification> {
    const { supervisor, tasks, log } = this.#options;
    const all = supervisor.children().map(({ spec }) => spec.self);
    const contentStatus = (node: NodeId, digest: Digest) => this.#contentStatus(node, digest);
    const found = await tasks.run({ kind: "verify" }, (task) => this.#look(all, { task, contentStatus }));
    const odd = new Set(found.differences.flatMap(({ nodes }) => nodes));
    this.#odd.clear();
    for (const { node, next = "" } of found.nodes) {
      if (!odd.has(node)) continue;
      this.#odd.set(node, next);
      log?.({ level: "error", event: "replica-differs", says: `${node} ${DIFFERS}: ${next}`, node });
    }
    if (odd.size > 0) await this.#stopWrongReplicas();
    else if (found.whole) endDispute(this.#options.folder);
    return found;
  }

  /**
   * Rejects if `verify` has found replicas that disagree, and they still do. The replica that the operator has named for a repair
   * or a replacement does not count. `canChoose`: the caller copies only a replica with the latest committed values.
   */
  async requireAgreement(except?: NodeId, canChoose = false): Promise<void> {
    const { folder, shape, supervisor } = this.#options;
    if (!isDisputed(folder)) return;
    const isReadable = (node: NodeId): boolean => shape.machines === undefined || supervisor.host(node) !== undefined;
    const found = await this.#compare(shape.replicas.filter((node) => node !== except && isReadable(node)));
    if (found.whole && found.nodes.length === shape.replicas.length) endDispute(folder);
    if (found.differences.length > 0 && !(canChoose && rightIn(found).length > 0)) throw disputeOf(found);
  }

  /** Checks and compares the rows of these replicas. Transactions wait only if a difference has to be confirmed. */
  async compareSources(replicas: readonly NodeId[]): Promise<Verification> {
    const found = await this.#look(replicas, { task: { what: "verify", done: 0, of: 0 }, rowsOnly: true });
    return found.differences.length > 0 ? this.#compare(replicas) : found;
  }

  async #stopWrongReplicas(): Promise<void> {
    const { folder, shape, supervisor, log } = this.#options;
    for (const [node, reason] of noteComparison(folder, await this.#compare(shape.replicas))) {
      await condemn(supervisor.child(node), reason).catch((error: unknown) => {
        const says = `${node} ${DIFFERS}, and could not be stopped: ${messageOf(error)}`;
        log?.({ level: "error", event: "replica-differs", says, node });
      });
    }
  }

  /** New transactions wait meanwhile. Otherwise the replica whose snapshot is taken last would seem to have the latest values. */
  async #compare(replicas: readonly NodeId[]): Promise<Verification> {
    const { barrier } = this.#options;
    const open = barrier.shut();
    try {
      await poll(() => barrier.isIdle, Boolean, READ_MS);
      return await this.#look(replicas, { task: { what: "verify", done: 0, of: 0 }, rowsOnly: true });
    } finally {
      open();
    }
  }

  /** Adds to the status of a node that it differs from the others, if nothing else is wrong with it, or the advice of a refused repair. */
  marked(node: NodeStatus): NodeStatus {
    const advice = this.refused.get(node.id);
    if (advice !== undefined && node.state === "gave-up") return { ...node, next: advice };
    const next = this.#odd.get(node.id);
    return next === undefined || node.reason !== undefined ? node : { ...node, reason: `it ${DIFFERS}`, next };
  }

  async #soundOf(sources: readonly NodeId[], task: Task): Promise<NodeId[]> {
    const { nodes } = await this.#look(sources, { task, rowsOnly: true });
    const sound = nodes.filter(({ whole }) => whole).map(({ node }) => node);
    // If all are damaged, the copy fails with the reason.
    return sound.length > 0 ? sound : [...sources];
  }

  async #look(
    nodes: readonly NodeId[],
    how: Pick<VerifyParts, "task" | "contentStatus" | "rowsOnly">,
  ): Promise<Verification> {
    const { shape, supervisor } = this.#options;
    const { replicas, membership } = shape;
    const children = supervisor.children().filter(({ spec }) => nodes.includes(spec.self));
    const away = children.find(({ spec }) => spec.machine !== undefined && !supervisor.host(spec.self))?.spec.self;
    if (away !== undefined) {
      throw new AyesError("unavailable", `${away} is unavailable, so the replicas cannot be compared`, {
        next: "verify each of the other participants through its own URL",
        node: away,
      });
    }
    const stores = children.map(({ spec }) => storeOf(spec, replicas));
    const running = replicas.filter((replica) => supervisor.host(replica) !== undefined);
    const serving = membership === "up-set" ? await servingOf(running, supervisor) : running;
    // With membership `all` nothing is written while a replica is down, so no difference needs to be confirmed.
    const moves = membership === "up-set" ? serving.length > 0 : running.length === replicas.length;
    const confirm = moves ? (key: Key) => this.#differs(key, serving) : undefined;
    const upSet = membership === "up-set" ? { founders: replicas, running, serving } : undefined;
    const examiner = (node: NodeId) => examinerOf(node, this.#options.parts, this.#options.examiners);
    return verify(stores, { ...how, confirm, upSet, running, examiner });
  }

  /** Undefined when the node is down: then its store does not change. */
  async #contentStatus(node: NodeId, digest: Digest): Promise<ContentStatus | undefined> {
    return this.#options.supervisor.ask(node, (control) => control.contentStatus(digest));
  }

  /** Ignores keys of undecided transactions. */
  async #differs(key: Key, replicas: readonly NodeId[]): Promise<boolean> {
    try {
      return await this.#holdsApart(key, replicas);
    } catch (error) {
      const { code } = asAyesError(error);
      // A replica of an up-set may fail meanwhile: from then on it is behind.
      if (code === "blocked" || (code === "unavailable" && this.#options.shape.membership === "up-set")) return false;
      throw error;
    }
  }

  /** While one replica holds the same version before and after, every other one must hold it in between. */
  async #holdsApart(key: Key, [first = "", ...others]: readonly NodeId[]): Promise<boolean> {
    const how = { consistency: "linearizable", deadlineMs: READ_MS } as const;
    const read = async (replica: NodeId) => (await this.#options.ask({ keys: [key], replica, ...how })).values[0];
    for (let tries = 0; tries < TRIES; tries += 1) {
      const before = await read(first);
      const held = await Promise.all(others.map(read));
      const after = await read(first);
      if (before?.version !== after?.version) continue;
      return held.some((stored) => stored?.version !== before?.version || !isSame(stored?.value, before?.value));
    }
    return false;
  }
}

function isSame(left: string | Uint8Array | undefined, right: string | Uint8Array | undefined): boolean {
  if (typeof left === "string" || typeof right === "string" || !left || !right) return left === right;
  return Buffer.compare(left, right) === 0;
}
