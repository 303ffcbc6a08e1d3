/** Carries out the steps of `actors/changes/` on a running cluster. A site serves one procedure, and decides nothing. */

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { UNREADABLE } from "../../../actors/changes/old-storage.js";
import { type Layout, type Procedure, Refusal, type Steps } from "../../../actors/changes/steps.js";
import type { NodeId } from "../../../actors/transaction.js";
import type { Copied } from "../../../storage/maintenance/copy.js";
import { writeVerdict } from "../../../storage/verdict.js";
import type { Task } from "../../api/cluster/repair.js";
import type { MachineAddress } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import type { Doubts } from "../../api/in-doubt.js";
import { ANSWER_MS } from "../../nodes/control.js";
import type { MachineControl } from "../../nodes/hosts/machine.js";
import type { NodeSpec } from "../../nodes/node-spec.js";
import { type Child, callIfUp } from "../../nodes/supervisor/child.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import type { Commits } from "../commit/commits.js";
import { assignAddress, wasAlone, writeAddress, writeGeneration, writeMembers } from "../data-folder/cluster-file.js";
import type { Epochs } from "../data-folder/epochs.js";
import { readRaised, writeRaised } from "../data-folder/raised-position.js";
import { examinerOf } from "../examiner/distant.js";
import type { Examiners } from "../examiner/examiner.js";
import type { FileService } from "../files/file-service.js";
import { type Parts, specsFor } from "../parts.js";
import type { Barrier } from "../routing/barrier.js";
import { lackOf } from "../status/serving-replicas.js";
import { draftLog, orphansOf, readLog } from "./coordinator-log.js";
import { requireVacant } from "./machine-changes.js";
import { assignMembers, enroll } from "./members.js";
import { discardDraft, draftOf, inheritContents, place, prepareDraft } from "./placement.js";
import { StoppedNodes } from "./stopped-nodes.js";
import { StoreCopy } from "./store-copy.js";
import { outdatedSources, readStorage } from "./stored-commits.js";
import { sightingOf, standingOf } from "./survey.js";

export type SiteParts = {
  parts: Parts;
  supervisor: Supervisor;
  examiners: Examiners;
  epochs: Epochs;
  files: FileService;
  /** Holds transactions back meanwhile. */
  barrier: Barrier;
  commits: Pick<Commits, "restsWithout">;
  doubt: Pick<Doubts, "list" | "resolve">;
};

/** What differs between two procedures. */
export type Errand = Partial<Pick<Carried, "check" | "soundOf">> & {
  task: Task;
  /** The address of a machine that gets new storage. */
  at?: MachineAddress | undefined;
  /** MEM12. The replica whose commits every source must have. */
  replaced?: NodeId | undefined;
};

type Carried = {
  [Name in keyof Steps]: (
    ...args: Parameters<Steps[Name]>
  ) => ReturnType<Steps[Name]> | Promise<ReturnType<Steps[Name]>>;
};

export class Site {
  /** Where `place` has moved the old storage. */
  kept: string | undefined;
  copied: Copied = { keys: 0, records: 0 };
  /** Whether a new machine has been dialled. */
  hasDialled = false;
  readonly #around: SiteParts;
  readonly #errand: Errand;
  readonly #stopped: StoppedNodes;
  #copy: StoreCopy | undefined;
  /** The folder of the node for which this procedure has begun a draft. */
  #drafted: string | undefined;
  #open: (() => void) | undefined;
  /** The machine that is being added. */
  #newcomer: NodeId = "";
  /** Why these replicas are no sources. */
  #outdated = new Map<NodeId, string>();

  constructor(around: SiteParts, errand: Errand) {
    this.#around = around;
    this.#errand = errand;
    this.#stopped = new StoppedNodes(around.supervisor);
  }

  /** Steps that do not wait follow each other in one turn of the event loop, so no client sees the state between them. */
  async run<Result>(begin: (layout: Layout) => Procedure<Result>): Promise<Result> {
    const { shape, distance } = this.#around.parts;
    const members = { coordinators: [...shape.coordinators], replicas: [...shape.replicas], wasAlone: wasAlone(shape) };
    const procedure = begin({ ...members, membership: shape.membership, isRemote: distance !== undefined });
    const steps: Carried = { ...this.#asking(), ...this.#onNodes(), ...this.#onStorage(), ...this.#onMembers() };
    try {
      for (let next = procedure.next(); ;) {
        if (next.done) return next.value;
        let result: unknown;
        try {
          result = Reflect.apply(steps[next.value.name], undefined, next.value.args);
          if (result instanceof Promise) result = await result;
        } catch (error) {
          next = procedure.throw(error);
          continue;
        }
        next = procedure.next(result);
      }
    } catch (error) {
      throw error instanceof Refusal ? new AyesError(error.code, error.message, error.about) : error;
    } finally {
      this.#copy?.close();
      if (this.#drafted !== undefined) discardDraft(this.#drafted);
      this.#stopped.end();
    }
  }

  #asking() {
    const { supervisor, barrier, commits, doubt } = this.#around;
    const others = (node: NodeId | undefined) => supervisor.children().filter(({ spec }) => spec.self !== node);
    return {
      now: () => performance.now(),
      date: () => Date.now(),
      sleep: (ms) => sleep(ms),
      check: async (sources) => {
        const { check, replaced } = this.#errand;
        await check?.(sources);
        if (replaced !== undefined) this.#outdated = await outdatedSources(replaced, sources, this.#around);
      },
      isRunning: (node) => supervisor.host(node) !== undefined,
      lacksOf: (nodes, excusesHung) =>
        Promise.all(nodes.map((node) => this.#outdated.get(node) ?? lackOf(node, supervisor, excusesHung))),
      survey: (absent) => Promise.all(others(absent).map((child) => sightingOf(child, absent))),
      restsWithout: async (node) => {
        const hosts = others(node).flatMap(({ spec }) => supervisor.host(spec.self) ?? []);
        const asked = hosts.map(({ control }) => control.call((other) => other.restsWithout(node)).catch(() => false));
        return (await Promise.all(asked)).every(Boolean) && commits.restsWithout(node);
      },
      standings: () => Promise.all(supervisor.children().map(standingOf)),
      obey: (node, order) => supervisor.ask(node, (control) => control.obey(order)),
      shut: () => {
        this.#open = barrier.shut();
      },
      open: () => this.#open?.(),
      isIdle: () => barrier.isIdle,
      orphansOf: (node) => orphansOf(node, doubt, supervisor),
      force: async (txn, reason) => void (await doubt.resolve(txn, "commit", { reason })),
    } satisfies Partial<Carried>;
  }

  #onNodes() {
    const { supervisor, parts, epochs } = this.#around;
    const stopped = this.#stopped;
    // Later the machine must not copy again, because it may have commits of its own then.
    const afterCopy = (node: NodeId) => () => delete supervisor.child(node).spec.copyFrom;
    return {
      stop: (node, keeper) => stopped.stop(node, keeper),
      stopIfFailing: (node, keeper) => stopped.stopIfFailing(node, keeper),
      stopHung: (nodes) => stopped.stopHung(nodes),
      release: (node) => stopped.release(node),
      restart: (node, copy) => {
        const { spec, keeper } = supervisor.child(node);
        if (copy) [spec.copyFrom, spec.sinceEpoch] = [copy.source, copy.epoch];
        return stopped.restart(node, keeper === "being replaced").finally(afterCopy(node));
      },
      launch: (node, copy) => {
        const remote = copy && { machine: this.#errand.at, copyFrom: copy.source, sinceEpoch: copy.epoch };
        const spec = specsFor(parts, { [node]: epochs.of(node) }).find(({ self }) => self === node) as NodeSpec;
        return supervisor.add({ ...spec, create: false, ...remote }).finally(afterCopy(node));
      },
      discard: (node) => supervisor.remove(node),
    } satisfies Partial<Carried>;
  }

  #onStorage() {
    const { supervisor, examiners, files, parts } = this.#around;
    const folderOf = (node: NodeId): string => join(parts.folder, "nodes", node);
    const { task, soundOf = (sources) => [...sources] } = this.#errand;
    return {
      epochsOf: (node) => this.#epochsOf(node),
      readStorage: (node) => {
        // Only the check of its address has shown that a machine's node does not run, and so that its log is final.
        const isFinal = !parts.distance || this.#errand.at === parts.distance.machines[node];
        return isFinal ? readStorage(node, this.#around) : UNREADABLE;
      },
      condemn: (node, reason) => {
        // The storage of a machine has been retired.
        if (supervisor.child(node).spec.machine !== undefined) return;
        mkdirSync(folderOf(node), { recursive: true, mode: 0o700 });
        writeVerdict(folderOf(node), reason);
      },
      copy: async (node, sources, epoch) => {
        this.#drafted = folderOf(node);
        const identity = { cluster: parts.shape.cluster, node };
        const draft = { folder: draftOf(folderOf(node)), identity, epoch };
        this.#copy = new StoreCopy({ ...draft, task, examiners, supervisor });
        const { source, ...copied } = await this.#copy.copy(sources.filter((one) => !this.#outdated.has(one)));
        // Transactions may wait during `place`, which then only adds the contents of later writes.
        await inheritContents(folderOf(node));
        this.copied = copied;
        return source;
      },
      renew: (epoch) => this.#copy?.renew(epoch) ?? false,
      place: async (node, became) => {
        await prepareDraft(folderOf(node));
        this.kept = place(folderOf(node), became);
      },
      soundOf,
      spreadUploads: () => files.uploads.spread(),
      readLogs: (replicas) =>
        Promise.all(
          replicas.map((node, index) =>
            readLog(supervisor.child(node).spec, examinerOf(node, parts, examiners), index === 0),
          ),
        ),
      draftLog: (node, log) => {
        // POS8. The note of the last raise may have been lost with the log.
        if (parts.distance) writeRaised(parts.folder, Math.max(log.clock, readRaised(parts.folder)));
        this.#drafted = folderOf(node);
        draftLog(supervisor.child(node).spec, parts.shape, log);
      },
    } satisfies Partial<Carried>;
  }

  /** On one machine, every node learns the epochs from the supervisor. Participants also learn them from each other. */
  async #epochsOf(node: NodeId): Promise<number[]> {
    const { supervisor, epochs, parts } = this.#around;
    const { shape, distance } = parts;
    const { at } = this.#errand;
    const epochAt = async (child: Child): Promise<number | undefined> =>
      shape.coordinators.includes(node)
        ? child.host?.seenEpoch
        : callIfUp(
            child,
            async (own) => (own as typeof own & Pick<MachineControl, "epochOf">).epochOf(node),
            ANSWER_MS,
          );
    const participants = supervisor.children().filter(({ spec }) => spec.machine !== undefined);
    const own = distance && at !== undefined ? requireVacant(node, at, shape.cluster, distance) : 0;
    return (await Promise.all([epochs.of(node), own, ...participants.map(epochAt)])).map((epoch) => epoch ?? 0);
  }

  #onMembers() {
    const { supervisor, files, parts } = this.#around;
    const { folder, shape, distance } = parts;
    const { at } = this.#errand;
    return {
      enroll: (members) => enroll(supervisor, shape, members),
      assign: (members) => {
        assignMembers(shape, members);
        files.enroll(members.replicas);
      },
      saveMembers: (members) =>
        distance ? writeAddress(folder, shape, this.#newcomer, at) : writeMembers(folder, members),
      retire: (node, isMember) => writeGeneration(folder, shape, node, isMember ? at : undefined),
      dial: (node, isDialled) => {
        [this.#newcomer, this.hasDialled] = [node, true];
        assignAddress(shape, node, isDialled ? at : undefined);
      },
      highestPosition: async (replicas) => {
        const reports = await Promise.all(replicas.map((node) => supervisor.ask(node, (own) => own.inspect(true))));
        return Math.max(readRaised(folder), ...reports.map((report) => report?.clock ?? 0));
      },
      saveFloor: async (order) => {
        const { floor = 0 } = order;
        writeRaised(folder, floor);
        for (const { spec } of supervisor.children()) spec.floor = floor;
        const tell = (node: NodeId): Promise<void> =>
          supervisor.configure(node, { floor }, (own) => own.obey(order)).catch(() => supervisor.host(node)?.kill());
        await Promise.all(shape.coordinators.filter((node) => !shape.replicas.includes(node)).map(tell));
      },
      raise: async (replicas, order) => {
        // The report shows that the node has survived the flush.
        const ask = (node: NodeId) => supervisor.ask(node, (own) => own.obey(order).then(() => own.inspect(true)));
        const reports = await Promise.all(replicas.map(ask));
        return replicas.filter((_, index) => reports[index] && !reports[index].awaited);
      },
    } satisfies Partial<Carried>;
  }
}
