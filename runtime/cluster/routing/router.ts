/**
 * The client's end of the links to the nodes. It sends requests, passes each answer to its exchange, and knows which nodes
 * are up. `reads.ts`, `outcomes.ts` and the files in `../commit/` decide what to send.
 */

import type { Envelope, Message, OutcomeReport } from "../../../actors/message.js";
import type { Millis, NodeId, Position } from "../../../actors/transaction.js";
import type { Shape } from "../../api/cluster/shape.js";
import type { Why } from "../../api/errors.js";
import { positionOf } from "../../encoding/results.js";
import type { Clock } from "../../nodes/clock.js";
import { DiskLag } from "../../nodes/state/slow-disks.js";
import type { Transport } from "../../nodes/transport/transport.js";
import type { ExpiryClock } from "../expiry/clock.js";
import type { Backlogs } from "./backlogs.js";
import { Coordinators } from "./coordinators.js";
import { type Exchange, Exchanges } from "./exchanges.js";
import { Outbox, Responders } from "./outbox.js";

/** The lists of nodes are shared with the cluster, which changes them in place when a node is added or removed. */
export type Members = Pick<Shape, "cluster" | "membership" | "register"> & {
  coordinators: readonly NodeId[];
  replicas: readonly NodeId[];
};

export type RouterOptions = {
  members: Members;
  address: string;
  epoch: number;
  transport: Transport;
  clock: Clock;
  expiryClock: ExpiryClock;
};

/** A part of the client that takes messages outside of exchanges, such as votes. */
export type RouterListener = {
  onMessage?(body: Message, source: NodeId): void;
  onPeerDown?(node: NodeId): void;
  /** `now` is infinite when the router closes. */
  onSweep?(now: Millis): void;
  /** The number of requests that wait in this part. They count for the router's limit. */
  readonly size?: number;
  /** When those requests time out. */
  readonly deadlines?: readonly Millis[];
};

/** The router refuses a request at once while this many are waiting. */
const LIMIT = 10_000;
export const SWEEP_MS = 50;

export class Router {
  readonly members: Members;
  readonly clock: Clock;
  /** EXP3. Gives every transaction and every read its date. */
  readonly expiryClock: ExpiryClock;
  readonly coordinators: Coordinators;
  readonly responders = new Responders();
  readonly diskLag = new DiskLag();
  readonly backlogs: Backlogs;
  /** The latest position of a commit that a client knows of. */
  acknowledged: Position = 0;
  readonly #up = new Set<NodeId>();
  readonly #epochs = new Map<NodeId, number>();
  /** The in-sync replicas whose missing vote has aborted a write since their last message. */
  readonly #missed = new Set<NodeId>();
  readonly #outbox: Outbox;
  readonly #exchanges: Exchanges;
  readonly #listeners: RouterListener[] = [];
  readonly #sweeper: NodeJS.Timeout;
  #sweptAt: Millis = 0;

  constructor(options: RouterOptions) {
    this.members = options.members;
    this.clock = options.clock;
    this.expiryClock = options.expiryClock;
    this.coordinators = new Coordinators(options.members, this.#up);
    this.#outbox = new Outbox({
      ...options,
      reached: (leader) => [leader, ...this.members.replicas.filter((node) => node !== leader && this.#up.has(node))],
      flushMsOf: (node) => this.diskLag.flushMsOf(node),
    });
    this.backlogs = this.#outbox.backlogs;
    this.#exchanges = new Exchanges(this.#outbox, this.responders);
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_MS).unref();
  }

  /** Begins a request that waits for an answer. */
  exchange(deadlineMs: Millis): Exchange {
    return this.#exchanges.begin(this.clock.now() + deadlineMs);
  }

  /** Sends a message outside of an exchange. */
  tell(node: NodeId, body: Message): void {
    this.#outbox.post(node, body);
  }

  listen(listener: RouterListener): void {
    this.#listeners.push(listener);
  }

  isUp(node: NodeId): boolean {
    return this.#up.has(node);
  }

  /** The epoch in which the node was last reported up. It is 0, which no node has, before the first report. */
  epochOf(node: NodeId): number {
    return this.#epochs.get(node) ?? 0;
  }

  /** Whether a node is up and has not stopped answering. */
  isReady(node: NodeId): boolean {
    return this.#up.has(node) && !this.backlogs.full.has(node);
  }

  /** Why a request must be refused: it would only wait behind many others. A read passes the node that it is for. */
  overload(node?: NodeId): Why | undefined {
    if (node !== undefined && this.#outbox.isCrowded(node))
      return { code: "overloaded", node, detail: `${node} has not answered the earlier reads yet` };
    return this.waiting >= LIMIT ? { code: "overloaded" } : undefined;
  }

  /** A node whose full backlog a write must wait for. In-sync replicas commit without a replica that is catching up. */
  congested(leader: NodeId | undefined): NodeId | undefined {
    const { membership, replicas } = this.members;
    const votes = (node: NodeId): boolean => (membership === "all" ? replicas.includes(node) : this.#missed.has(node));
    return [...this.backlogs.full].find((node) => node === leader || votes(node));
  }

  /** The replicas that are up. A silent replica is left out, unless all of them are silent. */
  liveReplicas(except?: ReadonlySet<NodeId>): readonly NodeId[] {
    return this.responders.preferred(this.members.replicas.filter((node) => this.#up.has(node) && !except?.has(node)));
  }

  /** The number of requests that wait for an answer. */
  get waiting(): number {
    let waiting = this.#exchanges.size;
    for (const { size = 0 } of this.#listeners) waiting += size;
    return waiting;
  }

  /** For how much longer the most patient of those requests will wait. */
  get patienceMs(): Millis {
    const deadlines = [this.#exchanges, ...this.#listeners].flatMap((part) => part.deadlines ?? []);
    return deadlines.reduce((latest, until) => Math.max(latest, until), 0) - this.clock.now();
  }

  receive(envelope: Envelope): void {
    const { source, bodies } = envelope;
    this.#heard(source);
    this.diskLag.hear(envelope);
    for (const body of bodies) {
      if (body.kind === "outcome") this.#noteOutcome(body);
      else if (body.kind === "values") this.#outbox.onAnswer(body, source);
      const isAnswer = body.kind === "outcome" || body.kind === "values" || body.kind === "changes";
      if (isAnswer) this.#exchanges.onAnswer(body, source);
      else for (const listener of this.#listeners) listener.onMessage?.(body, source);
    }
  }

  #noteOutcome(report: OutcomeReport): void {
    this.acknowledged = Math.max(this.acknowledged, positionOf(report));
    const why = report.standing.state === "aborted" ? report.standing.why : report.refused;
    if (why?.code === "unavailable" && why.node !== undefined && this.#up.has(why.node)) this.#missed.add(why.node);
  }

  /** A node that was paused needs a moment for its first answer. Requests wait for it instead of being refused at once. */
  resumed(node: NodeId): void {
    this.backlogs.restartWait(node);
  }

  /** Takes a report of the failure detector. */
  peer(node: NodeId, isUp: boolean, epoch = 0): void {
    this.#heard(node);
    this.#outbox.onPeer(node, isUp);
    if (isUp) {
      // From now on the process lives until `close`, because a call may wait while all nodes are down.
      this.#sweeper.ref();
      this.#up.add(node);
      this.#epochs.set(node, epoch);
    } else {
      this.#up.delete(node);
      this.coordinators.onDown(node);
      this.diskLag.forget(node);
      for (const listener of this.#listeners) listener.onPeerDown?.(node);
    }
    this.#exchanges.onPeer(node, isUp);
  }

  /** Ends every request with a timeout. */
  close(): void {
    clearInterval(this.#sweeper);
    this.#exchanges.close();
    for (const node of this.backlogs.full) this.backlogs.clear(node);
    for (const listener of this.#listeners) listener.onSweep?.(Number.POSITIVE_INFINITY);
  }

  #heard(node: NodeId): void {
    this.responders.heard(node);
    this.#missed.delete(node);
  }

  #sweep(): void {
    // The clock stands still while a person steps through transactions, and no node counts as unresponsive then.
    if (this.clock.now() !== this.#sweptAt) this.#outbox.tick(SWEEP_MS);
    this.#sweptAt = this.clock.now();
    this.responders.look();
    // Where disks are slow, every deadline is extended by two flushes.
    const now = this.clock.now() - 2 * this.diskLag.slowestMs;
    this.#exchanges.sweep(now);
    for (const listener of this.#listeners) listener.onSweep?.(now);
  }
}
