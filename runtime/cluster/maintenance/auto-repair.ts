/**
 * Runs `repair` for a replica that the supervisor has given up for damaged storage, unless the case needs an operator.
 * While it is turned off, it only lets in-sync replicas go on without that replica (UP5).
 */

import type { NodeId } from "../../../actors/transaction.js";
import { DAMAGED_STORAGE } from "../../api/error-codes.js";
import { asAyesError } from "../../api/errors.js";
import type { LogLevel } from "../../api/log.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import type { Child } from "../../nodes/supervisor/child.js";
import type { Supervisor } from "../../nodes/supervisor/supervisor.js";
import { isIrreplaceable } from "../data-folder/cluster-file.js";
import type { Parts } from "../parts.js";
import { lackOf } from "../status/serving-replicas.js";
import { isDisputed } from "./disagreement.js";
import { wasRepairedSince } from "./placement.js";
import type { RepairService } from "./repair-service.js";

/** The names are values of the label `reason`. */
const OBSTACLES = {
  coordinator: "it is a coordinator, and a new log may need your decision",
  "not-damaged": "only damaged storage is replaced, not a folder that is missing, foreign, outdated or unusable",
  repeated: "it was already repaired within the last day, so its disk may be failing",
  "replica-down": "another replica is not up",
  "coordinator-down": "the coordinator was given up, and this replica's log may have outcomes that its repair needs",
  "no-source": "no other replica has undamaged storage",
  disagreement: "the other replicas disagree, as `ayes verify` shows",
  "outdated-source": "the other replicas lack some of its commits",
  failed: "the repair has failed, and will be retried",
} as const;
/** An obstacle that `isPassing` ends without an operator, so writes keep waiting for the repair. */
type Obstacle = { reason: keyof typeof OBSTACLES; detail?: string; isPassing?: boolean };

const DAY_MS = 86_400_000;
/** An attempt may read all replicas. */
const BACKOFF: Backoff = { firstMs: 500, maxMs: 10 * 60_000 };

export class AutoRepair {
  /** How often each replica was repaired. */
  readonly repaired = new Map<NodeId, number>();
  /** Why each node that was given up is not repaired. */
  readonly blocked = new Map<NodeId, Obstacle["reason"]>();
  readonly #parts: Parts;
  readonly #supervisor: Supervisor;
  readonly #repairs: RepairService;
  #isOpen = false;
  #attempts = 0;
  #timer: NodeJS.Timeout | undefined;
  #running: Promise<void> = Promise.resolve();

  constructor(parts: Parts, supervisor: Supervisor, repairs: RepairService) {
    this.#parts = parts;
    this.#supervisor = supervisor;
    this.#repairs = repairs;
  }

  begin(): void {
    this.#isOpen = true;
    this.#plan();
  }

  /** To be called when the state of a node changes. */
  onLife(node: NodeId): void {
    // An operator may have put the latest folder of a source back.
    for (const [other, reason] of this.blocked)
      if (other === node || reason === "outdated-source") this.blocked.delete(other);
    this.#repairs.refused.clear();
    this.#attempts = 0;
    this.#plan();
  }

  /** Resolves when a running repair has ended. Closing the examiners and the nodes cancels it. */
  close(): Promise<void> {
    this.#isOpen = false;
    this.#repairs.planned.clear();
    clearTimeout(this.#timer);
    return this.#running;
  }

  get #isOn(): boolean {
    const { options, shape } = this.#parts;
    return this.#isOpen && (options.autoRepair ?? shape.machines === undefined);
  }

  /** Writes wait from the moment at which a replica is given up, until its repair meets a lasting obstacle. */
  #plan(): void {
    this.#repairs.planned.clear();
    for (const { spec, state, code = "unavailable" } of this.#isOn ? this.#supervisor.children() : [])
      if (state === "gave-up" && DAMAGED_STORAGE.has(code)) this.#repairs.planned.add(spec.self);
    this.#schedule(0);
  }

  #schedule(afterMs: number): void {
    clearTimeout(this.#timer);
    if (!this.#isOpen) return;
    this.#timer = setTimeout(() => (this.#running = this.#running.then(() => this.#repairAll())), afterMs).unref();
  }

  async #repairAll(): Promise<void> {
    const hasLost =
      this.#parts.shape.membership === "up-set" && this.#supervisor.children().some(({ state }) => state === "gave-up");
    // The status has the advice if that is refused.
    const isStuck = hasLost && !(await this.#repairs.outlive().catch(() => undefined));
    let isWaiting = false;
    for (const child of this.#supervisor.children()) {
      if (this.#isOn && child.state === "gave-up" && (await this.#tend(child, isStuck))) isWaiting = true;
    }
    // Asking the other nodes again is cheap, so it needs no backoff.
    if (isWaiting) this.#schedule(BACKOFF.firstMs);
    else if (this.blocked.size > 0 || hasLost) this.#schedule(backoffMs(BACKOFF, ++this.#attempts));
  }

  /** Repairs a node or reports the obstacle. Returns true if the repair only waits for a node that is slow or restarting. */
  async #tend(child: Child, isStuck: boolean): Promise<boolean> {
    const obstacle = await this.#attempt(child).catch(obstacleIn);
    const isPassing = obstacle?.isPassing === true && !isStuck;
    if (!isPassing) this.#repairs.planned.delete(child.spec.self);
    if (isPassing && obstacle.reason !== "failed") return true;
    if (obstacle) this.#report(child, obstacle);
    return false;
  }

  /** Logs each failure, also after the new storage has started. Any other obstacle is logged once. */
  #report({ spec: { self: node }, state }: Child, { reason, detail }: Obstacle): void {
    const isDown = state === "gave-up";
    if (reason !== "failed" && (!isDown || this.blocked.get(node) === reason)) return;
    if (isDown) this.blocked.set(node, reason);
    const says = isDown
      ? `is not repaired automatically: ${OBSTACLES[reason]}`
      : "has not completed its automatic repair";
    const next = `Run \`ayes ${isDown ? "status" : "verify"}\` for the next step`;
    this.#log("error", "auto-repair-blocked", node, `${says}${detail ? ` (${detail})` : ""}. ${next}`, { reason });
  }

  async #attempt(child: Child): Promise<Obstacle | undefined> {
    const node = child.spec.self;
    const obstacle = await this.#obstacleTo(child);
    // An operator may have acted meanwhile.
    if (obstacle || child.state !== "gave-up" || !this.#isOn) return obstacle;
    this.#log("warn", "auto-repair-started", node, "has damaged storage, and is being repaired automatically");
    const { source, keys, kept, lost } = await this.#repairs.repair(node, false);
    this.repaired.set(node, (this.repaired.get(node) ?? 0) + 1);
    const says = `was repaired with ${keys} keys from ${source}. Check its disk. The damaged storage is kept in ${kept}`;
    const loss = lost ? ". Some files have no intact copy on any replica, and `ayes verify` lists them" : "";
    this.#log(lost ? "error" : "warn", "auto-repaired", node, says + loss, { source, kept });
    return undefined;
  }

  async #obstacleTo({ spec: { self: node, folder }, code = "unavailable" }: Child): Promise<Obstacle | undefined> {
    const { shape } = this.#parts;
    if (isIrreplaceable(node, shape)) return { reason: "coordinator" };
    if (!DAMAGED_STORAGE.has(code)) return { reason: "not-damaged", detail: code };
    const known = this.blocked.get(node);
    if (known === "repeated" || known === "disagreement" || known === "outdated-source") return { reason: known };
    if (wasRepairedSince(folder, Date.now() - DAY_MS)) return { reason: "repeated" };
    const absence = await this.#absenceOfOthers(node);
    if (absence) return absence;
    if (isDisputed(this.#parts.folder)) return { reason: "disagreement" };
    const { nodes, differences } = await this.#repairs.compareSources(shape.replicas.filter((one) => one !== node));
    if (differences.length > 0) return { reason: "disagreement" };
    return nodes.some(({ whole }) => whole) ? undefined : { reason: "no-source" };
  }

  /** A coordinator that is starting may be given up in a moment, so the repair waits for it too. */
  async #absenceOfOthers(node: NodeId): Promise<Obstacle | undefined> {
    const { shape } = this.#parts;
    const others = this.#supervisor.children().filter(({ spec }) => spec.self !== node);
    const replicas = others.filter(({ spec }) => shape.replicas.includes(spec.self));
    const lack = (await Promise.all(replicas.map(({ spec }) => lackOf(spec.self, this.#supervisor)))).find(Boolean);
    const states = others.filter((other) => !replicas.includes(other)).map(({ state }) => state);
    if (states.includes("gave-up")) return { reason: "coordinator-down" };
    const isPassing = !replicas.some(({ state }) => state === "held" || state === "gave-up");
    if (lack) return { reason: "replica-down", detail: lack, isPassing };
    return states.includes("down") || states.includes("starting")
      ? { reason: "coordinator-down", isPassing }
      : undefined;
  }

  #log(level: LogLevel, event: string, node: NodeId, says: string, fields: object = {}): void {
    if (this.#isOn) this.#parts.options.log?.({ level, event, says: `${node} ${says}`, node, ...fields });
  }
}

/** A node that stalls or crashes during the repair makes it fail with `unavailable` or `timeout`. */
function obstacleIn(error: unknown): Obstacle {
  const { code, message: detail } = asAyesError(error);
  if (code === "stale-store") return { reason: "outdated-source", detail };
  return { reason: "failed", detail, isPassing: code === "unavailable" || code === "timeout" };
}
