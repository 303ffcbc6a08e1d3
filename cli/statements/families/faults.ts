/** `crash`, `restart`, `pause`, `resume`, `cut`, `mend` and `delay`: faults of nodes and links, and their end. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { type CrashPlan, POINTS, type Point, VOTE_NO } from "../../../runtime/api/cluster/crash-points.js";
import type { NodeStatus } from "../../../runtime/api/cluster/status.js";
import { summaryOf } from "../../../runtime/cluster/tracing/trace-summary.js";
import { listed } from "../../../runtime/support/text.js";
import { pointsOf } from "../../../runtime/validation/crash-points.js";
import { type Arguments, choiceOf, durationOf } from "../parsing/arguments.js";
import type { Reply } from "../reply.js";
import type { Family } from "../statement-family.js";
import { whyAway } from "./status.js";

type LinkStatement = { kind: "link"; between: [string, string]; state: "cut" | "whole" | { delayMs: number } };

export type FaultStatement =
  | { kind: "crash"; node: string; plan: CrashPlan }
  | { kind: "restart"; node: string }
  | { kind: "pause"; node: string; on: boolean }
  | LinkStatement;

const MAX_NAMED = 3;

export const FAULTS = {
  commands: {
    crash: {
      usage: "crash NODE [at POINT [targets NODE,NODE] [txn ID] [hit N]] [stay]",
      says: "crash a node, now or at a protocol step",
      details: [
        "The supervisor restarts the node. With `stay`, the node stays down until you type `restart NODE`.",
        "With `at`, the node crashes the next time it reaches POINT. `txn` and `hit` select a transaction or the Nth time.",
        "At a partial-* point, the node sends its message only to `targets` (by default to no node) and then crashes.",
        "",
        ...Object.entries(POINTS).map(([point, { says }]) => `${point.padEnd(20)}  ${says}`),
      ],
      examples: ["crash n1", "crash n1 at after-vote", "crash c1 at partial-decision targets n1,n2 stay"],
      choices: ["at", "targets", "txn", "hit", "stay", ...Object.keys(POINTS)],
      names: "node",
      parse: (input) => ({ kind: "crash", node: input.text("the node"), plan: planIn(input) }),
    },
    restart: {
      usage: "restart NODE",
      says: "restart a node that is down or does not respond",
      details: [
        "A node that responds keeps running. A crash that was planned with `crash NODE at POINT` is cancelled.",
        "For a node on another machine, restart `ayes participant` there.",
      ],
      examples: ["restart n1"],
      names: "node",
      parse: (input) => ({ kind: "restart", node: input.text("the node") }),
    },
    pause: {
      usage: "pause NODE",
      says: "freeze a node, so that it stops responding",
      details: ["Nodes must run as processes: start the cluster with `--hosts processes`.", "Undo it with `resume`."],
      examples: ["pause n1"],
      names: "node",
      parse: (input) => ({ kind: "pause", node: input.text("the node"), on: true }),
    },
    resume: {
      usage: "resume NODE",
      says: "resume a paused node",
      examples: ["resume n1"],
      names: "node",
      parse: (input) => ({ kind: "pause", node: input.text("the node"), on: false }),
    },
    cut: {
      usage: "cut NODE NODE",
      says: "drop all messages between two nodes",
      details: [
        "The nodes are not notified, so each sees the other as slow.",
        "The link stays cut across restarts, until you type `mend`.",
      ],
      examples: ["cut n1 n2"],
      names: "node",
      parse: (input) => ({ kind: "link", between: endsIn(input), state: "cut" }),
    },
    mend: {
      usage: "mend NODE NODE",
      says: "undo `cut` and `delay` between two nodes",
      examples: ["mend n1 n2"],
      names: "node",
      parse: (input) => ({ kind: "link", between: endsIn(input), state: "whole" }),
    },
    delay: {
      usage: "delay NODE NODE TIME",
      says: "delay all messages between two nodes",
      details: [
        "TIME is at most one minute: 500 (milliseconds), 5s or 1m.",
        "Messages keep their order. Undo the delay with `mend`.",
      ],
      examples: ["delay c1 n2 500", "delay c1 n2 5s"],
      names: "node",
      parse: (input) => {
        const between = endsIn(input);
        return { kind: "link", between, state: { delayMs: durationOf(input.take("the time"), "the time") } };
      },
    },
  },
  handlers: {
    crash: async ({ node, plan }, session) => {
      const cluster = await session.cluster();
      await cluster.crash(node, plan);
      const back = plan.restart === false ? `. It stays down until you run: restart ${node}` : "";
      return {
        kind: "done",
        text: plan.at ? await plannedText(cluster, node, plan.at, back) : `${node} crashed${back}`,
        facts: { node, crash: plan.at ? "armed" : "done", ...plan },
      };
    },
    restart: async ({ node }, session) => {
      const cluster = await session.cluster();
      const look = async () => (await cluster.status()).nodes.find(({ id }) => id === node);
      const before = await look();
      const isCoordinatorDown = before?.role === "coordinator" && before.state !== "up";
      // An unreadable log must not prevent the restart.
      const undecided =
        session.isAtTerminal && isCoordinatorDown ? await undecidedAt(cluster, node).catch(() => []) : [];
      await cluster.restart(node);
      const status = await look();
      const { armed } = before ?? {};
      if (armed !== undefined && before?.state === "up" && status?.armed === undefined) {
        return { kind: "done", text: `${node} will not crash at ${armed}`, facts: { node, disarmed: armed } };
      }
      const restarted = status?.epoch !== before?.epoch;
      const how = stateAfterRestart(status, restarted);
      if (!restarted) return { kind: "done", text: `${node} ${how}`, facts: { node, restarted } };
      const isUntold = session.isAtTerminal && !session.showsReplays;
      const replay = isUntold && status?.state === "up" ? ". It has replayed its log" : "";
      const abort =
        undecided.length > 0
          ? `${node} has no decision for ${listed(undecided)} in its log, so it presumes an abort\n`
          : "";
      return { kind: "done", text: `${abort}${node} ${how}${replay}`, facts: { node, restarted } };
    },
    pause: async ({ node, on }, session) => {
      const cluster = await session.cluster();
      await (on ? cluster.pause(node) : cluster.resume(node));
      const text = on ? `${node} is paused. To continue, run: resume ${node}` : `${node} resumed`;
      return { kind: "done", text, facts: { node, paused: on } };
    },
    link: async (statement, session) => changeLink(await session.cluster(), statement),
  },
} satisfies Family<FaultStatement>;

/** PA5. The first transactions that wait for a coordinator whose log lacks them. Its replay cannot know about those. */
async function undecidedAt(cluster: ReturningCluster, node: string): Promise<string[]> {
  const lacking = (await cluster.doubt.list()).filter(({ protocol, waitingFor, logs }) => {
    const isMissing = logs.some((log) => log.node === node && log.proves.includes("has not decided"));
    return protocol === "2pc" && isMissing && waitingFor.includes(node);
  });
  const traces = await Promise.all(lacking.slice(0, MAX_NAMED).map(({ txn }) => cluster.tracing.trace(txn)));
  // Where a client counts the votes or another log decides, a commit needs no record of the coordinator.
  return traces.flatMap(({ txn, steps, nodes }) => (summaryOf(txn, steps, nodes).way === undefined ? txn : []));
}

/** A point that the cluster's protocol does not reach is armed all the same, because a transaction may name its protocol. */
async function plannedText(cluster: ReturningCluster, node: string, at: Point, back: string): Promise<string> {
  if (at === VOTE_NO) return `${node} will vote no once${back}`;
  const { nodes, protocol } = await cluster.status();
  const role = nodes.find(({ id }) => id === node)?.role;
  const roles = { coordinates: role !== "replica", replicates: role !== "coordinator" };
  if (pointsOf(roles, [protocol]).includes(at)) return `${node} will crash at ${at}${back}`;
  const other = `will crash at ${at} only in a transaction with --protocol ${protocol === "2pc" ? "3pc" : "2pc"}`;
  const effect = pointsOf(roles).includes(at) ? other : `will not crash at ${at}`;
  return `${node} ${effect}: in ${protocol}, a ${role} never reaches that point. To cancel, run: restart ${node}`;
}

function endsIn(input: Arguments): [string, string] {
  return [input.text("the first node"), input.text("the second node")];
}

function planIn(input: Arguments): CrashPlan {
  const plan: CrashPlan = {};
  if (input.takeKeyword("at")) plan.at = input.choice("the point", Object.keys(POINTS) as Point[]);
  for (let token = input.takeAny(); token; token = input.takeAny()) {
    const word = choiceOf(token, "the next word", plan.at ? ["targets", "txn", "hit", "stay"] : ["at", "stay"]);
    if (word === "at") plan.at = input.choice("the point", Object.keys(POINTS) as Point[]);
    else if (word === "stay") plan.restart = false;
    else if (word === "txn") plan.txn = input.text("the transaction id");
    else if (word === "hit") plan.hit = input.integer("the number after hit", 1);
    else plan.targets = targetsIn(input);
  }
  return plan;
}

/** `n1,n2`, also with spaces after the commas. */
function targetsIn(input: Arguments): string[] {
  const targets = [input.text("a target")];
  while (input.takeKeyword(",")) targets.push(input.text("a target"));
  return targets.flatMap((target) => target.split(",")).filter((target) => target !== "");
}

async function changeLink(cluster: ReturningCluster, { between, state }: LinkStatement): Promise<Reply> {
  const named = `the link between ${between[0]} and ${between[1]}`;
  const mend = `To undo, run: mend ${between.join(" ")}`;
  if (typeof state === "object") {
    await cluster.delay(...between, state.delayMs);
    return { kind: "done", text: `${named} is delayed by ${state.delayMs} ms. ${mend}`, facts: { between, ...state } };
  }
  await cluster.cut(...between, state === "cut");
  if (state === "whole") await cluster.delay(...between, 0);
  const text = state === "cut" ? `${named} is cut. ${mend}` : `${named} is restored`;
  return { kind: "done", text, facts: { between, link: state } };
}

function stateAfterRestart(status: NodeStatus | undefined, restarted: boolean): string {
  // A replica of an up-set may run for long before it serves.
  if (status?.state === "catching-up") return `is running but not serving requests yet: ${whyAway(status)}`;
  return restarted ? "is up" : "is up and responding, so it was not restarted";
}
