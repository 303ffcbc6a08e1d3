/** Gathers evidence from disks and messages while a run goes on. The judge uses nothing else. */

import { pathIn } from "../../../../actors/data/file.js";
import { isWithin, prefixRange } from "../../../../actors/data/key-order.js";
import { decodeView, VIEW_KEY, type View } from "../../../../actors/membership/view.js";
import type { Envelope } from "../../../../actors/message.js";
import { FORGOTTEN_ROWS } from "../../../../actors/outcomes/forgotten-ids.js";
import {
  type Concluded,
  type EndRecord,
  isDiscard,
  isEnd,
  isLed,
  type LogRecord,
  type Prepared,
  partsIn,
  wayOf,
} from "../../../../actors/record.js";
import type { Footprint, Key, KeyRange, NodeId, Outcome, TxnId, Write } from "../../../../actors/transaction.js";
import { COUNTED } from "../../../../actors/two-phase/variants/vote-count.js";
import { footprintOf } from "../../../../actors/vote.js";
import type { JournalLine } from "../../../../runtime/api/cluster/journal.js";
import type { Membership } from "../../../../runtime/api/cluster/shape.js";
import type { Reading } from "../history.js";

/** Stands for the writer of a key that was never written. */
export const NOBODY: TxnId = "";

type Promised = Pick<Prepared, "txn" | "attempt" | "reads" | "ranges"> & { writes: readonly Write[] };

/** A transaction and which attempt at it. */
type Attempt = string;

/** Last writers of some keys. A key within `ranges` that is missing from `keys` had no writer yet. */
type ReadWriters = { keys: ReadonlyMap<Key, TxnId>; ranges: readonly KeyRange[] };

/** The actions of one replica, in the order of its own log. */
type Replica = {
  promised: Map<Attempt, readonly Write[]>;
  /** The latest joint promise of a transaction. */
  joint: Map<TxnId, Prepared>;
  concluded: Set<Attempt>;
  /** The three-phase commits whose abort it has logged, including those that it has forgotten. */
  aborted: Set<TxnId>;
  /** The last transaction that changed each key, by a put or a delete, and the one before the last turn. */
  writer: Map<Key, TxnId>;
  before: ReadonlyMap<Key, TxnId>;
};

export class Evidence {
  /** Each outcome of an attempt that a node recorded durably or reported, with the first node that did. */
  readonly #outcomes = new Map<Attempt, Map<Outcome, NodeId>>();
  /** The nodes that have logged the abort of a transaction whose client counts the votes. */
  readonly #vetoes = new Map<Attempt, Set<NodeId>>();
  /** Transactions that committed, and in which attempt. */
  readonly #committed = new Map<TxnId, number>();
  /** MEM9. The commits without writes whose only record has left with a coordinator's log. */
  readonly #unrecorded = new Set<TxnId>();
  /** Writers that a transaction found on its keys and in its ranges when it was first promised. */
  readonly #found = new Map<Attempt, ReadWriters>();
  /** The keys and ranges of transactions that a replica was to decide alone. */
  readonly #asked = new Map<Attempt, Footprint>();
  /** What an attempt was first prepared to write. The storage that has prepared it may have left. */
  readonly #writes = new Map<Attempt, readonly Write[]>();
  /** The attempts that were prepared before a replica's storage left. */
  readonly #outlived = new Set<Attempt>();
  /** Every key that was ever written. */
  readonly #keys = new Set<Key>();
  /** Last writers at a replica after the turn in which it answered, and before it; by the very object of the answer. */
  readonly #answered = new Map<object, ReadonlyMap<Key, TxnId>[]>();
  /** The writers that a leader knew when it began to change the members. */
  readonly #changes = new Map<Attempt, ReadonlyMap<Key, TxnId>>();
  readonly findings: string[] = [];
  readonly #membership: Membership;
  readonly #replicas = new Map<NodeId, Replica>();

  /** Only those that hold data must have promised what they commit. */
  constructor(replicas: readonly NodeId[], membership: Membership) {
    this.#membership = membership;
    for (const node of replicas) {
      const promised = { promised: new Map(), joint: new Map(), concluded: new Set<Attempt>() };
      this.#replicas.set(node, { ...promised, aborted: new Set(), writer: new Map(), before: new Map() });
    }
  }

  /** Notes what a replica has now. The returned function gives that to the node that gets the copy. */
  copyOf(source: NodeId, node: NodeId): () => void {
    const { promised, joint, concluded, aborted, writer } = this.#replicas.get(source) as Replica;
    const copy = { promised: new Map(promised), joint: new Map(joint), concluded: new Set(concluded) };
    const replica = { ...copy, aborted: new Set(aborted), writer: new Map(writer), before: new Map(writer) };
    return () => this.#replicas.set(node, replica);
  }

  /** Records that are durable at a node, in order. Those that it has again after a restart say nothing new. */
  durable(node: NodeId, records: readonly LogRecord[], writes: readonly Write[]): void {
    for (const record of records) {
      if (record.kind === "prepared") this.#note(node, record);
      else if (isEnd(record) && !isDiscard(record)) this.#end(node, record, writes);
    }
    for (const write of writes) this.#wrote(node, write);
  }

  #end(node: NodeId, record: EndRecord, writes: readonly Write[]): void {
    this.#outcome(node, record);
    if (record.outcome === "aborted" && record.attempt === COUNTED) this.#noteVeto(node, nameOf(record.txn, COUNTED));
    if (record.kind !== "concluded") return;
    if (record.outcome === "committed") this.#commit(node, record, writes);
    else if (record.membership) this.#replicas.get(node)?.aborted.add(record.txn);
  }

  threePhaseAbortsAt(node: NodeId): TxnId[] {
    return [...(this.#replicas.get(node)?.aborted ?? [])];
  }

  #noteVeto(node: NodeId, name: Attempt): void {
    this.#vetoes.set(name, (this.#vetoes.get(name) ?? new Set<NodeId>()).add(node));
  }

  /** MEM1. A missing vote counts as yes, so an abort that only this storage has logged no longer binds. What clients were told does. */
  storageLeaves(node: NodeId): void {
    const batches = [...this.#replicas.values()].flatMap(({ joint }) => [...joint.keys()]);
    for (const name of [...this.#writes.keys(), ...batches.map((txn) => nameOf(txn, COUNTED))])
      this.#outlived.add(name);
    for (const [name, nodes] of this.#vetoes)
      if (nodes.delete(node) && nodes.size === 0) this.#outcomes.get(name)?.delete("aborted");
  }

  /** FORGET1. Whether a replica whose data could show the outcome of this client-counted transaction has left. */
  hasOutlivedStorage(txn: TxnId): boolean {
    return this.#outlived.has(nameOf(txn, COUNTED));
  }

  /** MEM9. No replica logs a transaction that only reads (PA7), so its id can run again. It must still write nothing then. */
  coordinatorLogLeaves(): void {
    for (const txn of this.#committed.keys()) if (this.writesOf(txn).length === 0) this.#unrecorded.add(txn);
  }

  /** Also what a replica was copied by another one. A deletion does not say there whose it was. */
  #wrote(node: NodeId, { key, value, version }: Write): void {
    this.#keys.add(key);
    const replica = this.#replicas.get(node);
    const known = replica?.writer.get(key);
    const isOwn = replica?.concluded.has(nameOf(version, this.#committed.get(version) ?? 0));
    if (!replica || key === VIEW_KEY || isOwn) return;
    if (value !== undefined) replica.writer.set(key, version);
    else if (known !== undefined && this.#leaves(known, key)) replica.writer.set(key, this.#deleterOf(key));
  }

  #deleterOf(key: Key): TxnId {
    const writers = [...this.#replicas.values()].map(({ writer }) => writer.get(key));
    return writers.find((writer) => writer !== undefined && !this.#leaves(writer, key)) ?? NOBODY;
  }

  /** Checks a leader that is about to admit a member: no transaction is open there. */
  #admits(node: NodeId, { leader }: View, change: Attempt): void {
    const replica = this.#replicas.get(node);
    if (replica && node === leader) this.#changes.set(change, new Map(replica.writer));
  }

  /** Checks a new member: it has what its leader had, also deletions, which leave no row to be copied. */
  #caughtUp(replica: Replica, change: Attempt): void {
    const writer = this.#changes.get(change);
    if (writer) replica.writer = new Map(writer);
  }

  /** Messages that leave a node. One that rests on a record which is lost in a crash never does. */
  sent({ source, bodies }: Envelope): void {
    for (const body of bodies) {
      if (body.kind === "decide" && !body.presumed) this.#outcome(source, body);
      if (body.kind === "prepare" && body.alone !== undefined) {
        this.#asked.set(nameOf(body.txn, body.attempt), footprintOf(body));
      }
      if (body.kind === "values" && body.values) this.#answered.set(body.values, this.#writersAt(source));
    }
  }

  /** The end of a turn. */
  line({ node }: Pick<JournalLine, "node">): void {
    const replica = this.#replicas.get(node);
    if (replica) replica.before = new Map(replica.writer);
  }

  /** Writers that a reader found on its keys and in its ranges, if known. A turn may answer before it writes. */
  read({ keys, values, pages, answer }: Reading): ReadonlyMap<Key, TxnId> | undefined {
    const [after, before] = this.#answered.get(answer) ?? [];
    if (!after || !before) return undefined;
    const seen = new Map<Key, TxnId | undefined>();
    for (const { range } of pages) for (const key of this.#keysIn(range)) seen.set(key, undefined);
    for (const { entries } of pages) for (const { key, stored } of entries) seen.set(key, stored.version);
    for (const [index, key] of keys.entries()) seen.set(key, values[index]?.version);
    const found = new Map<Key, TxnId>();
    for (const [key, version] of seen) {
      // A row names its writer. A missing one was deleted or never written, and one turn may leave open by which transaction.
      if (version === undefined && after.get(key) !== before.get(key)) return undefined;
      found.set(key, version ?? after.get(key) ?? NOBODY);
    }
    return found;
  }

  #keysIn(range: KeyRange): Key[] {
    return [...this.#keys].filter((key) => isWithin(key, range));
  }

  committed(txn: TxnId): boolean {
    return this.#committed.has(txn);
  }

  /** Writes of a transaction in the attempt that committed. */
  writesOf(txn: TxnId): readonly Write[] {
    return this.#writes.get(nameOf(txn, this.#committed.get(txn) ?? 0)) ?? [];
  }

  /** Keys that a committed transaction changed. To delete what is not there changes nothing. */
  changed(txn: TxnId): Key[] {
    const found = this.found(txn);
    const changes = this.writesOf(txn).filter(
      ({ key, value }) => value !== undefined || this.#leaves(found?.get(key) ?? NOBODY, key),
    );
    return changes.map(({ key }) => key);
  }

  /** Committed transactions that wrote anything. */
  writers(): TxnId[] {
    return [...this.#committed.keys()].filter((txn) => this.writesOf(txn).length > 0);
  }

  /** Writers that a committed transaction found on its keys and in its ranges. */
  found(txn: TxnId): ReadonlyMap<Key, TxnId> | undefined {
    const attempt = this.#committed.get(txn);
    const found = attempt === undefined ? undefined : this.#found.get(nameOf(txn, attempt));
    if (!found) return undefined;
    const unwritten = found.ranges.flatMap((range) => this.#keysIn(range)).map((key) => [key, NOBODY] as const);
    return new Map([...unwritten, ...found.keys]);
  }

  /** ONE1. A replica that decides alone promises and concludes at once. */
  #commit(node: NodeId, record: Concluded, writes: readonly Write[]): void {
    const replica = this.#replicas.get(node);
    const joint = record.attempt === COUNTED ? replica?.joint.get(record.txn) : undefined;
    if (replica && joint && !replica.promised.has(nameOf(record.txn, COUNTED))) {
      this.#promiseAll(node, replica, joint);
    } else if (record.fingerprint !== undefined && !isLed(wayOf(record))) {
      // It has only read, and is durable at some later time, which says nothing about what it found.
      if (record.position === undefined) return;
      this.#promise(node, this.#aloneIn(record, writes));
    }
    this.#conclude(node, record);
  }

  #aloneIn({ txn, attempt }: Concluded, all: readonly Write[]): Promised {
    const { reads = [], writes: wanted = [], ranges = [] } = this.#asked.get(nameOf(txn, attempt)) ?? {};
    const writes = all.filter(({ key, version }) => version === txn && !key.startsWith(FORGOTTEN_ROWS));
    return { txn, attempt, writes, reads: [...reads, ...wanted], ranges };
  }

  /** JOINT2. Parts that do not commit together may yet promise something else, each by itself. */
  #note(node: NodeId, record: Prepared): void {
    const parts = partsIn(record);
    if (parts.length === 0) return this.#promise(node, record);
    for (const txn of [...parts, record.txn]) this.#replicas.get(node)?.joint.set(txn, record);
  }

  /** JOINT3. Each part has found what those before it have written. All is locked since the promise. */
  #promiseAll(node: NodeId, replica: Replica, { reads, ...record }: Prepared): void {
    const { writer } = replica;
    const keys = [...reads, ...record.writes.map(({ key }) => key)];
    replica.writer = new Map(writer);
    for (const txn of [...partsIn(record), record.txn]) {
      replica.joint.delete(txn);
      const writes = record.writes.filter(({ version }) => version === txn);
      this.#promise(node, { ...record, txn, writes, reads: txn === record.txn ? [] : keys });
      this.#change(replica.writer, txn, writes);
    }
    replica.writer = writer;
  }

  #promise(node: NodeId, { txn, attempt, writes, reads, ranges: locked = [] }: Promised): void {
    const replica = this.#replicas.get(node);
    const name = nameOf(txn, attempt);
    if (!replica || replica.promised.has(name)) return;
    this.#compareWrites(node, { txn, attempt }, writes);
    replica.promised.set(name, writes);
    if (!this.#writes.has(name)) this.#writes.set(name, writes);
    const change = writes.find(({ key }) => key === VIEW_KEY)?.value;
    if (change !== undefined) this.#admits(node, decodeView(change), name);
    const named = [...writes.map(({ key }) => key), ...reads].filter((key) => key !== VIEW_KEY);
    for (const key of named) this.#keys.add(key);
    const ranges = [...locked, ...replacedBy(writes)];
    const ranged = [...replica.writer.keys()].filter((key) => ranges.some((range) => isWithin(key, range)));
    const found = new Map([...ranged, ...named].map((key) => [key, replica.writer.get(key) ?? NOBODY]));
    const first = this.#found.get(name);
    if (first) this.#compare(node, { txn, attempt }, found, first.keys);
    else this.#found.set(name, { keys: found, ranges });
  }

  /** Compares what replicas promised to write: values and times of expiry must agree. */
  #compareWrites(node: NodeId, about: { txn: TxnId; attempt: number }, writes: readonly Write[]): void {
    const first = [...this.#replicas.values()].map(({ promised }) => promised.get(nameOf(about.txn, about.attempt)));
    const [here, elsewhere] = [writes, first.find((known) => known !== undefined) ?? writes].map(textOf);
    if (here === elsewhere) return;
    this.#differences.push({ ...about, text: `${about.txn} was prepared as ${here} at ${node}, and as ${elsewhere}` });
  }

  /** Only if it committed did they have to see the same. */
  #compare(
    node: NodeId,
    about: { txn: TxnId; attempt: number },
    found: ReadonlyMap<Key, TxnId>,
    first: ReadonlyMap<Key, TxnId>,
  ): void {
    for (const key of new Set([...found.keys(), ...first.keys()])) {
      const [here, elsewhere] = [found.get(key) || "nobody", first.get(key) || "nobody"];
      if (here === elsewhere) continue;
      const text = `${about.txn} found ${key} written by ${here} at ${node}, and by ${elsewhere} elsewhere`;
      this.#differences.push({ ...about, text });
    }
  }

  readonly #differences: { txn: TxnId; attempt: number; text: string }[] = [];

  /** Committed transactions that replicas judged on different data. */
  differences(): string[] {
    return this.#differences.filter(({ txn, attempt }) => this.#committed.get(txn) === attempt).map(({ text }) => text);
  }

  #conclude(node: NodeId, { txn, attempt }: Concluded): void {
    const replica = this.#replicas.get(node);
    const name = nameOf(txn, attempt);
    if (!replica || replica.concluded.has(name)) return;
    const { concluded, promised, writer } = replica;
    concluded.add(name);
    const writes = promised.get(name);
    // In an up-set it may have heard of it when it caught up.
    if (!writes && this.#membership === "all") {
      this.findings.push(`${node} concluded ${txn}, which it had not prepared`);
    }
    this.#change(writer, txn, writes ?? []);
    if (writes?.some(({ key }) => key === VIEW_KEY)) this.#caughtUp(replica, name);
  }

  /** To delete what is not there changes nothing. */
  #change(writer: Map<Key, TxnId>, txn: TxnId, writes: readonly Write[]): void {
    for (const { key, value } of writes) {
      const isChanged = value !== undefined || this.#leaves(writer.get(key) ?? NOBODY, key);
      if (key !== VIEW_KEY && isChanged) writer.set(key, txn);
    }
  }

  #writersAt(node: NodeId): ReadonlyMap<Key, TxnId>[] {
    const replica = this.#replicas.get(node);
    return replica ? [new Map(replica.writer), replica.before] : [];
  }

  /** Whether this transaction put something under a key. */
  #leaves(writer: TxnId, key: Key): boolean {
    return this.writesOf(writer).find((write) => write.key === key)?.value !== undefined;
  }

  #outcome(node: NodeId, { txn, attempt, outcome }: { txn: TxnId; attempt: number; outcome: Outcome }): void {
    const name = nameOf(txn, attempt);
    const known = this.#outcomes.getOrInsertComputed(name, () => new Map<Outcome, NodeId>());
    if (known.has(outcome)) return;
    known.set(outcome, node);
    if (known.size > 1) {
      this.findings.push(`${txn} is committed for ${known.get("committed")} and aborted for ${known.get("aborted")}`);
    }
    if (outcome === "aborted" || (this.#unrecorded.has(txn) && !this.#writes.get(name)?.length)) return;
    const other = this.#committed.get(txn) ?? attempt;
    if (other !== attempt) this.findings.push(`${txn} committed twice, in the attempts ${other} and ${attempt}`);
    this.#committed.set(txn, attempt);
  }
}

/** FILE4. The folders that files would replace: whoever puts one has looked for others there. */
function replacedBy(writes: readonly Write[]): KeyRange[] {
  const files = writes.filter(({ key, value }) => value !== undefined && pathIn(key) !== undefined);
  return files.map(({ key }) => prefixRange(`${key}/`));
}

function textOf(writes: readonly Write[]): string {
  return writes.map(({ key, value }) => `${JSON.stringify(key)} = ${value ?? "nothing"}`).join(" ");
}

function nameOf(txn: TxnId, attempt: number): Attempt {
  return `${txn} ${attempt}`;
}
