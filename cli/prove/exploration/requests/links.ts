/** Says which letters and which reports of the failure detector can reach a node. */

import type { NodeId } from "../../../../actors/transaction.js";
import type { Actor, DetectorReport, Happening } from "../actor.js";
import { CLIENT } from "../cast.js";

/** VOTE2. A link never delivers a client's first send twice. Every other letter may arrive any number of times. */
export function arrivesOnce(happening: Happening): boolean {
  if (happening.kind !== "letter" || happening.source !== CLIENT) return false;
  const { body } = happening;
  return body.kind === "prepare" || (body.kind === "begin" && body.fresh === true);
}

/** Any vote may be a no, which stands for every conflicting transaction. Any search may come too late for the history of changes. */
export function twinsOf(happening: Happening): Happening[] {
  if (happening.kind !== "letter") return [happening];
  if (happening.body.kind === "prepare") return [happening, { ...happening, meets: "conflict" }];
  return happening.body.kind === "search" ? [happening, { ...happening, meets: "short history" }] : [happening];
}

/** A letter with an epoch passes an exact mailbox only while that epoch of its sender is reported as up. */
export function reaches(happening: Happening, target: Actor): boolean {
  if (happening.kind !== "letter" || happening.epoch === undefined) return true;
  const report = lastReport(target, happening.source);
  return report?.up === true && report.epoch === happening.epoch;
}

/** The next report about each other node. Reports arrive in order, and none is left out. */
export function reportsFor(target: Actor, all: readonly Actor[]): Happening[] {
  return all.flatMap((other): Happening[] => {
    const [last, now] = [lastReport(target, other.node), reportOn(other)];
    if (!last || (last.up === now.up && last.epoch === now.epoch)) return [];
    const epoch = last.up ? last.epoch : last.epoch + 1;
    return [{ kind: "word", target: target.node, node: other.node, up: !last.up, epoch }];
  });
}

/** The reports that a node gets when it starts. */
export function newsFor(target: NodeId, all: readonly Actor[]): Happening {
  return { kind: "news", target, words: all.filter(({ node }) => node !== target).map(reportOn) };
}

function reportOn({ node, disk, running }: Actor): Required<DetectorReport> {
  return { node, up: running !== undefined, epoch: disk.epoch };
}

function lastReport({ running }: Actor, about: NodeId): { up: boolean; epoch: number } | undefined {
  return running?.core.peers.find(([node]) => node === about)?.[1];
}
