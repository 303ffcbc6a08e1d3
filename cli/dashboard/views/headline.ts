/** Says how the cluster is, in one headline for each kind of problem. */

import type { LinkStatus } from "../../../runtime/api/cluster/fault-injection.js";
import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import type { InDoubtStatus } from "../../../runtime/api/operations.js";
import { listed, shortened, withAdvice } from "../../../runtime/support/text.js";
import { spanText } from "../../diagram/spans.js";
import { keyedText, nodesStopping, writesStoppedBy } from "../../statements/stopped-writes.js";
import {
  awayText,
  ballotsAt,
  blockersOf,
  delayText,
  isReplica,
  missingFor,
  type Tone,
  votedYes,
  whoIs,
} from "../live/states.js";
import { many } from "../parts/amounts.js";
import { keyText } from "../parts/key.js";
import { coordinatorsOf } from "./living/traffic.js";
import { type Remedy, remediesFor } from "./remedies.js";

export type Headline = {
  tone: Tone | "blocked" | "unknown";
  says: string;
  /** What that means, or what to do. */
  so: string;
  /** Why a node fails and what to do. Commands stand between backticks. */
  advice?: string;
  /** A transaction to look at. */
  txn?: string;
  /** The commands that the status advises. */
  remedies?: Remedy[];
  /** The cut links, which one button mends. */
  cuts?: readonly LinkStatus[];
  /** Whether the problem stops ordinary writes. */
  isOutage?: boolean;
  /** A queue to pause or resume. */
  pausing?: { queue: string; isPaused: boolean };
  link?: { href: string; label: string };
};

/** Younger ones are simply under way. */
const OLD_MS = 1000;

/** Of a cluster that does not answer nothing else is known. */
export function silentFor(ms: number): Headline {
  const so = "The server has stopped or is unreachable. This page shows its last known state.";
  return { tone: "bad", says: `No answer for ${spanText(ms)}.`, so };
}

/** Returns the problems, the worst first. `ofJobs` is what is wrong with the jobs, or not known yet. */
export function headlinesOf(status: Status, ofJobs: readonly Headline[]): Headline[] {
  const blocking = blocked(status);
  // The headline of a blocked transaction already names the node that it waits for, but not why that node has failed.
  const isNamed = ({ id }: NodeStatus): boolean => blocking?.remedies?.some(({ node }) => node === id) === true;
  const unnamed = status.nodes.filter((node) => !isNamed(node));
  const failures = [away(unnamed, status), failing(status), cutLinks(status) ?? slowLink(status)];
  const [outages, others] = [true, false].map((is) => failures.filter((one) => Boolean(one?.isOutage) === is));
  const ofNodes = [blocking, ...(outages ?? []), lateVote(status), wrong(status), ...(others ?? []), voting(status)];
  return problemsOr([...ofNodes, ...ofJobs], well(status));
}

/** A check that has not finished is shown only while no problem is known, because "all is well" would be premature. */
export function problemsOr(checks: readonly (Headline | undefined)[], allIsWell: Headline): Headline[] {
  const found = checks.filter((headline) => headline !== undefined);
  const problems = found.filter(({ tone }) => tone !== "unknown");
  return problems.length > 0 ? problems : [found[0] ?? allIsWell];
}

/** The status does not say what the log of an unavailable node contains, so the headline does not either. */
function blocked({ inDoubt, nodes }: Status): Headline | undefined {
  const blockersIn = (doubt: InDoubtStatus) => Object.keys(doubt.phases).flatMap((id) => blockersOf(id, doubt, nodes));
  const waiting = inDoubt.filter((doubt) => doubt.ageMs >= OLD_MS && blockersIn(doubt).length > 0);
  const [first] = waiting;
  if (!first) return undefined;
  const [missing = ""] = blockersIn(first);
  const name = subjectOf(first);
  const what = waiting.length > 1 ? `${many(waiting.length, "transaction")} wait` : `the write to ${name} waits`;
  return {
    tone: "blocked",
    says: `Blocked: ${what} for ${whoIs(missing, nodes)}.`,
    so: `${votedYes(first, nodes)} and may not decide without ${missing}. Locked for ${spanText(first.ageMs)}: ${name}.`,
    txn: first.txn,
    // A node with other advice gets a headline of its own.
    remedies: nodes.filter(({ id, state, next }) => id === missing && (state === "held" || !next)).flatMap(remediesFor),
  };
}

/** A missing vote blocks nothing, because the node that collects the votes times out. */
function lateVote({ inDoubt, nodes }: Status): Headline | undefined {
  const late = inDoubt.flatMap((doubt) =>
    Object.entries(doubt.waits ?? {}).flatMap(([id, { for: waitingFor, timeoutMs }]) => {
      const [missing] = missingFor({ waitingFor }, nodes).filter((name) => isReplica(name, nodes));
      if (missing === undefined || timeoutMs === undefined || doubt.ageMs < OLD_MS) return [];
      const says = `The write to ${subjectOf(doubt)} waits for the vote of ${whoIs(missing, nodes)}.`;
      const so = `Nothing is decided yet. Without that vote, ${id} aborts the write in ${spanText(timeoutMs)}.`;
      return [{ tone: "warn", says, so, txn: doubt.txn } as const];
    }),
  );
  return late[0];
}

function voting({ nodes }: Status): Headline | undefined {
  const asking = nodes.filter((node) => ballotsAt(node) > 0).map(({ id }) => id);
  if (asking.length === 0) return undefined;
  const says = `${listed(asking)} ${asking.length === 1 ? "waits" : "wait"} for a person to vote.`;
  const so = "Without a vote, the write aborts at its timeout.";
  return { tone: "warn", says, so, link: { href: "#/vote", label: "Go to the ballot" } };
}

function subjectOf({ keys, files = [], txn }: InDoubtStatus): string {
  const held = [...keys.map(keyText), ...files].map((name) => `"${shortened(name)}"`);
  return held.length > 1 ? `${held[0]} and ${held.length - 1} more` : (held[0] ?? txn);
}

/** An outcome that a person forced, and that is known to be wrong. */
function wrong({ forced = [] }: Status): Headline | undefined {
  const found = forced.find(({ real }) => real !== undefined);
  if (!found) return undefined;
  const { txn, node, real, outcome } = found;
  const so = `${node} has ${outcome} it, but its real outcome is ${real}. Correct the data, then confirm that on the In doubt tab.`;
  return { tone: "bad", says: `${txn} was forced to a wrong outcome.`, so, txn };
}

function away(nodes: readonly NodeStatus[], status: Status): Headline | undefined {
  const missing = nodes.filter(({ state }) => state !== "up");
  const first = missing.find(({ state }) => state !== "starting" && state !== "catching-up") ?? missing[0];
  if (!first) return undefined;
  const { id, state } = first;
  if (state === "starting" || state === "catching-up") {
    const so =
      state === "starting" ? "It is replaying its write-ahead log." : "It is copying the commits that it missed.";
    return { tone: "warn", says: `${id} is coming back.`, so };
  }
  const names = listed(missing.map((node) => node.id));
  const says = missing.length === 1 ? `${id} is ${awayText(id, nodes)}.` : `${names} are unavailable.`;
  const hasReplica = status.nodes.some((other) => other.role !== "coordinator" && other.state === "up");
  const writes = writesIn(status);
  const effect = writes ? writes + (hasReplica ? " Reads work." : "") : "Reads and writes continue on the other nodes.";
  // A node that was crashed or paused on request has its button.
  const failed = missing.filter((node) => node.next && node.state !== "held" && awayText(node.id, nodes) !== "paused");
  const advice = failed.map(diagnosisOf).join(" ");
  // The supervisor restarts a node that was merely killed within a moment.
  const isOutage = missing.some(
    (node) => causesOutage(node, status) && (node.state === "silent" || node.next !== undefined),
  );
  return { tone: "bad", says, so: effect, advice, remedies: missing.flatMap(remediesFor), isOutage };
}

/** A node that is up can still fail writes, for example with a full disk. */
function failing(status: Status): Headline | undefined {
  const found = status.nodes.filter(({ state, next }) => state === "up" && next !== undefined);
  const [first] = found;
  if (!first) return undefined;
  const says = `${listed(found.map(({ id }) => id))} ${found.length === 1 ? "needs" : "need"} attention.`;
  const isOutage = found.some((node) => causesOutage(node, status));
  return { tone: "bad", says, so: "", advice: diagnosisOf(first), remedies: remediesFor(first), isOutage };
}

function diagnosisOf({ id, reason = "it is not up", next }: NodeStatus): string {
  return `${id}: ${withAdvice(reason, next)}.`.replace(`${id}: it `, `${id} `);
}

/** A commit uses only the links of its coordinator. The other links carry the questions of a recovery. */
function cutLinks(status: Status): Headline | undefined {
  const cuts = (status.links ?? []).filter(({ cut }) => cut);
  const [first, second] = cuts;
  if (!first) return undefined;
  const says = second ? `${cuts.length} links are cut.` : `The link between ${listed(first.between)} is cut.`;
  const isOutage = coordinatorsOf(status).some((id) => cuts.some(({ between }) => between.includes(id)));
  const effect = isOutage ? "so writes time out or stay in doubt" : "which can delay the recovery from a crash";
  return { tone: isOutage ? "bad" : "warn", says, so: `A cut link loses every message, ${effect}.`, cuts, isOutage };
}

/** Undefined if every write works. Writes wait only for nodes that may come back by themselves. */
function writesIn(status: Status): string | undefined {
  const names = (nodes: readonly NodeStatus[]): string => listed(nodes.map(({ id }) => id));
  const [all, twoPhase] = [nodesStopping("all", status), nodesStopping("two-phase", status)];
  const needed = all.length > 0 ? all : twoPhase;
  const lost = names(needed.filter(({ state }) => ["held", "gave-up", "stopped"].includes(state)));
  const wait = `wait for ${names(needed)} until they time out.`;
  if (all.length > 0) return lost ? `Every write needs ${lost}, so writes are refused.` : `Writes ${wait}`;
  if (twoPhase.length > 0)
    return `Two-phase writes ${lost ? `need ${lost}, so they are refused.` : wait} Three-phase writes do not.`;
  const [some, keyed] = [nodesStopping("some", status), nodesStopping("keyed", status)];
  if (some.length > 0) return `Some writes need ${names(some)}, so they wait or fail.`;
  return keyed.length > 0 ? keyedText(keyed) : undefined;
}

/** Whether the node stops writes that use the cluster's default protocol and no idempotency key. */
function causesOutage(node: NodeStatus, status: Status): boolean {
  const stopped = writesStoppedBy(node, status);
  return stopped === "all" || stopped === "some" || (stopped === "two-phase" && status.protocol === "2pc");
}

function slowLink({ links = [] }: Status): Headline | undefined {
  const slow = links.find(({ delayMs }) => delayMs >= OLD_MS);
  if (!slow) return undefined;
  const says = `The link between ${listed(slow.between)} is slowed by ${spanText(slow.delayMs)}.`;
  return { tone: "warn", says, so: "A write that needs this link waits for it, and can time out." };
}

function well({ nodes, inDoubt }: Status): Headline {
  const delay = delayText(nodes);
  if (delay) return { tone: "warn", says: delay, so: "Such a delay can be normal under load." };
  const busy =
    inDoubt.length > 0
      ? `${many(inDoubt.length, "transaction")} ${inDoubt.length === 1 ? "is" : "are"} open.`
      : "No transaction is open.";
  return {
    tone: "good",
    says: `All is well: ${many(nodes.length, "node")} ${nodes.length === 1 ? "is" : "are"} up.`,
    so: busy,
  };
}
