/**
 * The register of decisions in etcd (REG1 to REG5). Each node asks it by itself, over a link like any other: what is not
 * answered is lost, and the protocol asks again.
 *
 * Entries that may go are removed together, after a mark beside them has changed. A claim holds only while the mark is as
 * its sender knew it. So one that etcd gets late, when its entry has gone, writes nothing.
 *
 * A rebuilt coordinator deletes entries that its predecessor has not seen. So it first writes its generation, and a coordinator
 * neither claims nor deletes once there is a higher one (MEM10).
 */

import { type Fields, isCount, isOne, isText, optional, record } from "../../../actors/data/shape.js";
import type { Claim, Envelope, Message } from "../../../actors/message.js";
import type { NodeId, TxnId } from "../../../actors/transaction.js";
import { REGISTER, standing } from "../../../actors/two-phase/variants/register.js";
import { AyesError } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import { Semaphore } from "../../async/semaphore.js";
import { type Answer, EtcdClient, type TransactionOfEtcd } from "../../network/etcd/client.js";
import { messageOf } from "../../support/thrown-values.js";
import type { RegisterPlace } from "../node-spec.js";
import type { Deliver, Transport } from "./transport.js";

type Entry = Pick<Claim, "attempt" | "coordinator" | "outcome" | "position" | "why">;

type RegisterLinkOptions = {
  place: RegisterPlace;
  cluster: string;
  self: NodeId;
  /** Whether the node coordinates, and so looks for entries that it had left. */
  coordinates: boolean;
  log: Log;
};

const SWEEP_MS = 5000;
const REMOVED_AT_ONCE = 100;
const LISTED_AT_ONCE = 500;
/** After an outage, every node claims every open transaction. As one burst these claims would time out again, and delay new writes. */
const OVERDUE_CONCURRENCY = 16;
const TELL_EVERY_MS = 30_000;

const FIELDS: Fields<Omit<Entry, "why">> = {
  attempt: isCount,
  coordinator: isText,
  outcome: isOne("committed", "aborted"),
  position: optional(isCount),
};
const isEntry = record(FIELDS);

/** The mark, which also says that this is the register of the cluster. */
export function markOf(cluster: string): string {
  return `register/${cluster}/mark`;
}

function entriesOf(cluster: string): string {
  return `register/${cluster}/txn/`;
}

function generationsOf(cluster: string): string {
  return `register/${cluster}/generation/`;
}

/** These keys sort by generation. */
function keyOfGeneration(cluster: string, generation: number): string {
  return generationsOf(cluster) + String(generation).padStart(16, "0");
}

/** Reaches the register, and everybody else over `others`. */
export class RegisterLink implements Transport {
  readonly #options: RegisterLinkOptions;
  readonly #others: Transport;
  readonly #deliver: Deliver;
  readonly #etcd: EtcdClient;
  /** The range of keys of later coordinators. It is empty for a participant. */
  readonly #successors: { key: string; end: string }[];
  /** Transactions with a claim under way. */
  readonly #asked = new Set<TxnId>();
  /** The open transactions of a coordinator whose claim etcd has left unanswered. */
  readonly #unanswered = new Set<TxnId>();
  readonly #overdueClaims = new Semaphore(OVERDUE_CONCURRENCY);
  readonly #released = new Set<TxnId>();
  readonly #sweeping: NodeJS.Timeout;
  /** The revision at which the mark was changed last, as far as this node knows. */
  #mark = 0;
  #hasReviewed = false;
  #seq = 0;
  #toldAt = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(options: RegisterLinkOptions, others: Transport, deliver: Deliver) {
    this.#options = options;
    this.#others = others;
    this.#deliver = deliver;
    this.#etcd = new EtcdClient(options.place.url, { ca: options.place.ca });
    const { cluster, coordinates, place } = options;
    const key = keyOfGeneration(cluster, (place.generation ?? 0) + 1);
    this.#successors = coordinates ? [{ key, end: keyOfGeneration(cluster, Number.MAX_SAFE_INTEGER) }] : [];
    this.#sweeping = setInterval(() => void this.#try(() => this.#sweep()), SWEEP_MS).unref();
    void this.#try(() => this.#review());
  }

  send(envelope: Envelope): void {
    if (envelope.target !== REGISTER) return this.#others.send(envelope);
    for (const body of envelope.bodies) {
      if (body.kind === "claim") void this.#claim(body);
      else if (body.kind === "ack") {
        this.#released.add(body.txn);
        this.#unanswered.delete(body.txn);
      }
    }
  }

  close(): void {
    this.#isClosed = true;
    clearInterval(this.#sweeping);
    this.#etcd.close();
    this.#others.close();
  }

  async #claim(claim: Claim): Promise<void> {
    const { txn } = claim;
    if (this.#asked.has(txn)) return;
    this.#asked.add(txn);
    // REG5. A claim that waits keeps this mark, so it writes nothing if its entry is deleted meanwhile.
    const mark = this.#mark;
    const ask = async (): Promise<void> => {
      const answer = await this.#ask(claim, mark);
      this.#unanswered.delete(txn);
      this.#answer(answer);
    };
    // A participant claims only what is overdue.
    const isOverdue = claim.role === undefined || this.#unanswered.has(txn);
    if (claim.role !== undefined) this.#unanswered.add(txn);
    await this.#try(() => (isOverdue ? this.#overdueClaims.run(ask) : ask()));
    this.#asked.delete(txn);
  }

  /** Like `transact`, but does nothing and rejects if this coordinator has a successor. */
  async #unlessReplaced(asked: TransactionOfEtcd): Promise<Answer> {
    const [conditions, others] = [asked.if ?? [], asked.else ?? []];
    const answer = await this.#etcd.transact({
      if: [...conditions, ...this.#successors.map((range) => ({ ...range, before: 1 }))],
      do: asked.do,
      else: [...others, ...this.#successors.map(({ key, end }) => ({ get: key, end, limit: 1 }))],
    });
    if (answer.held || !answer.found[others.length]?.entries.length) return answer;
    const next = `stop this one. If all machines were restored to a moment before that rebuild, delete the keys that contain ${generationsOf(this.#options.cluster)} from etcd instead`;
    throw new AyesError("stale-store", "the coordinator was rebuilt on another data folder", { next });
  }

  /** REG2. */
  async #ask(claim: Claim, markAtSend: number): Promise<Message> {
    const { cluster } = this.#options;
    const [key, mark] = [entriesOf(cluster) + claim.txn, markOf(cluster)];
    const { attempt, coordinator, outcome, position, why } = claim;
    const entry: Entry = { attempt, coordinator, outcome, ...(position && { position }), ...(why && { why }) };
    for (let changed = markAtSend; ; changed = this.#mark) {
      const { held, found } = await this.#unlessReplaced({
        if: [
          { key, created: 0 },
          { key: mark, changed },
          { key: mark, value: cluster },
        ],
        do: [{ put: key, value: JSON.stringify(entry) }],
        else: [{ get: key }, { get: mark }],
      });
      if (held) return standing(undefined, claim);
      const [first, known] = found.map(({ entries }) => entries[0]);
      if (first) return standing({ ...claim, ...entryIn(first.value) }, claim);
      if (!known) throw lostRegister();
      this.#mark = known.changed;
      // REG5: a participant may know by now. A coordinator lets no entry go before it has this answer.
      if (claim.role === undefined) return { kind: "undecided", txn: claim.txn };
    }
  }

  #answer(...bodies: Message[]): void {
    if (this.#isClosed) return;
    this.#seq += 1;
    this.#deliver({ source: REGISTER, target: this.#options.self, epoch: 1, seq: this.#seq, bodies });
  }

  /** Learns the mark, and tells the coordinator of all entries of its own: those that are over may go. */
  async #review(): Promise<void> {
    const { cluster, self, coordinates, place } = this.#options;
    if (coordinates && place.generation) await this.#etcd.claim(keyOfGeneration(cluster, place.generation), self);
    const { found } = await this.#etcd.transact({ do: [{ get: markOf(cluster) }] });
    this.#mark = found[0]?.entries[0]?.changed ?? 0;
    const prefix = entriesOf(cluster);
    const end = `${prefix.slice(0, -1)}0`;
    for (let start: string | undefined = coordinates ? prefix : undefined; start !== undefined;) {
      const [page] = (await this.#etcd.transact({ do: [{ get: start, end, limit: LISTED_AT_ONCE }] })).found;
      const own = (page?.entries ?? []).flatMap(({ key, value }): Message[] => {
        const { coordinator, ...entry } = entryIn(value);
        const txn = key.slice(prefix.length);
        return coordinator === self ? [{ kind: "decide", txn, role: "coordinator", ...entry }] : [];
      });
      if (own.length > 0) this.#answer(...own);
      start = page?.more ? `${page.entries.at(-1)?.key}\0` : undefined;
    }
    this.#hasReviewed = true;
  }

  /** REG5. Changes the mark before anything goes, and never makes it: an etcd that has lost it has lost decisions, too. */
  async #sweep(): Promise<void> {
    // A claim under way is made again when the mark has changed, so its entry has to stay.
    const txns = [...this.#released].filter((txn) => !this.#asked.has(txn));
    if (!this.#hasReviewed) await this.#review();
    if (txns.length === 0) return;
    const { cluster } = this.#options;
    const mark = markOf(cluster);
    const { held } = await this.#unlessReplaced({
      if: [{ key: mark, value: cluster }],
      do: [{ put: mark, value: cluster }],
    });
    if (!held) throw lostRegister();
    for (let at = 0; at < txns.length; at += REMOVED_AT_ONCE) {
      const gone = txns.slice(at, at + REMOVED_AT_ONCE);
      await this.#etcd.remove(...gone.map((txn) => entriesOf(cluster) + txn));
      for (const txn of gone) this.#released.delete(txn);
    }
  }

  /** What fails is tried again by others, and told now and then. */
  async #try(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (this.#isClosed || performance.now() - this.#toldAt < TELL_EVERY_MS) return;
      this.#toldAt = performance.now();
      const { self: node, log } = this.#options;
      const reason = messageOf(error);
      const says = `${node} cannot reach the external decision log (register), so transactions are waiting: ${reason}`;
      log({ level: "warn", event: "register-away", says, node });
    }
  }
}

function lostRegister(): AyesError {
  return new AyesError("wrong-cluster", "this etcd does not hold the cluster's external decision log (register)");
}

function entryIn(text: string): Entry {
  const found: unknown = JSON.parse(text);
  if (!isEntry(found))
    throw new AyesError("damaged-store", "an entry in the external decision log (register) is damaged");
  return found as Entry;
}
