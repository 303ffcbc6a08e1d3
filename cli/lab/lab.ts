/** The form of a guided tour: steps that change a cluster, and claims that must then hold. */

import { homeOf } from "../../actors/transaction.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { OpenOptions } from "../../runtime/api/cluster/open-options.js";
import type { Trace } from "../../runtime/api/cluster/tracing.js";
import type { Operation, Result } from "../../runtime/api/operations.js";

/** Claims must come true within a time limit, or the tour fails. */
export type Claim = { that: string; holds(stage: Stage): Promise<boolean> | boolean };

export type LabStep = {
  /** Text shown before the step: what it does and why. */
  say: string;
  do(stage: Stage): Promise<unknown>;
  expect: readonly Claim[];
  /** The transaction whose picture belongs to it. */
  picture?: string;
};

/** `race` starts the playground with two clients. */
export type Experiment = { says: string; protocol: "2pc" | "3pc"; race?: true; timeoutMeansDead?: true };

export type Lab = {
  name: string;
  title: string;
  /** Lesson of the tour, in one or two sentences. */
  about: string;
  /** Without a cluster it is simulated. */
  cluster?: Pick<OpenOptions, "coordinators" | "protocol" | "replicas" | "settings">;
  /** What to try in the playground afterwards, if the playground can do it. */
  experiment?: Experiment;
  /** The nodes that are shown before the first step, with the coordinator first. Default: c1 and `NODES`. */
  nodes?: readonly string[];
  steps: readonly LabStep[];
};

/** The cluster of a tour, and helpers for its steps. */
export type Stage = {
  readonly cluster: ReturningCluster;
  /** Begins a transaction and goes on: its answer may never come. */
  begin(txn: string, operations: readonly Operation[]): void;
  /** The answer to its client, once there is one. */
  told(txn: string): Result | undefined;
  /** Draws this with the step, which has no cluster to ask for it. */
  draw(trace: Trace | undefined): void;
  /** Lines to be shown with the step. */
  show(...lines: string[]): void;
};

/** The first of `word-1`, `word-2` and so on that this one of so many coordinators runs. */
export function idAt(coordinator: string, word: string, count: number): string {
  const coordinators = Array.from({ length: count }, (_, index) => `c${index + 1}`);
  for (let number = 1; ; number += 1) {
    const id = `${word}-${number}`;
    if (homeOf(id, coordinators) === coordinator) return id;
  }
}

export const NODES = ["n1", "n2", "n3"];

// Claims that several tours share.

export function isDown(node: string): Claim {
  return { that: `${node} is down`, holds: async ({ cluster }) => (await stateOf(cluster, node)) !== "up" };
}

export function areUp(...nodes: string[]): Claim {
  const holds = async ({ cluster }: Stage) => {
    const states = await Promise.all(nodes.map((node) => stateOf(cluster, node)));
    return states.every((state) => state === "up");
  };
  return { that: `${nodes.join(", ")} ${nodes.length > 1 ? "are" : "is"} up`, holds };
}

async function stateOf(cluster: ReturningCluster, node: string): Promise<string | undefined> {
  return (await cluster.status()).nodes.find(({ id }) => id === node)?.state;
}

export const NOTHING_IN_DOUBT: Claim = {
  that: "nothing is in doubt and no key is locked",
  holds: async ({ cluster }) => (await cluster.doubt.list()).length === 0 && (await cluster.locks()).length === 0,
};

export function wait(txn: string, nodes: readonly string[], missing: string): Claim {
  return {
    that: `${nodes.join(", ")} have prepared ${txn}, and wait for ${missing}`,
    holds: async ({ cluster }) => {
      const waiting = (await cluster.status()).inDoubt.find((doubt) => doubt.txn === txn);
      return (
        nodes.every((node) => waiting?.phases[node] !== undefined) && waiting?.waitingFor.includes(missing) === true
      );
    },
  };
}

export function ended(txn: string, outcome: "committed" | "aborted", name = `transaction ${txn}`): Claim {
  const holds = async ({ cluster }: Stage) => (await cluster.outcome(txn)).outcome === outcome;
  return { that: `${name} ${outcome}`, holds };
}

/** Claims that all of these replicas have the value; without one, that the key is missing. */
export function holdAll(nodes: readonly string[], key: string, value?: string | number): Claim {
  return {
    that: `the key "${key}" ${value === undefined ? "does not exist" : `is ${JSON.stringify(value)}`} on ${nodes.join(", ")}`,
    holds: async ({ cluster }) => {
      const reads = await Promise.all(nodes.map((replica) => cluster.get(key, { replica, deadlineMs: 1000 })));
      return reads.every((read) => read.value === value);
    },
  };
}

/** Claims that a transaction was aborted because `winner` held its keys. */
export function lostTo(winner: string, txn: string, that: string): Claim {
  const holds = (stage: Stage) => {
    const told = stage.told(txn);
    return told?.outcome === "aborted" && told.why.code === "conflict" && told.why.winner === winner;
  };
  return { that, holds };
}
