/** Injects faults into a running cluster: nodes that crash or pause, links that lose or delay messages. */

import type { NodeId } from "../../../actors/transaction.js";
import { REGISTER } from "../../../actors/two-phase/variants/register.js";
import type { CrashPlan } from "../../api/cluster/crash-points.js";
import type { Disturbing, LinkStatus } from "../../api/cluster/fault-injection.js";
import type { Shape } from "../../api/cluster/shape.js";
import { AyesError } from "../../api/errors.js";
import { mustBe } from "../../validation/expectations.js";
import { requirePosix } from "../../validation/posix.js";
import { checkNode, checkPlanFor } from "../../validation/requests.js";
import type { Host } from "../hosts/host.js";
import type { LinkFaults } from "../transport/transport.js";
import type { Supervisor } from "./supervisor.js";

const LONGEST_DELAY_MS = 60_000;

export class FaultInjector implements Disturbing {
  readonly #supervisor: Supervisor;
  readonly #shape: Shape;
  /** Throws when faults are not allowed, or the cluster is closed. */
  readonly #allow: () => void;
  readonly #paused = new WeakSet<Host>();
  #links: LinkStatus[] = [];
  #armed = false;

  constructor(supervisor: Supervisor, shape: Shape, allow: () => void) {
    this.#supervisor = supervisor;
    this.#shape = shape;
    this.#allow = allow;
  }

  /** The faulty links. */
  get links(): readonly LinkStatus[] {
    return this.#links;
  }

  /** Whether no link is faulty and no node paused. */
  get none(): boolean {
    return this.#links.length === 0 && this.#pausedHosts().length === 0;
  }

  /** Whether a node was ever to crash at a point of a protocol. */
  get isArmed(): boolean {
    return this.#armed;
  }

  isPaused(host: Host): boolean {
    return this.#paused.has(host);
  }

  async crash(node: string, plan?: CrashPlan): Promise<void> {
    this.#allow();
    const checked = checkPlanFor(node, plan, this.#shape);
    this.#armed ||= checked?.at !== undefined;
    await this.#supervisor.crash(node, checked);
  }

  async pause(node: string): Promise<void> {
    const { host, pid } = this.#process(node);
    process.kill(pid, "SIGSTOP");
    this.#paused.add(host);
  }

  async resume(node: string): Promise<void> {
    const { host, pid } = this.#process(node);
    process.kill(pid, "SIGCONT");
    this.#paused.delete(host);
  }

  async cut(one: string, other: string, on = true): Promise<void> {
    if (typeof on !== "boolean") throw mustBe("on", "true or false", on);
    await this.#change(one, other, { cut: on });
  }

  async delay(one: string, other: string, delayMs: number): Promise<void> {
    if (!Number.isFinite(delayMs) || delayMs < 0 || delayMs > LONGEST_DELAY_MS) {
      throw mustBe("the delay", `from 0 to ${LONGEST_DELAY_MS} ms`, delayMs);
    }
    await this.#change(one, other, { delayMs: Math.ceil(delayMs) });
  }

  /** Wakes paused nodes, so that they can hear that they have to stop. */
  close(): void {
    for (const host of this.#pausedHosts()) {
      if (host.pid !== undefined) wake(host.pid);
      this.#paused.delete(host);
    }
  }

  /** A pause ends with its process, for example at a restart. */
  #pausedHosts(): Host[] {
    return this.#supervisor.children().flatMap(({ host }) => (host && this.#paused.has(host) ? [host] : []));
  }

  #process(name: string): { host: Host; pid: number } {
    requirePosix("pausing a node");
    this.#allow();
    const node = checkNode(name);
    const host = this.#supervisor.host(node);
    if (!host) throw new AyesError("unavailable", `${node} is down`, { node });
    if (host.kind === "process" && host.pid !== undefined) return { host, pid: host.pid };
    throw new AyesError("invalid", `${node} cannot be paused or resumed, because it runs as a thread`, {
      next: "start the cluster with --hosts processes",
    });
  }

  async #change(one: string, other: string, change: Partial<LinkStatus>): Promise<void> {
    this.#allow();
    const ends = [checkNode(one), checkNode(other)].sort() as [NodeId, NodeId];
    const nodes = ends.filter((end) => end !== REGISTER || !this.#shape.register);
    for (const node of nodes) this.#supervisor.host(node);
    if (ends[0] === ends[1])
      throw new AyesError("invalid", `a link needs two different nodes, but both ends are ${one}`);
    const isIt = ({ between }: LinkStatus) => between[0] === ends[0] && between[1] === ends[1];
    const before = this.#links.find(isIt) ?? { between: ends, cut: false, delayMs: 0 };
    const link = { ...before, ...change };
    const others = this.#links.filter((known) => !isIt(known));
    this.#links = link.cut || link.delayMs > 0 ? [...others, link] : others;
    await Promise.all(nodes.map((node) => this.#tell(node)));
  }

  /** Sends a node its faults. A paused one takes them in when it goes on. */
  async #tell(node: NodeId): Promise<void> {
    const links = this.#faultsOf(node);
    const host = this.#supervisor.host(node);
    const told = this.#supervisor.configure(node, { links }, (control) => control.setLinkFaults(links));
    if (host && this.#paused.has(host)) told.catch(() => undefined);
    else await told;
  }

  #faultsOf(node: NodeId): LinkFaults {
    const own = this.#links.filter(({ between }) => between.includes(node));
    return Object.fromEntries(
      own.map(({ between: [one, other], cut, delayMs }) => [one === node ? other : one, { cut, delayMs }]),
    );
  }
}

function wake(pid: number): void {
  try {
    process.kill(pid, "SIGCONT");
  } catch {
    // The process has ended.
  }
}
