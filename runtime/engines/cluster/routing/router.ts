/** Routes questions of clients to nodes: numbers them, matches the answers, and knows when to stop waiting. */

import type {
  Begin,
  ChangesReport,
  Envelope,
  Follow,
  Message,
  OutcomeReport,
  Values,
} from "../../../../actors/message.js";
import type { Millis, NodeId, Position, ProtocolName, TxnId } from "../../../../actors/transaction.js";
import { unavailable } from "../../../../actors/two-phase/coordinator-state.js";
import type { Counted } from "../../../../actors/two-phase/vote-count.js";
import type { Membership } from "../../../api/cluster/shape.js";
import { AyesError } from "../../../api/errors.js";
import type { OutcomeAnswer, Result } from "../../../api/operations.js";
import {
  answerOf,
  isDown,
  notBegun,
  positionOf,
  type ReadAnswer,
  readOf,
  refuse,
  resultOf,
} from "../../../encoding/results.js";
import type { Clock } from "../../../nodes/clock.js";
import { DiskLag } from "../../../nodes/state/slow-disks.js";
import type { Transport } from "../../../nodes/transport/transport.js";
import type { ReadQuestion } from "../../../validation/reads.js";
import type { HotKeys } from "../../hot-keys.js";
import type { ExpiryClock } from "../expiry/clock.js";
import { AdditionLine } from "../key-queues/additions.js";
import { Coordinators } from "./coordinators.js";
import { type AskTerms, type Joinable, jointCommits } from "./joint-commits.js";
import type { StoreClaims } from "./last-resource-decisions.js";
import { Outbox, Responders } from "./outbox.js";
import { type Handlers, OpenQuestions } from "./pending-requests.js";
import { Replicas } from "./replica-choice.js";
import { type End, VoteCounter } from "./vote-counter.js";

export type RouterOptions = {
  address: string;
  cluster: string;
  epoch: number;
  coordinators: readonly NodeId[];
  membership: Membership;
  replicas: readonly NodeId[];
  /** Whether a register keeps the decisions, so that participants finish without their coordinator. */
  register?: true;
  transport: Transport;
  clock: Clock;
  /** EXP3. Gives every transaction and every read its date. */
  expiryClock: Pick<ExpiryClock, "now" | "advanceTo">;
  hotKeys: HotKeys;
  /** Messages that are no answers: questions about a vote, or about the decision of a store. */
  hear?(body: Message, node: NodeId): void;
  /** Transactions that stores decide. */
  claims?: Pick<StoreClaims, "decide">;
};

export type FollowQuestion = Omit<Follow, "kind" | "request"> & { replica: NodeId | undefined };

export type Demand = Omit<Begin, "kind" | "request"> & Pick<Counted, "decider">;
/** `mayCount`: nothing has to see a coordinator at work. */
type Posed = Joinable & { mayCount: boolean };

/** Questions that may be under way. More are refused at once. */
const LIMIT = 10_000;
const SWEEP_MS = 50;

export class Router {
  readonly #options: RouterOptions;
  readonly #up = new Set<NodeId>();
  readonly diskLag = new DiskLag();
  readonly #outbox: Outbox;
  readonly #responders = new Responders();
  readonly #coordinators: Coordinators;
  readonly #questions = new OpenQuestions(this.#responders);
  readonly #counter: VoteCounter;
  readonly #additions: AdditionLine<Posed>;
  readonly #replicas: Replicas;
  readonly #sweeper: NodeJS.Timeout;
  /** The latest position of a commit that a client knows of. */
  acknowledged: Position = 0;

  constructor(options: RouterOptions) {
    this.#options = options;
    this.#outbox = new Outbox(options);
    this.#coordinators = new Coordinators(options, (node) => this.#up.has(node));
    this.#counter = new VoteCounter({
      ...options,
      post: (node, body) => this.#outbox.post(node, body),
      giveUp: (txn, gaveUp, withinMs, then) => this.#askHome(txn, { settle: true, gaveUp }, withinMs, then),
    });
    const commits = jointCommits<Posed>({
      ...options,
      counter: this.#counter,
      homeOf: (txn) => this.#coordinators.homeOf(txn),
      resultOf: (question, home, end) => this.#resultOf(question, home, end),
      ask: (...asked) => this.#askHome(...asked),
      begin: (posed) => this.#begin(posed),
      needsNoCoordinator: (posed) => this.#needsNoCoordinator(posed, true),
    });
    this.#additions = new AdditionLine(commits);
    this.#replicas = new Replicas({
      names: options.replicas,
      up: this.#up,
      responders: this.#responders,
      questions: this.#questions,
      isFull: (node) => this.#isFull(node),
      ask: (node, deadlineMs, handlers) => this.#ask(node, deadlineMs, handlers),
      post: (node, body) => this.#outbox.post(node, body),
      move: (request, node, question) => this.#move(request, node, question),
    });
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  /** Whether a node is up that can coordinate this id, and answers. */
  canBegin(txn: TxnId, protocol: ProtocolName): boolean {
    const node = this.#coordinators.of(txn, protocol);
    return node !== undefined && this.#responders.preferred(this.#options.coordinators).includes(node);
  }

  /**
   * Runs a transaction. Never rejects: whatever may have happened is `unknown`. So is a transaction that could not even
   * begin, since an earlier question under the same id may have committed; callers that have made a new id turn that
   * into `aborted` (`underFreshId`). `mayCount`: nothing has to see a coordinator at work (VOTE1, ONE5).
   */
  begin(asked: Demand, mayCount = false): Promise<Result> {
    return this.#additions.run({ mayCount, ...asked });
  }

  #begin(posed: Posed): Promise<Result> {
    const { mayCount: _, isUnseen: __, ...question } = posed;
    const { txn, protocol } = question;
    question.date = this.#options.expiryClock.now();
    if (question.decider !== undefined) return this.#promise(question);
    const isShort = this.#needsNoCoordinator(posed);
    const only = isShort && this.#options.replicas.length === 1 ? this.#options.replicas[0] : undefined;
    const node = only ?? this.#coordinators.of(txn, protocol);
    if (node === undefined) return notBegun(txn, "unavailable", this.#coordinators.homeOf(txn));
    if (this.#isFull(node)) return notBegun(txn, "overloaded");
    if (isShort && only === undefined) return this.#count(question, node);
    return this.#lead(question, node);
  }

  /** Has a node lead a transaction. */
  #lead(question: Demand, node: NodeId): Promise<Result> {
    const { txn, protocol, deadlineMs } = question;
    const hasRegister = protocol === "2pc" && this.#options.register === true;
    return new Promise((resolve) => {
      const settle = () => this.#settle(request, txn, protocol);
      const request = this.#ask(node, deadlineMs, {
        onAnswer: (body, source) => {
          const { refused, standing } = body as OutcomeReport;
          this.#note(question, { standing });
          if (refused?.code === "not-leader")
            return this.#follow(refused.node, { kind: "begin", request, ...question });
          const isOpen = hasRegister && source !== node && !isEnd(standing);
          const result = isOpen ? undefined : resultOf(txn, body as OutcomeReport, this.#options.cluster);
          if (result) this.#questions.end(request, () => resolve(result));
          else setTimeout(settle, SWEEP_MS).unref();
        },
        onLate: () => resolve({ outcome: "unknown", txn, why: { code: "timeout", node } }),
        // A coordinator that is back knows whether it had decided, and if not, rules the transaction out for good. In
        // three-phase commit the participants know, or will when they have elected another coordinator; with a register they
        // will as well.
        onPeer: (up) => (up || protocol === "3pc" || hasRegister) && settle(),
        onQuiet: () => this.#responders.avoid(node),
      });
      this.#outbox.post(node, { kind: "begin", request, ...question });
    });
  }

  /** PA10. Has its coordinator abort a transaction on which only the votes were asked for. */
  withdraw(txn: TxnId): void {
    this.tell(this.#coordinators.homeOf(txn), { kind: "ask", request: 0, txn, protocol: "2pc", settle: true });
  }

  /** Asks the coordinator of a transaction how it ended, and a participant if that one knows nothing. */
  outcome(txn: TxnId, deadlineMs: Millis): Promise<OutcomeAnswer> {
    const home = this.#coordinators.homeOf(txn);
    return new Promise<OutcomeAnswer>((resolve, reject) => {
      const first = this.#up.has(home) ? home : this.#replicas.live;
      if (first === undefined) throw isDown(home);
      const protocol = first === home && this.#options.membership === "all" ? "2pc" : "3pc";
      const question = { kind: "ask", txn, settle: false } as const;
      const request = this.#ask(first, deadlineMs, {
        onAnswer: (body, node) => {
          const { standing } = body as OutcomeReport;
          const other = this.#replicas.live;
          const isLast = standing.state !== "unseen" || node !== home || other === undefined || other === home;
          if (!isLast) this.#move(request, other, { ...question, request, protocol: "3pc" });
          else if (standing.state === "unseen" && !this.#up.has(home))
            this.#questions.end(request, () => reject(isDown(home)));
          // ONE3. A coordinator has no record of what its only replica has decided.
          else if (standing.state === "unseen" && other === undefined)
            this.#questions.end(request, () => reject(new AyesError("unavailable", "no replica is up")));
          else this.#questions.end(request, () => resolve(answerOf(txn, standing)));
        },
        onLate: () => reject(new AyesError("timeout", `${first} did not respond in time`, { node: first })),
        onPeer: (up) => up && this.#outbox.post(first, { ...question, request, protocol }),
      });
      this.#outbox.post(first, { ...question, request, protocol });
    }).catch(refuse);
  }

  /**
   * Reads at one replica, and also at another one when that is down or silent, unless it was named. The first answer
   * counts.
   */
  async read({ replica: named, ...read }: ReadQuestion): Promise<ReadAnswer> {
    const date = this.#options.expiryClock.now();
    const [answer, replica] = await this.#replicas.ask(named, { kind: "read", date, ...read }).catch(refuse);
    const values = answer as Values;
    this.#options.expiryClock.advanceTo(values.expiredUpTo ?? 0);
    const asked = { operations: [], checks: read.held ?? [] };
    if (values.changed) this.#options.hotKeys.note(asked, values.changed.key);
    return readOf(values, replica);
  }

  /** Asks one replica for changes, in the same way. */
  async follow({ replica: named, ...follow }: FollowQuestion): Promise<ChangesReport & { replica: NodeId }> {
    const [report, replica] = await this.#replicas.ask(named, { kind: "follow", ...follow }).catch(refuse);
    return { ...(report as ChangesReport), replica };
  }

  receive(envelope: Envelope): void {
    this.#hears(envelope.source);
    this.diskLag.hear(envelope);
    for (const body of envelope.bodies) {
      if (body.kind === "vote") {
        this.#counter.hear(envelope.source, body);
        continue;
      }
      if (body.kind === "outcome") this.acknowledged = Math.max(this.acknowledged, positionOf(body));
      if (body.kind === "outcome" || body.kind === "values" || body.kind === "changes") {
        this.#questions.get(body.request)?.onAnswer(body, envelope.source);
      } else this.#options.hear?.(body, envelope.source);
    }
  }

  /** Sends a message that has no answer. */
  tell(node: NodeId, body: Message): void {
    this.#outbox.post(node, body);
  }

  peer(node: NodeId, up: boolean): void {
    this.#hears(node);
    // Once a node was up, the program lives until `close`: a call may wait when all nodes are gone.
    if (up) this.#sweeper.ref();
    this.#up[up ? "add" : "delete"](node);
    if (!up) this.diskLag.forget(node);
    if (!up) this.#counter.onPeerDown(node);
    this.#questions.onPeer(node, up);
  }

  /** Whether it counts no votes, and begins to count none, because that node is down. */
  restsWithout(node: NodeId): boolean {
    return !this.#up.has(node) && this.#counter.size === 0;
  }

  /** The phases of transactions that no coordinator has led. */
  get phases(): VoteCounter["phases"] {
    return this.#counter.phases;
  }

  /** Questions of clients that wait for an answer. */
  get asked(): number {
    return this.#questions.size + this.#counter.size + this.#additions.size;
  }

  /** Ends every question as if it were late. */
  close(): void {
    clearInterval(this.#sweeper);
    this.#additions.look(Number.POSITIVE_INFINITY);
    this.#questions.look(Number.POSITIVE_INFINITY);
    this.#counter.close();
  }

  #hears(node: NodeId): void {
    this.#outbox.heard(node);
    this.#responders.heard(node);
  }

  #isFull(node: NodeId): boolean {
    return this.asked >= LIMIT || this.#outbox.isDeaf(node);
  }

  #ask(node: NodeId, deadlineMs: Millis, handlers: Handlers): number {
    return this.#questions.add(node, this.#options.clock.now() + deadlineMs, handlers);
  }

  /** VOTE1, ONE5. Whether the votes of the replicas are enough, and all of them can vote. */
  #needsNoCoordinator(posed: Posed, isNew = posed.fresh): boolean {
    const { replicas, membership, register, hotKeys } = this.#options;
    const { onePhase, protocol, mayCount } = posed;
    const isPlain = mayCount && isNew === true && onePhase === true && protocol === "2pc";
    if (!isPlain || membership !== "all" || register || hotKeys.isContested(posed)) return false;
    return replicas.every((node) => this.#up.has(node) && !this.#outbox.isDeaf(node));
  }

  /** STORE1. Has all replicas promise, unless one cannot. */
  async #promise(question: Demand): Promise<Result> {
    const { txn } = question;
    const down = this.#options.replicas.find((node) => !this.#up.has(node) || this.#isFull(node));
    if (down === undefined) return this.#count(question, this.#coordinators.homeOf(txn));
    return { ...(await notBegun(txn, "unavailable")), outcome: "aborted", why: unavailable(down, `${down} is down`) };
  }

  /** VOTE1. Counts the votes here. `home`: the coordinator of the id. */
  #count(question: Demand, home: NodeId): Promise<Result> {
    return new Promise((resolve) => {
      this.#counter.run(question, home, async (counted) => {
        if (counted === "read") return resolve(this.#lead(question, home));
        const isAtStore = question.decider !== undefined;
        const end = isAtStore ? await this.#options.claims?.decide(question, counted) : counted;
        resolve(this.#resultOf(question, home, end));
      });
    });
  }

  /** What the program is told. */
  #resultOf(question: Demand, home: NodeId, end: End): Result {
    const { txn } = question;
    if (!end) return { outcome: "unknown", txn, why: { code: "timeout", node: home } };
    const report: OutcomeReport = { kind: "outcome", request: 0, txn, ...end };
    this.#note(question, end);
    this.acknowledged = Math.max(this.acknowledged, positionOf(report));
    return resultOf(txn, report, this.#options.cluster) as Result;
  }

  #note(question: Demand, { standing }: Pick<OutcomeReport, "standing">): void {
    if (standing.state !== "aborted" || standing.why.code !== "conflict") return;
    this.#options.hotKeys.note(question, standing.why.key);
  }

  /** Asks the coordinator of an id, and again when it is back. */
  #askHome(txn: TxnId, how: AskTerms, withinMs: Millis, then: (report?: OutcomeReport) => void) {
    const node = this.#coordinators.homeOf(txn);
    const ask = () => this.#outbox.post(node, { kind: "ask", request, txn, protocol: "2pc", ...how });
    const request = this.#ask(node, withinMs, {
      onAnswer: (body) => {
        const report = body as OutcomeReport;
        if (report.standing.state !== "undecided" || report.refused) this.#questions.end(request, () => then(report));
      },
      onLate: () => then(),
      onPeer: (up) => up && ask(),
    });
    ask();
  }

  /** Asks the leader instead; again after a while if that one is down too. */
  #follow(leader: NodeId = "", begin: Begin): void {
    this.#coordinators.leader = leader;
    const again = () => {
      const node = this.#coordinators.of(begin.txn, begin.protocol);
      if (node !== undefined) this.#move(begin.request, node, begin);
    };
    if (this.#up.has(leader)) again();
    else setTimeout(again, SWEEP_MS).unref();
  }

  #settle(request: number, txn: TxnId, protocol: ProtocolName): void {
    const waiting = this.#questions.get(request);
    if (!waiting) return;
    if (protocol === "3pc") waiting.node = this.#replicas.live;
    const { node } = waiting;
    if (node !== undefined && this.#up.has(node)) {
      this.#outbox.post(node, { kind: "ask", request, txn, protocol, settle: true });
    } else if (this.#options.register) {
      const replica = this.#replicas.live;
      // As three-phase commit does: in two-phase commit only a coordinator is asked.
      if (replica) this.#outbox.post(replica, { kind: "ask", request, txn, protocol: "3pc", settle: false });
    }
  }

  /** Asks another node the same. */
  #move(request: number, node: NodeId, question: Message): void {
    const waiting = this.#questions.get(request);
    if (waiting) Object.assign(waiting, { node, askedAt: this.#responders.now });
    this.#outbox.post(node, question);
  }

  #sweep(): void {
    this.#outbox.look();
    this.#responders.look();
    const now = this.#options.clock.now() - 2 * this.diskLag.slowestMs;
    this.#questions.look(now);
    this.#counter.look(now);
    this.#additions.look();
  }
}

const isEnd = ({ state }: OutcomeReport["standing"]) => state === "committed" || state === "aborted";
