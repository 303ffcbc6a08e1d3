/** The `status` of a database or of etcd, which have no nodes. */

import { isSilent } from "../../../runtime/addons/databases/urls.js";
import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { AyesError, causeOf, isTransient, sentences } from "../../../runtime/api/errors.js";
import type { Doubt } from "../../../runtime/api/in-doubt.js";
import { DEFAULT_DEADLINE_MS } from "../../../runtime/api/limits.js";
import type { EngineStatus } from "../../../runtime/engines/calls/features.js";
import { isEtcd } from "../../../runtime/network/etcd/address.js";
import { ETCD_FULL } from "../../../runtime/network/etcd/failures.js";
import type { EtcdMember } from "../../../runtime/network/etcd/members.js";
import type { UrlCluster } from "../../../runtime/open-url.js";
import { redactUrls } from "../../../runtime/support/redaction.js";
import { bytesText } from "../../terminal/amounts.js";
import { credentialsFor } from "../../terminal/credentials.js";
import { harmlessTable } from "../../terminal/table.js";
import { harmless, paint, type View } from "../../terminal/view.js";
import { doubtsText } from "./doubt.js";

/** An engine that answers has `inDoubt`, and any other has `reason`. Only etcd has `members`. */
export type EngineReport = EngineStatus & {
  answers: boolean;
  reason?: string;
  inDoubt?: Doubt[];
  members?: EtcdMember[];
};

/** Rejects for a mistake, such as a wrong URL. An engine that is unavailable is a result. */
export async function reportOn(url: string, cluster: () => Promise<ReturningCluster>): Promise<EngineReport> {
  // Opening has several steps, and each would wait for a silent server until its own deadline.
  if (await isSilent(url, DEFAULT_DEADLINE_MS)) {
    const reason = `the database did not respond within ${DEFAULT_DEADLINE_MS} ms`;
    return { engine: "sql", name: redactUrls(url), answers: false, reason };
  }
  const asking = cluster()
    .then((opened) => answerOf(opened as UrlCluster))
    .catch(unavailable);
  const [answer, members] = await Promise.all([asking, isEtcd(url) ? membersOf(url) : undefined]);
  return { engine: members ? "etcd" : "sql", name: redactUrls(url), ...answer, ...(members && { members }) };
}

async function answerOf({ probe, doubt }: UrlCluster): Promise<Pick<EngineReport, "answers" | "inDoubt">> {
  await probe();
  return { answers: true, inDoubt: await doubt.list() };
}

function unavailable(error: unknown): Pick<EngineReport, "answers" | "reason"> {
  // A full etcd cannot open a prefix that no application has used yet.
  const isUnavailable = error instanceof AyesError && (isTransient(error.why, "minutes") || error.code === "disk-full");
  if (isUnavailable) return { answers: false, reason: causeOf(error.why) };
  throw error;
}

async function membersOf(url: string): Promise<EtcdMember[]> {
  return (await import("../../../runtime/network/etcd/members.js")).membersAt(url, credentialsFor(url));
}

function alarmText(alarm: string): string {
  return alarm === "NOSPACE" ? `alarm NOSPACE: ${sentences("writes fail", ETCD_FULL)}` : `alarm ${harmless(alarm)}`;
}

export function reportText(view: View, { engine, name, answers, reason, inDoubt, members }: EngineReport): string {
  const state = answers ? paint(view, "green", "answers") : paint(view, "red", "does not answer");
  const rows = members?.map(({ name, address, state, sizeBytes, quotaBytes }) => {
    const used =
      sizeBytes && quotaBytes && `${Math.floor((100 * sizeBytes) / quotaBytes)}% of ${bytesText(quotaBytes)}`;
    return [name || "-", address, state, sizeBytes === undefined ? "-" : bytesText(sizeBytes), used || "-"];
  });
  const alarms = [...new Set(members?.flatMap(({ alarms = [] }) => alarms))];
  const parts = [
    `${engine === "etcd" ? "etcd" : "SQL database"}  ${harmless(name)}  ${state}`,
    rows && harmlessTable(view, ["member", "address", "state", "size", "quota"], rows),
    ...alarms.map((alarm) => paint(view, "red", alarmText(alarm))),
    inDoubt ? (doubtsText(view, inDoubt).result ?? "no transaction in doubt") : harmless(reason ?? ""),
  ];
  return parts.filter(Boolean).join("\n\n");
}
