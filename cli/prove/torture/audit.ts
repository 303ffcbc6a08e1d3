/** Checks what a cluster that has stopped leaves behind: its stores, strange files, and processes that still have it open. */

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { isEnd, type LogRecord } from "../../../actors/record.js";
import { homeOf } from "../../../actors/transaction.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import type { End } from "./clerk.js";
import { RETAINED } from "./server.js";
import { list, readStores, type StoreContents, storeViolations } from "./stores.js";
import { bankViolations } from "./traffic/bank.js";
import type { Transfers } from "./traffic/transfers.js";

/** Rows of the log go when nothing in them is alive, so some records stay a little longer than their time. */
const RECORDS_MOST = RETAINED * 1.2 + 2000;

/** Compares the stores with each other and with the answers to clients. Each string is a broken promise. */
export function audit(data: string, told: ReadonlyMap<string, End>, transfers: Transfers): string[] {
  const stores = readStores(data);
  const replicas = stores.filter(({ replica }) => replica);
  return [
    ...storeViolations(stores),
    ...logViolations(stores, told),
    ...replicas.flatMap((replica) => [...transfers.violations(replica), ...bankViolations(replica)]),
  ];
}

/** Compares all logs with each other and with the answers to clients. */
function logViolations(stores: readonly StoreContents[], told: ReadonlyMap<string, End>): string[] {
  const outcomes = new Map(told);
  const found: string[] = [];
  for (const { node, log } of stores) {
    for (const [txn, outcome] of endsOf(log)) {
      const known = outcomes.get(txn);
      if (known === undefined) outcomes.set(txn, outcome);
      else if (known !== outcome)
        found.push(`${txn} is ${outcome} at ${node}, but ${known} elsewhere or to its client`);
    }
    if (log.length > RECORDS_MOST)
      found.push(`the log of ${node} has ${log.length} records, more than the limit of ${RECORDS_MOST}`);
  }
  const committed = [...told].filter(([, end]) => end === "committed").map(([txn]) => txn);
  return [...found, ...missing(stores, committed)];
}

/**
 * Every acknowledged commit is in the log of every replica, or too old to be remembered there. So it is in that of its
 * coordinator, unless it was a three-phase commit: then another one may have led.
 */
function missing(stores: readonly StoreContents[], committed: readonly string[]): string[] {
  const coordinators = stores.filter(({ replica }) => !replica).map(({ node }) => node);
  const ledByAny = new Set(stores.flatMap(({ log }) => log.flatMap(threePhase)));
  return stores.flatMap(({ node, replica, log }) => {
    const isDue = (txn: string) => replica || (!ledByAny.has(txn) && homeOf(txn, coordinators) === node);
    const ends = endsOf(log);
    const horizon = log.reduce((last, record) => (record.kind === "forgotten" ? record.horizon.ordered : last), "");
    const due = committed.filter((txn) => txn > horizon && isDue(txn));
    const lost = due.filter((txn) => !ends.has(txn));
    return lost.length > 0 ? [`${node} has no record of these committed transactions: ${list(lost)}`] : [];
  });
}

function threePhase(record: LogRecord): string[] {
  return record.kind === "concluded" && record.membership ? [record.txn] : [];
}

function endsOf(log: readonly LogRecord[]): Map<string, End> {
  const ends = new Map<string, End>();
  for (const record of log) {
    if (isEnd(record)) ends.set(record.txn, record.outcome);
  }
  return ends;
}

/** All names in a closed data folder without files. */
const KNOWN =
  /^(cluster\.json|epochs|in-sync|opened-at|raised-\d+|(load|traces)(\.old)?|nodes(\/[cn]\d(\/(node\.json|mark|contents|staged|lmdb(\/(data|lock)\.mdb)?))?)?)$/;

/** Files and folders that do not belong in the data folder of a closed cluster. */
export function strayFiles(data: string): string[] {
  const names = readdirSync(data, { recursive: true, encoding: "utf8" });
  // A cluster that has stopped cleanly leaves its lock file blank.
  const isReleased = (name: string): boolean => name === "lock" && readFileSync(join(data, name), "utf8").trim() === "";
  return names.map((name) => name.replaceAll("\\", "/")).filter((name) => !KNOWN.test(name) && !isReleased(name));
}

/** Other processes that have a file of this folder open (where the system tells). */
export function strayProcesses(data: string): string[] {
  const names = tryOr([], () => readdirSync("/proc"));
  return names.filter((pid) => /^\d+$/.test(pid) && pid !== String(process.pid) && maps(pid).includes(data));
}

function maps(pid: string): string {
  return tryOr("", () => readFileSync(`/proc/${pid}/maps`, "utf8"));
}
