/** Looks up how a transaction has ended. */

import type { Ask, OutcomeReport } from "../../../actors/message.js";
import { isTimeOrdered } from "../../../actors/outcomes/forgotten-ids.js";
import type { Millis, NodeId, ProtocolName, TxnId } from "../../../actors/transaction.js";
import { AyesError } from "../../api/errors.js";
import type { OutcomeAnswer } from "../../api/operations.js";
import { answerOf, isDown } from "../../encoding/results.js";
import { ANSWER_MS } from "../../nodes/control.js";
import type { Exchange } from "./exchanges.js";
import type { Router } from "./router.js";

/** Asks the coordinator of the id, and then a replica: a coordinator has no record of a commit that it has not led. */
export async function lookUpOutcome(router: Router, txn: TxnId, deadlineMs: Millis): Promise<OutcomeAnswer> {
  const coordinator = router.coordinators.homeOf(txn);
  const first = router.isUp(coordinator) ? coordinator : router.liveReplicas()[0];
  if (first === undefined)
    throw new AyesError("unavailable", `coordinator ${coordinator} and all replicas are down`, { node: coordinator });
  const exchange = router.exchange(deadlineMs);
  try {
    // A node answers from its log as a coordinator for "2pc", and from its log as a participant for "3pc".
    const protocol = first === coordinator && router.members.membership === "all" ? "2pc" : "3pc";
    let report = await reportOf(first, exchange, txn, protocol);
    const [replica] = router.liveReplicas();
    if (knowsNothing(report) && first === coordinator && replica !== undefined && replica !== coordinator)
      report = betterOf(await reportOf(replica, exchange, txn, "3pc"), report);
    else if (protocol === "2pc" && mayHideThreePhase(report)) report = (await threePhaseReport(router, txn)) ?? report;
    const { standing, tentative } = report;
    if (tentative && standing.state === "aborted" && (await mayStillCommit(router, exchange, txn)))
      return answerOf(txn, { state: "undecided" });
    if (standing.state !== "unseen") return answerOf(txn, standing);
    // Only the coordinator and a replica together can say that they have never seen the id.
    if (!router.isUp(coordinator)) throw isDown(coordinator);
    if (replica === undefined) throw new AyesError("unavailable", "no replica is up");
    return answerOf(txn, standing);
  } finally {
    exchange.end();
  }
}

function knowsNothing({ standing }: OutcomeReport): boolean {
  return standing.state === "unseen" || (standing.state === "expired" && !standing.isKnown);
}

/** A coordinator may have forgotten an abort that no replica has seen. */
function betterOf(ofReplica: OutcomeReport, ofCoordinator: OutcomeReport): OutcomeReport {
  return ofReplica.standing.state === "unseen" && ofCoordinator.standing.state === "expired"
    ? ofCoordinator
    : ofReplica;
}

/** ID2. A coordinator logs these aborts without any replica's vote. Releases up to 0.9.0 have also logged `id-reused`. */
const WITHOUT_VOTES: readonly string[] = ["unavailable", "abandoned", "id-reused"];

function mayHideThreePhase({ standing }: OutcomeReport): boolean {
  return standing.state === "aborted" && WITHOUT_VOTES.includes(standing.why.code);
}

/** ID2. A three-phase commit under the same id has the votes of all replicas, so the first replica that answers knows of it. */
async function threePhaseReport(router: Router, txn: TxnId): Promise<OutcomeReport | undefined> {
  const asked = router.liveReplicas().map((node) => {
    const exchange = router.exchange(ANSWER_MS);
    return reportOf(node, exchange, txn, "3pc").finally(() => exchange.end());
  });
  const report = await Promise.any(asked).catch(() => undefined);
  const state = report?.standing.state;
  return state === "committed" || (state === "undecided" && !report?.tentative) ? report : undefined;
}

/** MEM1. If the replica with the abort leaves, VOTE3 commits at a replica that is still prepared. Clients count votes only for ULIDs. */
async function mayStillCommit(router: Router, exchange: Exchange, txn: TxnId): Promise<boolean> {
  if (!isTimeOrdered(txn)) return false;
  for (const node of [...router.members.replicas]) {
    // A replica that does not answer may be prepared.
    const report = router.isUp(node) && (await reportOf(node, exchange, txn, "3pc").catch(() => undefined));
    if (!report || report.standing.state === "undecided" || report.standing.state === "committed") return true;
  }
  return false;
}

async function reportOf(node: NodeId, exchange: Exchange, txn: TxnId, protocol: ProtocolName): Promise<OutcomeReport> {
  const ask = { kind: "ask", txn, protocol, settle: false } as const;
  exchange.send(node, ask);
  for (;;) {
    const event = await exchange.next();
    if (event.kind === "answer" && event.source === node) return event.answer as OutcomeReport;
    if (event.kind === "timeout") throw new AyesError("timeout", `${node} did not respond in time`, { node });
    if (event.kind === "up") exchange.send(node, ask);
  }
}

/**
 * Asks the coordinator of a two-phase commit, and asks again after the coordinator has restarted. An undecided transaction is
 * no answer. Resolves with undefined after a timeout.
 */
export async function askCoordinator(
  router: Router,
  question: Pick<Ask, "txn" | "settle" | "gaveUp" | "epoch">,
  deadlineMs: Millis,
): Promise<OutcomeReport | undefined> {
  const coordinator = router.coordinators.homeOf(question.txn);
  const ask = { kind: "ask", protocol: "2pc", ...question } as const;
  const exchange = router.exchange(deadlineMs);
  try {
    exchange.send(coordinator, ask);
    for (;;) {
      const event = await exchange.next();
      if (event.kind === "timeout") return undefined;
      if (event.kind === "up") exchange.send(coordinator, ask);
      const report = event.kind === "answer" ? (event.answer as OutcomeReport) : undefined;
      if (report && (report.standing.state !== "undecided" || report.refused)) return report;
    }
  } finally {
    exchange.end();
  }
}
