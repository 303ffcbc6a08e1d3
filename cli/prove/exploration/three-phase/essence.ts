/** Reduces a process to the state that decides how it goes on. */

import { type Actor, type Play, start, VETO } from "../actor.js";

/**
 * Takes the replayed log in place of the log. Leaves out which clients and peers have asked, since they can ask again, and
 * the reports of the detector to a process that has finished.
 */
export function essence(actor: Actor, play: Play): unknown {
  const { node, disk, running } = actor;
  const replayed = start(node, { ...disk, epoch: disk.epoch - 1 }, play).running;
  const { epoch, data } = disk;
  const veto = data.some(({ key }) => key === VETO);
  const known = { node, epoch, veto, known: bare(replayed) };
  if (!running) return known;
  const { lazy, resting, core } = running;
  return { ...known, now: bare(running), peers: hasFinished(actor) ? [] : core.peers, lazy, resting };
}

/** Whether a process only answers from now on, until it fails. It takes every letter then, and needs no reports. */
export function hasFinished(actor: Actor | undefined): boolean {
  const core = actor?.running?.core.participating;
  return core !== undefined && core.open.length === 0 && core.finished.length > 0;
}

/** Counts the rounds that were begun one after the other, by the log. Each process has numbers of its own. */
export function roundOf({ disk }: Actor, { nodes }: Play): number {
  const last = Math.max(0, ...disk.log.map((record) => (record.kind === "regrouped" ? record.round : 0)));
  return Math.floor(last / nodes.length);
}

function bare(running: Actor["running"]): unknown {
  const { open = [], finished = [] } = running?.core.participating ?? {};
  return { open: open.map(([, state]) => ({ ...state, clients: [], askers: [] })), finished };
}
