/** The engine of an embedded cluster: each call goes to its part of the assembly, as long as the cluster is open. */

import { AyesError, asAyesError, type Why } from "../api/errors.js";
import type { Doubts } from "../api/in-doubt.js";
import { DEFAULT_DEADLINE_MS, LIMITS } from "../api/limits.js";
import type { Key, OutcomeAnswer, Result } from "../api/operations.js";
import type { ReadOptions, Snapshot, SnapshotQuery } from "../api/reads.js";
import type { ChangesPage, ChangesQuery } from "../api/watches.js";
import { lacksOnlyCoordinator, refuse, resultOfEarlier, underFreshId } from "../encoding/results.js";
import { OWNER_FAULTS } from "../engines/calls/roles.js";
import type { ClusterAdmin, ClusterEngine } from "../engines/engine.js";
import { outcomeWithSends } from "../engines/first-sends.js";
import { withRecords } from "../engines/idempotency.js";
import { compareWithCommit } from "../engines/released-content.js";
import { isBeingRepaired, staysDown } from "../engines/retries.js";
import type { ContentOf } from "../validation/file-operations.js";
import { type CheckedTransaction, checkId } from "../validation/transactions.js";
import { adminOf } from "./admin.js";
import { Assembly } from "./assembly.js";
import { pausesMs } from "./machines/options.js";
import { ISOLATED, mayBeOverruled } from "./machines/outdated-coordinator.js";
import type { Parts } from "./parts.js";
import { lookUpOutcome } from "./routing/outcomes.js";
import type { Runnable } from "./runner.js";
import { contradicted, heuristicsText } from "./tracing/trace-heuristics.js";

export class EmbeddedEngine implements ClusterEngine {
  readonly name = "a cluster";
  readonly capabilities: ClusterEngine["capabilities"];
  readonly doubt: Doubts;
  readonly admin: ClusterAdmin;
  readonly protocol: ClusterEngine["protocol"];
  readonly #parts: Parts;
  readonly #inner: Assembly;
  #closed: Promise<void> | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.protocol = parts.shape.protocol;
    this.#inner = new Assembly(parts, {
      checkOpen: () => void this.#opened,
      checkTried: () => void this.#withChaos,
      run: async (transaction) =>
        transaction.id === undefined ? underFreshId(() => this.#run(transaction)) : this.#run(transaction),
    });
    const { files, folders, constraints, turns, doubt } = this.#inner;
    this.doubt = doubt;
    this.admin = adminOf(parts, this.#inner, { opened: () => this.#opened, withChaos: () => this.#withChaos });
    this.capabilities = {
      files: files.traffic,
      ...(!parts.distance && folders.capabilities),
      constraints,
      turns,
      count: (...args) => this.#count(...args),
      listKeys: (...args) => this.#inner.sharing.keys(...args),
      maxBatchEntries: () => (this.#inner.takesBatches() ? LIMITS.lightOperations : 0),
      outlookOf: async ({ why }) => (this.#staysDown(why.node ?? "") ? "stays-down" : undefined),
      commitDelayMs: pausesMs("3pc", parts.distance),
    };
  }

  async start(): Promise<void> {
    await this.#inner.start();
    try {
      await this.#inner.resume();
    } catch (error) {
      // The caller gets no cluster to close, and the nodes must not outlive the lock of their folder.
      await this.close();
      throw error;
    }
  }

  snapshot(query: SnapshotQuery, options?: ReadOptions): Promise<Snapshot> {
    const { metrics, sharing } = this.#inner;
    return metrics.timeRead(() => sharing.snapshot(query, options));
  }

  async #count(prefix?: Key, options?: ReadOptions): Promise<number> {
    return this.#inner.metrics.timeRead(() => this.#inner.sharing.count(prefix, options));
  }

  commit(transaction: CheckedTransaction): Promise<Result> {
    const run = async (contentOf?: ContentOf) => await this.#run(this.#inner.runner.complete(transaction, contentOf));
    const { id } = transaction;
    if (id === undefined) return run();
    const withoutContent = async (error: unknown): Promise<Result> => {
      if (asAyesError(error).code !== "no-content") throw error;
      const compare = (): Promise<Result> => compareWithCommit(this, id, transaction, run);
      return this.#unlessForced(await resultOfEarlier(await this.#outcome(id), compare, error));
    };
    return run().then((result) => this.#unlessForced(result), withoutContent);
  }

  /** Among in-sync replicas, the next attempt goes without that node. */
  #staysDown(node: string): boolean {
    if (this.#parts.shape.membership === "up-set" || isBeingRepaired(node, this.#inner.repairs.tasks)) return false;
    return staysDown(this.#inner.supervisor.children().find(({ spec }) => spec.self === node)?.state);
  }

  /** An abort does not prove that nothing was written if an operator has forced a participant to commit. */
  #unlessForced(result: Result): Result | Promise<Result> {
    if (result.outcome !== "aborted") return result;
    return this.#mismatchOf(result).then((why) => (why ? { outcome: "unknown", txn: result.txn, why } : result));
  }

  /** A heuristic decision cannot contradict a readable log, so an abort with a logged reason needs no question to the nodes. */
  async #mismatchOf({ txn, why: { code } }: { txn: string; why: Why }): Promise<Why | undefined> {
    const forced = code === "abandoned" || code === "repeated" ? await this.#inner.doubt.forcedOn(txn) : [];
    if (!contradicted(forced, "aborted")) return undefined;
    return { code, detail: heuristicsText(forced, "aborted"), next: "do not repeat the write before that check" };
  }

  changes(query?: ChangesQuery): Promise<ChangesPage> {
    return this.#inner.feed.page(query);
  }

  #run(transaction: Runnable): Promise<Result> {
    return this.#opened.runner.run(transaction);
  }

  async outcome(txn: string): Promise<OutcomeAnswer> {
    const withoutCoordinator = async (error: unknown): Promise<OutcomeAnswer> => {
      const recorded = lacksOnlyCoordinator(error) && (await withRecords({ outcome: "not-found", txn }, this));
      if (!recorded || recorded.outcome === "not-found") throw error;
      return recorded;
    };
    return outcomeWithSends(checkId(txn), () =>
      this.#outcome(txn).then((known) => withRecords(known, this), withoutCoordinator),
    );
  }

  async #outcome(txn: string): Promise<OutcomeAnswer> {
    const { router, supervisor } = this.#opened;
    const answer = await lookUpOutcome(router, checkId(txn), DEFAULT_DEADLINE_MS).catch(refuse);
    if (answer.outcome === "aborted" && (await mayBeOverruled(answer.why, supervisor)))
      throw new AyesError("unavailable", ISOLATED);
    return answer.outcome === "aborted" ? { ...answer, why: (await this.#mismatchOf(answer)) ?? answer.why } : answer;
  }

  close(): Promise<void> {
    this.#closed ??= this.#inner.close();
    return this.#closed;
  }

  /** The playground links its own client to the nodes, and gives them false failure reports. No `Cluster` exposes the supervisor. */
  get forPlayground(): Pick<Assembly, "supervisor"> {
    return this.#withChaos;
  }

  get #opened(): Assembly {
    if (this.#closed) throw new AyesError("closed");
    return this.#inner;
  }

  /** The assembly, for calls that inject faults. */
  get #withChaos(): Assembly {
    const assembly = this.#opened;
    if (this.#parts.options.chaos === true || OWNER_FAULTS in this.#parts.options) return assembly;
    throw new AyesError("no-chaos");
  }
}
