/** The status of a running cluster: its nodes, and every transaction in doubt with the nodes that it waits for. */

import { ALWAYS } from "../../../actors/data/validator.js";
import type { InDoubt } from "../../../actors/in-doubt/doubt.js";
import type { Shape } from "../../api/cluster/shape.js";
import type { NodeStatus, Status } from "../../api/cluster/status.js";
import type { InDoubtStatus } from "../../api/operations.js";
import { shownLocks } from "../../encoding/user-keys.js";
import { ANSWER_MS } from "../../nodes/control.js";
import type { Host } from "../../nodes/hosts/host.js";
import { type Child, callIfUp } from "../../nodes/supervisor/child.js";
import { roleOf } from "../data-folder/cluster-file.js";
import { isStranded, waitingOnlyFor } from "../decisions/stranded.js";
import { adviceForStranded } from "./advice.js";
import { diagnose, type Seen } from "./diagnosis.js";
import { type Inspected, inspectQuickly } from "./quick-reports.js";

type Wait = NonNullable<InDoubtStatus["waits"]>[string];

/** Asks every node that is up. One that does not answer has no details, nor has any with `isBrief`. */
export async function statusOf(
  children: readonly Child[],
  shape: Shape,
  isPaused: (host: Host) => boolean,
  { isBrief = false, isQuick = false } = {},
): Promise<Pick<Status, "nodes" | "inDoubt" | "forced" | "leader">> {
  const paused = children.map(({ host }) => host !== undefined && isPaused(host));
  const inspected = await Promise.all(
    children.map((child, index) =>
      paused[index] ? undefined : isQuick ? inspectQuickly(child) : inspect(child, isBrief),
    ),
  );
  const reports = inspected.map((one) => one?.report);
  const canAsk = !isQuick && reports.every(Boolean);
  const stranded = await Promise.all(
    children.map((child) => (canAsk ? strandedAt(child.spec.self, { children, reports, shape }) : [])),
  );
  const nodes = children.map((child, index) => ({
    ...nodeStatus(child, inspected[index], { children, reports, shape }),
    ...(stranded[index]?.length && adviceForStranded(stranded[index])),
    ...(paused[index] && {
      state: "silent" as const,
      reason: "it is paused (SIGSTOP)",
      next: `resume ${child.spec.self}`,
    }),
  }));
  const known = children.flatMap((child, index) =>
    (reports[index]?.inDoubt ?? []).map((open) => ({
      ...open,
      node: child.spec.self,
      wait: waitOf(open, reports[index]?.now),
    })),
  );
  const leader = reports.map((report) => report?.membership?.leader).find((node) => node !== undefined);
  const forced = children.flatMap((child, index) =>
    (reports[index]?.forced ?? []).map((order) => ({ ...order, node: child.spec.self })),
  );
  const found = { inDoubt: inDoubtStatus(known, Date.now()), ...(forced.length > 0 && { forced }) };
  return { nodes, ...found, ...(leader !== undefined && { leader }) };
}

/** The transactions that only an operator can end. The nodes are asked only if a replica has waited for this node for a while. */
async function strandedAt(node: string, { children, reports, shape }: Seen): Promise<string[]> {
  const all = children.map((child, index) => ({ child, node: child.spec.self, inDoubt: reports[index]?.inDoubt }));
  const old = all.flatMap(({ inDoubt = [] }) => inDoubt.filter(({ at }) => Date.now() - at > ANSWER_MS));
  const txns = shape.replicas.includes(node) ? [] : [...new Set(waitingOnlyFor(node, old))];
  if (txns.length === 0) return [];
  const nodes = all.filter((one) => one.node === node || shape.replicas.includes(one.node));
  const found = await Promise.all(nodes.map(({ child }) => callIfUp(child, (own) => own.evidenceOf(txns), ANSWER_MS)));
  return txns.filter((txn, index) => {
    const withEvidence = nodes.map((one, place) => ({ ...one, evidence: found[place]?.[index] }));
    return isStranded(txn, node, withEvidence);
  });
}

async function inspect(child: Child, isBrief: boolean): Promise<Inspected> {
  return { report: await callIfUp(child, (control) => control.inspect(isBrief), ANSWER_MS) };
}

function nodeStatus(child: Child, inspected: Inspected | undefined, seen: Seen): NodeStatus {
  const { report, unansweredMs } = inspected ?? {};
  const { spec, host, epoch, restarts, armed } = child;
  const validator = report?.validator ?? spec.validator ?? ALWAYS;
  return {
    id: spec.self,
    role: roleOf(spec.self, seen.shape),
    host: spec.machine !== undefined ? "machine" : spec.sockets === "" ? "thread" : "process",
    pid: host?.pid,
    epoch,
    restarts,
    ...diagnose(child, report, seen),
    ...(unansweredMs !== undefined && { unansweredMs }),
    ...(armed && { armed }),
    ...(validator.rule !== "always" && { validator }),
    ...(report?.details && { details: report.details }),
  };
}

function waitOf({ waitingFor, timeoutAt = 0, isCounted }: InDoubt, now = Number.POSITIVE_INFINITY): Wait {
  const timeoutMs = Math.round(timeoutAt - now);
  return timeoutMs > 0 ? { for: isCounted ? ["client"] : waitingFor, timeoutMs } : { for: waitingFor };
}

/** Joins the reports of all nodes: one entry for each transaction. */
function inDoubtStatus(known: readonly (InDoubt & { node: string; wait: Wait })[], now: number): InDoubtStatus[] {
  const byTransaction = new Map<string, Omit<InDoubtStatus, "keys"> & { keys: string[] }>();
  for (const { txn, node, phase, at, writes, reads, waitingFor, wait } of known) {
    const entry = byTransaction.get(txn) ?? { txn, ageMs: 0, keys: [], waitingFor: [], phases: {} };
    byTransaction.set(txn, {
      txn,
      ageMs: Math.max(entry.ageMs, Math.round(now - at)),
      keys: [...new Set([...entry.keys, ...writes, ...reads])],
      waitingFor: [...new Set([...entry.waitingFor, ...waitingFor])],
      phases: { ...entry.phases, [node]: phase },
      waits: { ...entry.waits, [node]: wait },
    });
  }
  return [...byTransaction.values()]
    .map((entry) => {
      const { keys, files } = shownLocks(entry.keys);
      return { ...entry, keys, ...(files.length > 0 && { files }) };
    })
    .sort((left, right) => right.ageMs - left.ageMs);
}
