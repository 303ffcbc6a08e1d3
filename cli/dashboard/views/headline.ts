/** Says how the cluster is, in one headline for each kind of problem. */

import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import type { InDoubtStatus } from "../../../runtime/api/operations.js";
import { shortened } from "../../../runtime/support/text.js";
import { spanText } from "../../diagram/spans.js";
import { missingFor, PROMISED, type Tone } from "../live/states.js";
import { many } from "../parts/amounts.js";
import { keyText } from "../parts/key.js";

export type Headline = {
  tone: Tone | "blocked" | "unknown";
  says: string;
  /** What that means, or what to do. */
  so: string;
  /** A transaction to look at. */
  txn?: string;
  /** A node that a restart brings back. */
  restart?: string;
  /** A queue to pause or resume. */
  pausing?: { queue: string; isPaused: boolean };
  link?: { href: string; label: string };
};

/** Younger ones are simply under way. */
const OLD_MS = 1000;

/** Of a cluster that does not answer nothing else is known. */
export function silentFor(ms: number): Headline {
  const so = "It has stopped, or cannot be reached. Below is what it said last.";
  return { tone: "bad", says: `No answer for ${spanText(ms)}.`, so };
}

/** Returns the problems, the worst first. `ofJobs` is what is wrong with the jobs, or not known yet. */
export function headlinesOf(status: Status, ofJobs: readonly Headline[]): Headline[] {
  const blocking = blocked(status);
  // The headline of a blocked transaction already names the node that it waits for.
  const nodes = status.nodes.filter(({ id }) => id !== blocking?.restart);
  return problemsOr([blocking, wrong(status), away({ ...status, nodes }), cutLinks(status), ...ofJobs], well(status));
}

/** A check that has not finished is shown only while no problem is known, because "all is well" would be premature. */
export function problemsOr(checks: readonly (Headline | undefined)[], allIsWell: Headline): Headline[] {
  const found = checks.filter((headline) => headline !== undefined);
  const problems = found.filter(({ tone }) => tone !== "unknown");
  return problems.length > 0 ? problems : [found[0] ?? allIsWell];
}

function blocked({ inDoubt, nodes }: Status): Headline | undefined {
  const waiting = inDoubt.filter((doubt) => doubt.ageMs >= OLD_MS && isBlocked(doubt, nodes));
  const [first] = waiting;
  if (!first) return undefined;
  const [missing = ""] = missingFor(first, nodes);
  const promised = Object.keys(first.phases).filter((node) => PROMISED.has(first.phases[node] ?? ""));
  const have = promised.length === 1 ? "has" : "have";
  const held = [...first.keys.map(keyText), ...(first.files ?? [])].map((name) => `"${shortened(name)}"`);
  const name = held.length > 1 ? `${held[0]} and ${held.length - 1} more` : (held[0] ?? first.txn);
  const what = waiting.length > 1 ? `${many(waiting.length, "transaction")} wait` : `the write to ${name} waits`;
  return {
    tone: "blocked",
    says: `Blocked: ${what} for ${missing}, which is down.`,
    so:
      `${promised.join(", ")} ${have} voted yes, and only the log of ${missing} has the decision. ` +
      `Locked for ${spanText(first.ageMs)}: ${name}.`,
    txn: first.txn,
    restart: missing,
  };
}

function isBlocked(doubt: InDoubtStatus, nodes: readonly NodeStatus[]): boolean {
  return missingFor(doubt, nodes).length > 0 && Object.values(doubt.phases).some((phase) => PROMISED.has(phase));
}

/** An outcome that a person forced, and that is known to be wrong. */
function wrong({ forced = [] }: Status): Headline | undefined {
  const found = forced.find(({ real }) => real !== undefined);
  if (!found) return undefined;
  const { txn, node, real, outcome } = found;
  const so = `${node} has ${outcome} it, but really it is ${real}. See to the data, then say so under In doubt.`;
  return { tone: "bad", says: `${txn} was forced to a wrong outcome.`, so, txn };
}

function away({ nodes, membership }: Status): Headline | undefined {
  const missing = nodes.filter(({ state }) => state !== "up");
  const [first] = missing;
  if (!first) return undefined;
  const { id, state, role, next } = first;
  if (state === "starting" || state === "catching-up") {
    return { tone: "warn", says: `${id} is coming back.`, so: "It is replaying its write-ahead log." };
  }
  const says =
    missing.length === 1 ? `${id} is ${stateText(first)}.` : `${many(missing.length, "node")} are unavailable.`;
  const needed = role === "coordinator" || membership === "all";
  const so = next ?? (needed ? `${writesWithout(first)} Reads work.` : "The others go on without it.");
  return { tone: "bad", says, so, ...(state !== "silent" && { restart: id }) };
}

function cutLinks({ links = [] }: Status): Headline | undefined {
  const [first, ...others] = links.filter(({ cut }) => cut);
  if (!first) return undefined;
  const says =
    others.length === 0
      ? `The link between ${first.between.join(" and ")} is cut.`
      : `${many(others.length + 1, "link")} are cut.`;
  const so = "A cut link loses every message, so writes may abort or block. Mend it under Links, below.";
  return { tone: "warn", says, so };
}

/** Writes wait only for a node that may come back by itself. */
function writesWithout({ state }: NodeStatus): string {
  const returns = state === "down" || state === "silent";
  return returns ? "Writes wait for it, and fail if it takes long." : "Writes are refused until it is back.";
}

function stateText({ state, next }: NodeStatus): string {
  if (state === "silent") return next?.startsWith("resume") ? "paused" : "not answering";
  return state === "gave-up" ? "down for good" : "down";
}

function well({ nodes, inDoubt }: Status): Headline {
  const busy = inDoubt.length > 0 ? `${many(inDoubt.length, "transaction")} under way.` : "No transaction is open.";
  return { tone: "good", says: `All is well: ${many(nodes.length, "node")} are up.`, so: busy };
}
