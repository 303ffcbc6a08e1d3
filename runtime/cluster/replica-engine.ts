/** A cluster as one of its participants sees it: it reads, shows what it knows, and leaves writes to the coordinator. */

import { join } from "node:path";
import type { Digest } from "../../actors/data/file.js";
import type { LogRecord } from "../../actors/record.js";
import type { TxnId } from "../../actors/transaction.js";
import type { Shape } from "../api/cluster/shape.js";
import type { Status } from "../api/cluster/status.js";
import type { Life, TraceQuery } from "../api/cluster/tracing.js";
import { AyesError } from "../api/errors.js";
import type { Log } from "../api/log.js";
import type { OutcomeAnswer } from "../api/operations.js";
import type { ReadOptions, SnapshotQuery } from "../api/reads.js";
import { Tally } from "../diagnostics/transaction-counts.js";
import { shownWhy } from "../encoding/user-keys.js";
import type { SomeCalls } from "../engines/calls/engine.js";
import { partialEngine } from "../engines/calls/engine.js";
import type { ClusterEngine } from "../engines/engine.js";
import { OpenFiles } from "../engines/files/open-files.js";
import { withRecords } from "../engines/idempotency.js";
import type { Enrolment } from "../nodes/hosts/machine.js";
import { targetOf } from "../nodes/node-spec.js";
import { FaultInjector } from "../nodes/supervisor/fault-injector.js";
import { checkId } from "../validation/transactions.js";
import { DoubtService, NO_STORES } from "./decisions/in-doubt.js";
import { ExpiryClock } from "./expiry/clock.js";
import { FolderKeeper } from "./files/keeper.js";
import { fromReplicas } from "./files/replica-transfers.js";
import { UNCONFIRMED } from "./machines/membership-proof.js";
import type { Post } from "./machines/replica-host.js";
import { BackupService } from "./maintenance/backup/backup-service.js";
import { type Store, verify } from "./maintenance/verify.js";
import { Inspection } from "./reads/inspection.js";
import { statusOf } from "./status/status.js";
import { Tasks } from "./tasks.js";
import type { TraceBook } from "./tracing/trace-book.js";

export type About = { folder: string; lives: Life[]; traces: TraceBook; chaos: boolean; log: Log | undefined };

/** The cluster for clients of a participant. */
export function viewOf(post: Post, enrolment: Enrolment, about: About): ClusterEngine {
  return new View(post, enrolment, about).cluster;
}

class View {
  readonly #post: Post;
  readonly #enrolment: Enrolment;
  readonly #about: About;
  readonly #shape: Shape;

  constructor(post: Post, enrolment: Enrolment, about: About) {
    this.#post = post;
    this.#enrolment = enrolment;
    this.#about = about;
    const { cluster, coordinators } = enrolment.spec;
    this.#shape = {
      ...{ format: 1, cluster, coordinators, protocol: "2pc", membership: "all", complete: true },
      get replicas() {
        return [...post.replicas];
      },
    };
  }

  get cluster(): ClusterEngine {
    const { self } = this.#enrolment.spec;
    const { supervisor, reads, examiners } = this.#post;
    const { folder, traces, log } = this.#about;
    const ignore = () => undefined;
    const tasks = new Tasks();
    const expiryClock = reads?.expiryClock ?? new ExpiryClock();
    const parts = { folder, shape: this.#shape, supervisor, examiners, tasks, expiryClock };
    const keeping = new BackupService({ ...parts, checkOpen: ignore, lacksCoordinator: this.#lacksCoordinator });
    const inspection = new Inspection(supervisor, [self], ignore, examiners);
    const faults = new FaultInjector(supervisor, this.#shape, ignore);
    const readLog = inspection.storedLog.bind(inspection);
    const doubt = new DoubtService({ supervisor, faults, requireOpen: ignore, stores: NO_STORES, readLog, log });
    const refuse = async (): Promise<never> => {
      throw new AyesError(
        "not-leader",
        `this server is participant ${self}, which serves only reads and its own status`,
        { next: `send the request to the coordinator, ${this.#shape.coordinators.join()}` },
      );
    };
    const own: SomeCalls = {
      ...reads?.calls,
      ...this.#files,
      listDoubt: () => doubt.list(),
      resolveDoubt: async (txn, order, options) => this.#ifAllowed(doubt).resolve(txn, order, options),
      forgetDoubt: async (txn) => this.#ifAllowed(doubt).forget(txn),
      compact: () => keeping.compact(),
      verify: () => {
        const how = { contentStatus: this.#contentStatus, examiner: () => examiners.start() };
        return tasks.run({ kind: "verify" }, (task) => verify(this.#stores, { ...how, task }));
      },
      status: () => this.#status(),
      outcome: async (asked: string) => {
        const txn = checkId(asked);
        const logged = outcomeOf(txn, await inspection.records(self, txn));
        const known = await this.#withRetries(logged ?? { outcome: "not-found", txn });
        return known.outcome === "not-found" ? refuse() : known;
      },
      trace: (txn: string) => traces.trace(txn),
      traces: (query?: TraceQuery) => traces.traces(query),
      locks: () => inspection.locks(),
      log: (node: string, limit?: number) => inspection.log(node, limit),
    };
    return partialEngine(own, refuse, { backup: () => keeping.backup(), close: async () => undefined });
  }

  /** A participant does not know the cluster's tokens, so it cannot tell an admin from any other client. */
  #ifAllowed(doubt: DoubtService): DoubtService {
    if (this.#about.chaos) return doubt;
    const next =
      "run the command against the coordinator. If that is lost for good, restart this participant with --chaos";
    throw new AyesError("no-chaos", "a participant makes no heuristic decision by default. Nothing was changed", {
      next,
    });
  }

  /** A request under an idempotency key commits with another id. A participant that is cut off answers from its own data. */
  async #withRetries(known: OutcomeAnswer): Promise<OutcomeAnswer> {
    const calls = this.#post.reads?.calls;
    if (!calls) return known;
    const snapshot = (query: SnapshotQuery) => calls.snapshot(query, { read: "committed" });
    return withRecords(known, calls).catch(() => withRecords(known, { snapshot }));
  }

  /** An external decision log resolves transactions without the coordinator. */
  readonly #lacksCoordinator = (): boolean =>
    !this.#enrolment.spec.register && !this.#shape.coordinators.some((node) => this.#post.sees(node));

  /** Reads files whose bytes are here. */
  get #files(): SomeCalls {
    const { self } = this.#enrolment.spec;
    const { reads } = this.#post;
    if (!reads) return {};
    const keepers = [new FolderKeeper(self, join(this.#about.folder, "nodes", self))];
    const open = new OpenFiles(fromReplicas({ keepers, snapshot: reads.calls.snapshot, onDamage: () => undefined }));
    return {
      openFile: (path: string, options?: ReadOptions) => open.openFile(path, options),
      readFile: (id: string, position: number) => open.readFile(id, position),
      closeFile: (id: string) => open.closeFile(id),
    };
  }

  /** Asks the node about a content that comes or goes during a check. */
  readonly #contentStatus = async (node: string, digest: Digest) =>
    this.#post.supervisor
      .host(node)
      ?.control.call((control) => control.contentStatus(digest))
      .catch(() => undefined);

  get #stores(): Store[] {
    return this.#post.supervisor
      .children()
      .map(({ spec }) => ({ node: spec.self, role: "replica", target: targetOf(spec) }));
  }

  async #status(): Promise<Status> {
    const { self } = this.#enrolment.spec;
    const { cluster, coordinators, replicas } = this.#shape;
    const { nodes, ...seen } = await statusOf(this.#post.supervisor.children(), this.#shape, () => false);
    const unconfirmed = this.#post.witnesses().length === 0 && { reason: UNCONFIRMED };
    const own = nodes.map((node) => ({ ...unconfirmed, ...node }));
    const others = [...coordinators, ...replicas].filter((node) => node !== self);
    return {
      cluster,
      data: this.#about.folder,
      hosts: "threads",
      protocol: "2pc",
      membership: "all",
      chaos: this.#about.chaos,
      nodes: [...own, ...others.map((node) => this.#otherStatus(node, coordinators.includes(node)))],
      ...seen,
      traffic: new Tally().traffic,
      lives: this.#about.lives,
    };
  }

  /** Another machine, of which only the line to it is known here. */
  #otherStatus(id: string, coordinates: boolean): Status["nodes"][number] {
    const known = this.#post.sees(id)
      ? ({ state: "up" } as const)
      : ({ state: "silent", reason: "there is no connection to its machine" } as const);
    const role = coordinates ? "coordinator" : "replica";
    return { id, role, host: "machine", pid: undefined, epoch: undefined, restarts: 0, ...known };
  }
}

/** What the log of one participant proves of a transaction. Undefined if it says nothing: it may have voted no, or forgotten. */
function outcomeOf(txn: TxnId, records: readonly LogRecord[]): OutcomeAnswer | undefined {
  const last = records.at(-1);
  if (last?.kind === "prepared" || last?.kind === "precommitted") return { outcome: "undecided", txn };
  if (last?.kind !== "concluded") return undefined;
  if (last.outcome === "committed") return { outcome: "committed", txn };
  return { outcome: "aborted", txn, why: shownWhy(last.why ?? { code: "abandoned" }) };
}
