/** The state of all participants after a moment of a film: who is up, what each has locked, written and promised, and knows. */

import { REGISTER } from "../../actors/two-phase/register.js";
import { isTurnedAway } from "../../runtime/encoding/user-keys.js";
import type { PhaseName } from "./bars.js";
import type { Mark } from "./diagram.js";
import type { Film, Flight } from "./film.js";
import type { RowNumber } from "./rows.js";

export type Member = {
  lane: string;
  /** `blocked`: it has promised, and cannot learn the outcome. `silent`: it is dead, slow or cut off. */
  state: "up" | "starting" | "silent" | "down" | "blocked";
  phase: PhaseName | undefined;
  /** Keys that it keeps locked. */
  locked: readonly string[];
  /** Its log, of which the last `fresh` records were written in this moment. */
  log: readonly Mark[];
  fresh: number;
  /** What it knows and has promised, in a few words. */
  says: string;
};

/** `number` is how many moments are over. */
export type Scene = { number: number; atMs: number; members: readonly Member[]; underWay: readonly Flight[] };

export function sceneAt(film: Film, number: number): Scene {
  const { diagram, moments, flights } = film;
  const row = moments[number - 1]?.last ?? -1;
  return {
    number,
    atMs: diagram.times[row] ?? 0,
    members: diagram.lanes.map(({ id }) => memberAt(id, row, number, film)),
    underWay: flights.filter(({ leaves, arrives }) => leaves <= number && number < arrives),
  };
}

function memberAt(lane: string, row: RowNumber, number: number, film: Film): Member {
  if (film.diagram.lanes.some(({ id, isClient }) => id === lane && isClient)) return clientAt(lane, row, number, film);
  const { marks, breaks, phases, locks, waits } = film.diagram;
  const isPast = (one: { lane: string; row: RowNumber }) => one.lane === lane && one.row <= row;
  const log = marks.filter(isPast);
  const fate = breaks.findLast(isPast);
  const wait = waits.find((one) => one.lane === lane && one.begins <= row && (row < one.ends || !one.isOver));
  const promise = log.findLast(({ record }) => record.kind === "prepared" || record.kind === "concluded");
  const isLocked = promise?.record.kind === "prepared";
  const phase = phases.findLast((one) => one.lane === lane && one.begins <= row)?.phase;
  // A message whose sender dies is drawn where it was sent.
  const isAwaited =
    phase === "working" && !film.flights.some(({ arrow, arrives }) => arrow.target === lane && arrives <= number);
  const seen = {
    lane,
    state: fate && !fate.up ? (AWAY[fate.state] ?? "down") : wait ? "blocked" : "up",
    phase: isAwaited ? undefined : phase,
    locked: (isLocked && locks.find((one) => one.lane === lane && one.begins === promise.row)?.keys) || [],
    log,
    fresh: log.filter((one) => one.row >= (film.moments[number - 1]?.first ?? 0)).length,
  } satisfies Omit<Member, "says">;
  return { ...seen, says: knowledgeOf(seen, number, film) };
}

const AWAY: Readonly<Record<string, Member["state"]>> = {
  starting: "starting",
  "catching-up": "starting",
  silent: "silent",
};

const KNOWN: Readonly<Record<PhaseName, string>> = {
  working: "has promised nothing yet",
  prepared: "has promised to commit",
  precommitted: "knows that all voted yes",
  committed: "knows: committed",
  aborted: "knows: aborted",
  ended: "knows that all have heard",
};

function knowledgeOf({ lane, state, phase }: Omit<Member, "says">, number: number, film: Film): string {
  const { coordinator, lanes } = film.diagram;
  if (lane === REGISTER) return keptAt(number, film);
  if (state === "silent") return "is out of reach";
  if (state === "down") return "only its disk remembers";
  if (state === "starting") return "reads its log";
  if (state === "blocked") return `cannot know what ${coordinator} decided`;
  if (lanes.some(({ id, isUnseen }) => id === lane && isUnseen)) return "what it knows is not seen here";
  if (lane === coordinator && phase === "working") return votesAt(lane, number, film);
  return phase === undefined ? "knows nothing of it" : KNOWN[phase];
}

/** It knows what it was told last. Without an answer it waits until its deadline. */
function clientAt(lane: string, row: RowNumber, number: number, { flights, diagram }: Film): Member {
  const told = flights.flatMap(({ arrow: { body, target }, arrives }) =>
    body.kind === "outcome" && target === lane && arrives <= number ? [body] : [],
  );
  const answer = told.at(-1);
  const client = { lane, state: "up", locked: [], log: [], fresh: 0 } as const;
  if (answer && isTurnedAway(answer)) return { ...client, phase: "aborted", says: "knows: refused" };
  const state = answer?.standing.state;
  const phase = state === "committed" || state === "aborted" ? state : undefined;
  const request = diagram.arrows.findLast((arrow) => arrow.body.kind === "begin" && arrow.row <= row);
  // Explored requests have no deadline.
  const waitsMs = (request?.body.kind === "begin" && request.body.deadlineMs) || Number.POSITIVE_INFINITY;
  const isLate = (diagram.times[row] ?? 0) > (request?.sentAt ?? 0) + waitsMs;
  const says = phase ? KNOWN[phase] : answer || isLate ? "does not know the outcome" : "waits for the answer";
  return { ...client, phase, says };
}

function keptAt(number: number, { flights }: Film): string {
  const told = flights.find(({ arrow, leaves }) => arrow.source === REGISTER && leaves <= number)?.arrow.body;
  return told?.kind === "decide" ? `keeps: ${told.outcome}` : "keeps no decision yet";
}

function votesAt(lane: string, number: number, { diagram, flights }: Film): string {
  const voters = flights.flatMap(({ arrow, arrives }) =>
    arrow.body.kind === "vote" && arrow.target === lane && arrives <= number ? [arrow.source] : [],
  );
  const hasAsked = flights.some(({ arrow, leaves }) => arrow.body.kind === "prepare" && leaves <= number);
  if (!hasAsked) return "has asked nobody";
  const many = diagram.participants.length;
  return voters.length === 0 ? "waits for votes" : `has ${new Set(voters).size} of ${many} votes`;
}
