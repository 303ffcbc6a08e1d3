/** Reduces a node to what decides how it goes on, and to what the invariants read. */

import { isDiscard, isEnd, type LogRecord } from "../../../../actors/record.js";
import { type Actor, crash, type Play, start } from "../actor.js";

/** Takes the replayed log in place of the log, once without the records that are not flushed, and once with them. */
export function essence(actor: Actor, play: Play): unknown {
  const { node, disk, running } = actor;
  const after = (log: readonly LogRecord[]): object => ({
    replayed: start(node, { ...disk, log }, play).running?.core,
    isPrepared: log.some(({ kind }) => kind === "prepared"),
    ends: endsIn(log).map(({ txn, outcome }) => `${txn} ${outcome}`),
    commits: endsIn(log).filter(({ kind, outcome }) => kind === "concluded" && outcome === "committed").length,
  });
  const { lazy = [] } = running ?? {};
  const unflushed = lazy.length > 0 ? after([...disk.log, ...lazy]) : undefined;
  return { node, disk: { ...disk, log: after(disk.log) }, running: running && { ...running, lazy: unflushed } };
}

/** The records of outcomes. */
export function endsIn(log: readonly LogRecord[]): Extract<LogRecord, { outcome: unknown; txn: unknown }>[] {
  return log.filter(isEnd).filter((record) => !isDiscard(record));
}

/** The node without the messages that wait for a flush, and without the clients that wait for an answer. Those only add letters. */
export function bare(actor: Actor): Actor {
  const { running } = actor;
  if (!running) return actor;
  const { coordinating, participating } = running.core;
  const unasked = <State>(open: [string, State][]): [string, State][] =>
    open.map(([txn, state]) => [txn, { ...state, clients: [], askers: [] }]);
  const core = {
    ...running.core,
    coordinating: { ...coordinating, open: unasked(coordinating.open) },
    participating: { ...participating, open: unasked(participating.open) },
  };
  return { ...actor, running: { ...running, core, resting: [] } };
}

/** The node with all its records on disk. */
export function flushed(actor: Actor): Actor {
  return { ...crash(actor, true), running: actor.running && { ...actor.running, lazy: [], taken: [] } };
}
