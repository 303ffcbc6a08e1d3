/** Implements `Cluster` for an embedded cluster: each call goes to its part, as long as the cluster is open. */

import { setImmediate } from "node:timers/promises";
import type { Balloting } from "../../api/cluster/ballots.js";
import type { Cluster } from "../../api/cluster/cluster.js";
import type { Constraining } from "../../api/cluster/constraints.js";
import type { Disturbing } from "../../api/cluster/fault-injection.js";
import type { Repaired, RepairOptions, Verification } from "../../api/cluster/repair.js";
import type { Shareable } from "../../api/cluster/sharing.js";
import type { Stepping } from "../../api/cluster/stepping.js";
import { AyesError } from "../../api/errors.js";
import { DEFAULT_DEADLINE_MS } from "../../api/limits.js";
import type { Key, Operation, OutcomeAnswer, Result, Status, TransactOptions } from "../../api/operations.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../../api/reads.js";
import type { Watching } from "../../api/watches.js";
import { orEarlier } from "../../encoding/results.js";
import { jobMetrics } from "../../jobs/metrics.js";
import { withAnswer } from "../../transactions/idempotent-functions.js";
import { Verbs } from "../../transactions/store.js";
import { checkForce, checkNode, checkReadOptions } from "../../validation/requests.js";
import { checkId } from "../../validation/transactions.js";
import { Retries } from "../retries.js";
import { Assembly, SERVING_WITHIN_MS } from "./assembly.js";
import type { TurnService } from "./key-queues/turn-service.js";
import { pausesMs } from "./machines/options.js";
import { distantParts } from "./multi-machine.js";
import type { Runnable } from "./runner.js";
import type { Parts } from "./supervision/parts.js";
import { waitUntilServing } from "./supervision/serving-replicas.js";
import { statusOf } from "./supervision/status.js";

export class EmbeddedCluster extends Verbs implements Cluster {
  readonly #parts: Parts;
  readonly #inner: Assembly;
  readonly traffic: Cluster["traffic"];
  readonly folders: Cluster["folders"];
  readonly tracing: Cluster["tracing"];
  readonly doubt: Cluster["doubt"];
  readonly decisions: Cluster["decisions"];
  readonly turns: TurnService;
  readonly keeping: Cluster["keeping"];
  readonly nodes: Cluster["nodes"];
  readonly #retries = new Retries(async (node) => {
    // In an up-set the next transaction goes without that node.
    if (this.#parts.shape.membership === "up-set") return undefined;
    return this.#inner.supervisor.children().find(({ spec }) => spec.self === node)?.state;
  });
  #closed: Promise<void> | undefined;

  constructor(parts: Parts) {
    super();
    this.#parts = parts;
    this.#inner = new Assembly(parts, {
      checkOpen: () => this.#checkOpen(),
      checkTried: () => void this.#tried,
      run: async (transaction) => this.#run(transaction),
    });
    this.traffic = this.#inner.files.traffic;
    this.tracing = this.#inner.tracing;
    this.doubt = this.#inner.doubt;
    this.decisions = this.#inner.decisions;
    this.turns = this.#inner.turns;
    this.pausesMs = pausesMs("3pc", parts.distance);
    const { folders, backups: keeping, nodes } = this.#inner;
    const upkeep = parts.distance ? distantParts(parts.distance, this.#inner) : { folders, keeping, nodes };
    this.folders = upkeep.folders;
    this.keeping = upkeep.keeping;
    this.nodes = upkeep.nodes;
  }

  start(): Promise<void> {
    return this.#inner.start();
  }

  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot> {
    const { metrics, sharing, expirer } = this.#inner;
    return metrics.timeRead(() => {
      const read = sharing.snapshot(query, options);
      return expirer.due.isEmpty ? read : Promise.resolve(read).then((snapshot) => expirer.due.hide(snapshot));
    });
  }

  async count(prefix?: Key, options?: ReadOptions): Promise<number> {
    const { expirer } = this.#inner;
    if (expirer.due.size > 0) await expirer.caughtUp(checkReadOptions(options).deadlineMs);
    return this.#inner.metrics.timeRead(() => this.#inner.sharing.count(prefix, options));
  }

  transact(operations: readonly Operation[], options?: TransactOptions): Promise<Result> {
    return this.#retries.run((how) => this.#transact(operations, how), options);
  }

  #transact(operations: readonly Operation[], options: TransactOptions | undefined): Promise<Result> {
    const run = async () => {
      const transaction = this.#inner.runner.check(operations, options);
      const key = this.turns.disturbed(transaction);
      if (key === undefined) return this.#run(transaction);
      const until = performance.now() + transaction.deadlineMs;
      const ticket = await this.turns.take(key, Math.ceil(transaction.deadlineMs / 2), { reads: false });
      const deadlineMs = Math.max(1, Math.floor(until - performance.now()));
      return this.#run({ ...transaction, deadlineMs }).finally(() => this.turns.end(ticket ?? ""));
    };
    return options?.id === undefined ? run() : orEarlier(run, () => this.#outcome(options.id as string));
  }

  readonly backup: Cluster["backup"] = () => this.keeping.backup();
  readonly compact: Cluster["compact"] = (node) => this.keeping.compact(node);
  readonly share: Shareable["share"] = () => this.#inner.sharing.share();
  readonly changes: Watching["changes"] = (query) => this.#inner.feed.page(query);
  override async listKeys(prefix?: Key, limit?: number): Promise<Key[]> {
    const { expirer, inspection } = this.#inner;
    await expirer.caughtUp(DEFAULT_DEADLINE_MS).catch(() => undefined);
    return inspection.keys(prefix, limit);
  }

  readonly locks: Cluster["locks"] = () => this.#inner.inspection.locks();
  readonly log: Cluster["log"] = (...asked) => this.#inner.inspection.log(...asked);
  readonly crash: Cluster["crash"] = (...asked) => this.#inner.faults.crash(...asked);
  readonly pause: Disturbing["pause"] = (node) => this.#inner.faults.pause(node);
  readonly resume: Disturbing["resume"] = (node) => this.#inner.faults.resume(node);
  readonly cut: Disturbing["cut"] = (...asked) => this.#inner.faults.cut(...asked);
  readonly delay: Disturbing["delay"] = (...asked) => this.#inner.faults.delay(...asked);
  readonly constraints: Constraining["constraints"] = () => this.#inner.constraints.constraints();
  readonly constrain: Constraining["constrain"] = (...asked) => this.#inner.constraints.constrain(...asked);
  readonly unconstrain: Constraining["unconstrain"] = (...asked) => this.#inner.constraints.unconstrain(...asked);
  readonly validate: Cluster["validate"] = async (...asked) => this.#opened.validators.set(...asked);
  readonly validator: Cluster["validator"] = async (node) => this.#opened.validators.of(node);
  readonly ballots: Balloting["ballots"] = (node) => later(() => this.#opened.validators.ballots.list(node));
  readonly castVote: Balloting["castVote"] = async (...said) => this.#opened.validators.ballots.cast(...said);
  readonly step: Stepping["step"] = async (plan) => this.#tried.stepping.step(plan);
  readonly held: Stepping["held"] = () => later(() => this.#tried.stepping.held());
  readonly release: Stepping["release"] = async (id) => this.#tried.stepping.release(id);

  #run(transaction: Runnable): Promise<Result> {
    return this.#opened.runner.run(transaction);
  }

  async outcome(txn: string): Promise<OutcomeAnswer> {
    return withAnswer(await this.#outcome(txn), (key) => this.get(key));
  }

  async #outcome(txn: string): Promise<OutcomeAnswer> {
    return this.#opened.router.outcome(checkId(txn), DEFAULT_DEADLINE_MS);
  }

  async status(): Promise<Status> {
    const { supervisor, faults, repairs, files, tally, tracing } = this.#opened;
    const { folder, shape, options } = this.#parts;
    const { hosts = "threads", chaos = false } = options;
    const seen = await statusOf(supervisor.children(), shape, (host) => faults.isPaused(host));
    const tasks = [...repairs.tasks, ...files.mender.tasks];
    const { cluster, protocol, membership, register } = shape;
    const delayMs = pausesMs("2pc", this.#parts.distance);
    const special = { ...(register && { register }), ...(delayMs > 0 && { delayMs }) };
    const named = { cluster, data: folder, hosts, protocol, membership, chaos, ...special };
    const links = [...faults.links];
    const busy = { ...(tasks.length > 0 && { tasks }), ...(links.length > 0 && { links }) };
    const nodes = seen.nodes.map((node) => repairs.marked(node));
    return { ...named, ...seen, nodes, ...busy, traffic: tally.traffic, lives: tracing.lately };
  }

  async metrics(): Promise<string> {
    const { metrics, sharing } = this.#opened;
    return (await metrics.text(await this.status())) + (await jobMetrics(sharing));
  }

  async restart(node: string): Promise<void> {
    const { supervisor } = this.#opened;
    await supervisor.restart(node);
    if (this.#parts.shape.membership === "up-set") await waitUntilServing(supervisor, SERVING_WITHIN_MS);
  }

  async repair(node: string, options?: RepairOptions): Promise<Repaired> {
    const { repairs, nodes } = this.#opened;
    nodes.requireIdle();
    return repairs.repair(checkNode(node), checkForce(options));
  }

  async verify(): Promise<Verification> {
    return this.#opened.repairs.verify();
  }

  close(): Promise<void> {
    this.#closed ??= this.#inner.close();
    return this.#closed;
  }

  #checkOpen(): void {
    if (this.#closed) throw new AyesError("closed");
  }

  get #opened(): Assembly {
    this.#checkOpen();
    return this.#inner;
  }

  /** The parts for calls that only serve to try a cluster out. */
  get #tried(): Assembly {
    this.#checkOpen();
    if (this.#parts.options.chaos === true) return this.#inner;
    throw new AyesError("no-chaos");
  }
}

/** Answers a turn later, although it could at once: a program that asks in a loop would block what it waits for. */
async function later<Answer>(look: () => Answer): Promise<Awaited<Answer>> {
  await setImmediate();
  return await look();
}
