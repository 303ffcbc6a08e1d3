/**
 * Membership `up-set`: transactions involve the replicas that are up to date; one that comes back catches up first.
 *
 * The members are a view, agreed by a three-phase commit of the replicas in it. A replica that fails leaves the up-set
 * of the others, which is forced (UP1). It is no member until a leader has copied to it what it missed, and a
 * transaction, beside which no other one is open, makes it one (UP2). When all have failed, the last group to fail (as
 * in three-phase commit) agrees on a new view once all of it is back and has nothing in doubt (UP3). A replica votes on
 * transactions of its own view only, and only while it serves (UP4).
 */

import type { LockTable } from "../locks.js";
import type { Begin, Ends, Join, MembershipMessage, Offer, Past, Prepare, Rows } from "../message.js";
import { both, type Env, forcing, type Output, say } from "../protocol.js";
import type { Positions } from "../reads/positions.js";
import type { Survived } from "../record.js";
import type { Effect, Incarnation, Millis, NodeId, Position, TxnId } from "../transaction.js";
import { type Applicant, type LocalTransactions, Newcomer, Sponsor } from "./state-transfer.js";
import {
  changeId,
  changeTo,
  decodeView,
  type Founders,
  type Installed,
  inOrder,
  isChange,
  lastToFail,
  leaderOf,
  type MemberReport,
  type MembershipStatus,
  type Outlive,
  type Survey,
  upSetOf,
  VIEW_KEY,
  type View,
} from "./view.js";

/** A report of the failure detector. */
export type PeerEvent = { node: NodeId; up: boolean; epoch: number };

/** UP8. The rounds for which a copy waits for an answer. Its last steps hold up all writes, so the wait needs a limit. */
const COPY_ROUNDS = 20;

export class Membership {
  readonly #founders: Founders;
  readonly #positions: Positions;
  readonly #locks: LockTable;
  #view: Installed | undefined;
  /** The members that have not failed since. */
  #up: readonly NodeId[] = [];
  #survived: Survived | undefined;
  /** POS8. The number of failed members of this view for which this incarnation has leapt. */
  #leaps = 0;
  #serves = false;
  /**
   * The changes of members on which this incarnation has voted, with the incarnations of the others: only these make it
   * a member.
   */
  readonly #promised = new Map<TxnId, readonly Incarnation[]>();
  /** The incarnation of each member. The failure of an earlier one is no news. */
  #incarnations: readonly Incarnation[] = [];
  /** Reports from the logs of other replicas that do not serve. Kept only while this one does not serve either. */
  #reports: readonly MemberReport[] = [];
  readonly #newcomer = new Newcomer();
  #sponsor: Sponsor | undefined;
  #steps = 0;
  /** When the newcomer has last answered. */
  #heardAt: Millis = 0;
  /** Replicas that wait to be admitted. */
  #applicants: readonly Applicant[] = [];
  #changes = 0;
  /** The last change of the view that this replica has begun. */
  #proposed: Begin | undefined;
  #alarmAt: Millis | undefined = 0;

  constructor(founders: Founders, { positions, locks }: { positions: Positions; locks: LockTable }) {
    this.#locks = locks;
    this.#founders = founders;
    this.#positions = positions;
    positions.leave();
  }

  get serves(): boolean {
    return this.#serves;
  }

  get servedView(): number | undefined {
    return this.#serves ? this.#view?.number : undefined;
  }

  get electorate(): readonly NodeId[] {
    return this.#up;
  }

  get version(): TxnId | undefined {
    return this.#view?.version;
  }

  /** Whether new transactions have to wait, because the view is about to change. POS8 allows no leap during that change. */
  get isClosing(): boolean {
    return this.#sponsor?.isClosing === true || this.#locks.writer(VIEW_KEY) !== undefined;
  }

  leader(nodes: readonly NodeId[]): NodeId | undefined {
    return this.#view && this.#serves ? leaderOf(this.#view, this.#up, nodes) : undefined;
  }

  deadline(): Millis | undefined {
    return this.#alarmAt;
  }

  /** Notes which members of the last view had failed before this node did. */
  recall(record: Survived): void {
    this.#survived = record;
  }

  start(env: Pick<Env, "read">): void {
    const stored = env.read(VIEW_KEY);
    if (!stored) return;
    this.#view = { ...decodeView(stored.value), version: stored.version };
    this.#up = upSetOf(this.#view, this.#survived);
  }

  status(self: NodeId, nodes: readonly NodeId[]): MembershipStatus {
    const { last, known } = this.#survey(self);
    const waitingFor = this.#serves ? [] : last.filter((node) => !known.includes(node));
    const waitingWith = this.#reports.map(({ node }) => node);
    const leader = this.leader(nodes);
    const { number = 0, members = [] } = this.#view ?? {};
    return { serves: this.#serves, number, members: [...members], up: [...this.#up], leader, waitingFor, waitingWith };
  }

  /**
   * UP4. Why this replica cannot vote; undefined if it can. It must know all future members as up, so that it will hear
   * when one of them fails.
   */
  objectionTo({ operations, processes = [] }: Prepare, env: Env): string | undefined {
    if (!isChange(operations)) return this.#serves ? undefined : `${env.self} is catching up`;
    const unknown = processes.find(({ node, epoch }) => !env.isUp(node) || env.epochOf(node) !== epoch);
    return unknown && `${env.self} does not know yet that ${unknown.node} is up`;
  }

  obstacle({ self, nodes }: Pick<Env, "self" | "nodes">): string {
    if (this.#serves) return `${self} is adding ${this.#sponsor?.newcomer ?? "a replica"} to the in-sync replicas`;
    const awaited = this.status(self, nodes).waitingFor;
    return awaited.length > 0 ? `${self} is waiting for ${awaited.join(", ")}` : `${self} is catching up`;
  }

  /**
   * POS8. The leader calls this before it begins a transaction with `group`. It leaps once for each other member of the view,
   * so it passes every earlier leader, which has left out fewer. If the others leapt too, they could add their leaps to the leader's.
   */
  leapOverFailed(group: readonly NodeId[] = this.#up): void {
    const failed = (this.#view?.members.length ?? 0) - group.length;
    for (; this.#leaps < failed; this.#leaps += 1) this.#positions.leap();
  }

  /** Notes that this incarnation has promised a change of members. */
  promised(txn: TxnId, incarnations: readonly Incarnation[]): void {
    this.#promised.set(txn, incarnations);
  }

  /** Notes committed writes for the copy to a newcomer. A new view is in force at once. */
  wrote(writes: readonly Effect[], env: Env): Output {
    for (const { key } of writes) this.#sponsor?.note(key);
    const change = writes.find(({ key }) => key === VIEW_KEY);
    if (change?.value === undefined) return say();
    this.#view = { ...decodeView(change.value), version: change.version };
    const isMember = this.#view.members.includes(env.self);
    const incarnations = this.#promised.get(change.version);
    // EXP7. A newcomer has copied commits without their dates.
    if (!this.#serves && this.#view.since !== undefined) env.expiries.voted(env.date, env.date);
    this.#serves = incarnations !== undefined && isMember;
    if (isMember) {
      this.#positions.close(this.#view.since);
      env.resume(change.position ?? 0);
    }
    this.#incarnations = incarnations ?? [];
    this.#promised.clear();
    this.#leaps = 0;
    this.#reports = [];
    this.#dismiss();
    this.#applicants = this.#applicants.filter(({ node }) => !this.#view?.members.includes(node));
    this.#alarmAt = env.now;
    this.#up = this.#view.members;
    const failed = this.#incarnations.filter((incarnation) => env.hasFailed(incarnation)).map(({ node }) => node);
    return this.#shrink(this.#view.members.filter((node) => !failed.includes(node)));
  }

  onPeer({ node, up, epoch }: PeerEvent, local: LocalTransactions, env: Env): Output {
    if (up) {
      return this.#serves || node === env.self ? say() : say({ target: node, body: this.#join(local) });
    }
    this.#reports = this.#reports.filter((report) => report.node !== node);
    this.#applicants = this.#applicants.filter((applicant) => applicant.node !== node);
    if (this.#sponsor?.newcomer === node) this.#dismiss();
    const isMember = this.#incarnations.some((member) => member.node === node && member.epoch <= epoch);
    if (!this.#serves || !isMember) return say();
    return both(this.#shrink(this.#up.filter((member) => member !== node)), this.#sponsorNext(local, env));
  }

  onMessage(source: NodeId, body: MembershipMessage | Outlive, local: LocalTransactions, env: Env): Output {
    switch (body.kind) {
      case "join":
        return this.#onJoin(source, body, local, env);
      case "outlive":
        if (this.#serves) return say();
        this.#alarmAt = env.now;
        return this.#shrink(this.#up.filter((member) => !body.nodes.includes(member)));
      case "want":
        if (this.#sponsor?.newcomer !== source) return say();
        this.#heardAt = env.now;
        return this.#admit(this.#sponsor.onWant(body, local, env), local, env);
      default:
        return this.#serves ? say() : this.#catchUp(source, body, local, env);
    }
  }

  #catchUp(source: NodeId, body: Offer | Rows | Past | Ends, local: LocalTransactions, env: Env): Output {
    const sponsor = { node: source, epoch: env.epochOf(source) };
    const isOld =
      (body.kind === "rows" && !this.#newcomer.awaits(sponsor, body)) ||
      ((body.kind === "offer" || body.kind === "past") && this.#newcomer.isOld(sponsor, body));
    // As long as the copy goes on, there is no need to ask again.
    if (!isOld) this.#alarmAt = env.now + env.settings.inquireAfterMs;
    switch (body.kind) {
      case "offer":
        return isOld ? say() : this.#newcomer.onOffer(sponsor, body, env);
      case "rows":
        return isOld ? say() : this.#newcomer.onRows(sponsor, body, env);
      case "past":
        return isOld ? say() : this.#newcomer.onPast(sponsor, body, this.#positions, env);
      case "ends":
        return both(local.adopt(body), say({ target: source, body: { kind: "want", step: body.step, keys: [] } }));
    }
  }

  /** Repeats questions that have had no answer. */
  onAlarm(local: LocalTransactions, env: Env): Output {
    if (this.#alarmAt === undefined || env.now < this.#alarmAt) return say();
    // UP9. The lock shows that the change is still open.
    const open = this.#locks.writer(VIEW_KEY) === this.#proposed?.txn ? this.#proposed : undefined;
    return both(open ? local.begin(open) : say(), this.#serves ? this.#retry(local, env) : this.#apply(local, env));
  }

  /** Asks the other replicas for admission, or begins a view with them (UP3). */
  #apply(local: LocalTransactions, env: Env): Output {
    this.#alarmAt = env.now + env.settings.inquireAfterMs;
    const others = env.nodes.filter((node) => node !== env.self);
    const body = this.#join(local);
    return both(say(...others.map((target) => ({ target, body }))), this.#found(local, env));
  }

  /** Admits a newcomer, which has to wait until no transaction is open. */
  onQuiet(local: LocalTransactions, env: Env): Output {
    if (!this.#sponsor?.waits || !local.isQuiet()) return say();
    return this.#admit(this.#sponsor.goOn(local, env), local, env);
  }

  #retry(local: LocalTransactions, env: Env): Output {
    // BACK3. Each repetition can be a page of rows, and the end of a copy holds all writes. The newcomer asks again when it runs.
    if (this.#sponsor && !local.mayRepeat(this.#sponsor.newcomer)) this.#dismiss();
    if (!this.#sponsor) {
      this.#alarmAt = undefined;
      return this.#sponsorNext(local, env);
    }
    this.#alarmAt = env.now + env.settings.resendAfterMs;
    return this.#sponsor.isReady ? this.#admit([], local, env) : say(...this.#sponsor.begin(local, env));
  }

  #onJoin(source: NodeId, { number, up, since, ...doubt }: Join, local: LocalTransactions, env: Env): Output {
    const inDoubt = doubt.inDoubt === true;
    if (!this.#serves) {
      this.#reports = [...this.#reports.filter(({ node }) => node !== source), { node: source, number, up, inDoubt }];
      return this.#found(local, env);
    }
    // Ignores a question that was sent before its sender became a member of this view.
    if (this.#view && number < this.#view.number && this.#up.includes(source)) return say();
    // A replica that has to catch up has failed, whatever the failure detector has reported so far.
    const shrunk = this.#shrink(this.#up.filter((member) => member !== source));
    if (this.#sponsor?.newcomer === source) {
      // UP8. The report of a restart has already ended the copy, so this newcomer is only waiting for the next message.
      const isRejected = this.#sponsor.isReady && local.isQuiet();
      if (env.now - this.#heardAt < (isRejected ? 1 : COPY_ROUNDS) * env.settings.resendAfterMs) return shrunk;
      this.#dismiss();
    }
    const others = this.#applicants.filter(({ node }) => node !== source);
    if (!inDoubt) this.#applicants = [...others, { node: source, since }];
    return both(shrunk, this.#sponsorNext(local, env));
  }

  #dismiss(): void {
    this.#steps = this.#sponsor?.step ?? this.#steps;
    this.#sponsor = undefined;
  }

  /** Begins to copy to the next replica: one after the other, and only from the leader. */
  #sponsorNext(local: LocalTransactions, env: Env): Output {
    if (this.#sponsor || this.leader(env.nodes) !== env.self) return say();
    const [next, ...rest] = this.#applicants;
    if (next === undefined) return say();
    this.#applicants = rest;
    this.#heardAt = env.now;
    this.#sponsor = new Sponsor(next, this.#steps);
    this.#alarmAt = env.now + env.settings.resendAfterMs;
    return say(...this.#sponsor.begin(local, env));
  }

  /** UP2. Makes the newcomer a member. */
  #admit(messages: Output["messages"], local: LocalTransactions, env: Env): Output {
    if (!this.#sponsor?.isReady || !local.isQuiet()) return say(...messages);
    this.leapOverFailed();
    return both(say(...messages), this.#change([...this.#up, this.#sponsor.newcomer], local, env, this.#sponsor.told));
  }

  /**
   * UP3. Makes a view of the last group to fail. Only replicas without transactions in doubt count, so the members
   * agree on everything before it.
   */
  #found(local: LocalTransactions, env: Env): Output {
    const { last, known } = this.#survey(env.self);
    const isWhole = last.length > 0 && last.every((node) => known.includes(node));
    if (!isWhole || inOrder(env.nodes, last)[0] !== env.self || !local.isQuiet()) return say();
    this.leapOverFailed(last);
    return this.#change(last, local, env);
  }

  #survey(self: NodeId): Survey {
    const own: MemberReport = { node: self, number: this.#view?.number ?? 0, up: this.#up, inDoubt: false };
    return lastToFail([own, ...this.#reports], this.#founders);
  }

  #change(members: readonly NodeId[], local: LocalTransactions, env: Env, since?: Position): Output {
    const number = Math.max(this.#view?.number ?? 0, ...this.#reports.map((report) => report.number)) + 1;
    const view: View = {
      number,
      members: inOrder(env.nodes, members),
      leader: env.self,
      ...(since !== undefined && { since }),
    };
    this.#changes += 1;
    this.#proposed = changeTo(view, changeId(number, env, this.#changes));
    return local.begin(this.#proposed);
  }

  /** UP1. Removes failed replicas from the up-set. */
  #shrink(up: readonly NodeId[]): Output {
    const isSame = up.length === this.#up.length && up.every((node) => this.#up.includes(node));
    if (isSame || !this.#view) return say();
    this.#up = up;
    const record: Survived = { kind: "survived", number: this.#view.number, up: [...up] };
    return forcing(record);
  }

  #join(local: LocalTransactions): Join {
    const since = this.#positions.known.upTo;
    const join: Join = { kind: "join", number: this.#view?.number ?? 0, up: [...this.#up], since };
    return local.isQuiet() ? join : { ...join, inDoubt: true };
  }
}
