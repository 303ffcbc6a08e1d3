/**
 * The supervisor restarts a crashed node (one-for-one, with backoff and a bound), and reports to the other nodes
 * which of them are up. `lifecycle.ts` decides each change of a node's state, and this class carries out the effects.
 */

import type { MessagePort } from "node:worker_threads";
import type { NodeId } from "../../../actors/transaction.js";
import { type CrashPlan, VOTE_NO } from "../../api/cluster/crash-points.js";
import type { Life } from "../../api/cluster/tracing.js";
import { AyesError } from "../../api/errors.js";
import { within } from "../../async/deadline.js";
import { messageOf, reportOf } from "../../support/thrown-values.js";
import { ANSWER_MS, type Call } from "../control.js";
import { type Host, type HostEvents, type Report, STUCK, type StartHost } from "../hosts/host.js";
import type { TraceFilter } from "../instrumentation/trace-filter.js";
import type { NodeSpec } from "../node-spec.js";
import {
  advance,
  type Child,
  type ChildRecord,
  type Clock,
  callIfUp,
  isDying,
  isRunning,
  isSilent,
  lifeOf,
  listenTo,
  newChild,
  REAL_CLOCK,
} from "./child.js";
import { FailureDetector } from "./failure-detector.js";
import type { Effect, Event, Failure } from "./lifecycle.js";
import { LACK } from "./restart-policy.js";

export type SupervisorOptions = {
  start: StartHost;
  /** Called when a node begins or ceases to serve. A node that begins to serve comes with its epoch. */
  peer(node: NodeId, up: boolean, epoch?: number): void;
  /** Makes a link between a node and the router; absent where links are dialled. */
  linkRouter?(node: NodeId): MessagePort;
  router: string;
  /** Called with each new incarnation, to be remembered outside of the node's folder. */
  epoch?(node: NodeId, epoch: number): void;
  report?(report: Report, node: NodeId): void;
  /** Called when the state of a node changes. */
  life?(life: Life): void;
  clock?: Clock;
};

/**
 * Ends `keepDown`: with `start` the node starts, without it stays as it was before. `scrubbed`: its store was just
 * made.
 */
export type Release = (start: boolean, scrubbed?: boolean) => Promise<void>;

/** How long work on the folder of an abandoned node waits for a slow disk. */
const DISK_MS = 20_000;
const REPORT_MS = 500;

/** The error of a restart that only an operator on the node's machine can carry out. */
function elsewhere({ spec: { self: node, machine }, reason = "it does not respond", code, remedy }: Child): AyesError {
  return new AyesError(code ?? "unavailable", `${node} runs at ${machine} and was not restarted: ${reason}`, {
    node,
    next:
      remedy ?? "check the network, and restart `ayes participant` on that machine. The coordinator then reconnects",
  });
}

export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #children = new Map<NodeId, ChildRecord>();
  readonly #detector = new FailureDetector();
  /** The abandoned host of a removed node may still use its folder. */
  readonly #removed = new Map<NodeId, ChildRecord>();
  /** The event whose effects are running, and the events that those effects have caused. */
  readonly #queue: (() => void)[] = [];
  readonly #clock: Clock;
  #traceFilter: TraceFilter | undefined;
  #stopping = false;

  constructor(options: SupervisorOptions) {
    this.#options = options;
    this.#clock = options.clock ?? REAL_CLOCK;
  }

  /**
   * Starts all nodes. Resolves when all serve. Rejects, with all stopped, when one cannot, unless `canWait` accepts
   * those that failed.
   */
  async start(specs: readonly NodeSpec[], canWait: (failed: readonly Child[]) => boolean = () => false): Promise<void> {
    const starts = this.#adopt(specs, false).map((child) => this.#settled(child).then(() => child));
    // A new cluster waits for its machines without a limit, which must not hide that one of them has refused.
    const isRefusal = ({ spec, state }: Child): boolean => spec.create && !!spec.machine && state === "gave-up";
    await Promise.race(starts.map(async (start) => isRefusal(await start) || Promise.all(starts)));
    await this.#vouched(this.children());
    const lacking = [...this.#children.values()].filter((child) => child.state !== "up");
    const failed = lacking.find(({ state }) => state === "gave-up") ?? lacking[0];
    if (!failed || canWait(lacking)) return;
    await this.stop();
    throw new AyesError(failed.code ?? "unavailable", failed.reason ?? `${failed.spec.self} did not start`, {
      node: failed.spec.self,
    });
  }

  children(): Child[] {
    return [...this.#children.values()];
  }

  /** Throws `no-such-node`. */
  child(node: NodeId): Child {
    return this.#child(node);
  }

  host(node: NodeId): Host | undefined {
    const child = this.#child(node);
    return child.state === "up" ? child.host : undefined;
  }

  /** Whether a node has not yet confirmed a report of another node's start or end. */
  get isReporting(): boolean {
    return this.#detector.isReporting;
  }

  /** Calls a node. Resolves with undefined if the node is not up, or the call fails. Throws `no-such-node`. */
  ask<T>(node: NodeId, call: Call<T>): Promise<T | undefined> {
    return callIfUp(this.#child(node), call);
  }

  /** Sets how much of their journals nodes send, also those that start later. */
  listen(filter: TraceFilter | undefined): void {
    this.#traceFilter = filter;
    for (const { host, state } of this.#children.values()) if (host && state === "up") listenTo(host, filter);
  }

  /** Changes what a node starts with, and tells it if it serves. */
  async configure(node: NodeId, change: Partial<NodeSpec>, tell: Call<void>): Promise<void> {
    const child = this.#child(node);
    child.spec = { ...child.spec, ...change };
    if (child.state === "starting") await this.#settled(child);
    const host = this.host(node);
    await host?.control.call(tell).catch((error: unknown) => {
      // A node that has died meanwhile starts with it.
      if (child.host === host) throw error;
    });
  }

  /** Crashes a node at once, or at a point that the plan names. */
  async crash(node: NodeId, plan: CrashPlan): Promise<void> {
    const child = this.#child(node);
    const host = this.host(node);
    if (!host)
      throw new AyesError(
        "unavailable",
        `${node} cannot be crashed, because it is not up (its state is ${child.state})`,
        { node, next: `start it first with \`restart ${node}\`` },
      );
    const { at } = plan;
    if (at === VOTE_NO) return host.control.call((control) => control.validate({ rule: "no-next" }));
    this.#handle(child, { kind: "plan-crash", staysDown: plan.restart === false, at: at ?? child.armed });
    if (at !== undefined) {
      const armed = host.control.call((control) => control.arm({ ...plan, at }));
      // A busy node may crash before its answer leaves: that is what was asked for.
      return armed.catch((error: unknown) => {
        if (child.host === host) throw error;
      });
    }
    const gone = child.gone.wait();
    if (host.kind === "process") host.kill();
    else await host.control.call((control) => control.crash()).catch(() => host.kill());
    await gone;
    // In-sync replicas would abort the next write if they still counted on this node. A node that hangs confirms nothing.
    if (plan.restart === false) await within(REPORT_MS, this.#detector.heard());
  }

  /** Starts a node that is down or silent, and waits until it serves. For a node that responds, it cancels a planned crash. */
  async restart(node: NodeId): Promise<void> {
    const child = this.#child(node);
    if (child.life.isAbandoned) await this.requireEnded(node);
    const isAlive = child.state === "up" && !(await isDying(child, this.#clock)) && (await this.#survives(child));
    if (child.keeper !== undefined)
      throw new AyesError("unavailable", `${node} cannot be restarted while it is ${child.keeper}`, { node });
    if (isAlive) return this.#disarm(child);
    if (child.life.isAbandoned)
      throw new AyesError("unavailable", `${node} cannot start yet: ${STUCK}`, {
        node,
        next: "fix its disk. The node then starts by itself. Run `ayes status` to see how to go on without it",
      });
    this.#handle(child, { kind: "start", scrubbed: false });
    await this.#serving(child).catch((error: unknown) => {
      throw child.spec.machine !== undefined && child.state === "down" ? elsewhere(child) : error;
    });
  }

  /** Ends a thread or process that is up, and restarts it after the usual backoff. Returns false if it is ending already. */
  endSilent(node: NodeId, reason: string): boolean {
    const child = this.#child(node);
    const isEnding = "phase" in child.life.state;
    this.#handle(child, { kind: "silent", reason });
    return !isEnding;
  }

  /** Ends a node that is silent. Resolves with false once its host has ended, for whatever reason. */
  async #survives(child: ChildRecord): Promise<boolean> {
    const { host } = child;
    if (!host || child.state !== "up") return false;
    const responds = !(await isSilent(host));
    if (child.host !== host) return false;
    if (responds) return true;
    if (host.kind === "machine") throw elsewhere(child);
    const gone = child.gone.wait();
    this.endSilent(child.spec.self, "an operator has restarted it, because it did not respond");
    await gone;
    return false;
  }

  /** Ends a node, if it runs, and keeps it down until the returned function is called. */
  async keepDown(node: NodeId, keeper: string): Promise<Release> {
    const release = await this.fence(node, keeper);
    await this.requireEnded(node).catch(async (error: unknown) => {
      await release(false);
      throw error;
    });
    return release;
  }

  /** Rejects with `unavailable` if an abandoned thread or process may still write to the folder of this node. */
  async requireEnded(node: NodeId): Promise<void> {
    const child = this.#children.get(node) ?? this.#removed.get(node);
    if (!child?.life.isAbandoned) return;
    await new Promise<void>((resolve) => child.unstuck?.then(this.#clock.after(DISK_MS, resolve)).then(resolve));
    if (!child.life.isAbandoned) return;
    const next = this.#children.has(node) ? "run `ayes status` to see how to go on" : "choose another name";
    throw new AyesError("unavailable", `the folder of ${node} is in use: ${STUCK}. Nothing was changed`, {
      node,
      next,
    });
  }

  /** Like `keepDown`, but does not wait for a node that is stuck on its disk. The caller must not touch the node's folder. */
  async fence(node: NodeId, keeper: string): Promise<Release> {
    const child = this.#child(node);
    if (child.keeper !== undefined) throw new AyesError("unavailable", `${node} is already ${child.keeper}`, { node });
    const gone = child.host && child.gone.wait();
    this.#handle(child, { kind: "fence", keeper });
    await gone;
    return async (start, scrubbed = false) => {
      const { state } = child.life;
      const staysDown = state.is !== "fenced" || child.life.isAbandoned || (state.parked && !start);
      this.#handle(child, { kind: "release", start, scrubbed });
      if (!staysDown) await this.#serving(child);
    };
  }

  /** Adds and starts a node whose store was just made. Resolves when it serves; rejects when it is known not to. */
  async add(spec: NodeSpec): Promise<void> {
    for (const child of this.#adopt([spec], true)) await this.#serving(child);
  }

  /** Ends a node for a reason that no restart cures. */
  giveUp(node: NodeId, verdict: Failure): void {
    this.#handle(this.#child(node), { kind: "condemn", verdict });
  }

  /** Removes a node that is kept down. */
  remove(node: NodeId): void {
    const child = this.#child(node);
    this.#handle(child, { kind: "remove" });
    if (child.life.isAbandoned) this.#removed.set(node, child);
    this.#children.delete(node);
  }

  /** Stops all nodes in order, and by force those that do not stop. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all([...this.#children.values()].map((child) => this.#stop(child)));
  }

  #adopt(specs: readonly NodeSpec[], scrubbed: boolean): ChildRecord[] {
    const children = specs.map(newChild);
    for (const child of children) this.#children.set(child.spec.self, child);
    for (const child of children) this.#handle(child, this.#stopping ? { kind: "stop" } : { kind: "start", scrubbed });
    return children;
  }

  /** Throws if the caller's own event is illegal. */
  #handle(child: ChildRecord, event: Event): void {
    this.#serially(child, () => this.#step(child, event));
  }

  /** An event that an effect causes, such as an exit inside `kill`, waits for the remaining effects of the current event. */
  #serially(child: ChildRecord, work: () => void): void {
    if (this.#queue.length > 0) return void this.#queue.push(() => this.#guard(child, work));
    this.#queue.push(work);
    try {
      work();
    } finally {
      for (this.#queue.shift(); this.#queue.length > 0; this.#queue.shift()) this.#queue[0]?.();
    }
  }

  #step(child: ChildRecord, event: Event): void {
    for (const effect of advance(child, event)) this.#guard(child, () => this.#perform(child, effect));
  }

  /** Hosts and timers call back on the application's event loop, where an exception would end the whole process. */
  #guard({ spec: { self: node } }: Child, work: () => void): void {
    try {
      work();
    } catch (error) {
      const says = `the supervisor has failed while it handled an event of ${node}: ${messageOf(error)}`;
      const entry = { level: "error", event: "inside-error", says, node, stack: reportOf(error) } as const;
      this.#options.report?.({ notice: "log", entry }, node);
    }
  }

  #post(child: ChildRecord, work: () => void): void {
    this.#serially(child, () => this.#guard(child, work));
  }

  #perform(child: ChildRecord, effect: Effect): void {
    switch (effect.do) {
      case "launch":
        return this.#launch(child, effect.scrubbed);
      case "schedule":
        child.cancelTimer = this.#clock.after(effect.afterMs, () =>
          this.#post(child, () => this.#step(child, effect.event)),
        );
        return;
      case "save-epoch":
        // The storage exists now. If it is missing later, prepared transactions are lost, and it must not be created again.
        child.spec = { ...child.spec, create: false, sinceEpoch: effect.epoch };
        return this.#options.epoch?.(child.spec.self, effect.epoch);
      case "log":
        return this.#options.life?.(lifeOf(child, effect.failure ?? child));
      case "kill":
        return child.host?.kill();
      case "abandon":
        child.unstuck = Promise.resolve(child.host?.abandon?.()).then(() =>
          this.#post(child, () => this.#step(child, { kind: "unstuck" })),
        );
        return;
      case "shut-down":
        return void child.host?.control.call((control) => control.stop()).catch(() => undefined);
      case "connect":
        return this.#connect(child);
      case "disconnect":
        return this.#options.peer(child.spec.self, false);
      case "report-down":
        return this.#detector.reportDown(child, this.children());
      case "settle":
        return child.settled.wakeAll();
    }
  }

  #launch(child: ChildRecord, scrubbed: boolean): void {
    let isOver = false;
    // A message of a process or a failed dial can arrive after the exit, when the node may have its next host.
    const post = (event: Event): void =>
      this.#post(child, () => {
        if (isOver) return;
        if (event.kind === "exit") {
          [isOver, child.host] = [true, undefined];
          child.gone.wakeAll();
        }
        this.#step(child, event);
      });
    const events: HostEvents = {
      ready: (epoch) => post({ kind: "ready", epoch }),
      away: (reason, remedy) => post({ kind: "unreachable", failure: { reason, remedy } }),
      exit: (failure) => post({ kind: "exit", failure, at: this.#clock.now() }),
      report: (report) => this.#guard(child, () => this.#options.report?.(report, child.spec.self)),
    };
    child.traceFilter = this.#traceFilter;
    try {
      child.host = this.#options.start({ ...child.spec, scrubbed, traceFilter: child.traceFilter }, events);
    } catch (error) {
      // A shortage of threads or descriptors passes. Any other failure, such as a missing permission, fails a first start immediately.
      const reason = `it could not be started: ${messageOf(error)}`;
      events.exit({ code: LACK.test(reason) ? "overloaded" : "invalid", reason });
    }
  }

  /** Links come before the report that a node is up, so that no message is lost. */
  #connect(child: ChildRecord): void {
    if (!isRunning(child)) return;
    const { host, spec } = child;
    if (this.#traceFilter !== child.traceFilter) listenTo(host, this.#traceFilter);
    const routerPort = this.#options.linkRouter?.(spec.self);
    if (routerPort) void host.control.link(this.#options.router, routerPort).catch(() => undefined);
    for (const other of this.#children.values()) {
      if (other === child) continue;
      if (isRunning(other)) this.#detector.introduce(child, other);
      else this.#detector.report(host, other, false);
    }
    this.#options.peer(spec.self, true, child.epoch);
  }

  async #disarm(child: ChildRecord): Promise<void> {
    const { armed, host } = child;
    if (!armed || !host) return;
    await host.control.call((control) => control.arm(undefined));
    if (child.host === host) this.#handle(child, { kind: "plan-crash", staysDown: false });
  }

  async #stop(child: ChildRecord): Promise<void> {
    const gone = child.host && child.gone.wait();
    this.#handle(child, { kind: "stop" });
    await gone;
  }

  /** Resolves when a node that is starting serves, and rejects with its failure otherwise. */
  async #serving(child: ChildRecord): Promise<void> {
    const node = child.spec.self;
    await this.#settled(child);
    await this.#vouched([child]);
    if (child.state !== "up")
      throw new AyesError(child.code ?? "unavailable", child.reason ?? `${node} did not start`, { node });
  }

  /**
   * Resolves when the reports have arrived, and the witnesses of these nodes have had a moment to vouch or to contradict. The node
   * of a participant is alone here, and its witnesses connect only after its start.
   */
  async #vouched(children: readonly Child[]): Promise<void> {
    await this.#detector.heard();
    if (this.#children.size === 1) return;
    await Promise.all(children.map((child) => callIfUp(child, (control) => control.inspect(true), ANSWER_MS)));
  }

  /** Resolves when the node serves, or is known not to. */
  #settled(child: ChildRecord): Promise<void> {
    return child.state === "starting" || child.state === "down" ? child.settled.wait() : Promise.resolve();
  }

  #child(node: NodeId): ChildRecord {
    const child = this.#children.get(node);
    if (child) return child;
    throw new AyesError(
      "no-such-node",
      `there is no node ${node}. The nodes are ${[...this.#children.keys()].join(", ")}`,
    );
  }
}
