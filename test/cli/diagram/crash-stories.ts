/** Crashes a real cluster at each crash point, takes the first page's captions, and judges them by the nodes' logs. */

import type { LogRecord } from "../../../actors/record.js";
import type { Conclusion, ProtocolName } from "../../../actors/transaction.js";
import { presentCaption } from "../../../cli/diagram/shows/present.js";
import { replaysOf } from "../../../cli/diagram/shows/replay.js";
import { recordLabel } from "../../../cli/diagram/terms.js";
import { PATIENCE_MS, poll } from "../../../cli/terminal/polling.js";
import { CRASH_POINTS, type CrashPoint } from "../../../runtime/api/cluster/crash-points.js";
import type { ReturningCluster } from "../../../runtime/client.js";
import { takesTargets } from "../../../runtime/validation/crash-points.js";
import { answeredStatus, isHeld, open, settled } from "../../fixture.js";
import { pauseFor, withGrowingDeadline } from "../../limits.js";

export const STORIES = new URL("../../../../test/cli/diagram/crash-stories.txt", import.meta.url);

export type Scenario = { protocol: ProtocolName; node: string; at: CrashPoint; targets?: string[] };
/** For each node, its last record of the write, by the name that the page uses. */
type Logs = Record<string, string | undefined>;

const REPLICAS = ["n1", "n2", "n3"];
const AT_COORDINATOR = ["prepare", "precommit", "decision", "turn"];
const AT_REPLICA = ["vote", "precommit-ack", "ack", "turn"];
const NODES = String.raw`((?:[cn]\d(?:, | and )?)+)`;
const IN_DOUBT = ["prepare", "pre-commit"];
const OUTCOMES = ["commit", "abort", "end"];

export const SCENARIOS: Scenario[] = (["2pc", "3pc"] as const).flatMap((protocol) =>
  Object.entries(CRASH_POINTS).flatMap(([point, { on, says }]) => {
    if (/^\dpc:/.test(says) && !says.startsWith(protocol)) return [];
    const nodes = [...(AT_COORDINATOR.includes(on) ? ["c1"] : []), ...(AT_REPLICA.includes(on) ? ["n2"] : [])];
    const at = point as CrashPoint;
    const scenarios = nodes.map((node) => ({ protocol, node, at, ...(takesTargets(at) && { targets: ["n1"] }) }));
    // The survivors elect n1, so only another target separates the elected node from the node that knows the outcome.
    const hasElection = protocol === "3pc" && at === "partial-decision";
    return hasElection ? [...scenarios, { protocol, node: "c1", at, targets: ["n3"] }] : scenarios;
  }),
);

export function headingOf({ protocol, node, at, targets }: Scenario): string {
  return `## ${protocol}: crash ${node} at ${at}${targets ? ` targets ${targets}` : ""} stay`;
}

export function openCluster(): Promise<ReturningCluster> {
  return open({ temporary: true, chaos: true, trace: true });
}

let writes = 0;

/** Returns the scenario's section of the golden file. Throws if a caption keeps contradicting the logs. */
export async function storyOf(cluster: ReturningCluster, scenario: Scenario): Promise<string> {
  const { protocol, node, ...plan } = scenario;
  await cluster.put("stock", 10, { protocol });
  await settled(cluster);
  // Without its coordinator, the client of a two-phase commit waits until its deadline, as at the prompt.
  const { txn: id, outcome } = await withGrowingDeadline(
    protocol === "2pc" && node === "c1" ? 1000 : PATIENCE_MS,
    async (deadlineMs) => {
      const txn = `sale${++writes}`;
      await cluster.crash(node, { ...plan, txn, restart: false });
      const { outcome } = await cluster.put("stock", 9, { id: txn, protocol, retry: false, deadlineMs });
      return (await pauseFor(() => isHeld(cluster, node), Boolean, PATIENCE_MS / 4)) ? { txn, outcome } : undefined;
    },
  );
  const before = await captionAtRest(cluster, scenario, id);
  await cluster.restart(node);
  await settled(cluster);
  const after = await captionAtRest(cluster, scenario, id, before.logs);
  const told = / (committed|aborted), and (its|their) locks/.exec(after.text)?.[1] ?? outcome;
  if (outcome !== "unknown" && told !== outcome) throw new Error(`the client got "${outcome}": ${after.text}`);
  return `${headingOf(scenario)}\n\n${before.text}\n\n> restart ${node}\n\n${after.text}\n`;
}

/** A node reports a step after it has logged it, so a caption can be behind the logs for a moment. */
async function captionAtRest(cluster: ReturningCluster, { protocol, node }: Scenario, id: string, crashed?: Logs) {
  const check = async () => {
    const [logs, status] = [await logsOf(cluster, id), await answeredStatus(cluster)];
    const txns = (await cluster.tracing.traces({ limit: 1, internal: false })).map(({ txn }) => txn);
    const latest = (await replaysOf(txns, (txn) => cluster.tracing.trace(txn))).at(-1);
    const { says = "", means = "" } = presentCaption(status, latest) ?? {};
    const waiting = REPLICAS.filter((one) => (crashed || one !== node) && IN_DOUBT.includes(logs[one] ?? ""));
    const isBlocked = protocol === "2pc" && node === "c1" && !crashed && waiting.length === REPLICAS.length;
    const errors = errorsIn(says, node, logs, crashed);
    if (waiting.length > 0 && !isBlocked) errors.push(`${waiting} can still learn the outcome`);
    if (says.startsWith("Blocked") !== isBlocked) errors.push("it is wrong about blocking");
    return { text: `${says}\n${means.replace(id, "sale")}`, logs, errors };
  };
  return poll(check, ({ errors }) => errors.length === 0);
}

async function logsOf(cluster: ReturningCluster, id: string): Promise<Logs> {
  const logs: Logs = {};
  for (const node of ["c1", ...REPLICAS]) {
    const records = (await cluster.log(node)) as (LogRecord & Partial<Conclusion>)[];
    const last = records.findLast(({ txn, kind }) => txn === id && kind !== "regrouped");
    logs[node] = last && recordLabel(last);
  }
  return logs;
}

/** `crashed` is given after the restart, and has the logs from before it. */
function errorsIn(says: string, node: string, logs: Logs, crashed: Logs | undefined): string[] {
  const named = (rest: string) => [...says.matchAll(new RegExp(`${NODES} ${rest}`, "g"))].flatMap(nodesIn).sort();
  const having = (...labels: string[]) => REPLICAS.filter((one) => labels.includes(logs[one] ?? ""));
  const own = (crashed ?? logs)[node];
  const claimed = [...says.matchAll(/(?:flushed|found) an? (\S+) record/g)].map(([, label]) => label);
  const hasFinished = /finished its part|replayed its log\. No transaction/.test(says);
  const isDown = (one: string) => !crashed && one === node;
  const rules = {
    "it names the node that crashed": same([...new Set(named("(?:has )?(?:crashed|restarted)"))], [node]),
    "it tells of a restart only after it": says.includes("restarted") === (crashed !== undefined),
    "it names the records of the crashed node": claimed.every((label) => label === own),
    "no record means no record": !/no record|before it (voted|logged or)/.test(says) || own === undefined,
    "a node that was before its outcome has none":
      !says.includes("and before it logged") || !OUTCOMES.includes(`${own}`),
    "it names the replicas that committed": hasFinished || same(named("committed,"), having("commit")),
    "the replicas that it calls aborted have aborted": named("(?:aborted,|had not voted yes)").every(
      (one) => logs[one] === "abort",
    ),
    "an abort is not a commit": !/presumed|to abort|Aborted/.test(says) || having("commit").length === 0,
    "a commit is not an abort": !/to commit|sent COMMIT/.test(says) || having("abort").length === 0,
    "it names the replicas that wait": same(
      named("waits? for c1"),
      having(...IN_DOUBT).filter((one) => !isDown(one)),
    ),
    "it names the crashed replica in doubt": same(named("is still prepared"), having(...IN_DOUBT).filter(isDown)),
    "all votes are yes only if no replica lacks a record":
      !says.includes("All participants voted yes") || having(...IN_DOUBT, ...OUTCOMES).length === REPLICAS.length,
    "a peer that helped knows the outcome": named("knew it").every((one) => OUTCOMES.includes(`${logs[one]}`)),
  };
  return Object.entries(rules).flatMap(([rule, holds]) => (holds ? [] : rule));
}

function nodesIn([, list = ""]: RegExpMatchArray): string[] {
  return list.match(/[cn]\d/g) ?? [];
}

function same(one: readonly string[], other: readonly string[]): boolean {
  return one.join() === other.join();
}
