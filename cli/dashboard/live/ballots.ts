/** Polls the votes that wait for people, while their view is open. */

import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import type { Cast, Ballot as Whole } from "../../../runtime/api/cluster/ballots.js";
import { ask, type Refusal, tell } from "./ask.js";
import { hurry } from "./cluster.js";
import { usePolled } from "./polled.js";

/** Values as they come over HTTP. */
export type BallotEntry = {
  op?: string;
  is?: string;
  key?: Whole["txn"];
  value?: unknown;
  bytes?: string;
  [name: string]: unknown;
};
export type Ballot = Omit<Whole, "operations" | "checks"> & {
  operations: readonly BallotEntry[];
  checks: readonly BallotEntry[];
};

/** Oldest first. */
export const ballots = signal<readonly Ballot[]>([]);

const EVERY_MS = 500;

/** Keeps them up to date; returns what is wrong, if anything is. */
export function useBallots(): Refusal | undefined {
  const { answer, problem } = usePolled(() => ask<{ ballots: Ballot[] }>("v1/ballots"), "ballots", EVERY_MS);
  useEffect(() => {
    if (answer) ballots.value = answer.ballots;
  }, [answer]);
  return problem;
}

export async function cast(node: string, txn: string, vote: Cast["vote"], reason: string): Promise<void> {
  const body = { node, txn, vote, ...(reason !== "" && { reason }) };
  await tell("v1/ballots", "vote", body);
  ballots.value = ballots.value.filter((ballot) => ballot.txn !== txn || ballot.node !== node);
  hurry();
}
