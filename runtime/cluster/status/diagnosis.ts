/** Says why a node fails and what ends the failure. The status, the log, `ayes doctor` and the dashboard all show these words. */

import { COPIES } from "../../../actors/disk-space.js";
import type { Shape } from "../../api/cluster/shape.js";
import type { NodeStatus } from "../../api/cluster/status.js";
import { DAMAGES, LOST_DATA } from "../../api/error-codes.js";
import { AyesError } from "../../api/errors.js";
import { LIMITS } from "../../api/limits.js";
import { ANSWER_MS, type NodeReport } from "../../nodes/control.js";
import type { Child } from "../../nodes/supervisor/child.js";
import { compact } from "../../support/defined-properties.js";
import { isIrreplaceable } from "../data-folder/cluster-file.js";
import { brokenLinkOf } from "../data-folder/own-disk.js";
import { isDecision } from "../decisions/decision-log.js";
import {
  ADVICE_FOR_RIGHTS,
  adviceFor,
  adviceForCoordinator,
  adviceForLast,
  adviceForOrphans,
  adviceForSalvage,
} from "./advice.js";
import { isServing, vouchText, waitText } from "./serving-replicas.js";

/** All nodes with their reports. A node that is down or has not answered has none. */
export type Seen = { children: readonly Child[]; reports: readonly (NodeReport | undefined)[]; shape: Shape };

type Diagnosis = Pick<NodeStatus, "state" | "reason" | "next">;

export function diagnose(child: Child, report: NodeReport | undefined, seen: Seen): Diagnosis {
  const { spec, state, reason, keeper } = child;
  if (state === "up") return report ? ofResponding(child, report, seen) : ofSilent(child, seen);
  if (spec.copyFrom !== undefined) {
    const next = `wait for the copy, or run \`ayes node remove ${spec.self}\` to continue without it`;
    return { state, reason: `it is copying the data of ${spec.copyFrom}, and writes fail until it has finished`, next };
  }
  const brokenLink = state === "gave-up" ? brokenLinkOf(spec.folder) : undefined;
  if (brokenLink !== undefined) {
    const cure = `mount its disk and run \`ayes restart ${spec.self}\`. For a new disk, create that folder and run \`ayes repair ${spec.self}\``;
    return { state, reason: brokenLink, next: removalOr(cure, child, seen) };
  }
  return { state, ...compact({ reason, next: keeper === undefined ? adviceForDown(child, seen) : undefined }) };
}

/** Describes a disk that has no room for the largest value. */
export function lackOfRoom(report: NodeReport | undefined): string | undefined {
  if (!report || report.room >= COPIES * LIMITS.valueBytes) return undefined;
  return report.room > 0 ? "its disk is almost full" : "its disk is full";
}

function ofResponding(child: Child, report: NodeReport, seen: Seen): Diagnosis {
  const { membership, awaited } = report;
  if (awaited) return { state: "catching-up", reason: vouchText(awaited) };
  if (membership?.serves === false) {
    const awaited = membership.waitingFor.find((node) => heldReplicas(seen).includes(node));
    return { state: "catching-up", reason: waitText(membership), ...(awaited && { next: `restart ${awaited}` }) };
  }
  const reason = lackOfRoom(report);
  if (reason === undefined) return { state: "up" };
  const cure = freeSpace(child);
  const hasRoomElsewhere = servingOthers(child, seen).some((other) => lackOfRoom(other) === undefined);
  return { state: "up", reason, next: hasRoomElsewhere ? removalOr(cure, child, seen) : cure };
}

/** A slow disk is no silence, but a hung one is. */
function ofSilent(child: Child, seen: Seen): Diagnosis {
  const { kind, control } = child.host ?? {};
  const excuse = control?.excuse;
  if (excuse !== undefined && !control?.isHungInFlush) return { state: "up", reason: excuse };
  const restart = `${excuse === undefined ? "" : "check its disk and "}run \`ayes restart ${child.spec.self}\``;
  // A participant's own server refuses `restart`.
  const isOwnServer = seen.children.length === 1 && seen.shape.coordinators.some((node) => node !== child.spec.self);
  const cure = kind === "machine" || isOwnServer ? "restart the participant on its machine" : restart;
  const next = `if it does not recover, ${removalOr(cure, child, seen)}`;
  return { state: "silent", reason: excuse ?? `it has not answered within ${ANSWER_MS / 1000} s`, next };
}

/** A node on this machine that was merely killed needs no advice, because the supervisor restarts it. */
function adviceForDown(child: Child, seen: Seen): string | undefined {
  const { spec, state, code } = child;
  const restart = `run \`ayes restart ${spec.self}\``;
  if (state === "held") return restart;
  if (state === "gave-up") return adviceForGivenUp(child, restart, seen);
  if (state === "stopped") return undefined;
  if (child.remedy !== undefined) return child.remedy;
  if (code === "disk-full") return removalOr(freeSpace(child), child, seen);
  if (code === "storage-failed") return removalOr("fix its disk", child, seen);
  const isAway = state === "down" && spec.machine !== undefined;
  return isAway ? removalOr("check the network and the participant on its machine", child, seen) : undefined;
}

function adviceForGivenUp(child: Child, restart: string, seen: Seen): string | undefined {
  const { spec, code } = child;
  if (code === "not-writable") return removalOr(ADVICE_FOR_RIGHTS, child, seen);
  if (code === "disk-full") return removalOr(`${freeSpace(child)} and ${restart}`, child, seen);
  if (isIrreplaceable(spec.self, seen.shape)) return child.remedy ?? adviceForLostLog(spec.self, seen);
  const complete = servingOthers(child, seen).length > 0;
  // A participant that is only unreachable may have all the data, and its own advice comes first.
  const mayReturn = (other: Child): boolean =>
    other.spec.machine !== undefined && !["gave-up", "held"].includes(other.state);
  if (!complete && seen.children.some(mayReturn)) return undefined;
  const held = heldReplicas(seen);
  const isAwaited = seen.reports.some((report) => report?.membership?.waitingFor.includes(spec.self));
  if (!complete && isAwaited && held.length === 0) return adviceForLast(spec.self);
  const advice = adviceFor(spec.self, { complete, held, salvage: salvageOf(seen) });
  // A repair writes to the same disk, so it is the first advice only if the data is at fault.
  if (!DAMAGES.has(code))
    return complete ? removalOr(`fix the cause and ${restart}, or ${advice}`, child, seen) : advice;
  const isMisplaced =
    complete && code !== "damaged-store" && code !== "stale-store" && LOST_DATA.some((lost) => lost === code);
  return isMisplaced ? `put the folder of ${spec.self} back if you have it. Otherwise ${advice}` : advice;
}

/** MEM8. A new log needs all replicas, so the advice for a failing participant comes first. */
function adviceForLostLog(node: string, { children, reports, shape }: Seen): string | undefined {
  const ofReplicas = reports.filter((_, index) => shape.replicas.includes(children[index]?.spec.self ?? ""));
  if (shape.machines && !ofReplicas.every(isServing)) return undefined;
  const [first = [], ...others] = ofReplicas.map((report) =>
    report?.inDoubt.filter(({ waitingFor }) => waitingFor.includes(node)),
  );
  const orphans = first.filter(({ txn }) => others.every((open) => open?.some((other) => other.txn === txn)));
  if (orphans.length === 0) return adviceForCoordinator(node);
  return adviceForOrphans(
    node,
    orphans.some(({ writes }) => writes.some(isDecision)),
  );
}

/** Outdated storage is whole, so its data can still be saved. */
function salvageOf({ children, shape }: Omit<Seen, "reports">): string {
  const { spec } =
    children.find((child) => child.code === "stale-store" && shape.replicas.includes(child.spec.self)) ?? {};
  return adviceForSalvage(spec?.self, spec?.machine === undefined ? spec?.folder : undefined);
}

/** Gives the error of a start the right advice if every replica has lost data, because a repair then has nothing to copy. */
export function withSalvageAdvice(error: unknown, children: readonly Child[], shape: Shape): unknown {
  const isLost = ({ spec, code }: Child): boolean => DAMAGES.has(code) === shape.replicas.includes(spec.self);
  const hasWayOut = shape.machines !== undefined || children.some(({ code }) => code === "stale-store");
  if (!(error instanceof AyesError)) return error;
  const { code, detail, node = "" } = error.why;
  if (code === "foreign-store" && shape.machines?.[node] && !shape.complete) {
    // The coordinator's own folder is new, so the usual advice to repair the participant would be wrong. Its refusal has the right one.
    const [cause, ...advice] = (detail ?? "").split(". ");
    if (advice.length > 0) return new AyesError(code, cause, { node, next: advice.join(". ") });
  }
  if (!(shape.complete && hasWayOut && children.every(isLost))) return error;
  return new AyesError(code, detail, {
    node,
    next: adviceFor(node, { complete: false, salvage: salvageOf({ children, shape }) }),
  });
}

/** Offers a removal only if another replica has all data. */
function removalOr(cure: string, child: Child, seen: Seen): string {
  const node = child.spec.self;
  if (isIrreplaceable(node, seen.shape) || servingOthers(child, seen).length === 0) return cure;
  return `run \`ayes node remove ${node}\` to continue without it. To keep it, ${cure}`;
}

function freeSpace({ spec }: Child): string {
  return `free some space ${spec.machine === undefined ? `on the disk of ${spec.folder}` : "on its machine"}`;
}

function servingOthers(child: Child, { children, reports, shape }: Seen): (NodeReport | undefined)[] {
  const isOther = (other: Child | undefined): boolean =>
    other !== child && shape.replicas.includes(other?.spec.self ?? "");
  // VOUCH1. A replica that waits only for this node serves as soon as this node is stopped.
  const isHeldUp = (report: NodeReport | undefined): boolean => report?.awaited?.join() === child.spec.self;
  return reports.filter((report, index) => isOther(children[index]) && (isServing(report) || isHeldUp(report)));
}

function heldReplicas({ children, shape }: Seen): string[] {
  const held = children.filter(({ state }) => state === "held").map(({ spec }) => spec.self);
  return held.filter((node) => shape.replicas.includes(node));
}
