/**
 * The control plane: what a supervisor asks of a node beside its mailbox. Every call ends at the latest when the node
 * does.
 */

import type { MessagePort } from "node:worker_threads";
import { type Endpoint, expose, type Remote, transfer, wrap } from "comlink";
import type { Digest } from "../../actors/data/file.js";
import type { Rule, Validator } from "../../actors/data/validator.js";
import type { InDoubt, LogEvidence } from "../../actors/in-doubt/doubt.js";
import type { ForcedOrder } from "../../actors/in-doubt/forced.js";
import type { HeldLocks } from "../../actors/locks.js";
import type { MembershipStatus } from "../../actors/membership/view.js";
import type { Order } from "../../actors/message.js";
import type { LogRecord } from "../../actors/record.js";
import type { Address, Key, Millis, NodeId, TxnId } from "../../actors/transaction.js";
import type { Link } from "../../actors/vouching/vouching.js";
import type { CrashPlan, CrashPoint } from "../api/cluster/crash-points.js";
import type { NodeDetails } from "../api/cluster/status.js";
import type { StepPlan } from "../api/cluster/stepping.js";
import { AyesError } from "../api/errors.js";
import { TIMED_OUT, within } from "../async/deadline.js";
import { deferred } from "../async/deferred.js";
import { Waiters } from "../async/wake-up.js";
import type { Measured } from "./instrumentation/node-meter.js";
import type { HeldAtNode } from "./instrumentation/stepper.js";
import type { TraceFilter } from "./instrumentation/trace-filter.js";
import { type Activity, activityOf } from "./state/activity.js";
import type { ContentStatus, LackPage } from "./state/node-contents.js";
import { excuseOf, type FlushSignReader, isHung } from "./state/slow-disks.js";
import type { LinkFaults } from "./transport/transport.js";

/** How long a node may take to answer, and how often as long again while its disk is slow. */
export const ANSWER_MS = 2000;
const PATIENCE = 5;

/** After this many timeouts in a row, queries are held back. Each call that is sent to a hung node stays in memory until it answers. */
const MAX_TIMEOUTS = 100;
/** The calls that change nothing. All other calls are always sent, because a node that resumes must not have missed them. */
const QUERIES: ReadonlySet<keyof NodeControl> = new Set([
  "inspect",
  "measured",
  "locks",
  "log",
  "lacking",
  "contentStatus",
  "restsWithout",
  "held",
  "doubts",
  "evidenceOf",
  "records",
] as const);

/** Calls that a node answers. No protocol rests on them. */
export interface NodeControl {
  /** `isBrief`: without details, for which it has to count its keys. A node that has just started first gives its witnesses a moment. */
  inspect(isBrief?: boolean): Promise<NodeReport>;
  /** Only responds. Unlike `inspect`, it causes neither a turn nor a flush. */
  ping(): void;
  measured(): Measured;
  /** Begins to report how long each phase of each transaction takes. */
  time(): void;
  locks(): HeldLocks[];
  log(limit: number): LogRecord[];
  /** Contents that files need and this replica does not have, from a page on. */
  lacking(start?: Key): LackPage;
  /** Replaces a lost or damaged content by what was staged. False when it is not needed. */
  mend(digest: Digest): boolean;
  /** Whether a content is needed, and here. */
  contentStatus(digest: Digest): ContentStatus;
  /** Keeps contents of files that are not needed any more, or stops keeping them. */
  keepContents(keepsAll: boolean): void;
  /** Whether no transaction is under way here nor can begin, because that node is down. */
  restsWithout(node: NodeId): boolean;
  /** Makes durable what is over, and lists what is undecided or not acknowledged. */
  settle(): InDoubt[];
  /** Reports that an incarnation of another node is up or has ended. Resolves when the node has taken it in. */
  peer(node: NodeId, up: boolean, epoch: number, link?: Link): Promise<void>;
  /** Ends the node with `stale-store` and this reason, also at every later start. */
  condemn(reason: string): void;
  /** Links the node to a peer that has just started (threads only). */
  link(peer: Address, port: MessagePort): void;
  /** Sets the rule for later votes. */
  validate(rule: Rule | Validator): void;
  /** Replaces the faults of all links: what the node sends is lost or late on these, and on no others. */
  setLinkFaults(links: LinkFaults): void;
  arm(plan: (CrashPlan & { at: CrashPoint }) | undefined): void;
  /** Begins to hold messages and commits as the plan says, or lets all go. */
  step(plan: StepPlan | undefined): void;
  /** Lists the first messages and commits that are held, and counts all. */
  held(limit: number): { held: HeldAtNode[]; count: number };
  /** Lets go of one that is held. False when it is not held, or another one has to go first. */
  release(number: number): boolean;
  /** Discards a held message. Returns false if the message is not held. */
  drop(number: number): boolean;
  /** Moves the paused clock forward, and runs the timeouts that expire. */
  advance(ms: number): void;
  /** Crashes between two turns. */
  crash(): void;
  /** Stops in order: what is pending becomes durable, and the store is closed. */
  stop(): void;
  /** Sends as much of the journal to the supervisor as the filter lets pass; nothing without one. */
  listen(filter: TraceFilter | undefined): void;
  doubts(): NodeDoubts;
  evidenceOf(txns: readonly TxnId[]): LogEvidence[];
  /** Carries out an order, if that is possible, before it answers. */
  obey(order: Order): void;
  /** Records of a transaction that are still in the log, oldest first. */
  records(txn: TxnId): LogRecord[];
}

export type NodeReport = {
  /** The time on the node's own clock, which stands still during stepping. */
  now: number;
  /** The bytes that new transactions may still take on its disk. */
  room: number;
  /** The highest position that it has seen. */
  clock: number;
  /** VOUCH1. The witnesses that the node is waiting for. Absent if there are none. */
  awaited?: NodeId[];
  details?: NodeDetails;
  validator: Validator;
  inDoubt: InDoubt[];
  membership: MembershipStatus | undefined;
  forced: ForcedOrder[];
};

/** Transactions in doubt or forced, and how many readers wait for each. */
export type NodeDoubts = { inDoubt: InDoubt[]; forced: ForcedOrder[]; waiters: [TxnId, number][] };

/** A two-way channel for plain data: a message port or the pipe to a process. */
export type ControlPort = {
  post(message: unknown, transferred?: readonly MessagePort[]): void;
  listen(listener: (message: unknown) => void): void;
};

/** Serves a node's control at its end of the channel. */
export function exposeControl(control: NodeControl, port: ControlPort): void {
  expose(control, endpoint(port));
}

/** A call on a node. */
export type Call<T> = (control: Remote<NodeControl>) => Promise<T>;

/** The supervisor's end of the control plane. */
export class RemoteControl {
  readonly #node: NodeId;
  readonly #remote: Remote<NodeControl>;
  /** Rejects each call in progress. A race with `exited` would keep every answer in memory for as long as the node runs. */
  readonly #pending = new Set<(error: unknown) => void>();
  #exit: { error: unknown } | undefined;
  #timeouts = 0;
  #heldQueries = 0;
  readonly #nextAnswer = new Waiters();
  readonly #flushSign: Pick<FlushSignReader, "read"> | undefined;

  /** `exited` rejects when the node is gone: a call to a dead node would otherwise never settle. */
  constructor(node: NodeId, port: ControlPort, exited: Promise<never>, flushSign?: Pick<FlushSignReader, "read">) {
    this.#node = node;
    this.#remote = wrap<NodeControl>(endpoint(port, () => this.#noteAnswer()));
    exited.catch((error: unknown) => {
      this.#exit = { error };
      for (const reject of this.#pending) reject(error);
    });
    this.#flushSign = flushSign;
  }

  /** Why the node does not answer, if its disk is the reason. */
  get excuse(): string | undefined {
    return this.#flushSign && excuseOf(this.#flushSign.read(), Date.now());
  }

  /** When a flush last began or ended. A change shows that the node makes progress. */
  get flushedAt(): Millis {
    const { beganAt = 0, endedAt = 0 } = this.#flushSign?.read() ?? {};
    return Math.max(beganAt, endedAt);
  }

  /** `pid` is set if the node has its own process. */
  activity(pid: number | undefined): Activity {
    return activityOf(this.#flushSign?.read().task ?? 0, pid);
  }

  get hasExited(): boolean {
    return this.#exit !== undefined;
  }

  get isHungInFlush(): boolean {
    return this.#flushSign !== undefined && isHung(this.#flushSign.read(), Date.now());
  }

  /**
   * Rejects with `unavailable` when the node ends first or does not answer in time. Without a deadline, a node with a
   * slow disk gets more time.
   */
  async call<T>(work: Call<T>, deadlineMs?: number): Promise<T> {
    if (this.#exit) throw this.#exit.error;
    const { promise, resolve, reject } = deferred<T>();
    work(this.#timeouts < MAX_TIMEOUTS ? this.#remote : this.#holdingQueries()).then(resolve, reject);
    this.#pending.add(reject);
    try {
      return await this.#await(promise, deadlineMs);
    } finally {
      this.#pending.delete(reject);
    }
  }

  async #await<T>(answering: Promise<T>, deadlineMs: number | undefined): Promise<T> {
    for (let patience = deadlineMs === undefined ? PATIENCE : 0; ; patience -= 1) {
      const answer = await within(deadlineMs ?? ANSWER_MS, answering);
      if (answer !== TIMED_OUT) return answer;
      this.#timeouts += 1;
      if (this.excuse === undefined || patience === 0) throw this.#noResponse();
    }
  }

  #noResponse(): AyesError {
    const { excuse } = this;
    return new AyesError("unavailable", `${this.#node} did not respond${excuse ? `: ${excuse}` : ""}`);
  }

  #noteAnswer(): void {
    this.#timeouts = this.#heldQueries = 0;
    this.#nextAnswer.wakeAll();
  }

  #holdingQueries(): Remote<NodeControl> {
    const hold = async (name: keyof NodeControl, ...args: unknown[]): Promise<unknown> => {
      // A congested connection may have dropped the earlier calls, so the 1st, 2nd, 4th, 8th ... query is sent as a probe.
      if (!Number.isInteger(Math.log2(++this.#heldQueries))) {
        await this.#nextAnswer.wait(ANSWER_MS);
        if (this.#timeouts >= MAX_TIMEOUTS) throw this.#noResponse();
      }
      return Reflect.apply(this.#remote[name], undefined, args);
    };
    return new Proxy(this.#remote, {
      get: (remote, name: keyof NodeControl) => (QUERIES.has(name) ? hold.bind(undefined, name) : remote[name]),
    });
  }

  /** Passes a port on to the node; here it cannot be used any more. */
  link(peer: Address, port: MessagePort): Promise<void> {
    return this.call((control) => control.link(peer, transfer(port, [port as never])));
  }
}

/** Adapts a channel to what comlink expects: the events of a browser. */
function endpoint(port: ControlPort, onMessage?: () => void): Endpoint {
  return {
    postMessage: (message: unknown, transferred?: unknown) => port.post(message, transferred as MessagePort[]),
    addEventListener: (_type: string, listener: unknown) => {
      port.listen((data) => {
        onMessage?.();
        (listener as (event: { data: unknown }) => void)({ data });
      });
    },
    removeEventListener: () => {
      // The channel ends with the node.
    },
  };
}
