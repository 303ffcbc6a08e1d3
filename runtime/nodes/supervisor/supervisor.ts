/**
 * Keeps nodes running: starts each one again when it ends (one-for-one, with back-off and a bound), and reports to the
 * others which are up.
 */

import type { MessagePort } from "node:worker_threads";
import type { NodeId } from "../../../actors/transaction.js";
import { type CrashPlan, VOTE_NO } from "../../api/cluster/crash-points.js";
import type { Life } from "../../api/cluster/tracing.js";
import { AyesError } from "../../api/errors.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { ANSWER_MS, type Call } from "../control.js";
import { type Exit, type Host, type Report, STUCK, type StartHost } from "../hosts/host.js";
import type { TraceFilter } from "../instrumentation/trace-filter.js";
import type { NodeSpec } from "../node-spec.js";
import {
  type Child,
  type ChildRecord,
  callIfUp,
  disarm,
  isDying,
  isOptional,
  isRunning,
  lifeOf,
  listenTo,
  newChild,
  returnOf,
} from "./child.js";
import { FailureDetector } from "./failure-detector.js";
import { fateOf, withDeath } from "./restart-policy.js";

export type SupervisorOptions = {
  start: StartHost;
  /** Called when a node begins or ceases to serve. */
  peer(node: NodeId, up: boolean): void;
  /** Makes a link between a node and the router; absent where links are dialled. */
  linkRouter?(node: NodeId): MessagePort;
  router: string;
  /** Called with each new incarnation, to be remembered outside of the node's folder. */
  epoch?(node: NodeId, epoch: number): void;
  report?(report: Report, node: NodeId): void;
  /** Called when the state of a node changes. */
  life?(life: Life): void;
};

/**
 * Ends `keepDown`: with `start` the node starts, without it stays as it was before. `scrubbed`: its store was just
 * made.
 */
export type Release = (start: boolean, scrubbed?: boolean) => Promise<void>;

const STOP_MS = 3000;
/** How long work on the folder of an abandoned node waits for a slow disk. */
const DISK_MS = 20_000;
/** How long a start may take. It may read the whole store, about a million rows in some seconds. */
const START_MS = 10 * 60_000;

export class Supervisor {
  readonly #options: SupervisorOptions;
  readonly #children = new Map<NodeId, ChildRecord>();
  readonly #detector = new FailureDetector();
  /** The real ends of abandoned hosts. Until then, nothing may use the folder of that node. */
  readonly #abandoned = new Map<NodeId, Promise<unknown>>();
  #traceFilter: TraceFilter | undefined;
  #stopping = false;

  constructor(options: SupervisorOptions) {
    this.#options = options;
  }

  /**
   * Starts all nodes. Resolves when all serve. Rejects, with all stopped, when one cannot, unless `canWait` accepts
   * those that failed.
   */
  async start(specs: readonly NodeSpec[], canWait: (failed: readonly Child[]) => boolean = () => false): Promise<void> {
    for (const spec of specs) this.#children.set(...newChild(spec));
    for (const child of this.#children.values()) this.#launch(child);
    await Promise.all([...this.#children.values()].map((child) => this.#settled(child)));
    await this.#vouched(this.children());
    const lacking = [...this.#children.values()].filter((child) => child.state !== "up");
    const [failed] = lacking;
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
    child.hold = plan.restart === false ? "it was told to stay down until it is restarted" : undefined;
    if (at !== undefined) {
      child.armed = { at, host };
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
  }

  /**
   * Starts a node that is down, and waits until it serves; one that is up will not crash any more, if it was to. `scrubbed`:
   * its store need not be checked.
   */
  async restart(node: NodeId, scrubbed = false): Promise<void> {
    if (this.#abandoned.has(node)) await this.requireEnded(node);
    const child = this.#child(node);
    if (child.keeper !== undefined)
      throw new AyesError("unavailable", `${node} cannot be restarted while it is ${child.keeper}`, { node });
    if (child.state === "up" && !(await isDying(child))) return disarm(child);
    child.hold = undefined;
    child.history = [];
    if (!child.host && child.state !== "starting") this.#launch(child, scrubbed);
    await this.#settled(child);
    await this.#vouched([child]);
    if (this.host(node) === undefined) {
      throw new AyesError(child.code ?? "unavailable", child.reason ?? `${node} did not start`, { node });
    }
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
    const ended = this.#abandoned.get(node);
    if (!ended || (await within(DISK_MS, ended)) !== TIMED_OUT) return;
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
    const { state, reason, code, host } = child;
    clearTimeout(child.timer);
    Object.assign(child, { keeper, hold: `it is ${keeper}` });
    if (host) {
      const gone = child.gone.wait();
      host.kill();
      await within(STOP_MS, gone);
      const ended = child.host === host ? host.abandon?.() : undefined;
      if (ended)
        this.#abandoned.set(
          node,
          ended.then(() => this.#onEnded(child)),
        );
      await gone;
    }
    // Its last failure is not that of its next start.
    Object.assign(child, { state: "held", reason: child.hold, code: undefined });
    return async (start, scrubbed = false) => {
      child.keeper = undefined;
      if (this.#stopping) return;
      if (this.#abandoned.has(node)) Object.assign(child, { state: "down", reason: STUCK, code: "storage-failed" });
      else if (start || (state !== "held" && state !== "gave-up")) await this.restart(node, scrubbed);
      else Object.assign(child, { state, reason, code });
    };
  }

  /** Adds and starts a node whose store was just made. Resolves when it serves; rejects when it is known not to. */
  async add(spec: NodeSpec): Promise<void> {
    const [node, child] = newChild(spec);
    this.#children.set(node, child);
    this.#launch(child, true);
    await this.restart(node);
  }

  /** Ends a node for a reason that no restart cures. */
  giveUp(node: NodeId, { code, message: reason }: AyesError): void {
    const child = this.#child(node);
    child.verdict = { code, reason };
    if (child.host) child.host.kill();
    else this.#onExit(child, child.verdict);
  }

  /** Removes a node that is kept down. */
  remove(node: NodeId): void {
    const child = this.#child(node);
    clearTimeout(child.timer);
    this.#children.delete(node);
    this.#options.life?.(lifeOf({ ...child, state: "stopped", reason: "it was removed" }));
  }

  /** Stops all nodes in order, and by force those that do not stop. */
  async stop(): Promise<void> {
    this.#stopping = true;
    await Promise.all([...this.#children.values()].map((child) => this.#stop(child)));
  }

  /** Starts a node. Its store is checked first, unless it is `scrubbed`: only this node has had it since the last check. */
  #launch(child: ChildRecord, scrubbed = false): void {
    clearTimeout(child.timer);
    child.hold = undefined;
    // A node on another machine runs on: it is only dialled.
    const wasDialled = child.epoch !== undefined || child.state === "down";
    const state = child.spec.machine !== undefined && wasDialled ? "down" : "starting";
    const isNews = child.state !== "down" || state !== "down";
    child.state = state;
    if (isNews && !isOptional(child)) this.#options.life?.(lifeOf(child));
    child.traceFilter = this.#traceFilter;
    child.host = this.#options.start(
      { ...child.spec, scrubbed, traceFilter: child.traceFilter },
      {
        ready: (epoch) => this.#onReady(child, epoch),
        exit: (exit) => this.#onExit(child, exit),
        away: (reason, remedy) => this.#onAway(child, reason, remedy),
        report: (report) => this.#options.report?.(report, child.spec.self),
      },
    );
    if (child.host.kind !== "machine") child.timer = setTimeout(() => child.host?.kill(), START_MS);
  }

  /** The machine of a node does not answer yet. Nobody waits for it, unless its store has still to be made. */
  #onAway(child: ChildRecord, reason: string, remedy: string | undefined): void {
    const isNews = child.state !== "down";
    Object.assign(child, { state: "down", reason, remedy });
    if (isNews) this.#detector.reportDown(child, this.children());
    if (isNews) this.#options.life?.(lifeOf(child));
    if (isOptional(child)) child.settled.wakeAll();
  }

  /** Links come before the report that a node is up, so that no message is lost. */
  #onReady(child: ChildRecord, epoch: number): void {
    const { host } = child;
    clearTimeout(child.timer);
    // There is a store now. If it is missing later, promises are lost, and it must not be made anew.
    const spec = { ...child.spec, create: false, sinceEpoch: epoch };
    const reason = returnOf(child, epoch);
    Object.assign(child, { spec, epoch, state: "up", reason: undefined, code: undefined, remedy: undefined });
    this.#options.epoch?.(spec.self, epoch);
    this.#options.life?.(lifeOf({ ...child, reason }));
    if (!host) return;
    // Stops a node that was asked to stop before it could hear that.
    if (this.#stopping) return void host.control.call((control) => control.stop()).catch(() => undefined);
    if (this.#traceFilter !== child.traceFilter) listenTo(host, this.#traceFilter);
    const routerPort = this.#options.linkRouter?.(spec.self);
    if (routerPort) void host.control.link(this.#options.router, routerPort).catch(() => undefined);
    for (const other of this.#children.values()) {
      if (other === child) continue;
      if (isRunning(child) && isRunning(other)) this.#detector.introduce(child, other);
      else this.#detector.report(host, other, false);
    }
    this.#options.peer(spec.self, true);
    child.settled.wakeAll();
  }

  #onExit(child: ChildRecord, exit: Exit): void {
    const node = child.spec.self;
    const { code, reason } = child.verdict ?? exit;
    child.verdict = undefined;
    const [wasUp, wasUnreported] = [child.state === "up", child.state === "starting" && child.epoch === undefined];
    // A machine that refuses every dial for the same reason is reported once.
    const isRepeated = child.state === "down" && child.reason === reason;
    Object.assign(child, { host: undefined, state: this.#stopping ? "stopped" : "down", reason, code });
    if (wasUp) this.#options.peer(node, false);
    // UP5. After a clean stop, no log may say that its node has outlived the others.
    if ((wasUp || wasUnreported) && !this.#stopping) this.#detector.reportDown(child, this.children());
    clearTimeout(child.timer);
    child.gone.wakeAll();
    if (!this.#stopping) this.#recover(child, wasUp);
    if (!isRepeated || child.state !== "down") this.#options.life?.(lifeOf(child));
    if (wasUp || child.state !== "down" || isOptional(child)) child.settled.wakeAll();
  }

  /** An abandoned node has ended at last. It starts again, unless it was removed or is still kept down. */
  #onEnded(child: ChildRecord): void {
    this.#abandoned.delete(child.spec.self);
    if (child.keeper === undefined && !this.#stopping) this.#launch(child);
  }

  #recover(child: ChildRecord, wasUp: boolean): void {
    child.history = withDeath(child.history, wasUp, performance.now());
    const isElsewhere = child.spec.machine !== undefined;
    const fate = fateOf({ ...child, wasUp, isElsewhere, everUp: child.epoch !== undefined });
    if ("state" in fate) {
      Object.assign(child, fate);
      return;
    }
    if (!isElsewhere) child.restarts += 1;
    child.timer = setTimeout(() => this.#launch(child, fate.scrubbed), fate.restartAfterMs);
  }

  async #stop(child: ChildRecord): Promise<void> {
    clearTimeout(child.timer);
    const { host } = child;
    if (!host) {
      child.state = "stopped";
      return;
    }
    const gone = child.gone.wait();
    const force = setTimeout(() => host.kill(), STOP_MS);
    if (host.kind === "machine") host.kill();
    else void host.control.call((control) => control.stop()).catch(() => undefined);
    await gone;
    clearTimeout(force);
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
