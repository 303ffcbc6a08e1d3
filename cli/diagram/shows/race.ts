/** Draws the transactions of two clients in one picture. Each has its own coordinator, and the replicas take part in both. */

import type { Caption } from "../captions.js";
import { CLIENT } from "../causality.js";
import type { Film, Flight } from "../film.js";
import type { Member } from "../scene.js";
import { NARROW, type Pair, type Seating, seatingOf, WIDE } from "../stage.js";

/** The id of a transaction is also the name of its client. */
export type Contender = { name: string; members: readonly Member[]; film: Film };

/** Two states share a replica's card, so they are shorter than usual. */
const SHORTER: Readonly<Record<string, string>> = {
  idle: "not asked",
  "prepared: in doubt": "prepared",
  "in doubt: blocked": "blocked",
  "voted no: aborted": "voted no",
  "has no record of it": "no record",
};

export function raceSeating(films: readonly Film[], width: number): Seating {
  const clients = films.map(({ diagram }) => diagram.txn);
  const coordinators = films.map(({ diagram }) => diagram.coordinator ?? "");
  const below = [...new Set(films.flatMap(({ diagram }) => seatingOf(diagram).below))];
  const ways = clients.map((client, index): Pair => [client, coordinators[index] ?? ""]);
  const card = { high: width < NARROW ? 150 : 126 };
  if (width < WIDE) return { front: clients, above: coordinators, below, ways, card };
  return { above: [...clients.slice(0, 1), ...coordinators, ...clients.slice(1)], below, ways, card };
}

export function raceMembers(contenders: readonly Contender[]): Member[] {
  const own = contenders.flatMap(({ name, members }) =>
    members.flatMap((member) =>
      member.role === "client" ? { ...member, lane: name } : member.role === "coordinator" ? member : [],
    ),
  );
  const replicas = contenders.flatMap(({ members }) =>
    members.filter(({ role }) => role !== "client" && role !== "coordinator"),
  );
  const distinct = replicas.filter(({ lane }, index) => replicas.findIndex((other) => other.lane === lane) === index);
  return [...own, ...distinct.map((replica) => sharedCard(replica, contenders))];
}

/** The card of a node that takes part in several transactions. */
export function sharedCard(replica: Member, contenders: readonly Contender[]): Member {
  const parts = contenders.flatMap(({ name, members, film }) =>
    members.filter(({ lane }) => lane === replica.lane).map((member) => ({ name, member, film })),
  );
  const written = parts.flatMap(({ member, film: { diagram } }) =>
    member.log.map((mark) => ({ mark, at: diagram.startedAt + (diagram.times[mark.row] ?? 0) })),
  );
  const find = (test: (member: Member) => boolean) => parts.find(({ member }) => test(member))?.member;
  const away = find(({ state }) => state === "down" || state === "starting");
  // The colour is that of the transaction that matters most for the key.
  const leading =
    away ??
    find(({ locked }) => locked.length > 0) ??
    find(({ phase }) => phase === "committed") ??
    find(({ phase }) => phase !== undefined);
  return {
    ...(leading ?? replica),
    says: away?.says ?? parts.map(({ name, member }) => `${name}: ${SHORTER[member.says] ?? member.says}`).join("\n"),
    locked: parts.flatMap(({ name, member }) => member.locked.map((key) => `${key}: ${name}`)),
    log: written.sort((one, other) => one.at - other.at).map(({ mark }) => mark),
    fresh: parts.reduce((sum, { member }) => sum + member.fresh, 0),
  };
}

export function raceFlight(flight: Flight, owner: string): Flight {
  const { source, target } = flight.arrow;
  if (source !== CLIENT && target !== CLIENT) return { ...flight, owner };
  const named = (lane: string) => (lane === CLIENT ? owner : lane);
  return { ...flight, owner, arrow: { ...flight.arrow, source: named(source), target: named(target) } };
}

/** What one film says about a frame. In a refusal, a replica votes no. */
export type Told = Caption & { name: string; isShared: boolean; isRefusal: boolean };

/**
 * A crash concerns both transactions, so it is told once and without a name. The explanation is drawn below the last line, so the
 * transaction that it explains comes last.
 */
export function raceCaption(captions: readonly Told[]): Caption {
  const explained = captions.find(({ isRefusal }) => isRefusal) ?? captions[0];
  const ordered = captions.toSorted((one, other) => Number(one === explained) - Number(other === explained));
  const sentences = ordered.map(({ name, says, isShared }) => (isShared ? says : `${name}: ${says}`));
  return { says: [...new Set(sentences)].join("\n"), means: explained?.means ?? "" };
}
