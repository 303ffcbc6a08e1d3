/** Carries out the steps of `actors/changes/` on a simulated cluster. A step that waits yields the time that it takes. */

import type { Readable } from "../../../../actors/changes/old-storage.js";
import { openAt } from "../../../../actors/changes/outliving.js";
import { recordsOf } from "../../../../actors/changes/rebuilt-log.js";
import {
  type Members,
  orderOf,
  type RemoteCopy,
  type Sighting,
  type Standing,
  type Steps,
} from "../../../../actors/changes/steps.js";
import { prefixRange } from "../../../../actors/data/key-order.js";
import type { Enroll } from "../../../../actors/message.js";
import { FORGOTTEN_ROWS } from "../../../../actors/outcomes/forgotten-ids.js";
import type { Concluded } from "../../../../actors/record.js";
import type { Millis, NodeId, TxnId } from "../../../../actors/transaction.js";
import { MemoryStorage } from "../../../../storage/memory.js";
import { copyForReplica, setEpoch } from "../../../../storage/memory-copy.js";
import { MemoryDisk } from "../../../../storage/memory-disk.js";
import type { Actor } from "../actor.js";
import type { Evidence } from "../checks/evidence.js";
import type { SimulatedCluster } from "../cluster.js";
import type { History } from "../history.js";
import type { Random } from "../random.js";

export type Waiting<Result> = Generator<Millis, Result>;

/** The simulated operator makes no heuristic decision. */
export type SimulatedSteps = {
  [Name in Exclude<keyof Steps, "force">]: (
    ...args: Parameters<Steps[Name]>
  ) => ReturnType<Steps[Name]> | Waiting<ReturnType<Steps[Name]>>;
};

/** What outlasts a crash of the server. `lost` has the nodes whose disk has failed. */
export type DataFolder = { members: Members; lost: Set<NodeId> };

export type Surroundings = {
  cluster: SimulatedCluster;
  evidence: Evidence;
  random: Random;
  folder: DataFolder;
  history: History;
};

/** A step has failed in a way that can happen to a real cluster, too. */
export class StepFailure extends Error {}

/** How long a call waits for a node that hangs. */
const ANSWER_MS = 2000;

export class SimulatedSite {
  readonly #around: Surroundings;
  readonly #cluster: SimulatedCluster;
  #draft: { node: NodeId; source?: NodeId; disk: MemoryDisk; adopt(): void } | undefined;

  constructor(around: Surroundings) {
    this.#around = around;
    this.#cluster = around.cluster;
  }

  get steps(): SimulatedSteps {
    return { ...this.#asking(), ...this.#onNodes(), ...this.#onStorage(), ...this.#onMembers() };
  }

  /** Calls a node. Returns undefined if it is down, or does not answer in time. */
  *#ask<Answer>(node: NodeId, call: (actor: Actor) => Answer): Waiting<Answer | undefined> {
    const { agenda } = this.#cluster;
    const actor = this.#cluster.actor(node);
    const { core } = actor;
    const end = agenda.now + ANSWER_MS;
    do yield this.#around.random.skewed(0.05, 5);
    while (actor.isPaused && agenda.now < end);
    if (!core || actor.core !== core || actor.isPaused) return undefined;
    actor.catchUp();
    const answer = actor.core === core ? call(actor) : undefined;
    return actor.core === core ? answer : undefined;
  }

  *#tell(node: NodeId, order: Enroll): Waiting<void> {
    const actor = this.#cluster.actor(node);
    const { core } = actor;
    const isTold = yield* this.#ask(node, () => actor.obey(order));
    if (!isTold && actor.core === core) actor.die("is killed, because it did not take an order");
  }

  *#askEach<Answer>(nodes: readonly NodeId[], call: (actor: Actor) => Answer): Waiting<(Answer | undefined)[]> {
    const answers: (Answer | undefined)[] = [];
    for (const node of [...nodes]) answers.push(yield* this.#ask(node, call));
    return answers;
  }

  *#lacksOf(nodes: readonly NodeId[]): Waiting<(string | undefined)[]> {
    const isStarting = (): boolean => nodes.some((node) => this.#cluster.actor(node).awaited.length > 0);
    for (let waitedMs = 0; waitedMs < ANSWER_MS && isStarting(); waitedMs += 10) yield 10;
    const serving = yield* this.#askEach(nodes, ({ serves }) => serves);
    return nodes.map((node, index) => (serving[index] ? undefined : `${node} does not serve`));
  }

  *#survey(absent: NodeId | undefined): Waiting<Sighting[]> {
    const sightings: Sighting[] = [];
    for (const node of this.#cluster.nodes.filter((one) => one !== absent)) {
      const isDown = !this.#cluster.actor(node).isUp;
      const seen = isDown ? { open: [] } : yield* this.#ask(node, (actor) => sightingAt(actor, absent));
      sightings.push({ node, isDown, ...(seen ?? { open: [], silence: `${node} is not responding` }) });
    }
    return sightings;
  }

  #standingOf(node: NodeId): Standing {
    const { core, epoch, isPaused } = this.#cluster.actor(node);
    if (!core || isPaused)
      return { node, state: this.#around.folder.lost.has(node) ? "lost" : "away", epoch, open: [] };
    const inDoubt = core.inDoubt();
    const open = openAt(
      inDoubt,
      inDoubt.map(({ txn }) => core.evidenceOf(txn)),
    );
    return { node, state: "up", epoch, open, membership: core.membership() };
  }

  #asking() {
    const site = this;
    const { agenda, gate } = this.#cluster;
    const running = () => this.#cluster.nodes.filter((node) => this.#cluster.actor(node).isUp);
    return {
      now: () => agenda.now,
      date: () => agenda.now,
      *sleep(ms) {
        yield ms;
      },
      check: () => undefined,
      isRunning: (node) => this.#cluster.actor(node).isUp,
      lacksOf: (nodes) => this.#lacksOf(nodes),
      survey: (absent) => this.#survey(absent),
      *restsWithout(node) {
        const rests = yield* site.#askEach(running(), (actor) => actor.restsWithout(node));
        return rests.every(Boolean) && gate.counters.every(({ size }) => size === 0);
      },
      standings: () => this.#cluster.nodes.map((node) => this.#standingOf(node)),
      *obey(node, order) {
        yield* site.#ask(node, (actor) => actor.obey(order));
      },
      shut() {
        gate.isShut = true;
      },
      open() {
        gate.isShut = false;
      },
      isIdle: () => gate.inside === 0,
      *orphansOf(node) {
        const open = yield* site.#askEach(running(), ({ core }) => core?.inDoubt() ?? []);
        const waiting = open.flatMap((list = []) => list.filter(({ waitingFor }) => waitingFor.includes(node)));
        const isEverywhere = (txn: string) =>
          waiting.filter((one) => one.txn === txn).length === site.#cluster.replicas.length;
        return waiting.map(({ txn }) => ({ txn, isSettling: !isEverywhere(txn), hasDatabases: false }));
      },
    } satisfies Partial<SimulatedSteps>;
  }

  #onNodes() {
    const cluster = this.#cluster;
    const site = this;
    const stopIfFailing = (node: NodeId) => {
      if (!cluster.actor(node).isUp || cluster.actor(node).isPaused) cluster.keepDown(node);
    };
    return {
      stop: (node) => cluster.keepDown(node),
      stopIfFailing,
      stopHung: (nodes) => {
        for (const node of nodes) if (cluster.actor(node).isPaused) cluster.keepDown(node);
      },
      release: (node) => this.#release(node),
      restart: (node, copy) => this.#start(node, copy),
      *launch(node, copy) {
        cluster.supervise(node);
        yield* site.#start(node, copy);
      },
      discard: (node) => cluster.discard(node),
    } satisfies Partial<SimulatedSteps>;
  }

  #release(node: NodeId): void {
    if (!this.#around.folder.lost.has(node)) this.#cluster.release(node);
  }

  *#start(node: NodeId, copy: RemoteCopy | undefined): Waiting<void> {
    if (copy) {
      yield* this.#copy(node, [copy.source], copy.epoch);
      this.#place(node);
    }
    yield this.#around.random.skewed(1, 50);
    this.#release(node);
    if (!this.#cluster.actor(node).isUp) throw new StepFailure(`${node} did not start`);
  }

  *#copy(node: NodeId, sources: readonly NodeId[], epoch: number): Waiting<NodeId> {
    const actor = this.#cluster.actorFor(node);
    if (actor.disk.room === 0) throw new StepFailure(`the disk of ${node} is full`);
    for (const source of sources) {
      const draft = yield* this.#ask(source, ({ serves, disk }) => {
        const adopt = this.#around.evidence.copyOf(source, node);
        return serves ? { node, source, adopt, disk: copyForReplica(disk, epoch) } : undefined;
      });
      this.#draft = draft;
      yield this.#around.random.skewed(1, 50);
      if (draft) return source;
    }
    throw new StepFailure("no source could be copied");
  }

  #place(node: NodeId): void {
    const draft = this.#draft;
    if (draft?.node !== node) throw new Error(`there is no draft of ${node}`);
    const actor = this.#cluster.actor(node);
    if (actor.isUp) throw new Error(`the storage of ${node} is replaced while it runs`);
    if (new MemoryStorage(draft.disk.copy()).epoch <= actor.epoch)
      throw new Error(`MEM11: the new storage of ${node} does not start above epoch ${actor.epoch}`);
    this.#forgetAbortsOf(node);
    actor.mount(draft.disk);
    draft.adopt();
    this.#around.folder.lost.delete(node);
  }

  /** MEM9. The storage of a replica is about to leave, with the aborts of three-phase commit that only this replica has logged. */
  #forgetAbortsOf(node: NodeId): void {
    const { replicas } = this.#around.folder.members;
    if (!replicas.includes(node)) return;
    this.#around.evidence.storageLeaves(node);
    const elsewhere = new Set(
      replicas.flatMap((other) => (other === node ? [] : this.#around.evidence.threePhaseAbortsAt(other))),
    );
    this.#around.history.forgetAborts(
      this.#around.evidence.threePhaseAbortsAt(node).filter((txn) => !elsewhere.has(txn)),
    );
  }

  /** MEM9. An id can run again after a rebuild only if no replica has logged its outcome. */
  #unloggedIds(): TxnId[] {
    const logged = new Set(
      this.#around.folder.members.replicas.flatMap((node) => this.#endsAt(node)).map(({ txn }) => txn),
    );
    return [...this.#around.history.transactions.keys()].filter((txn) => !logged.has(txn));
  }

  #endsAt(node: NodeId): Concluded[] {
    const records = [...new MemoryStorage(this.#cluster.actor(node).disk.copy()).replay()];
    return records.filter((record) => record.kind === "concluded");
  }

  #onStorage() {
    const site = this;
    return {
      epochsOf: (node) => [this.#cluster.actorFor(node).epoch],
      readStorage: (node) => readableOn(this.#cluster.actor(node).disk),
      condemn: (node) => {
        throw new StepFailure(`the disk of ${node} takes no verdict`);
      },
      copy: (node, sources, epoch) => this.#copy(node, sources, epoch),
      *renew(epoch) {
        const { node = "", source = "" } = site.#draft ?? {};
        yield* site.#copy(node, [source], epoch);
        return true;
      },
      place: (node) => this.#place(node),
      soundOf: (sources) => [...sources],
      spreadUploads: () => undefined,
      readLogs: (replicas) =>
        replicas.map((replica, index) => {
          const storage = new MemoryStorage(this.#cluster.actor(replica).disk.copy());
          const hashes = index === 0 ? storage.scan(prefixRange(FORGOTTEN_ROWS), Number.POSITIVE_INFINITY) : [];
          return { records: [...storage.replay()], clock: storage.reach.clock, hashes };
        }),
      draftLog: (node, { clock, epoch, hashes, ...known }) => {
        const disk = new MemoryDisk();
        const records = recordsOf(node, { ...this.#around.folder.members, membership: "all" }, known);
        const writes = hashes.map(({ key, stored }) => ({ key, ...stored }));
        new MemoryStorage(disk).commit({ records, writes, reach: { clock, begin: 0 } });
        setEpoch(disk, epoch);
        const unlogged = this.#unloggedIds();
        const adopt = (): void => {
          this.#cluster.isRebuilt = true;
          this.#around.history.forgetAborts(unlogged);
          this.#around.evidence.coordinatorLogLeaves();
        };
        this.#draft = { node, disk, adopt };
      },
    } satisfies Partial<SimulatedSteps>;
  }

  #onMembers() {
    const site = this;
    const cluster = this.#cluster;
    const { folder } = this.#around;
    const save = (members: Members): void => {
      this.#requireRoom();
      for (const node of folder.members.replicas) if (!members.replicas.includes(node)) this.#forgetAbortsOf(node);
      folder.members = members;
    };
    return {
      *enroll(members) {
        for (const node of [...cluster.nodes]) {
          cluster.actor(node).members = members;
          yield* site.#tell(node, orderOf(members));
        }
      },
      assign: (members) => cluster.assign(members),
      saveMembers: save,
      retire: (node, isMember) => {
        const { replicas, wasAlone } = folder.members;
        const rest = replicas.filter((other) => isMember || other !== node);
        save({ ...folder.members, replicas: rest, wasAlone: wasAlone === true || replicas.length === 1 });
      },
      dial: () => undefined,
      *highestPosition(replicas) {
        const clocks = yield* site.#askEach(replicas, ({ core }) => core?.positions.clock);
        return Math.max(cluster.floor, ...clocks.map((clock = 0) => clock));
      },
      *saveFloor(order) {
        site.#requireRoom();
        cluster.floor = order.floor ?? 0;
        for (const node of cluster.coordinators) if (!cluster.replicas.includes(node)) yield* site.#tell(node, order);
      },
      *raise(replicas, order) {
        const raised = yield* site.#askEach(replicas, (actor) => actor.obey(order) && actor.serves);
        return replicas.filter((_, index) => raised[index]);
      },
    } satisfies Partial<SimulatedSteps>;
  }

  /** The data folder is on the disk of the first coordinator. */
  #requireRoom(): void {
    if (this.#cluster.actor(this.#cluster.coordinators[0] ?? "").disk.spare === 0)
      throw new StepFailure("the data folder is full");
  }
}

function readableOn(disk: MemoryDisk): Readable {
  const storage = new MemoryStorage(disk.copy());
  const { reach } = storage;
  const all = { upTo: reach.clock, limit: Number.POSITIVE_INFINITY, bytes: Number.POSITIVE_INFINITY };
  const first = storage.changes({ since: 0, ...all });
  const left = "begin" in first ? first.begin : 0;
  const found = storage.changes({ since: left, ...all });
  const changes = "changes" in found ? found.changes : [];
  return { records: [...storage.replay()], changes, left, reach, hasWholeLog: true, hasWholeHistory: true };
}

function sightingAt(actor: Actor, absent: NodeId | undefined): Pick<Sighting, "open" | "need"> {
  const open = actor.settle();
  if (absent === undefined) return { open };
  if (!actor.restsWithout(absent)) return { open, need: "vote" };
  const membership = actor.core?.membership();
  return membership?.serves && membership.up.includes(absent) ? { open, need: "in-sync" } : { open };
}
