/** A node: replays its log, passes each event to the part that handles it, and gathers the output of a turn. */

import { Constraints } from "./data/constraints.js";
import { Expiries } from "./data/expiry.js";
import type { Rule, Validator } from "./data/validator.js";
import type { InDoubt, LogEvidence } from "./in-doubt/doubt.js";
import type { ForcedOrder } from "./in-doubt/forced.js";
import type { HeldLocks } from "./locks.js";
import { Membership } from "./membership/membership.js";
import { type Request, RequestQueue, refusal } from "./membership/request-queue.js";
import type { LocalTransactions } from "./membership/state-transfer.js";
import { type Founders, isChange, type MembershipStatus } from "./membership/view.js";
import type { Enroll, Message, Prepare } from "./message.js";
import { type Event, type Outgoing, type Output, SILENCE, type TurnOutput, type World } from "./protocol.js";
import { type Count, Counts } from "./reads/counts.js";
import { Followers, type Following } from "./reads/followers.js";
import { Readers, type Waiting } from "./reads/readers.js";
import type { LogRecord } from "./record.js";
import type { Address, Millis, NodeId, Position, Reach, TxnId } from "./transaction.js";
import { type Roles, Transactions, type TransactionsSnapshot } from "./transactions.js";
import { type Actor, type PeerState, Turn } from "./turn.js";
import type { Recollection } from "./vouching/testimony.js";
import { type HeldWrite, HeldWrites, takesLocks } from "./waits/held-writes.js";
import { PendingVotes } from "./waits/pending-votes.js";

export type NodeOptions = Actor & {
  /** How far the node has come, as its storage says; absent for a new one. */
  reach?: Reach;
  /** The replicas that make the first view. Only with membership `up-set`. */
  founders?: Founders | undefined;
  /** The rule for its votes (default `always`). */
  validator?: Validator | undefined;
  /** Other rules in place of the right ones, to test that checks notice them. */
  roles?: Partial<Roles>;
};

/** The memory of a node of membership `all`, as plain data. */
export type NodeSnapshot = TransactionsSnapshot & {
  readers: Waiting[];
  /** Absent if there are none. */
  heldWrites?: HeldWrite[];
  counts?: Count[];
  followers: Following[];
  /** The last reports of the failure detector. */
  peers: [NodeId, PeerState][];
};

export class Node {
  /** `nodes` and `replicas` in it may change. */
  readonly #options: NodeOptions;
  readonly #transactions: Transactions;
  readonly #counts = new Counts();
  readonly #readers = new Readers(this.#counts);
  readonly #heldWrites = new HeldWrites(this.#readers);
  readonly #constraints = new Constraints();
  readonly #expiries: Expiries;
  readonly #followers = new Followers();
  readonly #peers = new Map<NodeId, PeerState>();
  readonly #membership: Membership | undefined;
  readonly #requests = new RequestQueue();
  #started = false;

  constructor(options: NodeOptions) {
    this.#options = { ...options };
    this.#expiries = new Expiries(options.reach?.expiredUpTo);
    const pending = new PendingVotes(options.judge ?? "", options.validator);
    this.#transactions = new Transactions(this.#options, options.roles, pending);
    this.#membership = options.founders && new Membership(options.founders, this.#transactions);
    this.#peers.set(options.self, { up: true, epoch: options.epoch });
  }

  /** Applies one record of the log, oldest first, before the first turn. */
  replay(record: LogRecord): void {
    if (record.kind === "survived") this.#membership?.recall(record);
    else this.#transactions.replay(record);
  }

  /** Runs one turn over a batch of events. Its records have to be durable before any message leaves. */
  turn(events: Iterable<Event>, world: World): TurnOutput {
    const turn = new Turn(this.#options, world, this.#peers, this.#transactions, this.#constraints, this.#expiries);
    turn.ruling = this.#transactions.validator;
    turn.counts = this.#counts;
    if (!this.#started) this.#start(turn);
    this.#transactions.expire(turn.now);
    this.#convene(turn);
    for (const event of events) this.#dispatch(event, turn);
    if (this.#heldWrites.size > 0) this.#wakeReaders(turn);
    if (this.#membership && !world.isHeld) this.#settle(this.#membership, turn);
    turn.send(this.#readers.wake(this.#transactions.locks, turn));
    turn.send(this.#counts.advance(turn));
    turn.send(this.#followers.wake(turn));
    if (!world.isHeld) this.#take(this.#transactions.forget(turn), turn);
    if (this.#expiries.endTurn(turn)) turn.output.isForced = true;
    return turn.output;
  }

  /** Its latest position, the position from which it knows all changes, and its frontier (POS4). */
  get positions(): Reach & { frontier: Position } {
    const { clock, begin, frontier } = this.#transactions.positions;
    return { clock, begin, frontier };
  }

  /** The part of that which every commit makes durable (POS6). */
  get reach(): Reach {
    const { clock, begin, known } = this.#transactions.positions;
    const { expiredUpTo } = this;
    return { clock, begin, ...(this.#membership && { known }), ...(expiredUpTo > 0 && { expiredUpTo }) };
  }

  /** EXP4. The latest expiry that this node has found passed, or 0. */
  get expiredUpTo(): Millis {
    return this.#expiries.upTo;
  }

  get members(): Pick<NodeOptions, "nodes" | "replicas" | "wasAlone" | "floor" | "backsOff"> & {
    keepsExpiries?: boolean;
  } {
    const { nodes, replicas, wasAlone, floor, backsOff, dropsExpiries } = this.#options;
    return {
      nodes,
      replicas,
      backsOff,
      keepsExpiries: !dropsExpiries,
      ...(wasAlone && { wasAlone }),
      ...(floor && { floor }),
    };
  }

  get recollection(): Recollection {
    return this.#transactions;
  }

  /** When the node needs its next alarm. */
  deadline(): Millis | undefined {
    if (this.#counts.size > 0) return 0;
    const clients = [this.#readers.deadline(), this.#followers.deadline(this.#transactions.positions.frontier)];
    const members = [this.#membership?.deadline(), this.#requests.deadline()];
    const wanted = [...this.#transactions.deadlines(), ...clients, ...members, this.#heldWrites.deadline()];
    const known = wanted.filter((at) => at !== undefined);
    return known.length > 0 ? Math.min(...known) : undefined;
  }

  /** All transactions of which this node has not seen the end. */
  inDoubt(): InDoubt[] {
    return this.#transactions.inDoubt();
  }

  /** Forced outcomes that are not known to be right. */
  forced(): ForcedOrder[] {
    return this.#transactions.forced();
  }

  evidenceOf(txn: TxnId): LogEvidence {
    return this.#transactions.evidenceOf(txn);
  }

  /** The number of readers that wait for each transaction. */
  waiters(): ReadonlyMap<TxnId, number> {
    return this.#readers.waiters(this.#transactions.locks);
  }

  membership(): MembershipStatus | undefined {
    return this.#membership?.status(this.#options.self, this.#options.nodes);
  }

  /** Whether it takes this node for down and waits for no votes: until it hears otherwise, it begins no transaction. */
  restsWithout(node: NodeId): boolean {
    return this.#peers.get(node)?.up !== true && this.#transactions.rests();
  }

  /** Whether it answers reads. A replica that catches up does not. */
  get serves(): boolean {
    return this.#membership?.serves ?? true;
  }

  get validator(): Validator {
    return this.#transactions.validator;
  }

  /** Sets the rule for later votes. */
  validate(rule: Rule | Validator): void {
    this.#transactions.validate(rule);
  }

  /** The sizes of all that could grow. */
  sizes(): { locks: number; readers: number; followers: number; considering: number; held: number; outcomes: number } {
    return {
      ...this.#transactions.sizes(),
      readers: this.#readers.size + this.#counts.size,
      followers: this.#followers.size,
      held: this.#requests.size + this.#heldWrites.size,
    };
  }

  locks(): HeldLocks[] {
    return this.#transactions.locks.list();
  }

  /**
   * Throws if the locks, the ledgers or the positions are inconsistent after a turn that has logged records of the `changed`
   * transactions. It reads every lock, so only the simulator calls it.
   */
  assertInvariants(changed: readonly TxnId[]): void {
    this.#transactions.assertInvariants(changed);
    this.#readers.assertInvariants(this.#transactions.locks);
  }

  snapshot(): NodeSnapshot {
    return {
      ...this.#transactions.snapshot(),
      readers: this.#readers.snapshot(),
      ...(this.#heldWrites.size > 0 && { heldWrites: this.#heldWrites.snapshot() }),
      ...(this.#counts.size > 0 && { counts: this.#counts.snapshot() }),
      followers: this.#followers.snapshot(),
      peers: [...this.#peers],
    };
  }

  /** Continues from a snapshot; only for a new node with the same options. */
  restore({ readers, heldWrites = [], counts = [], followers, peers, ...transactions }: NodeSnapshot): void {
    this.#transactions.restore(transactions);
    this.#readers.restore(readers);
    this.#heldWrites.restore(heldWrites);
    this.#counts.restore(counts);
    this.#followers.restore(followers);
    for (const [node, word] of peers) this.#peers.set(node, word);
  }

  /** Excuses nodes that have left the cluster: a commit that the log leaves open may wait for them (MEM1). */
  #start(turn: Turn): void {
    this.#started = true;
    this.#membership?.start(turn);
    this.#excuse(turn);
  }

  #enroll(order: Enroll, turn: Turn): void {
    turn.enroll(order);
    const { nodes, replicas, wasAlone, floor } = turn;
    Object.assign(this.#options, { nodes, replicas, wasAlone, floor });
    this.#convene(turn);
    // POS9. A coordinator must not count answers from before a raise.
    const raise = { kind: "message", source: turn.self, body: order } as const;
    if (order.floor) for (const output of this.#transactions.stepCoordinated(raise, turn)) this.#take(output, turn);
    this.#excuse(turn);
  }

  /** MEM1. */
  #excuse(turn: Turn): void {
    for (const output of this.#transactions.excuse(turn)) this.#take(output, turn);
  }

  #dispatch(event: Event, turn: Turn): void {
    if (event.kind !== "alarm") this.#transactions.backoff?.reset(event.kind === "peer" ? event.node : event.source);
    for (const { source, body } of this.#heldWrites.releaseBefore(event)) this.#route(source, body, turn);
    if (event.kind === "message") {
      if (!this.#holds(event.source, event.body, turn)) this.#route(event.source, event.body, turn);
      return;
    }
    if (event.kind === "peer") this.#peers.set(event.node, { up: event.up, epoch: event.epoch });
    for (const output of this.#transactions.stepOpen(event, turn)) this.#take(output, turn);
    if (event.kind !== "peer" || !this.#membership) return;
    // EXP4. The failed replica no longer votes, and it may have told a reader that any of the due keys has expired.
    if (!event.up && this.#membership.serves) this.#expiries.foundAll(turn.date, turn);
    this.#take(this.#membership.onPeer(event, this.#localTransactions(turn), turn), turn);
  }

  /** READ3. A transaction that this node knows is never held, because the read may be waiting for it. */
  #holds(source: Address, body: Message, turn: Turn): boolean {
    if (!takesLocks(body)) return false;
    this.#letOthersFirst(turn);
    const isNew = (): boolean => this.#transactions.evidenceOf(body.txn, turn).says === "unseen";
    return this.#readers.size > 0 && isNew() && this.#heldWrites.hold(source, body, turn.now);
  }

  /** Answers the reads that can be answered, and then handles the writes that have waited behind them. */
  #wakeReaders(turn: Turn): void {
    turn.send(this.#readers.wake(this.#transactions.locks, turn));
    for (const { source, body } of this.#heldWrites.releaseDue(turn.now)) this.#route(source, body, turn);
  }

  #route(source: Address, body: Message, turn: Turn): void {
    switch (body.kind) {
      case "outcome":
      case "values":
      case "changes":
      case "consider":
      case "lapsed":
      case "vouch-request":
      case "vouch":
        break; // Meant for clients, or for `Vouching`.
      case "join":
      case "offer":
      case "want":
      case "rows":
      case "past":
      case "ends":
      case "outlive":
        if (body.kind === "outlive" && body.txn)
          this.#take(this.#transactions.onMessage(source, { ...body, txn: body.txn }, turn), turn);
        else if (this.#membership)
          this.#take(this.#membership.onMessage(source, body, this.#localTransactions(turn), turn), turn);
        break;
      case "begin":
      case "ask":
      case "read":
      case "follow":
        this.#receive({ source, body }, turn);
        break;
      case "enroll":
        this.#enroll(body, turn);
        break;
      case "prepare": {
        const objection = this.#membership?.objectionTo(body, turn);
        if (objection !== undefined) turn.send([this.#refusal(source, body, objection)]);
        else this.#take(this.#transactions.onMessage(source, body, turn), turn);
        break;
      }
      default:
        this.#take(this.#transactions.onMessage(source, body, turn), turn);
    }
  }

  /**
   * Answers reads and judges votes that have waited for a transaction that has ended in this turn: a new one may lock the same
   * key, and so on without a pause.
   */
  #letOthersFirst(turn: Turn): void {
    if (!this.#transactions.hasFreed) return;
    this.#transactions.hasFreed = false;
    this.#wakeReaders(turn);
    for (const output of this.#transactions.resume(turn)) this.#take(output, turn);
  }

  /** UP4. A no that binds nothing: if it is asked again, it may say yes. */
  #refusal(target: NodeId, { protocol, txn, attempt }: Prepare, detail: string): Outgoing {
    const why = { code: "unavailable" as const, node: this.#options.self, detail };
    return { target, body: { kind: "vote", protocol, txn, attempt, vote: "no", why } };
  }

  #receive(request: Request, turn: Turn): void {
    if (this.#membership) {
      const { self, nodes } = this.#options;
      const passes = this.#requests.pass(request, this.#membership, this.#membership.leader(nodes), self, turn.now);
      if (typeof passes !== "boolean") turn.send([passes]);
      if (passes !== true) return;
      if (request.body.kind === "begin") this.#membership.leapOverFailed();
    }
    this.#serve(request, turn);
  }

  #serve({ source, body }: Request, turn: Turn): void {
    if (body.kind === "follow") turn.send(this.#followers.onFollow(source, body, turn));
    else if (body.kind === "read") turn.send(this.#readers.onRead(source, body, this.#transactions.locks, turn));
    else this.#take(this.#transactions.onMessage(source, body, turn), turn);
  }

  /** Lets membership act at the end of a turn, and answers or releases requests that waited for it. */
  #settle(membership: Membership, turn: Turn): void {
    const local = this.#localTransactions(turn);
    this.#take(membership.onAlarm(local, turn), turn);
    this.#take(membership.onQuiet(local, turn), turn);
    for (const request of this.#requests.dismiss(turn.now)) this.#refuse(request, membership, turn);
    for (const request of this.#requests.release(membership, turn.now)) this.#receive(request, turn);
  }

  /**
   * Refuses a request that has waited too long. Nothing of it was begun, unless an earlier request under the same id
   * was.
   */
  #refuse(request: Request, membership: Membership, turn: Turn): void {
    const { body } = request;
    if (body.kind === "begin" && this.#transactions.evidenceOf(body.txn, turn).says !== "unseen") return;
    const { self } = this.#options;
    turn.send([refusal(request, { code: "unavailable", node: self, detail: membership.obstacle(turn) })]);
  }

  #localTransactions(turn: Turn): LocalTransactions {
    const transactions = this.#transactions;
    return {
      isQuiet: () => transactions.isQuiet(),
      ends: () => transactions.ends(),
      horizon: () => transactions.horizon,
      mayRepeat: (node) => transactions.backoff?.mayRepeat(node, turn) ?? true,
      adopt: (ends) => transactions.adopt(ends, turn),
      begin: (begin) => {
        const output = transactions.onMessage(this.#options.self, begin, turn);
        return transactions.backoff?.limit(output, turn) ?? output;
      },
    };
  }

  #take(output: Output, turn: Turn): void {
    if (output === SILENCE) return;
    this.#transactions.took(output);
    turn.add(output);
    const { records, writes } = output;
    if (!this.#membership) return;
    for (const { record } of records) {
      if (record.kind !== "prepared" || !isChange(record.writes)) continue;
      this.#membership.promised(record.txn, this.#transactions.incarnationsIn(record.txn));
    }
    if (writes.length === 0) return;
    this.#take(this.#membership.wrote(writes, turn), turn);
    this.#convene(turn);
  }

  /** Sets the replicas that vote, and their view, for the rest of the turn. */
  #convene(turn: Turn): void {
    if (!this.#membership) return;
    turn.isUpSet = true;
    turn.replicas = this.#membership.electorate;
    turn.view = this.#membership.version;
    turn.servedView = this.#membership.servedView;
  }
}
