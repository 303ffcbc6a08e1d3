/** Simulates a client: it sends one request after the other, waits for a while, and asks again without an answer. */

import { dueAt, expiryIn } from "../../../actors/data/expiry.js";
import type { Ask, Claim, OutcomeReport, Read, Values } from "../../../actors/message.js";
import { isTimeOrdered } from "../../../actors/outcomes/forgotten-ids.js";
import {
  homeOf,
  type Millis,
  type NodeId,
  type ProtocolName,
  type TxnId,
  type Why,
} from "../../../actors/transaction.js";
import { REGISTER } from "../../../actors/two-phase/variants/register.js";
import { decisionAt, type Joinable, jointOf } from "../../../actors/two-phase/variants/vote-count.js";
import { type GivenUp, VoteCounter } from "../../../runtime/cluster/commit/vote-counter.js";
import { shownBy } from "./clock.js";
import type { SimulatedCluster } from "./cluster.js";
import { SimulatedServer } from "./connections.js";
import { FunctionRun, type Ground } from "./function-run.js";
import type { History } from "./history.js";
import { type Asker, Questions } from "./questions.js";
import type { ExpireRequest, FunctionRequest, ReadRequest, Request, TransactRequest } from "./workload.js";

type ClientPlan = Asker & { deadlineMs: Millis; requests: readonly Request[] };

/** Gets the outcome of a transaction, unless its client gives up. */
type Then = (report: OutcomeReport | undefined) => void;

/** Before it asks again. */
const PAUSE_MS = 50;
const GATE_MS = 5;

const NOTHING = () => undefined;

/** VOTE2. Why it will not commit what it has counted the votes on. */
const GIVEN_UP: Why = { code: "unavailable", detail: "its client has given up" };

export class SimulatedClient {
  readonly #deadlineMs: Millis;
  readonly #cluster: SimulatedCluster;
  readonly #history: History;
  readonly #server: SimulatedServer;
  readonly #questions: Questions;
  #requests: Request[];
  /** Asked for but not told. */
  readonly #unknown = new Map<
    TxnId,
    Pick<Ask, "protocol" | "gaveUp" | "epoch"> & { isAtStore?: true; batch?: TxnId }
  >();
  readonly #counter: VoteCounter;
  #leader: NodeId | undefined;
  #settling = false;

  constructor(plan: ClientPlan, cluster: SimulatedCluster, history: History, server = new SimulatedServer(history)) {
    this.#deadlineMs = plan.deadlineMs;
    this.#cluster = cluster;
    this.#history = history;
    this.#server = server;
    this.#requests = [...plan.requests];
    // An answer that comes late is true all the same, unless a store has forgotten what its client knows (STORE4).
    const mayBeTrue = (txn: TxnId) => cluster.decider === undefined || this.#unknown.has(txn);
    this.#questions = new Questions(plan, cluster, {
      onStray: (body) => body.kind === "outcome" && mayBeTrue(body.txn) && this.#hear(body),
      onVote: (voter, ballot) => this.#counter.hear(voter, ballot),
    });
    this.#counter = new VoteCounter({
      replicas: cluster.replicas,
      clock: { now: () => cluster.agenda.now },
      post: (node, body) => this.#questions.send(node, body),
      epochOf: (node) => cluster.actor(node).epoch,
      giveUp: (givenUp, _withinMs, end) => this.#giveUp(givenUp, end),
    });
    cluster.gate.counters.push(this.#counter);
    this.#next();
  }

  /** Whether everything it wanted was done, and answered as far as it can be. */
  get isDone(): boolean {
    return this.isIdle && this.#unknown.size === 0;
  }

  /** Whether it has asked for everything, and waits for nothing. */
  get isIdle(): boolean {
    return this.#requests.length === 0 && !this.#questions.isWaiting;
  }

  /** Lets it ask until every outcome is certain, and begin no more requests that read first. */
  settle(): void {
    this.#settling = true;
    this.#requests = this.#requests.filter(({ kind }) => kind !== "function" && kind !== "expire");
    if (!this.#questions.isWaiting) this.#next();
  }

  #next(): void {
    const request = this.#requests.shift();
    if (request) {
      const { now } = this.#cluster.agenda;
      const at = request.kind === "transact" && request.atMs !== undefined ? request.atMs : now + request.afterMs;
      this.#questions.pauseUntil(at, () => this.#perform(request));
      return;
    }
    this.#questions.rest();
    const [txn] = this.#unknown.keys();
    if (txn !== undefined && this.#settling) this.#askAgain(txn, () => this.#next());
  }

  #perform(request: Request): void {
    if (request.kind === "transact" && request.send) this.#serve(this.#named(request));
    else if (request.kind === "transact") this.#upload(this.#named(request));
    else if (request.kind === "read") this.#read(request);
    else if (request.kind === "function") this.#run(request);
    else this.#expire(request);
  }

  #named<Asked extends Pick<TransactRequest, "txn" | "joined">>(asked: Asked): Asked {
    const joined = asked.joined?.map((part) => this.#named(part));
    return { ...asked, txn: this.#cluster.idFor(asked.txn), ...(joined && { joined }) };
  }

  #serve(request: TransactRequest): void {
    const admission = this.#server.admit(request);
    if (admission === "done") return this.#next();
    if (admission === "wait") return this.#pause(() => this.#serve(request));
    if (admission === "used") return this.#enter({ ...request, isShared: true }, () => this.#next());
    this.#enter(request, () => {
      this.#server.end(request.txn);
      this.#next();
    });
  }

  /** Clients that upload the same contents share them: the first one to drop them drops them for all. */
  #upload(request: TransactRequest): void {
    const places = (request.uploads ?? []).flatMap(({ digest, nodes }) =>
      nodes.map((node) => ({ digest, staged: this.#cluster.actor(node).contents.staged })),
    );
    for (const { digest, staged } of places) staged.add(digest);
    this.#enter(request, () => {
      for (const { digest, staged } of places) staged.delete(digest);
      this.#next();
    });
  }

  get #date(): Millis {
    return this.#history.dateAt(shownBy(this.#cluster.agenda, 0));
  }

  /** Begins a transaction in the history. Returns it with its date, and with the instants at which its keys expire. */
  #dated<Asked extends Joinable>(asked: Asked): Asked & { date: Millis } {
    this.#history.begin(asked.txn, asked.operations, asked.checks, this.#date);
    const { operations = [], date = 0 } = this.#history.transactions.get(asked.txn) ?? {};
    return { ...asked, operations, date };
  }

  /** A transaction waits while the members are being changed. */
  #enter(request: TransactRequest, then: Then): void {
    const { gate } = this.#cluster;
    if (gate.isShut) return this.#pause(() => this.#enter(request, then), GATE_MS);
    gate.inside += 1;
    this.#begin(request, (report) => {
      gate.inside -= 1;
      then(report);
    });
  }

  #begin(undated: TransactRequest, then: Then): void {
    const request = this.#dated(undated);
    const { txn, protocol, leader, operations, checks, date, insists, isShared, isLed } = request;
    const deadlineMs = this.#deadlineMs;
    if (request.hasBothProtocols) this.#history.useBothProtocols(txn);
    const isFresh = insists !== "repeats" && !isShared;
    if (isFresh && !isLed && protocol === "2pc" && this.#cluster.takesCounts(txn)) return this.#count(request, then);
    const { decider } = this.#cluster;
    if (isFresh && !isLed && protocol === "2pc" && decider !== undefined) return this.#commitAt(decider, request, then);
    this.#unknown.set(txn, { protocol });
    const how = { onePhase: true as const, ...(isFresh && { fresh: true as const }) };
    const about = { txn, protocol, operations, checks, deadlineMs, date, ...how };
    this.#questions.ask<OutcomeReport>(
      this.#coordinatorOf(txn, protocol, leader),
      (number) => ({ kind: "begin", request: number, ...about }),
      (body) => {
        if (body.refused?.code === "not-leader") this.#follow(body.refused.node, request, then);
        else this.#onOutcome(txn, body, then);
      },
      () => {
        if (insists === "no") then(undefined);
        else if (insists === "asks" || this.#settling) this.#askAgain(txn, then);
        else this.#begin({ ...request, insists: "repeats" }, then);
      },
    );
  }

  /** JOINT1. Commits several as one. If they do not fit, the first one goes alone, and the others never. */
  #join({ joined = [], ...request }: TransactRequest, then: Then): void {
    const deadlineMs = this.#deadlineMs;
    const all = [request, ...joined.map((part) => this.#dated(part))];
    this.#questions.wait();
    const joint = jointOf(`${request.txn.slice(0, 10)}Z${request.txn.slice(11)}`, all, deadlineMs);
    joint.date = this.#date;
    const coordinator = homeOf(joint.txn, this.#cluster.coordinators);
    // VOTE6. Only for a ULID does a coordinator ask the replicas, so only the batch can tell the outcome of another id.
    const ofBatch = { batch: joint.txn, gaveUp: GIVEN_UP, epoch: this.#cluster.actor(coordinator).epoch };
    for (const { txn } of all) this.#unknown.set(txn, { protocol: "2pc", ...(!isTimeOrdered(txn) && ofBatch) });
    this.#counter.run(joint, coordinator, (end) => {
      if (end === "read" || end?.standing.state === "aborted") {
        for (const { txn } of all) this.#unknown.delete(txn);
        return this.#count(request, then);
      }
      for (const { txn } of joined)
        if (end) this.#onOutcome(txn, { kind: "outcome", request: 0, txn, ...end }, NOTHING);
      const { txn } = request;
      if (end) this.#onOutcome(txn, { kind: "outcome", request: 0, txn, ...end }, then);
      else this.#askAgain(txn, then);
    });
    this.#cluster.agenda.after(deadlineMs, () => this.#counter.look(this.#cluster.agenda.now));
  }

  /** VOTE1. Counts the votes itself, as a program does. */
  #count(request: TransactRequest, then: Then): void {
    if (request.joined) return this.#join(request, then);
    const { txn, insists } = request;
    const deadlineMs = this.#deadlineMs;
    const coordinator = homeOf(txn, this.#cluster.coordinators);
    this.#unknown.set(txn, { protocol: "2pc", gaveUp: GIVEN_UP, epoch: this.#cluster.actor(coordinator).epoch });
    this.#questions.wait();
    this.#counter.run({ ...request, deadlineMs }, coordinator, (end) => {
      if (end === "read") return this.#begin({ ...request, isLed: true }, then);
      // VOTE2. A client reports the refusal of an id that it has made as an abort. A server cannot, because the id may come again.
      if (end?.refused && end.standing.state === "unseen" && !request.send) this.#history.tell(txn, "aborted");
      if (end) this.#onOutcome(txn, { kind: "outcome", request: 0, txn, ...end }, then);
      else if (insists === "no" && !this.#settling) then(undefined);
      else this.#askAgain(txn, then);
    });
    this.#cluster.agenda.after(deadlineMs, () => this.#counter.look(this.#cluster.agenda.now));
  }

  /** STORE1. Has all replicas promise, and then commits in the store. */
  #commitAt(decider: string, request: TransactRequest, then: Then): void {
    const { txn, insists } = request;
    const deadlineMs = this.#deadlineMs;
    this.#questions.wait();
    this.#counter.run({ ...request, deadlineMs, decider }, homeOf(txn, this.#cluster.coordinators), (end) => {
      if (end === "read" || !end) return then(undefined);
      const { standing } = end;
      if (standing.state !== "committed")
        return this.#onOutcome(txn, { kind: "outcome", request: 0, txn, ...end }, then);
      this.#unknown.set(txn, { protocol: "2pc", isAtStore: true });
      const late = () => (insists === "no" && !this.#settling ? then(undefined) : this.#askAgain(txn, then));
      this.#claim({ txn, outcome: "committed", position: standing.position ?? 0 }, then, late);
    });
    this.#cluster.agenda.after(deadlineMs, () => this.#counter.look(this.#cluster.agenda.now));
  }

  #claim(wish: Pick<Claim, "txn" | "outcome" | "position">, then: Then, late: () => void): void {
    this.#questions.ask<OutcomeReport>(
      REGISTER,
      (attempt) => ({ kind: "claim", attempt, coordinator: "", ...wish }),
      (body) => {
        const position = body.standing.state === "committed" ? body.standing.position : undefined;
        for (const node of this.#cluster.replicas) this.#questions.send(node, decisionAt(wish.txn, position));
        this.#questions.send(REGISTER, { kind: "ack", txn: wish.txn });
        this.#onOutcome(wish.txn, body, then);
      },
      late,
    );
  }

  /** VOTE2. */
  #giveUp(givenUp: GivenUp, end: Then): void {
    const ask = { kind: "ask", protocol: "2pc", settle: true, ...givenUp } as const;
    this.#questions.ask<OutcomeReport>(
      homeOf(ask.txn, this.#cluster.coordinators),
      (request) => ({ ...ask, request }),
      end,
      () => end(undefined),
    );
  }

  /** In an up-set one replica leads, and the others name it. */
  #follow(leader: NodeId | undefined, asked: TransactRequest, then: Then): void {
    this.#leader = leader;
    const { leader: _, ...request } = asked;
    this.#pause(() => this.#begin(request, then));
  }

  /** To settle is to rule out for good what was never recorded: what the router does after a restart. */
  #askAgain(txn: TxnId, then: Then): void {
    this.#history.insist(txn);
    const { isAtStore, batch = txn, ...about } = this.#unknown.get(txn) ?? { protocol: "2pc" as const };
    const late = () => (this.#settling ? this.#askAgain(txn, then) : then(undefined));
    if (isAtStore) return this.#claim({ txn, outcome: "aborted" }, then, late);
    this.#questions.ask<OutcomeReport>(
      this.#knowerOf(batch, about.protocol),
      (request) => ({ kind: "ask", request, txn: batch, settle: true, ...about }),
      (body) => this.#onOutcome(txn, { ...body, txn }, then),
      late,
    );
  }

  #onOutcome(txn: TxnId, report: OutcomeReport, then: Then): void {
    if (report.standing.state === "undecided" && !report.refused) return this.#pause(() => this.#askAgain(txn, then));
    this.#hear(report);
    this.#unknown.delete(txn);
    then(report);
  }

  #read({ replica, keys, consistency }: ReadRequest): void {
    const began = this.#history.tick();
    const deadlineMs = this.#deadlineMs;
    const asked = this.#date;
    this.#questions.ask<Values>(
      replica,
      (request): Read => ({ kind: "read", request, keys, consistency, deadlineMs, date: asked }),
      ({ values, expiredUpTo: date = asked }) => {
        const ended = this.#history.tick();
        this.#history.dateAt(date);
        const reading = { kind: "reading", replica, keys, pages: [], consistency, date, began, ended } as const;
        if (values) this.#history.readings.push({ ...reading, values, answer: values });
        this.#next();
      },
      () => this.#next(),
    );
  }

  #run(request: FunctionRequest): void {
    const ground: Ground = {
      history: this.#history,
      read: (replica, read, onAnswer, onLate) => {
        const deadlineMs = this.#deadlineMs;
        this.#questions.ask<Values>(replica, (number) => ({ ...read, request: number, deadlineMs }), onAnswer, onLate);
      },
      transact: (asked, then) => this.#enter(asked, then),
      mayRetry: () => !this.#settling,
      pause: (ms, work) => this.#pause(work, ms),
      done: () => this.#next(),
    };
    new FunctionRun(request, ground).attempt();
  }

  /** Removes keys that are due, whatever the outcome: the next request finds those that are left. */
  #expire({ replica, aheadMs, limit, ...asked }: ExpireRequest): void {
    const ranges = [{ range: dueAt(shownBy(this.#cluster.agenda, aheadMs)), limit, reverse: false }];
    const deadlineMs = this.#deadlineMs;
    this.#questions.ask<Values>(
      replica,
      (request): Read => ({ kind: "read", request, keys: [], ranges, consistency: "committed", deadlineMs }),
      ({ pages }) => {
        const operations = (pages?.[0]?.entries ?? []).map(({ key }) => expiryIn(key));
        if (operations.length === 0) this.#next();
        else this.#enter({ ...asked, kind: "transact", operations, checks: [] }, () => this.#next());
      },
      () => this.#next(),
    );
  }

  #pause(work: () => void, ms = PAUSE_MS): void {
    this.#questions.pauseUntil(this.#cluster.agenda.now + ms, work);
  }

  #hear({ txn, standing }: OutcomeReport): void {
    if (standing.state === "committed" || standing.state === "aborted") this.#history.tell(txn, standing.state);
  }

  /** In three-phase commit any node may lead, above all while the one that an id belongs to is down. */
  #coordinatorOf(txn: TxnId, protocol: ProtocolName, leader: NodeId | undefined): NodeId {
    const { coordinators, nodes } = this.#cluster;
    const home = homeOf(txn, coordinators);
    if (protocol === "2pc") return home;
    const wanted = [this.#leader, leader, home, ...nodes].filter((node) => node !== undefined);
    return wanted.find((node) => this.#cluster.actor(node).isUp) ?? home;
  }

  /** In three-phase commit any participant knows, or can rule it out. */
  #knowerOf(txn: TxnId, protocol: ProtocolName): NodeId {
    const { coordinators, replicas } = this.#cluster;
    if (protocol === "2pc") return homeOf(txn, coordinators);
    return replicas.find((node) => this.#cluster.actor(node).isUp) ?? homeOf(txn, replicas);
  }
}
