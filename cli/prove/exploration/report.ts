/** Explores a cluster or a published specification, and reports the result as plain data. */

import type { TxnId } from "../../../actors/transaction.js";
import type { Trace } from "../../../runtime/api/cluster/tracing.js";
import type { PlayedTrace } from "../../diagram/causality.js";
import type { Actor } from "./actor.js";
import { explore, type Violation, type Watch, type Way } from "./breadth-first.js";
import { Cluster, type Deed as ClusterDeed, type ClusterOptions, type ClusterState } from "./cluster.js";
import { ending, tracesOf } from "./conversation.js";
import { invariantsOf, RECOVERY } from "./invariants.js";
import { tcommit } from "./published/tcommit.js";
import { twoPhase } from "./published/two-phase.js";
import { actsOf, conversation } from "./rehearsal.js";
import { heal as healRequests, invariantsOf as requestInvariants } from "./requests/invariants.js";
import { actsOf as requestActs, conversation as requestsConversation } from "./requests/rehearsal.js";
import { Requests, type RequestsOptions } from "./requests/requests.js";
import { blockedAt, blockedInTheory, heal, knowledge } from "./settling.js";
import { invariantsOf as processInvariants } from "./three-phase/invariants.js";
import { type Deed, Processes, type ProcessesOptions, type ProcessesState } from "./three-phase/processes.js";
import { conversation as processesConversation, rehearse } from "./three-phase/rehearsal.js";

export type SpecificationName = "tcommit" | "two-phase";

export type ExplorationReport = {
  distinctStates: number;
  transitions: number;
  /** An initial state has depth 1. */
  depth: number;
  seconds: number;
  /** The invariant that does not hold somewhere, and the shortest way there. */
  violation: { invariant: string; conversation: string[] } | null;
  /** The transactions on the way to the violation, or else to what blocks. As a function it is in no JSON. */
  traces?: () => Trace[];
};

/** States in which a participant waits for one that is down, why they block, and the shortest way to one. */
type BlockingReport = { states: number; reasons: (Reason & { states: number })[]; example: string[] | null };

export type ClusterReport = ExplorationReport & { blocking: BlockingReport };

/** `beyond`: how many states have a later round than the bound, and were not continued. */
type ProcessesReport = ExplorationReport & { beyond: number };

export type Progress = NonNullable<Watch<unknown, unknown>["progress"]>;

const SILENT: Progress = () => undefined;

/** Explores one of the published specifications. */
export function exploreSpecification(
  name: SpecificationName,
  count: number,
  progress: Progress = SILENT,
): ExplorationReport {
  return name === "tcommit"
    ? specified(explore(tcommit(count), { progress }))
    : specified(explore(twoPhase(count), { progress }));
}

const THEORY = "blocking: occurs exactly when every running node is prepared and knows nothing more";

/** Explores the shipped core, or the core with other roles. */
export function exploreCluster(options: ClusterOptions, progress: Progress = SILENT): ClusterReport {
  const cluster = new Cluster(options, invariantsOf);
  const blocking = new Blocking<Way<ClusterState, ClusterDeed>>(cluster);
  const { violation, ...numbers } = explore(cluster, { progress, visit: (state, way) => blocking.visit(state, way) });
  const surprise = blocking.surprise && { invariant: THEORY, ...blocking.surprise };
  const worst = violation ?? surprise;
  const { states, example } = blocking;
  const shown = worst ?? example;
  const traces = () => (shown ? tracesOf(actsOf(cluster, shown.start, shown.path), cluster.nodes) : []);
  return {
    ...numbers,
    traces,
    violation: worst ? { invariant: worst.invariant, conversation: violationText(cluster, worst) } : null,
    blocking: { states, reasons: blocking.reasons(), example: example ? exampleText(cluster, example) : null },
  };
}

/** Explores one write with its repeated sends and questions, on nodes that may forget. */
export function exploreRequests(options: RequestsOptions, progress: Progress = SILENT): ExplorationReport {
  const system = new Requests(options, requestInvariants);
  const { violation, ...numbers } = explore(system, { progress });
  if (!violation) return { ...numbers, violation: null };
  const { invariant, path, start } = violation;
  const { actors } = path.at(-1)?.state ?? start;
  const lines = [`# ${invariant}.`, ...requestsConversation(system, violation), `# ${endingOf(system, actors)}`];
  if (invariant === RECOVERY)
    lines.push(`# Once all nodes are up again: ${endingOf(system, healRequests(system, actors))}`);
  const traces = () => tracesOf(requestActs(system, violation), system.nodes);
  return { ...numbers, traces, violation: { invariant, conversation: lines } };
}

/** A conversation, and its transactions for a picture. */
export type Found = { lines: readonly string[]; traces: readonly Trace[] };

/** The shortest way after which the nodes are as wanted; empty if there is none. */
export function shortestWay(options: ClusterOptions, isWanted: (actors: readonly Actor[]) => boolean): Found {
  const cluster = new Cluster(options, ({ cast }) => [
    { name: "wanted", holds: ({ actors }) => !isWanted(actors.map((number) => cast.actor(number))) },
  ]);
  const { violation: found } = explore(cluster);
  if (!found) return { lines: [], traces: [] };
  const { start, path } = found;
  return { lines: conversation(cluster, start, path), traces: tracesOf(actsOf(cluster, start, path), cluster.nodes) };
}

/** Returns the shortest run of three-phase commit after which the nodes are as wanted. */
export function shortestRun(
  options: ProcessesOptions,
  isWanted: (actors: readonly Actor[]) => boolean,
): Trace | undefined {
  const system = new Processes(options, (own) => [
    { name: "wanted", holds: (state) => !isWanted(own.actors(state).map((number) => own.cast.actor(number))) },
  ]);
  const { violation: found } = explore(system);
  return found ? tracesOf(rehearse(system, found.start, found.path).acts, system.nodes)[0] : undefined;
}

/** Explores three-phase commit as it is shipped, or with other roles. */
export function exploreProcesses(options: ProcessesOptions, progress: Progress = SILENT): ProcessesReport {
  const system = new Processes(options, processInvariants);
  let beyond = 0;
  const { violation, ...numbers } = explore(system, {
    progress,
    visit: (state) => {
      if (system.isBeyond(state)) beyond += 1;
    },
  });
  const marked = (trace: Trace): PlayedTrace => (options.partition ? { ...trace, partitioned: true } : trace);
  const traces = () =>
    violation ? tracesOf(rehearse(system, violation.start, violation.path).acts, system.nodes).map(marked) : [];
  return { ...numbers, beyond, traces, violation: violation ? processesText(system, violation) : null };
}

function processesText(system: Processes, found: Violation<ProcessesState, Deed[]>): ExplorationReport["violation"] {
  const { invariant, start, path } = found;
  const lines = [`# ${invariant}.`, ...processesConversation(system, start, path)];
  return { invariant, conversation: lines };
}

function specified({ violation, ...numbers }: ReturnType<typeof explore<unknown, string>>): ExplorationReport {
  const steps = violation?.path.map(({ label }) => label) ?? [];
  return { ...numbers, violation: violation ? { invariant: violation.invariant, conversation: steps } : null };
}

function violationText(cluster: Cluster, { invariant, start, path }: Violation<ClusterState, ClusterDeed>): string[] {
  const { actors } = path.at(-1)?.state ?? start;
  const lines = [`# ${invariant}.`, ...conversation(cluster, start, path), `# ${endingOf(cluster, actors)}`];
  if (invariant === RECOVERY) lines.push(`# Once all nodes are up again: ${endingOf(cluster, heal(cluster, actors))}`);
  return lines;
}

function exampleText(cluster: Cluster, { start, path }: Way<ClusterState, ClusterDeed>): string[] {
  const { actors } = path.at(-1)?.state ?? start;
  return [
    "# No running node can resolve this transaction.",
    ...conversation(cluster, start, path),
    `# ${endingOf(cluster, actors)}`,
  ];
}

function endingOf({ cast }: Pick<Cluster, "cast">, actors: readonly number[]): string {
  return ending(actors.map((number) => cast.actor(number)));
}

/** States that block for the same reason: the coordinator is down, and of the participants so many. */
export type Reason = { coordinatorLog: "decided" | "undecided"; prepared: number; down: number; concluded: number };

/** Counts blocking states and their reasons while states are visited. */
class Blocking<Way> {
  states = 0;
  readonly #cluster: Cluster;
  readonly #reasons = new Map<string, Reason & { states: number }>();
  /** The way to the first state that blocks. */
  example: Way | undefined;
  /** The way to the first state in which what happens is not what the theory says. */
  surprise: Way | undefined;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  visit({ actors }: ClusterState, way: () => Way): void {
    const blocked = this.#cluster.txns.filter((txn) => this.#isBlocked(actors, txn, way));
    if (blocked.length === 0) return;
    this.states += 1;
    this.example ??= way();
    for (const txn of blocked) this.#count(reasonOf(this.#cluster, actors, txn));
  }

  /** The reasons with how many states have each, the most frequent first. */
  reasons(): (Reason & { states: number })[] {
    return [...this.#reasons.values()].sort((left, right) => right.states - left.states);
  }

  #isBlocked(actors: readonly number[], txn: TxnId, way: () => Way): boolean {
    const blocked = blockedAt(this.#cluster, actors, txn);
    if (blocked.join() !== blockedInTheory(this.#cluster, actors, txn).join()) this.surprise ??= way();
    return blocked.length > 0;
  }

  #count(reason: Reason): void {
    this.#reasons.getOrInsertComputed(JSON.stringify(reason), () => ({ ...reason, states: 0 })).states += 1;
  }
}

function reasonOf({ cast }: Cluster, [coordinator = 0, ...participants]: readonly number[], txn: TxnId): Reason {
  const phases = participants.map((number) => knowledge(cast, number, txn).phase);
  const count = (phase: string) => phases.filter((other) => other === phase).length;
  const decided = cast.actor(coordinator).disk.log.some((record) => record.kind === "decided" && record.txn === txn);
  return {
    coordinatorLog: decided ? "decided" : "undecided",
    prepared: count("prepared"),
    down: count("down"),
    concluded: count("concluded"),
  };
}
