/** `status` shows the state of each node, and `locks` shows their locked keys. */

import { validatorText } from "../../../actors/data/validator.js";
import { isStoreUrl } from "../../../runtime/addons/databases/urls.js";
import type { LockStatus, NodeState, NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import type { InDoubtStatus, Key } from "../../../runtime/api/operations.js";
import { withAdvice } from "../../../runtime/support/text.js";
import { EXIT } from "../../terminal/exit.js";
import { Problem } from "../../terminal/problem.js";
import { harmlessTable, table } from "../../terminal/table.js";
import { harmless, paint, type Shown, type View } from "../../terminal/view.js";
import { wrapped } from "../../terminal/width.js";
import type { Family } from "../statement-family.js";
import { forcedText } from "./doubt.js";
import { type EngineReport, reportOn, reportText } from "./engine-status.js";
import { type Obstacles, obstaclesIn, writesText } from "./write-obstacles.js";

export type StatusStatement =
  /** Without a node, all nodes. */
  { kind: "status"; node?: string } | { kind: "locks" };

export type StatusReply =
  /** `obstacles` are those of the whole cluster, even if `status` has only one of its nodes. */
  | { kind: "status"; status: Status; obstacles?: Obstacles }
  | { kind: "engine"; report: EngineReport }
  | { kind: "locks"; locks: LockStatus[] };

export const STATUS = {
  commands: {
    status: {
      usage: "status [NODE]",
      says: "show the nodes and any in-doubt transactions",
      examples: ["status", "status n1", "watch 1 status"],
      names: "node",
      promptOnly: true,
      parse: (input) => ({ kind: "status", ...(input.hasMore && { node: input.text("the node") }) }),
    },
    locks: {
      usage: "locks",
      says: "show which transactions hold locks on which keys",
      examples: ["locks"],
      parse: () => ({ kind: "locks" }),
    },
  },
  handlers: {
    status: async ({ node }, session) => {
      const { url = "" } = session;
      if (isStoreUrl(url) && node !== undefined)
        throw new Problem("only a cluster has nodes. Use `status` without a name");
      if (isStoreUrl(url)) return { kind: "engine", report: await reportOn(url, () => session.cluster()) };
      const cluster = await session.cluster();
      const status = await cluster.status();
      // A node that hangs would delay the answer a second time.
      const mayStep = session.isAtTerminal && status.nodes.every(({ state }) => state === "up");
      const held = mayStep ? await cluster.held().catch(() => undefined) : undefined;
      const obstacles = obstaclesIn(status, held?.stepping);
      return { kind: "status", status: node === undefined ? status : ofNode(status, node), obstacles };
    },
    locks: async (_, session) => ({ kind: "locks", locks: await (await session.cluster()).locks() }),
  },
  outputs: {
    status: {
      text: (view, { status, obstacles }) => ({ result: statusText(view, status, obstacles) }),
      json: ({ status }) => [status],
    },
    engine: {
      text: (view, { report }) => ({ result: reportText(view, report) }),
      json: ({ report }) => [report],
      exit: ({ report }) => (report.answers ? EXIT.done : EXIT.unreachable),
    },
    locks: { text: (view, { locks }) => locksText(view, locks), json: ({ locks }) => locks },
  },
} satisfies Family<StatusStatement, StatusReply>;

/** The status with one node alone. */
function ofNode(status: Status, id: string): Status {
  const nodes = status.nodes.filter((node) => node.id === id);
  if (nodes.length > 0) return { ...status, nodes };
  throw new Problem(
    `there is no node ${JSON.stringify(id)}. The nodes are ${status.nodes.map((node) => node.id).join(", ")}`,
  );
}

const NODE_HEADER = "node,role,host,pid,epoch,restarts,state,keys,mailbox,locks,flush ms".split(",");
const COLOURS: Partial<Record<NodeState, "green" | "yellow">> = {
  up: "green",
  starting: "yellow",
  "catching-up": "yellow",
};
const DOUBT_HEADER = ["in doubt", "age", "keys", "waiting for", "phases"];

/** Two lines about the cluster, a table of nodes, and one of transactions in doubt if there are any. */
function statusText(view: View, status: Status, obstacles: Obstacles | undefined): string {
  // A column only where there is something to say. It is the last one, for the sake of scripts.
  const ruled = status.nodes.some(({ validator }) => validator !== undefined);
  const nodes = table(
    view,
    ruled ? [...NODE_HEADER, "validator"] : NODE_HEADER,
    status.nodes.map((node) => [...nodeRow(view, node), ...(ruled ? [validatorOf(node)] : [])]),
    "host",
  );
  const parts = [nodes, ...reasons(view, status.nodes)];
  const doubts = doubtText(view, status.inDoubt);
  if (doubts !== "") parts.push("", doubts);
  const forced = status.forced ?? [];
  if (forced.length > 0) parts.push("", ...forced.map((one) => harmless(`${one.txn}  ${forcedText(one)}`)));
  // In a pipe the failures come last, so that the tables keep their rows and columns for scripts.
  const failing = view.terminal ? [] : status.nodes.filter(({ next }) => next !== undefined);
  if (failing.length > 0) parts.push("", ...failing.map((node) => harmless(`${node.id}: ${whyAway(node)}`)));
  return view.terminal ? [headline(view, status, obstacles), "", ...parts].join("\n") : parts.join("\n");
}

/** A table of transactions in doubt. Without any it is empty on a pipe. */
export function doubtText(view: View, doubts: readonly InDoubtStatus[]): string {
  if (doubts.length > 0) return table(view, DOUBT_HEADER, doubts.map(doubtRow));
  return view.terminal ? "no transaction in doubt" : "";
}

/** Says whether writes work, and then describes the cluster: id, hosts, protocol, data folder, URL. */
export function headline(view: View, status: Status, obstacles: Obstacles = obstaclesIn(status)): string {
  const { nodes, protocol, membership, register, leader, data, url, chaos } = status;
  const hosts = nodes.some(({ host }) => host === "machine") ? "machines" : status.hosts;
  const voters = membership === "all" ? "all replicas vote" : "in-sync replicas (up-set) vote";
  const special = [register && "external decision log (register)", leader && `leader ${leader}`];
  const facts = [hosts, protocol, voters, ...special, data, url, chaos && "chaos"].filter(Boolean);
  return wrapped(`${writesText(view, obstacles)}\ncluster ${status.cluster}  ${facts.join("  ")}`, view.columns);
}

function nodeRow(view: View, node: NodeStatus): string[] {
  const { id, role, host, pid, epoch, restarts, state, details } = node;
  const painted = stateText(view, state);
  const counts = [details?.keys, details?.mailbox, details?.locks, details?.flushMs];
  return [id, role, host, shown(pid), shown(epoch), String(restarts), painted, ...counts.map(shown)];
}

export function stateText(view: View, state: NodeState): string {
  // Scripts know the state of a node that is down until a person starts it by its own name.
  return paint(view, COLOURS[state] ?? "red", view.terminal && state === "held" ? "down" : state);
}

function validatorOf({ validator }: NodeStatus): string {
  return validator === undefined ? "-" : harmless(validatorText(validator));
}

export function reasons(view: View, nodes: readonly NodeStatus[]): string[] {
  if (!view.terminal) return [];
  return nodes.flatMap((node) => {
    const plan = node.armed && `will crash at ${node.armed}. To cancel, run: restart ${node.id}`;
    const says = node.reason === undefined ? plan : whyAway(node);
    return says === undefined ? [] : [wrapped(`  ${paint(view, "yellow", node.id)}: ${says}`, view.columns)];
  });
}

/** The reason why a node is not up, and what to do. */
export function whyAway({ reason = "it is not up", next }: NodeStatus): string {
  return withAdvice(reason, next);
}

function doubtRow({ txn, ageMs, keys, files = [], waitingFor, phases }: InDoubtStatus): string[] {
  const named = [...keys.map((key) => JSON.stringify(key)), ...files.map((path) => `file ${JSON.stringify(path)}`)];
  const said = Object.entries(phases).map(([node, phase]) => `${node}:${phase}`);
  return [txn, age(ageMs), named.join(","), waitingFor.join(","), said.join(" ")];
}

function age(ageMs: number): string {
  return ageMs < 10_000 ? `${Math.round(ageMs)} ms` : `${Math.round(ageMs / 1000)} s`;
}

export function shown(value: number | undefined): string {
  return value === undefined ? "-" : String(value);
}

function locksText(view: View, locks: readonly LockStatus[]): Shown {
  if (locks.length === 0) return view.terminal ? { remark: "no key is locked" } : {};
  const list = (keys: readonly Key[]) => keys.map((key) => JSON.stringify(key)).join(" ");
  const hasFiles = locks.some(({ files }) => files !== undefined);
  const rows = locks.map(({ node, txn, writes, reads, files = [] }) => {
    return [node, txn, list(writes), list(reads), ...(hasFiles ? [list(files)] : [])];
  });
  const header = ["node", "held by", "writes", "reads", ...(hasFiles ? ["files"] : [])];
  return { result: harmlessTable(view, header, rows) };
}
