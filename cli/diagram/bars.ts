/** Bars along the lanes of a diagram: phases, locks, and participants that are blocked. */

import { isHiddenKey } from "../../actors/data/key-order.js";
import type { LogRecord } from "../../actors/record.js";
import { isUserKey, keyLabel } from "../../runtime/cluster/tracing/trace-title.js";
import type { Row, RowNumber } from "./rows.js";
import type { Wait } from "./waiting.js";

export type PhaseName = "working" | "prepared" | "precommitted" | "committed" | "aborted" | "ended";

/** A phase of the transaction at a participant, from one row to another. */
export type PhaseSpan = { lane: string; phase: PhaseName; begins: RowNumber; ends: RowNumber };

/** Keys that a participant keeps for the transaction. */
export type LockBar = { lane: string; keys: readonly string[]; begins: RowNumber; ends: RowNumber };

/** A participant that has promised, and cannot learn the outcome before `missing` is back. */
export type WaitBar = { lane: string; missing: string; begins: RowNumber; ends: RowNumber; isOver: boolean };

/** A wait ends with the record or the crash that ends it. */
export function waitBar({ lane, missing, begins, ends }: Wait, rows: readonly Row[]): WaitBar {
  const first = rows.findIndex((row) => row.is === "waits" && row.point === begins);
  const last =
    ends === undefined
      ? -1
      : rows.findLastIndex(({ is, point }) => (is === "record" || is === "life") && point === ends);
  return { lane, missing, begins: first, ends: last < 0 ? rows.length - 1 : last, isOver: last >= 0 };
}

type Beginning = { row: RowNumber; phase: PhaseName };

export function phasesOf(rows: readonly Row[], lanes: readonly string[]): PhaseSpan[] {
  return lanes.flatMap((lane) => {
    // The log of a database is not seen here: what it says must do.
    const hasLog = rows.some(({ is, point }) => is === "record" && point.lane === lane);
    const beginnings = rows
      .flatMap((row, number): Beginning[] => {
        const phase = phaseAt(row, lane) ?? (hasLog ? undefined : phaseSaid(row, lane));
        return phase ? [{ row: number, phase }] : [];
      })
      // A participant may be asked to vote again after it has promised.
      .filter(({ phase }, index, all) => phase !== all[index - 1]?.phase && (phase !== "working" || index === 0));
    return beginnings.map(({ row, phase }, index): PhaseSpan => {
      return { lane, phase, begins: row, ends: beginnings[index + 1]?.row ?? rows.length - 1 };
    });
  });
}

/** The phase of a participant that begins with this row, if one does. */
function phaseAt(row: Row, lane: string): PhaseName | undefined {
  if (row.is === "message") {
    const { target, body, arrives } = row.passage;
    const isBegun = target === lane && arrives !== undefined && row.part !== "sent";
    return isBegun && (body.kind === "begin" || body.kind === "prepare") ? "working" : undefined;
  }
  const append = row.is === "record" && row.point.lane === lane ? row.point.step?.records[row.order] : undefined;
  return append && phaseAfter(append.record);
}

function phaseSaid(row: Row, lane: string): PhaseName | undefined {
  if (row.is !== "message" || row.part === "sent") return undefined;
  const { body, source, target } = row.passage;
  if (body.kind === "vote" && source === lane && body.vote !== "read")
    return body.vote === "yes" ? "prepared" : "aborted";
  return body.kind === "decide" && target === lane ? body.outcome : undefined;
}

export function phaseAfter(record: LogRecord): PhaseName | undefined {
  switch (record.kind) {
    case "prepared":
    case "precommitted":
    case "ended":
      return record.kind;
    case "decided":
    case "concluded":
    case "forced":
      return record.outcome;
    default:
      return undefined;
  }
}

/** Bookkeeping keys, such as the list of members, are named only if nothing else is locked. */
export function labelsOf(keys: readonly string[]): string[] {
  const named = keys.filter((key) => isUserKey(key) || isHiddenKey(key));
  return [...new Set((named.length > 0 ? named : keys).map(keyLabel))];
}

/** Locks last from the promise to its end, also over a crash: the replay takes them again. */
export function locksOf(rows: readonly Row[], lanes: readonly string[]): LockBar[] {
  return lanes.flatMap((lane) => {
    const bars: LockBar[] = [];
    for (const [number, row] of rows.entries()) {
      const append = row.is === "record" && row.point.lane === lane ? row.point.step?.records[row.order] : undefined;
      const [open, record] = [bars.at(-1), append?.record];
      if (record?.kind === "prepared") {
        const keys = labelsOf([...record.writes.map(({ key }) => key), ...record.reads]);
        bars.push({ lane, keys, begins: number, ends: rows.length - 1 });
      } else if ((record?.kind === "concluded" || record?.kind === "forced") && open)
        open.ends = Math.min(open.ends, number);
    }
    return bars;
  });
}
