/**
 * Puts the disk of one node back to an earlier moment, and tells from the run itself whether another node could have noticed.
 *
 * If the node is refused, the simulated operator puts its newer disk back. The run then has to keep every guarantee, which shows
 * that the old disk has done no harm.
 */

import { decodeView, isChange } from "../../../actors/membership/view.js";
import { isEnd, type LogRecord, type Prepared, partsIn } from "../../../actors/record.js";
import type { NodeId, Outcome, TxnId } from "../../../actors/transaction.js";
import type { JournalLine } from "../../../runtime/api/cluster/journal.js";
import { MemoryContents, MemoryStorage } from "../../../storage/memory.js";
import { setEpoch } from "../../../storage/memory-copy.js";
import type { MemoryDisk } from "../../../storage/memory-disk.js";
import { type RunRecord, unexpired, type Violation } from "./checks/judge.js";
import type { SimulatedCluster } from "./cluster.js";
import type { Fault } from "./misfortune.js";

/**
 * `refused`: the node was found before it acted. `harmless`: it was not refused in time, and the guarantees held.
 * `beyond a limit`: a guarantee was violated in a case that no check can see. `missed`: in any other case.
 */
export type RestoreFate = "refused" | "harmless" | "beyond a limit" | "missed";

type Volume = { disk: MemoryDisk; contents: MemoryContents };
type RestoreFault = Extract<Fault, { kind: "restore" }>;

/** A lost commit changes the data that other transactions see. It does not change their outcomes, or keep them from ending. */
const AFTER_LOST_COMMIT: readonly Violation["promise"][] = [
  "strict serializability",
  "rules of applications",
  "equal replicas",
  "contents of files",
  "changes in order",
  "restored disks are found",
];

const REFUSED_LATE = "is refused only after it has acted";

export class Restore {
  readonly #cluster: SimulatedCluster;
  readonly #miss: (says: string) => void;
  #node: NodeId | undefined;
  #snapshot: Volume | undefined;
  #newer: Volume | undefined;
  #phase: "before" | "snapshot" | "restored" | "acting" | "refused" | "cancelled" = "before";
  /** The records that only the newer disk has. */
  readonly #lost: LogRecord[] = [];
  /** The transactions in the log of the snapshot. */
  readonly #kept = new Set<TxnId>();
  /** The outcomes that each node has put on its disk. */
  readonly #outcomes = new Map<NodeId, Map<TxnId, Outcome>>();
  /** The nodes that were up when the restored node started, with the outcomes that they had by then. */
  #witnesses: { node: NodeId; epoch: number; outcomes: ReadonlyMap<TxnId, Outcome> }[] = [];
  /** The transactions whose lost records no check could see, by the limits in `docs/concepts/guarantees.md`. */
  #unseen: TxnId[] = [];
  /** Whether the restored node has served. Only an in-sync replica can act without serving. */
  #hasServed = false;
  /** The outcomes that each other node had when it first ran together with the present run of the restored node. */
  readonly #testimonies = new Map<NodeId, ReadonlyMap<TxnId, Outcome>>();
  /** The nodes that the present run of the restored node takes for up. It has waited for the testimony of each (VOUCH1). */
  readonly #heard = new Set<NodeId>();
  /** The transactions that have left `#unseen` in the present run of the restored node. */
  readonly #named: TxnId[] = [];
  /** The transactions that the restored node has logged or sent something about. */
  readonly #touched = new Set<TxnId>();
  /** The outcomes that a coordinator has forgotten. */
  readonly #released = new Set<TxnId>();

  constructor(cluster: SimulatedCluster, faults: readonly Fault[], miss: (says: string) => void) {
    this.#cluster = cluster;
    this.#miss = miss;
    const fault = faults.find((one): one is RestoreFault => one.kind === "restore");
    if (!fault) return;
    this.#node = fault.node;
    cluster.agenda.add(fault.snapshotAt, () => this.#phase === "before" && this.#takeSnapshot(fault));
    cluster.agenda.add(fault.at, () => this.#phase === "snapshot" && this.#restore(fault));
  }

  /** No disk is put back from now on. */
  heal(): void {
    if (this.#phase === "before" || this.#phase === "snapshot") this.#phase = "cancelled";
  }

  durable(node: NodeId, records: readonly LogRecord[]): void {
    if (this.#node === undefined) return;
    const outcomes = this.#outcomes.getOrInsertComputed(node, () => new Map<TxnId, Outcome>());
    for (const record of records) {
      if (isEnd(record)) outcomes.set(record.txn, record.outcome);
      this.#noteForgotten(node, record);
      if (node !== this.#node) continue;
      if (this.#phase === "snapshot") this.#lost.push(record);
      else if (this.#phase === "before") for (const txn of this.#votesIn(record)) this.#kept.add(txn);
    }
  }

  #noteForgotten(node: NodeId, record: LogRecord): void {
    if (record.kind !== "forgotten" || (record.role === "participant" && this.#cluster.replicas.includes(node))) return;
    for (const txn of record.txns) this.#released.add(txn);
  }

  started(node: NodeId): void {
    if (this.#newer && !this.#hasServed) this.#meet(node);
    if (node !== this.#node || this.#phase !== "restored") return;
    const others = this.#cluster.nodes.filter((other) => other !== node && this.#cluster.actor(other).isUp);
    this.#witnesses = others.map((other) => {
      return { node: other, epoch: this.#cluster.actor(other).epoch, outcomes: new Map(this.#outcomes.get(other)) };
    });
  }

  #meet(started: NodeId): void {
    if (started === this.#node) {
      this.#testimonies.clear();
      this.#heard.clear();
      // The check logs nothing, so a restart loses the testimony, and its witness may be down by then.
      this.#unseen.push(...this.#named.splice(0).filter((txn) => !this.#touched.has(txn)));
    }
    for (const node of this.#cluster.nodes)
      if (node !== this.#node && this.#cluster.actor(node).isUp && !this.#testimonies.has(node))
        this.#testimonies.set(node, new Map(this.#outcomes.get(node)));
  }

  line(line: JournalLine): void {
    if (line.node !== this.#node || !this.#newer) return;
    if (this.#phase === "restored") this.#judgeFirstAct(line);
    const { core } = this.#cluster.actor(line.node);
    if (!this.#hasServed && this.#phase !== "refused" && core?.membership()) this.#judgeReturn(line);
    this.#hasServed ||= core?.serves === true;
  }

  /**
   * VOUCH5. An in-sync replica acts long before it serves, and meets more witnesses meanwhile. What one of them knows is not
   * excused, unless the replica has already acted on that transaction.
   */
  #judgeReturn({ node, inputs, records, messages }: JournalLine): void {
    for (const input of inputs) if (input.kind === "peer") this.#heard[input.up ? "add" : "delete"](input.node);
    const testimonyOn = (txn: TxnId): Outcome[] =>
      this.#touched.has(txn)
        ? []
        : [...this.#heard]
            .filter((other) => !this.#cannotName(other, txn))
            .flatMap((other) => this.#testimonies.get(other)?.get(txn) ?? []);
    this.#named.push(...this.#unseen.filter((txn) => testimonyOn(txn).length > 0));
    this.#unseen = this.#unseen.filter((txn) => testimonyOn(txn).length === 0);
    const isFounding = records.some(({ record }) => record.kind === "prepared" && founds(record));
    const proof = isFounding ? this.#lostVotes.find((txn) => testimonyOn(txn).includes("committed")) : undefined;
    if (proof !== undefined) {
      this.#unseen = [];
      this.#miss(`${node} resumes without a copy, although it has lost its vote on ${proof}`);
    }
    for (const subject of [...records.map(({ record }) => record), ...messages.map(({ body }) => body)])
      if ("txn" in subject && subject.txn !== undefined) this.#touched.add(subject.txn);
  }

  /**
   * VOUCH3. Only the outcome's record shows that a coordinator has led a commit. An in-sync replica can miss a three-phase commit,
   * so the same holds for its part in one.
   */
  #cannotName(witness: NodeId, txn: TxnId): boolean {
    const { core } = this.#cluster.actor(witness);
    // A replica that has kept its vote, and has lost its own decision, has lost the commit only as its coordinator.
    const hasLed = this.#lost.some((record) => record.kind === "decided" && record.txn === txn && record.attempt !== 0);
    const isCoordinator = !this.#cluster.replicas.includes(this.#node ?? "") || (hasLed && this.#kept.has(txn));
    const isThreePhase = this.#lost.some((record) => "membership" in record && record.txn === txn);
    if (!this.#cluster.replicas.includes(witness)) return this.#released.has(txn);
    return (
      (isCoordinator || (core?.membership() !== undefined && isThreePhase)) &&
      core?.evidenceOf(txn).says === "forgotten"
    );
  }

  get #lostVotes(): TxnId[] {
    return this.#lost.flatMap((record) => this.#votesIn(record)).filter((txn) => !this.#kept.has(txn));
  }

  /** Judges the first turn in which the restored node does more than answer a `committed` read. */
  #judgeFirstAct({ node, records, messages, inputs }: JournalLine): void {
    const isRead = inputs.every(
      (input) => input.kind === "message" && input.body.kind === "read" && input.body.consistency === "committed",
    );
    if (isRead && records.length === 0 && messages.every(({ body }) => body.kind === "values")) return;
    const down = inputs.flatMap((input) => (input.kind === "peer" && !input.up ? [input.node] : []));
    this.acts(node, down);
  }

  /** Also to be called when an assertion fails at a node, because that turn leaves no line. */
  acts(node: NodeId, down: readonly NodeId[] = []): void {
    if (node !== this.#node || this.#phase !== "restored") return;
    this.#phase = "acting";
    const reachable = this.#witnesses.filter(
      ({ node: other, epoch }) => !down.includes(other) && this.#cluster.actor(other).storage?.epoch === epoch,
    );
    // VOUCH3. Only the outcome's record says who has led a commit. A coordinator has no history to search either.
    const canTell = (witness: NodeId, txn: TxnId): boolean =>
      this.#cluster.replicas.includes(witness)
        ? this.#cluster.replicas.includes(node) ||
          this.#cluster.actor(witness).core?.evidenceOf(txn).says !== "forgotten"
        : !this.#released.has(txn);
    const proof = this.#lostVotes.find((txn) =>
      reachable.some((witness) => witness.outcomes.get(txn) === "committed" && canTell(witness.node, txn)),
    );
    // An in-sync replica may act in order to catch up.
    if (proof !== undefined && this.#cluster.actor(node).core?.serves)
      this.#miss(`${node} acts, although it has lost its vote on ${proof}`);
    else {
      const isUnknown = (txn: TxnId): boolean =>
        !reachable.some((witness) => witness.outcomes.has(txn) && !this.#cannotName(witness.node, txn));
      // VOUCH3. Only a replica that is in doubt knows that a coordinator has taken part in a three-phase commit.
      const { replicas } = this.#cluster;
      const isUnnamed =
        !replicas.includes(node) &&
        this.#lost.some(({ kind }) => kind === "precommitted") &&
        replicas.some((replica) => !reachable.some((witness) => witness.node === replica));
      const isOnlyReplica = replicas.length === 1 && replicas.includes(node);
      const lost = this.#lost.flatMap((record) => ("txn" in record ? [record.txn, ...this.#votesIn(record)] : []));
      this.#unseen = isUnnamed || isOnlyReplica ? lost : lost.filter(isUnknown);
    }
  }

  /** Returns false if the node that has ended with `stale-store` is healthy. */
  accused(node: NodeId): boolean {
    const newer = this.#newer;
    if (node !== this.#node || !newer || this.#phase === "refused") return false;
    // The newer disk lacks what the node has done with the old one, so such a run cannot go on.
    if (this.#unseen.length > 0) this.#miss(`${node} ${REFUSED_LATE}`);
    else {
      this.#phase = "refused";
      this.#mount(node, newer, "its newer disk");
    }
    return true;
  }

  /** The violations that no stated limit explains. */
  unexcused(found: readonly Violation[], { history, evidence }: RunRecord): Violation[] {
    const isCommitted = (txn: TxnId): boolean =>
      evidence.committed(txn) || history.transactions.get(txn)?.told === "committed";
    // PA4, FORGET2. A coordinator forgets an outcome that a replica has on disk, and the snapshot is in doubt about it again.
    const reopened = this.#phase === "acting" ? this.#lost.filter(isEnd).map(({ txn }) => txn) : [];
    const unseen = [...this.#unseen, ...reopened.filter((txn) => this.#kept.has(txn) && this.#released.has(txn))];
    const isCommitLost = unseen.some(isCommitted);
    const isPositionLost = this.#phase === "acting" && this.#lost.some(({ kind }) => kind === "prepared");
    // The expirer reads one replica, so it misses an expiry that only the replicas with the lost commit have.
    const differences = [...evidence.differences(), ...unexpired(this.#cluster)];
    return found.filter(({ promise, says }) => {
      if (says.split(/[^\w.-]+/).some((word) => unseen.includes(word))) return false;
      // VOUCH5. An in-sync replica may catch up until it would serve. The run ends there, because neither disk has all its records.
      if (!this.#hasServed && says.endsWith(REFUSED_LATE)) return false;
      // A replica that has lost no commit may still have lost a position that a watch has passed.
      if (isPositionLost && says.startsWith("follower-")) return false;
      return !(isCommitLost && (AFTER_LOST_COMMIT.includes(promise) || differences.includes(says)));
    });
  }

  /** Undefined if no disk was put back. */
  fate(found: readonly Violation[], unexcused: readonly Violation[]): RestoreFate | undefined {
    if (!this.#newer) return undefined;
    if (found.length > 0) return unexcused.length > 0 ? "missed" : "beyond a limit";
    return this.#phase === "refused" ? "refused" : "harmless";
  }

  /** The transactions that cannot commit without this record of the restored node. */
  #votesIn(record: LogRecord): TxnId[] {
    if (record.kind === "prepared") return [record.txn, ...partsIn(record)];
    const isLed = record.kind === "claimed" || (record.kind === "decided" && record.attempt !== 0);
    return isLed && !this.#cluster.replicas.includes(this.#node ?? "") ? [record.txn] : [];
  }

  #takeSnapshot({ node }: RestoreFault): void {
    const { disk, contents } = this.#cluster.actor(node);
    this.#snapshot = { disk: disk.copy(), contents: new MemoryContents(contents) };
    this.#phase = "snapshot";
    this.#cluster.note(`a snapshot of ${node} is taken`);
  }

  #restore({ node, afterlife }: RestoreFault): void {
    const actor = this.#cluster.actor(node);
    if (actor.isUp) this.#cluster.afterlife(node, afterlife);
    actor.die("is killed");
    this.#newer = { disk: actor.disk, contents: actor.contents };
    this.#phase = "restored";
    this.#mount(node, this.#snapshot as Volume, "the snapshot");
  }

  #mount(node: NodeId, { disk, contents }: Volume, name: string): void {
    const actor = this.#cluster.actor(node);
    actor.mount(disk, contents);
    // The epoch alone would give an older disk away. This fault tests the witnesses, so the disk passes for one of the last run.
    setEpoch(disk, Math.max(new MemoryStorage(disk).epoch, actor.epoch));
    this.#cluster.note(`${node} gets ${name}`);
  }
}

/** UP3. Whether this is a vote for a view that admits no copy. The judge does not rely on the check's own test for that. */
function founds({ writes }: Prepared): boolean {
  return isChange(writes) && decodeView(writes[0]?.value ?? "").since === undefined;
}
