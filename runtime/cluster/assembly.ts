/** Assembles an embedded cluster: its parts, how they know each other, and in which order they begin and end. */

import type { NodeId } from "../../actors/transaction.js";
import { REMEMBERED_LEAST } from "../../actors/two-phase/variants/by-votes.js";
import { isFull } from "../../storage/lmdb/space.js";
import type { Shape } from "../api/cluster/shape.js";
import type { Result } from "../api/operations.js";
import { handled } from "../async/handled-promises.js";
import { Tally } from "../diagnostics/transaction-counts.js";
import { HotKeys } from "../engines/hot-keys.js";
import { isBeingRepaired } from "../engines/retries.js";
import { PausableClock, SystemClock } from "../nodes/clock.js";
import type { StartHost } from "../nodes/hosts/host.js";
import { startsAt } from "../nodes/hosts/machine.js";
import { startProcess } from "../nodes/hosts/process.js";
import { startThread } from "../nodes/hosts/thread.js";
import { Spans } from "../nodes/instrumentation/spans.js";
import { ROUTER } from "../nodes/node-spec.js";
import { FaultInjector } from "../nodes/supervisor/fault-injector.js";
import { StepControl } from "../nodes/supervisor/step-control.js";
import { Supervisor } from "../nodes/supervisor/supervisor.js";
import { WATCHDOG_MS, Watchdog } from "../nodes/supervisor/watchdog.js";
import { SocketTransport } from "../nodes/transport/socket.js";
import { type Deliver, PortTransport } from "../nodes/transport/transport.js";
import { StoreReports } from "../participants/recovery/reports.js";
import { VERSION } from "../support/version.js";
import type { ReadQuestion } from "../validation/reads.js";
import type { ClusterFolders } from "./addons.js";
import { Commits } from "./commit/commits.js";
import { StoreClaims } from "./commit/last-resource-decisions.js";
import type { ClusterFacts } from "./commit/variant.js";
import { writeShape } from "./data-folder/cluster-file.js";
import { Epochs } from "./data-folder/epochs.js";
import { DecisionService } from "./decisions/decision-log.js";
import { DoubtService, type StoreDoubts } from "./decisions/in-doubt.js";
import type { ReadLog } from "./decisions/stored-evidence.js";
import { Examiners } from "./examiner/examiner.js";
import { ExpiryClock } from "./expiry/clock.js";
import { Expirer } from "./expiry/expirer.js";
import { FileService } from "./files/file-service.js";
import { TurnService } from "./key-queues/turn-service.js";
import { mayBeOverruled, OutdatedCoordinator } from "./machines/outdated-coordinator.js";
import { AutoRepair } from "./maintenance/auto-repair.js";
import { Scrub } from "./maintenance/background-scrub.js";
import { BackupService } from "./maintenance/backup/backup-service.js";
import { resumeInSync, stopInSync } from "./maintenance/last-in-sync.js";
import { noteLocation, originalOf } from "./maintenance/location.js";
import { nodesOf } from "./maintenance/members.js";
import { NodeService } from "./maintenance/membership-changes.js";
import { finishPlacements } from "./maintenance/placement.js";
import { canServeWithout } from "./maintenance/repair.js";
import { RepairService } from "./maintenance/repair-service.js";
import { Metrics } from "./metrics.js";
import { type Parts, specsFor } from "./parts.js";
import { Feed } from "./reads/change-feed.js";
import { Inspection } from "./reads/inspection.js";
import { Sharing } from "./reads/sharing.js";
import { Barrier } from "./routing/barrier.js";
import { Reads } from "./routing/reads.js";
import { Router } from "./routing/router.js";
import { type Runnable, Runner } from "./runner.js";
import { withSalvageAdvice } from "./status/diagnosis.js";
import { drain } from "./status/drain.js";
import { Monitor } from "./status/monitor.js";
import { isDispensable } from "./status/serving-replicas.js";
import { statusOf } from "./status/status.js";
import { Tasks } from "./tasks.js";
import { headingOf } from "./tracing/recording-format.js";
import { Tracer } from "./tracing/tracer.js";
import { Constraints } from "./validators/constraints.js";
import { readRules, Validators } from "./validators/validators.js";
import { WriteGate } from "./write-gate.js";

/** How long opening and closing may wait for open transactions. */
const RECOVERED_WITHIN_MS = 1000;
const DRAIN_WITHIN_MS = 5000;

/** The cluster as a whole, for its parts. */
export type Whole = {
  /** Throws when the cluster is closed. */
  checkOpen(): void;
  /** Throws when the cluster is closed, or faults are not allowed. */
  checkTried(): void;
  run(transaction: Runnable): Promise<Result>;
};

export class Assembly {
  readonly #parts: Parts;
  readonly #whole: Whole;
  readonly #transport: PortTransport | SocketTransport;
  readonly #clock = new PausableClock(new SystemClock());
  /** The epoch of the router, which outlives all nodes that know it. */
  readonly #epoch = Date.now();
  readonly #epochs: Epochs;
  readonly #outdated: OutdatedCoordinator;
  readonly #expiryClock = new ExpiryClock();
  readonly #expirer: Expirer;
  readonly #examiners: Examiners;
  readonly #scrub: Scrub;
  readonly #autoRepair: AutoRepair;
  readonly #barrier = new Barrier();
  readonly #claims: StoreClaims;
  readonly #stores: StoreReports;
  readonly supervisor: Supervisor;
  readonly router: Router;
  readonly #reads: Reads;
  readonly #commits: Commits;
  readonly #gate: WriteGate;
  readonly feed: Feed;
  readonly repairs: RepairService;
  readonly backups: BackupService;
  readonly nodes: NodeService;
  readonly inspection: Inspection;
  readonly faults: FaultInjector;
  readonly #watchdog: Watchdog;
  readonly tally = new Tally();
  readonly metrics: Metrics;
  readonly monitor: Monitor;
  readonly #spans = new Spans();
  readonly validators: Validators;
  readonly constraints: Constraints;
  readonly stepping: StepControl;
  readonly sharing: Sharing;
  readonly files: FileService;
  readonly runner: Runner;
  readonly folders: ClusterFolders;
  readonly tracing: Tracer;
  readonly doubt: DoubtService;
  readonly decisions: DecisionService;
  readonly turns = new TurnService();

  constructor(parts: Parts, whole: Whole) {
    [this.#parts, this.#whole] = [parts, whole];
    const { folder, shape, options } = parts;
    this.#examiners = new Examiners(parts.sockets === "");
    this.monitor = new Monitor(folder, options.log, this.tally, () => this.#look());
    this.#transport = this.#transportOf(parts);
    this.router = this.#routerOf(parts);
    const tell = this.router.tell.bind(this.router);
    this.#claims = new StoreClaims({ replicas: shape.replicas, tell });
    this.#stores = new StoreReports(this.#claims);
    this.#reads = new Reads(this.router, HotKeys.of(this.turns));
    this.#commits = this.#commitsOf();
    const ask = (question: ReadQuestion) => this.#reads.read(question);
    const run = (transaction: Omit<Runnable, "id">) => whole.run({ id: undefined, ...transaction });
    this.sharing = new Sharing(shape.cluster, ask, this.#expiryClock);
    this.feed = new Feed(shape, this.#reads);
    this.files = this.#filesOf(parts);
    this.#gate = this.#gateOf();
    this.runner = this.#runnerOf(parts);
    this.#epochs = new Epochs(folder);
    this.#outdated = new OutdatedCoordinator(folder, options.log, (error) => this.feed.close(error));
    this.tracing = this.#tracerOf(parts);
    this.supervisor = this.#supervisorOf();
    const { supervisor } = this;
    this.#watchdog = this.#watchdogOf(parts);
    const [checkOpen, checkTried] = [() => whole.checkOpen(), () => whole.checkTried()];
    this.inspection = new Inspection(supervisor, shape.replicas, checkOpen, this.#examiners);
    this.faults = new FaultInjector(supervisor, shape, checkTried);
    this.stepping = new StepControl(supervisor, this.#clock);
    this.doubt = this.#doubtOf(parts, checkOpen);
    this.validators = new Validators({ folder, shape, supervisor, clock: this.#clock, tell, log: options.log });
    const [examiners, barrier] = [this.#examiners, this.#barrier];
    const [tasks, { files, doubt, validators, stepping }] = [new Tasks(), this];
    // Each part is named: the compiler finds one that is not there yet.
    const site = { parts, supervisor, examiners, barrier, files, doubt, epochs: this.#epochs, commits: this.#commits };
    const repairs = new RepairService({ ...site, tasks, ask, keepers: () => [validators, this.folders] });
    this.repairs = repairs;
    this.#scrub = new Scrub({ folder, supervisor, examiners, log: options.log });
    this.#autoRepair = new AutoRepair(parts, supervisor, repairs);
    this.metrics = this.#metricsOf();
    const kept = { folder, shape, supervisor, examiners, tasks, repairs };
    this.backups = new BackupService({ ...kept, checkOpen, expiryClock: this.#expiryClock });
    this.nodes = new NodeService({ ...site, tasks, repairs, validators, stepping, checkOpen });
    const [{ log }, { replicas }] = [options, shape];
    this.constraints = new Constraints({ ask, run });
    const seen = { cluster: shape.cluster, tracer: this.tracing, reports: this.#stores, claims: this.#claims };
    this.decisions = new DecisionService({ ask, run, runner: this.runner, ...seen, checkOpen });
    this.folders = this.#foldersOf(parts);
    this.#expirer = new Expirer({ ask, run: (removal) => whole.run(removal), log, replicas, clock: this.#expiryClock });
  }

  /** What the operator is told of, without the figures that take long to count. */
  async #look(): ReturnType<typeof statusOf> {
    const status = await statusOf(this.supervisor.children(), this.#parts.shape, (host) => this.faults.isPaused(host), {
      isBrief: true,
    });
    // A replica that catches up names no leader, so writes that go there would not find the leader by themselves.
    this.router.coordinators.follow(status.leader);
    return status;
  }

  #watchdogOf({ shape }: Parts): Watchdog {
    return new Watchdog(this.supervisor, {
      isPaused: (host) => this.faults.isPaused(host),
      isDispensable: (node) => isDispensable(node, shape, this.supervisor),
      calls: this.router,
    });
  }

  #metricsOf(): Metrics {
    const background = { watchdog: this.#watchdog, scrub: this.#scrub, autoRepair: this.#autoRepair };
    const [{ phases }, { backlogs }] = [this.#commits.counter, this.router];
    return new Metrics(this.supervisor, this.tally, phases, this.#stores, { ...background, backlogs });
  }

  #transportOf({ shape, sockets, options: { detour } }: Parts): PortTransport | SocketTransport {
    const deliver: Deliver = (envelope) => this.router.receive(envelope);
    if (sockets === "") return new PortTransport(deliver);
    const links = { folder: sockets, cluster: shape.cluster, self: ROUTER, epoch: this.#epoch, detour };
    return new SocketTransport(links, deliver);
  }

  #filesOf({ folder, shape, distance }: Parts): FileService {
    return new FileService({
      folder,
      distance,
      cluster: shape.cluster,
      replicas: shape.replicas,
      log: this.#parts.options.log,
      snapshot: async (query, how) => this.sharing.snapshot(query, how),
      host: (node) => (shape.replicas.includes(node) ? this.supervisor.host(node) : undefined),
    });
  }

  #routerOf({ shape }: Parts): Router {
    const links = { address: ROUTER, epoch: this.#epoch, transport: this.#transport };
    const router = new Router({ members: shape, clock: this.#clock, expiryClock: this.#expiryClock, ...links });
    router.listen({
      onMessage: (body, node) => {
        if (body.kind === "inquire" || body.kind === "ack") this.#claims.hear(body, node);
        else if (body.kind === "consider" || body.kind === "lapsed") this.validators.hear(body, node);
      },
    });
    return router;
  }

  #commitsOf(): Commits {
    const hotKeys = HotKeys.of(this.turns);
    const parts = { router: this.router, hotKeys, claims: this.#claims, spans: this.#spans };
    return new Commits({ ...parts, clusterFacts: () => this.#facts() });
  }

  #facts(): ClusterFacts {
    const { shape, distance, options } = this.#parts;
    return {
      replicas: shape.replicas.length,
      hasDecisionLog: shape.register === true,
      isStepped: this.stepping.isOn || this.faults.isArmed,
      isObserved: !this.faults.none || this.tracing.isRecording,
      areReplicasReady: distance === undefined && shape.replicas.every((node) => this.router.isReady(node)),
      retainsOutcomes: (options.settings?.retainedOutcomes ?? REMEMBERED_LEAST) >= REMEMBERED_LEAST,
    };
  }

  /** Validators, people who step through transactions, crash points, injected faults and recordings see single writes. */
  takesBatches(): boolean {
    const { isStepped, isObserved } = this.#facts();
    return !isStepped && !isObserved && !this.validators.areSet;
  }

  #gateOf(): WriteGate {
    const { shape } = this.#parts;
    // The router learns of a start before the coordinator does, which would abort a write in between.
    const isAwaited = (node: NodeId): boolean =>
      (!this.router.isUp(node) || this.supervisor.isReporting) && isBeingRepaired(node, this.repairs.tasks);
    return new WriteGate({
      router: this.router,
      commits: this.#commits,
      files: this.files,
      turns: this.turns,
      barrier: this.#barrier,
      ballots: () => this.validators.ballots,
      underRepair: () => (shape.membership === "all" ? shape.replicas.find(isAwaited) : undefined),
      takesBatches: () => this.takesBatches(),
      onBegin: (writes) => this.tracing.noteBegin(writes),
    });
  }

  #runnerOf({ shape, distance }: Parts): Runner {
    return new Runner({
      shape,
      distance,
      router: this.router,
      commits: this.#commits,
      claims: this.#claims,
      files: this.files,
      tally: this.tally,
      spans: this.#spans,
      gate: this.#gate,
      expirer: () => this.#expirer,
      mayBeOverruled: (why) => mayBeOverruled(why, this.supervisor),
    });
  }

  #tracerOf({ folder, shape, options: { journal, record, settings, trace = false } }: Parts): Tracer {
    return new Tracer({
      folder,
      nodes: () => nodesOf(shape),
      record,
      heading: () => headingOf(shape, settings),
      always: trace,
      whole: journal,
      unfinished: () => this.#gate.unfinished,
      listen: (filter) => this.supervisor.listen(filter),
      records: (node, txn) => this.inspection.records(node, txn),
    });
  }

  #supervisorOf(): Supervisor {
    const ports = this.#transport instanceof PortTransport ? this.#transport : undefined;
    return new Supervisor({
      life: (life) => {
        this.tracing.live(life);
        this.monitor.life(life);
        this.#epochs.life(life);
        this.#autoRepair.onLife(life.node);
      },
      report: (report, node) => {
        if (report.notice === "journal") this.tracing.hear(report.line);
        else if (report.notice === "recorded") this.tracing.told(report.entry);
        else if (report.notice === "phases") this.#spans.add(report.phases, node);
        else if (report.notice === "log") this.#parts.options.log?.(report.entry);
        else this.#outdated.standDown(report.what, report.reason, this.supervisor);
      },
      start: this.#startOf(ports !== undefined),
      router: ROUTER,
      peer: (node, up, epoch) => {
        this.router.peer(node, up, epoch);
        this.validators.ballots.peer(node, up);
        if (up) this.files.attend(node);
        if (up) this.#expirer.onNodeUp(node);
      },
      epoch: (node, epoch) => this.#epochs.remember(node, epoch),
      ...(ports && { linkRouter: (node: NodeId) => ports.newLink(node) }),
    });
  }

  #startOf(inThreads: boolean): StartHost {
    const { distance } = this.#parts;
    const start = inThreads ? this.sharing.announcing(startThread) : startProcess;
    const startAway = distance && startsAt(distance);
    return (spec, events) => (startAway && spec.machine !== undefined ? startAway : start)(spec, events);
  }

  #doubtOf({ options: { log } }: Parts, checkOpen: () => void): DoubtService {
    const stores: StoreDoubts = {
      add: (found) => this.decisions.withStores(found, this.folders.promised),
      forget: (txn) => this.decisions.forgetStores(txn),
      settle: (...decided) => this.decisions.settleLost(...decided),
    };
    const { supervisor, faults, inspection } = this;
    const readLog: ReadLog = async (spec) => inspection.storedLog(spec);
    return new DoubtService({ supervisor, faults, requireOpen: checkOpen, stores, readLog, log });
  }

  #foldersOf({ folder, shape, options, addons }: Parts): ClusterFolders {
    return addons.folders({
      ...{ data: folder, cluster: shape.cluster },
      log: options.log,
      ask: (question) => this.#reads.read(question),
      run: (transaction) => this.#whole.run(transaction),
      freshId: (protocol) => this.runner.freshId(protocol),
      complete: (transaction) => this.runner.complete(transaction),
    });
  }

  /** Resolves when every node serves, or enough of them that the others can be repaired. */
  async start(): Promise<void> {
    const { folder, shape, isRebuilt = false } = this.#parts;
    if (this.#transport instanceof SocketTransport) await this.#transport.listen();
    finishPlacements(folder, nodesOf(shape));
    this.files.begin();
    try {
      this.tracing.begin();
      const specs = specsFor(this.#parts, this.#epochs.recall(), readRules(folder));
      const cleanStop = this.#epochs.lastCleanStop();
      await this.supervisor.start(specs, (failed) => canServeWithout(failed, shape, isRebuilt));
      if (this.#outdated.error) await this.supervisor.stop().then(() => Promise.reject(this.#outdated.error));
      if (shape.membership === "up-set")
        await resumeInSync(this.supervisor, folder, () => this.repairs.outlive({ cleanStop }));
    } catch (error) {
      this.router.close();
      this.#transport.close();
      throw this.#outdated.error ?? withSalvageAdvice(error, this.supervisor.children(), shape);
    }
  }

  /** Finishes what the last run has left, and begins the background work. The nodes must be serving. */
  async resume(): Promise<void> {
    const { folder, shape, isRebuilt, options } = this.#parts;
    // With `chaos`, people freeze nodes on purpose.
    const { watchdogMs = options.chaos ? 0 : WATCHDOG_MS } = options;
    if (watchdogMs > 0) this.#watchdog.begin(watchdogMs);
    if (shape.membership === "up-set") await this.#look();
    if (isRebuilt) await this.repairs.rebuild(shape.coordinators.join());
    // Keys that the last run has left promised would make the first transactions abort.
    await drain(this, RECOVERED_WITHIN_MS);
    if (!shape.complete || shape.version !== VERSION) writeNews(folder, { ...shape, version: VERSION, complete: true });
    const original = originalOf(this.#parts);
    await this.folders.begin(original);
    await noteLocation(this.#parts, original, {
      ask: (question) => this.#reads.read(question),
      run: (transaction) => this.#whole.run(transaction),
    });
    this.monitor.begin();
    this.#scrub.begin();
    this.#autoRepair.begin();
    await this.#expirer.begin();
  }

  /** Lets transactions end, answers all clients, and stops the nodes. */
  async close(): Promise<void> {
    this.#scrub.close();
    const repaired = this.#autoRepair.close();
    const done = handled(
      Promise.all([this.#examiners.close(), this.#expirer.close(), this.files.close(), this.folders.close()]),
    );
    await this.nodes.close();
    this.feed.close();
    this.turns.close();
    this.validators.ballots.close();
    if (this.faults.none && !this.stepping.isOn) await drain(this, DRAIN_WITHIN_MS);
    this.#gate.close();
    this.router.close();
    this.sharing.close();
    this.metrics.close();
    const monitored = this.monitor.close();
    this.#watchdog.close();
    this.faults.close();
    if (this.#parts.shape.membership === "up-set") await stopInSync(this.supervisor, this.#epochs);
    else await this.supervisor.stop();
    this.tracing.close();
    await Promise.all([done, monitored, repaired]);
    this.#transport.close();
    for (const work of this.#parts.cleanUp.splice(0)) work();
  }
}

/** Writes the shape. On a full disk the next start does it: the cluster is needed to free space. */
function writeNews(folder: string, shape: Shape): void {
  try {
    writeShape(folder, shape);
  } catch (error) {
    if (!isFull(folder)) throw error;
  }
}
