/** Runs one simulation: a faulty phase in which every promise holds, then a healed one in which all settles. */

import { Broken } from "../../../actors/protocol.js";
import type { Address, Millis, ProtocolName } from "../../../actors/transaction.js";
import { REGISTER } from "../../../actors/two-phase/variants/register.js";
import type { JournalLine } from "../../../runtime/api/cluster/journal.js";
import { messageOf } from "../../../runtime/support/thrown-values.js";
import type { Seen } from "../traces.js";
import { ContentsWatch } from "./checks/contents.js";
import { Evidence } from "./checks/evidence.js";
import { judge, type Violation } from "./checks/judge.js";
import { Repetitions } from "./checks/repetitions.js";
import { SimulatedClient } from "./client.js";
import { SimulatedCluster } from "./cluster.js";
import { SimulatedServer } from "./connections.js";
import { SimulatedFollower } from "./follower.js";
import { History } from "./history.js";
import { Nemesis } from "./nemesis.js";
import { Auditor } from "./operator/auditor.js";
import { Operator } from "./operator/operator.js";
import type { Plan } from "./plan.js";
import { Random } from "./random.js";
import { Restore, type RestoreFate } from "./restore.js";
import type { Request } from "./workload.js";

export type Run = {
  violations: Violation[];
  turns: number;
  transactions: number;
  committed: number;
  /** Simulated time from the healing until everything had settled. */
  settledMs: Millis;
  /** What became of a restored disk. */
  restore?: RestoreFate;
  /** How often each command of the operator has succeeded. */
  changes?: Operator["done"];
};

/**
 * Everything is settled within this simulated time after the healing: the longest wait and several rounds of asking.
 * A clock that was stepped back makes its node wait that much longer.
 */
export const SETTLE_MS = 10_000;
const LOOK_MS = 25;
/** The transaction that shows that a healed cluster still works. */
const LAST = {
  kind: "transact",
  afterMs: 0,
  operations: [{ op: "put", key: "last", value: "1" }],
  checks: [],
  insists: "asks",
} as const;

/** Removes all that expires, at once. */
const LAST_EXPIRY = {
  kind: "expire",
  afterMs: 0,
  aheadMs: 1_000_000_000,
  limit: 1_000_000,
  txn: "expirer-last.1",
  insists: "asks",
} as const;

/** Runs a plan. `trace` hears what happens, a line each; the same plan gives the same lines. `seen` gets it as data. */
export function simulate(plan: Plan, trace?: (line: string) => void, seen?: Seen): Run {
  const run = new Simulation(plan, trace, seen);
  run.faultyPhase();
  return run.healedPhase();
}

class Simulation {
  readonly #plan: Plan;
  readonly #history: History;
  readonly #server: SimulatedServer;
  readonly #evidence: Evidence;
  readonly #cluster: SimulatedCluster;
  readonly #clients: SimulatedClient[];
  readonly #followers: readonly SimulatedFollower[];
  readonly #nemesis: Nemesis;
  readonly #restore: Restore;
  readonly #operator: Operator;
  readonly #auditor: Auditor | undefined;
  readonly #contents = new ContentsWatch();
  readonly #repetitions: Repetitions;
  readonly #broken: Violation[] = [];

  constructor(plan: Plan, trace: ((line: string) => void) | undefined, seen: Seen | undefined) {
    this.#plan = plan;
    const rerunsAborted = plan.membership === "up-set";
    this.#history = new History({ copies: plan.weather.copies > 0, rerunsAborted });
    this.#server = new SimulatedServer(this.#history);
    this.#evidence = new Evidence(plan.replicas, plan.membership);
    const isWatched = (target: Address) =>
      target === REGISTER ? plan.register === true : this.#cluster.nodes.includes(target);
    this.#repetitions = new Repetitions(plan.settings.resendAfterMs, isWatched);
    const chances = { world: new Random(plan.seed, "world"), losses: new Random(plan.seed, "losses") };
    const hasUploads = plan.clients.some(({ requests }) => requests.some((request) => "uploads" in request));
    const lookAt = (node: Address) => hasUploads && this.#lookAt(node);
    this.#cluster = new SimulatedCluster(plan, chances, {
      durable: (node, { records, writes }) => {
        this.#evidence.durable(node, records, writes);
        this.#restore.durable(node, records);
      },
      sent: (envelope) => this.#evidence.sent(envelope),
      line: (line) => {
        this.#evidence.line(line);
        this.#contents.line(line);
        this.#restore.line(line);
        this.#checkInvariants(line);
        lookAt(line.node);
      },
      started: (node) => {
        this.#restore.started(node);
        this.#repetitions.started(node);
        lookAt(node);
      },
      broken: (node, error) => this.#onBroken(node, error),
    });
    this.#restore = new Restore(this.#cluster, plan.faults, (says) => this.#break(says, "restored disks are found"));
    this.#cluster.trace = trace;
    this.#cluster.seen = seen;
    this.#cluster.startAll();
    const { deadlineMs } = plan;
    this.#clients = plan.clients.map(
      (client) => new SimulatedClient({ ...client, deadlineMs }, this.#cluster, this.#history, this.#server),
    );
    const random = new Random(plan.seed, "followers");
    this.#followers = ["follower-1", "follower-2"].map((name) => new SimulatedFollower(name, this.#cluster, random));
    this.#nemesis = new Nemesis(this.#cluster, plan.faults);
    const around = { cluster: this.#cluster, evidence: this.#evidence, random: new Random(plan.seed, "operator") };
    this.#operator = new Operator(plan, { ...around, history: this.#history });
    this.#auditor = plan.hasOperator && new Auditor(plan, this.#cluster, this.#history, around.random);
  }

  faultyPhase(): void {
    const { agenda } = this.#cluster;
    const isBusy = () => this.#clients.some((client) => !client.isIdle) || !this.#operator.isIdle;
    while (this.#broken.length === 0 && isBusy() && agenda.step(this.#plan.faultyMs));
  }

  healedPhase(): Run {
    const { agenda } = this.#cluster;
    const healedAt = agenda.now;
    if (this.#broken.length === 0) {
      this.#restore.heal();
      this.#nemesis.heal();
      this.#operator.heal();
      this.#auditor?.stop();
      while (this.#broken.length === 0 && !this.#operator.isIdle) agenda.step();
      for (const client of this.#clients) client.settle();
      for (const follower of this.#followers) follower.rest();
      this.#settle(agenda.now);
      this.#work();
      this.#expireAll();
      this.#followToTheEnd();
    }
    const seen = { history: this.#history, evidence: this.#evidence };
    const found = this.#broken.length > 0 ? this.#cause() : judge(this.#cluster, seen, this.#followers);
    const violations = this.#restore.unexcused(found, seen);
    const restore = this.#restore.fate(found, violations);
    const transactions = [...this.#history.transactions.values()];
    const committed = transactions.filter(({ told }) => told === "committed").length;
    const settledMs = agenda.now - healedAt;
    const counts = { turns: this.#cluster.turns, transactions: transactions.length, committed };
    const changes = this.#plan.hasOperator && { changes: this.#operator.done };
    return { violations, ...counts, settledMs, ...(restore && { restore }), ...changes };
  }

  #onBroken(node: Address, error: unknown): void {
    const isAccused = error instanceof Broken && error.code === "stale-store";
    if (isAccused && this.#restore.accused(node)) return;
    this.#restore.acts(node);
    this.#break(`${node}: ${messageOf(error)}`, isAccused ? "no healthy node is accused" : "no broken assumption");
  }

  /** Lists conflicting decisions before what broke: nodes that decided apart stop when they hear of each other. */
  #cause(): Violation[] {
    const apart = this.#evidence.findings.map((says): Violation => ({ promise: "agreement", says }));
    return [...apart, ...this.#broken];
  }

  #settle(since: Millis): void {
    const { agenda } = this.#cluster;
    const boundMs = SETTLE_MS + steppedBackMs(this.#plan);
    for (;;) {
      const lookAt = agenda.now + LOOK_MS;
      agenda.add(lookAt, () => undefined);
      while (this.#broken.length === 0 && agenda.now < lookAt) agenda.step(lookAt);
      if (this.#broken.length > 0) return;
      this.#operator.resolveStranded();
      const busy = this.#clients.some((client) => !client.isDone) ? "a client was not answered" : undefined;
      const unsettled = this.#cluster.unsettled() ?? busy;
      if (unsettled === undefined) return;
      if (agenda.now - since > boundMs)
        return this.#break(`not settled within ${boundMs} ms: ${unsettled}`, "termination");
    }
  }

  #work(): void {
    if (this.#broken.length > 0) return;
    // As an id with an order in time, so that a node that forgets takes it for a new one.
    const txn = `7${"Z".repeat(25)}`;
    const request = { ...LAST, operations: [...LAST.operations], checks: [], txn, protocol: this.#lastProtocol };
    this.#ask({ address: "client-last", request });
    const told = this.#history.transactions.get(txn)?.told;
    if (this.#broken.length === 0 && told !== "committed")
      this.#break(`a new transaction ended as ${told}`, "termination");
  }

  /** By a clock that is far ahead of all others, everything is due. */
  #expireAll(): void {
    const [replica] = this.#cluster.replicas;
    if (this.#broken.length > 0 || replica === undefined) return;
    this.#ask({ address: "expirer-last", request: { ...LAST_EXPIRY, replica, protocol: this.#lastProtocol } });
  }

  /** One more request of a client that waits for its end. */
  #ask({ address, request }: { address: string; request: Request }): void {
    const { deadlineMs } = this.#plan;
    const client = { address, deadlineMs, patienceMs: SETTLE_MS, requests: [request] };
    this.#clients.push(new SimulatedClient(client, this.#cluster, this.#history, this.#server));
    this.#settle(this.#cluster.agenda.now);
  }

  get #lastProtocol(): ProtocolName {
    return this.#plan.protocol === "mixed" ? "3pc" : this.#plan.protocol;
  }

  /** Checks, once nothing is under way, that every watch has got every change. */
  #followToTheEnd(): void {
    if (this.#broken.length > 0) return;
    const { agenda, replicas } = this.#cluster;
    const ends = replicas.map((node) => this.#cluster.actor(node).core?.positions.frontier ?? 0);
    const end = Math.min(...ends);
    const until = agenda.now + SETTLE_MS + steppedBackMs(this.#plan);
    for (const follower of this.#followers) follower.goOn();
    const isBehind = () => this.#followers.find(({ since }) => since < end);
    while (this.#broken.length === 0 && isBehind() && agenda.step(until));
    const behind = isBehind();
    if (behind)
      this.#break(
        `${behind.address} received no change after ${behind.since}, but the latest is ${end}`,
        "termination",
      );
  }

  #checkInvariants(line: JournalLine): void {
    const { node, records } = line;
    const repeated = this.#repetitions.check(line);
    if (repeated) this.#break(repeated, "bounded traffic");
    const changed = records.flatMap(({ record }) => ("txn" in record ? [record.txn] : []));
    // Locks and positions follow from the records, so a turn without any leaves them as they were.
    if (changed.length === 0 || !this.#cluster.nodes.includes(node)) return;
    try {
      this.#cluster.actor(node).core?.assertInvariants(changed);
    } catch (error) {
      this.#break(`${node}: ${messageOf(error)}`);
    }
  }

  /** Contents that are missing when they are needed are a violation at any time. */
  #lookAt(node: Address): void {
    if (!this.#cluster.nodes.includes(node)) return;
    for (const says of this.#contents.missing(this.#cluster.actor(node))) this.#break(says, "contents of files");
  }

  #break(says: string, promise: Violation["promise"] = "no broken assumption"): void {
    this.#broken.push({ promise, says });
  }
}

function steppedBackMs({ faults }: Plan): Millis {
  return faults.reduce((sum, fault) => sum + (fault.kind === "clock" ? Math.max(0, -fault.byMs) : 0), 0);
}
