/** A simulated operator, who runs the product's procedures for changes of members. */

import { add, remove, repair, replace } from "../../../../actors/changes/changes.js";
import { resumeWithoutLost } from "../../../../actors/changes/outliving.js";
import { rebuildLog } from "../../../../actors/changes/rebuilt-log.js";
import { type Layout, type Procedure, Refusal, type Step } from "../../../../actors/changes/steps.js";
import { obstacleTo, type Work } from "../../../../actors/changes/work.js";
import type { Millis, NodeId } from "../../../../actors/transaction.js";
import { COUNTED } from "../../../../actors/two-phase/variants/vote-count.js";
import type { SimulatedCluster } from "../cluster.js";
import type { Plan } from "../plan.js";
import type { Command, Errand } from "./errands.js";
import { type DataFolder, SimulatedSite, StepFailure, type Surroundings, type Waiting } from "./simulated-site.js";

/** The steps after which a crash can find something new. */
const CHANGING: ReadonlySet<Step["name"]> = new Set([
  ...(["stop", "restart", "launch", "discard", "copy", "renew", "place"] as const),
  ...(["enroll", "assign", "saveMembers", "retire", "saveFloor", "raise", "shut", "draftLog", "obey"] as const),
]);
const REPLICAS_MOST = 5;

export class Operator {
  /** How often each command has succeeded. */
  readonly done: Partial<Record<Command, number>> = {};
  readonly #around: Surroundings;
  readonly #cluster: SimulatedCluster;
  readonly #folder: DataFolder;
  readonly #membership: Plan["membership"];
  readonly #waiting: Errand[] = [];
  readonly #running = new Set<Waiting<void>>();
  readonly #works = new Set<Work & { node: NodeId }>();
  #isHealed = false;

  constructor(plan: Plan, around: Omit<Surroundings, "folder">) {
    const { cluster } = around;
    const members = { coordinators: [...plan.coordinators], replicas: [...plan.replicas] };
    this.#folder = { members, lost: new Set() };
    this.#around = { ...around, folder: this.#folder };
    this.#cluster = cluster;
    this.#membership = plan.membership;
    for (const fault of plan.faults) {
      if (fault.kind === "errand") cluster.agenda.add(fault.at, () => this.#take(fault.errand));
      if (fault.kind === "server crash")
        cluster.agenda.add(fault.at, () => this.#isHealed || this.#crash(fault.downMs));
    }
  }

  get isIdle(): boolean {
    return this.#running.size === 0;
  }

  /** No command begins from now on, and the lost disks are found again once the last command has ended. */
  heal(): void {
    this.#isHealed = true;
    this.#waiting.length = 0;
    if (this.isIdle) this.#end();
  }

  /**
   * HEU5. Decides each transaction whose coordinator has forgotten the outcome, after a replica has lost its storage. The operator
   * has checked the application's records, and so knows the real outcome.
   */
  resolveStranded(): void {
    const { evidence, history } = this.#around;
    for (const node of this.#cluster.coordinators) {
      const actor = this.#cluster.actor(node);
      for (const { txn, phase, waitingFor } of actor.core?.inDoubt() ?? []) {
        if (phase !== "gathering" || waitingFor.length > 0 || !evidence.hasOutlivedStorage(txn)) continue;
        const isCommitted = evidence.committed(txn) || history.transactions.get(txn)?.told === "committed";
        const outcome = isCommitted ? "committed" : "aborted";
        this.#cluster.note(`the operator decides that ${txn} has ${outcome}`);
        actor.obey({
          kind: "force",
          txn,
          attempt: COUNTED,
          outcome,
          position: 0,
          reason: "a lost disk",
          by: "operator",
        });
      }
    }
  }

  #take(errand: Errand): void {
    if (this.#isHealed) return;
    if (errand.isImpatient) return this.#begin(this.#carryOut(errand));
    this.#waiting.push(errand);
    if (this.isIdle) this.#end();
  }

  /** Lets the nodes that a command has kept down start again, and begins the next command. */
  #end(): void {
    this.#cluster.gate.isShut = false;
    if (this.#isHealed) this.#folder.lost.clear();
    for (const node of this.#cluster.keptDown) if (!this.#folder.lost.has(node)) this.#cluster.release(node);
    const errand = this.#waiting.shift();
    if (errand) this.#begin(this.#carryOut(errand));
  }

  #begin(running: Waiting<void>): void {
    this.#running.add(running);
    this.#resume(running);
  }

  #resume(running: Waiting<void>): void {
    if (!this.#running.has(running)) return;
    const next = running.next();
    if (!next.done) this.#cluster.agenda.after(next.value, () => this.#resume(running));
    else if (this.#running.delete(running) && this.isIdle) this.#end();
  }

  *#carryOut(errand: Errand): Waiting<void> {
    const { command, lostForMs, isRemote } = errand;
    if (errand.afterMs !== undefined) yield errand.afterMs;
    const node = this.#nodeOf(errand);
    if (node === undefined) return;
    // A replica on another machine gets new storage only while it is down.
    if (lostForMs !== undefined || (isRemote && (command === "replace" || command === "repair"))) {
      this.#cluster.note(`the disk of ${node} fails`);
      this.#folder.lost.add(node);
      this.#cluster.keepDown(node);
      yield lostForMs ?? 0;
    }
    yield* this.#attempt(errand, node);
  }

  *#attempt(errand: Errand, node: NodeId): Waiting<void> {
    const { command, isRemote } = errand;
    const work = { kind: command === "rebuild" ? "repair" : command, node } as const;
    const works = [...this.#works];
    // Another command may have removed the node meanwhile, or may be keeping it down.
    const isTaken = works.some((other) => other.node === node) || this.#nodeOf(errand) !== node;
    if (isTaken || obstacleTo(work, works)) return this.#cluster.note(`${command} ${node} is refused`);
    this.#cluster.note(`the operator runs: ${command} ${node}`);
    this.#works.add(work);
    try {
      const layout = { ...this.#folder.members, membership: this.#membership, isRemote };
      if (this.#membership === "up-set") yield* this.#run(resumeWithoutLost({}), errand);
      yield* this.#run(procedureOf(command, node, layout), errand);
      this.done[command] = (this.done[command] ?? 0) + 1;
      this.#cluster.note(`${command} ${node} has succeeded`);
    } catch (error) {
      if (!(error instanceof Refusal || error instanceof StepFailure)) throw error;
      this.#cluster.note(`${command} ${node} has failed: ${error.message}`);
    }
    this.#works.delete(work);
  }

  #nodeOf({ command, node }: Errand): NodeId | undefined {
    const { replicas } = this.#folder.members;
    if (command === "rebuild") return node;
    if (command !== "add") return replicas.includes(node) ? node : replicas.at(-1);
    return Array.from({ length: REPLICAS_MOST }, (_, index) => `n${index + 1}`).find(
      (name) => !replicas.includes(name),
    );
  }

  *#run(procedure: Procedure<unknown>, { mishap }: Errand): Waiting<void> {
    const { steps } = new SimulatedSite(this.#around);
    let changes = 0;
    for (let next = procedure.next(); !next.done;) {
      const { name, args } = next.value;
      if (name === "force") throw new Error("the simulated operator forces no repair");
      if (CHANGING.has(name)) this.#cluster.note(`step ${name} ${JSON.stringify(args[0]) ?? ""}`.slice(0, 100));
      const result = yield* resultOf(() => Reflect.apply(steps[name], undefined, args));
      if (CHANGING.has(name) && ++changes === mishap?.afterSteps && !this.#isHealed) yield* this.#strike(mishap);
      next = result instanceof StepFailure ? procedure.throw(result) : procedure.next(result);
    }
  }

  *#strike({ victim, downMs }: NonNullable<Errand["mishap"]>): Waiting<void> {
    if (victim === "server") {
      this.#crash(downMs);
      // The procedure is never resumed.
      yield 0;
    } else if (this.#cluster.actor(victim).isUp) {
      this.#cluster.afterlife(victim, { downMs, power: true, stumbles: 0 });
      this.#cluster.actor(victim).die("is killed");
    }
  }

  /** The process that runs the procedure, the nodes and the clients' requests ends. It starts with the members on its disk. */
  #crash(downMs: Millis): void {
    this.#cluster.note("the server crashes");
    this.#cluster.crash(this.#folder.members);
    this.#running.clear();
    this.#works.clear();
    this.#begin(pause(downMs));
  }
}

function* pause(ms: Millis): Waiting<void> {
  yield ms;
}

function procedureOf(command: Command, node: NodeId, layout: Layout): Procedure<unknown> {
  if (command === "repair") return repair(node, layout, false);
  return command === "rebuild" ? rebuildLog(node, layout, false) : { add, remove, replace }[command](node, layout);
}

/** Carries out a step, and returns its result or its `StepFailure`. */
function* resultOf(begin: () => unknown): Waiting<unknown> {
  try {
    const begun = begin();
    return isWaiting(begun) ? yield* begun : begun;
  } catch (error) {
    if (error instanceof StepFailure) return error;
    throw error;
  }
}

function isWaiting(result: unknown): result is Waiting<unknown> {
  return typeof result === "object" && result !== null && "next" in result;
}
