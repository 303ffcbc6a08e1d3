/** Commits several transactions by one promise (JOINT1). The rules are in `actors/two-phase/joint-ballot.ts`. */

import { isHiddenKey, isOwnKey } from "../../../../actors/data/key-order.js";
import { isTimeOrdered } from "../../../../actors/forgotten-ids.js";
import type { Ask, OutcomeReport } from "../../../../actors/message.js";
import type { Key, Millis, NodeId, TxnId, Why } from "../../../../actors/transaction.js";
import { jointOf, standingOf } from "../../../../actors/two-phase/vote-count.js";
import type { Result } from "../../../api/operations.js";
import { newId } from "../../../encoding/ids.js";
import type { Clock } from "../../../nodes/clock.js";
import { Bounded } from "../../../support/bounded-map.js";
import type { Commits, Ending } from "../key-queues/additions.js";
import type { Demand, RouterOptions } from "./router.js";
import type { End, VoteCounter } from "./vote-counter.js";

/** What a question to the coordinator of a transaction asks for. */
export type AskTerms = Omit<Ask, "kind" | "request" | "txn" | "protocol">;

/** `isUnseen`: the coordinator of its id does not know it, and has not forgotten it. */
export type Joinable = Demand & { isUnseen?: true };

type Ground<Of> = Pick<RouterOptions, "replicas" | "register" | "membership" | "expiryClock"> & {
  clock: Pick<Clock, "now">;
  counter: VoteCounter;
  homeOf(txn: TxnId): NodeId;
  resultOf(demand: Of, home: NodeId, end: End): Result;
  begin(demand: Of): Promise<Result>;
  /** Asks the coordinator of an id. */
  ask(txn: TxnId, how: AskTerms, withinMs: Millis, then: (report?: OutcomeReport) => void): void;
  /** Apart from its id. */
  needsNoCoordinator(demand: Of): boolean;
};

/** Characters of a transaction that joins others: a large one would hold them up. */
const SMALL = 4096;

/** Parts to remember whose whole has not ended for certain. */
const UNSETTLED_MOST = 10_000;
const GIVEN_UP: Why = { code: "abandoned", detail: "the votes of the replicas did not arrive in time" };

/** How transactions of a line commit. */
export function jointCommits<Of extends Joinable>(ground: Ground<Of>): Commits<Of> {
  const { replicas, register, membership, clock, ask, needsNoCoordinator } = ground;
  const isAlone = replicas.length === 1 && !register && membership === "all";
  const unsettled = new Bounded<TxnId>(UNSETTLED_MOST);
  return {
    now: () => clock.now(),
    // JOINT4. A replica that refuses it keeps no record, and could yet promise the whole.
    alone: (asked) => {
      const whole = unsettled.get(asked.txn);
      if (whole === undefined) return ground.begin(asked);
      return new Promise((resolve) => {
        ask(whole, { settle: true, gaveUp: GIVEN_UP }, asked.deadlineMs, (report) => {
          const isKnown = report && !report.refused;
          resolve(isKnown ? ground.begin(asked) : ground.resultOf(asked, ground.homeOf(whole), undefined));
        });
      });
    },
    together: (asked) => commit(asked, ground, unsettled),
    mayJoin: (asked) => {
      const isNew = (asked.fresh || asked.isUnseen) && unsettled.get(asked.txn) === undefined;
      return isNew === true && !isAlone && isFit(asked) && needsNoCoordinator(asked);
    },
    holdsKeys: ({ onePhase, decider }) => !isAlone || !onePhase || decider !== undefined,
    // A replica knows whether it has promised an id. An abort may be known only there.
    onWait: (asked) => {
      const { txn, fresh, deadlineMs } = asked;
      if (fresh || !isTimeOrdered(txn) || !isFit(asked)) return;
      ask(txn, { settle: false }, deadlineMs, (report) => {
        if (report?.standing.state === "unseen") asked.isUnseen = true;
      });
    },
  };
}

/** Whether it consists of small writes and of checks of keys. Replicas judge others only by themselves. */
function isFit({ operations, checks }: Pick<Demand, "operations" | "checks">): boolean {
  const isPlain = (key: Key) => !isOwnKey(key) || isHiddenKey(key);
  let size = 0;
  for (const operation of operations) {
    if (operation.op === "expire" || !isPlain(operation.key)) return false;
    size += operation.key.length + (operation.op === "put" ? operation.value.length : 0);
  }
  return size <= SMALL && checks.every((check) => "key" in check && isPlain(check.key));
}

function commit<Of extends Joinable>(
  asked: readonly Of[],
  ground: Ground<Of>,
  unsettled: Bounded<TxnId>,
): Promise<readonly Ending[]> {
  const { counter, homeOf } = ground;
  const txn = newId();
  const joint = jointOf(txn, asked, Math.min(...asked.map(({ deadlineMs }) => deadlineMs)));
  joint.date = ground.expiryClock.now();
  return new Promise((resolve) => {
    counter.run(joint, homeOf(txn), (end) => {
      if (!end) for (const part of asked) unsettled.set(part.txn, txn);
      resolve(asked.map((demand, place) => endingOf(demand, partOf(end, asked.length, place), ground)));
    });
  });
}

function partOf(end: End | "read", parts: number, place: number): End | "read" {
  return typeof end === "object" ? { ...end, standing: standingOf(end.standing, parts, place) } : end;
}

function endingOf<Of extends Joinable>(
  demand: Of,
  end: End | "read",
  { counter, homeOf, resultOf }: Ground<Of>,
): Ending {
  if (end === "read") return undefined;
  const home = homeOf(demand.txn);
  if (end?.standing.state !== "aborted") return Promise.resolve(resultOf(demand, home, end));
  // JOINT2. What a replica refuses for its own sake ends here. The others go again.
  const why = end.unfit?.find(({ txn }) => txn === demand.txn)?.why;
  if (!why) return undefined;
  return new Promise((resolve) => counter.refuse(demand, home, why, (own) => resolve(resultOf(demand, home, own))));
}
