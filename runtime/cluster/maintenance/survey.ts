/** Asks the nodes of a running cluster what a change of members has to wait for. */

import { openAt } from "../../../actors/changes/outliving.js";
import type { Sighting, Standing } from "../../../actors/changes/steps.js";
import type { NodeId } from "../../../actors/transaction.js";
import { ANSWER_MS } from "../../nodes/control.js";
import type { Host } from "../../nodes/hosts/host.js";
import { type Child, callIfUp } from "../../nodes/supervisor/child.js";

export async function sightingOf({ spec, state, host }: Child, absent: NodeId | undefined): Promise<Sighting> {
  const node = spec.self;
  // A machine that is unreachable has a host, which keeps dialling it.
  if (!host || (host.kind === "machine" && state !== "up")) return { node, isDown: true, open: [] };
  if (state !== "up") return { node, isDown: false, open: [], silence: `${node} is ${state}` };
  try {
    const open = await host.control.call((control) => control.settle());
    // A replica on another machine requests no votes, and may still reach a node that the coordinator has let go.
    const need = absent === undefined || host.kind === "machine" ? undefined : await needOf(host, absent);
    return { node, isDown: false, open, ...(need && { need }) };
  } catch {
    // A node that hangs may go on later, so ending it is left to the user.
    const cure = host.kind === "machine" ? "" : ` (if it hangs, run \`ayes restart ${node}\`)`;
    return { node, isDown: false, open: [], silence: `${node} is not responding${cure}` };
  }
}

async function needOf({ control }: Host, absent: NodeId): Promise<Sighting["need"]> {
  if (!(await control.call((node) => node.restsWithout(absent)))) return "vote";
  const { membership } = await control.call((node) => node.inspect(true));
  return membership?.serves && membership.up.includes(absent) ? "in-sync" : undefined;
}

export async function standingOf(child: Child): Promise<Standing> {
  const { spec, state, epoch } = child;
  const report = await callIfUp(child, (control) => control.inspect(true), ANSWER_MS);
  const txns = report?.inDoubt.map(({ txn }) => txn) ?? [];
  const found = txns.length === 0 ? [] : await callIfUp(child, (control) => control.evidenceOf(txns), ANSWER_MS);
  if (!report || !found) return { node: spec.self, state: state === "gave-up" ? "lost" : "away", epoch, open: [] };
  return { node: spec.self, state: "up", epoch, open: openAt(report.inDoubt, found), membership: report.membership };
}

export async function responds(child: Child): Promise<boolean> {
  if (child.host?.control.isHungInFlush) return false;
  return (await callIfUp(child, (control) => control.restsWithout(child.spec.self), ANSWER_MS)) !== undefined;
}
