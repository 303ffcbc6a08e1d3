/** Crashes a node at the crash point that a plan names. */

import type { Message } from "../../../actors/message.js";
import type { Outgoing, Output } from "../../../actors/protocol.js";
import type { LogRecord } from "../../../actors/record.js";
import type { TxnId } from "../../../actors/transaction.js";
import {
  CRASH_POINTS,
  type CrashPlan,
  type CrashPoint,
  type Moment,
  type Trigger,
} from "../../api/cluster/crash-points.js";

/** A crash in the present turn. With `partial-release` only what `sends` agrees to leaves. */
export type Strike = { moment: Moment; sends?(message: Outgoing): boolean };

/** Decides whether a node dies in a turn; asked once in each. */
export interface Faults {
  strike(output: Output): Strike | undefined;
}

/** The crash that one node is armed with, if any. */
export class FaultPlan implements Faults {
  #armed: (CrashPlan & { at: CrashPoint }) | undefined;
  #hits = 0;

  /** Without a plan it will not crash. */
  arm(plan: (CrashPlan & { at: CrashPoint }) | undefined): void {
    this.#armed = plan;
    this.#hits = 0;
  }

  strike(output: Output): Strike | undefined {
    const plan = this.#armed;
    if (!plan) return undefined;
    const { on, moment } = CRASH_POINTS[plan.at];
    if (!reaches(output, on, plan.txn)) return undefined;
    this.#hits += 1;
    if (this.#hits < (plan.hit ?? 1)) return undefined;
    const told = on === "decision" ? "decide" : on;
    return { moment, sends: ({ target, body }) => body.kind === told && plan.targets?.includes(target) === true };
  }
}

function reaches({ records, messages }: Output, on: Trigger, txn: TxnId | undefined): boolean {
  const meant = (subject: TxnId) => txn === undefined || subject === txn;
  const recorded = (wanted: (record: LogRecord) => boolean) =>
    records.some(({ record }) => wanted(record) && meant("txn" in record ? record.txn : ""));
  const sent = (wanted: (body: Message) => boolean) =>
    messages.some(({ body }) => wanted(body) && meant("txn" in body ? body.txn : ""));
  if (on === "turn") return recorded(() => true) || sent(() => true);
  return on === "decision" ? recorded((record) => decides(record, messages)) : sent(({ kind }) => kind === on);
}

/** In three-phase commit all nodes write the same record, and the leader is the one that sends it. */
function decides(record: LogRecord, messages: readonly Outgoing[]): boolean {
  if (record.kind !== "concluded") return record.kind === "decided";
  return (
    record.membership !== undefined && messages.some(({ body }) => body.kind === "decide" && body.txn === record.txn)
  );
}
