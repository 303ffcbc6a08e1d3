/** The key of a write, and its value at each replica in a frame. */

import { isOwnKey } from "../../../actors/data/key-order.js";
import type { Key } from "../../../runtime/api/operations.js";
import { shownKey } from "../../../runtime/encoding/user-keys.js";
import type { Film } from "../film.js";
import type { Member } from "../scene.js";

/** One transaction in a frame. */
type Part = { film: Film; members: readonly Member[] };

/** The first key of the application that a transaction writes. Files and jobs have none. */
export function writtenKeyOf(films: readonly Film[]): Key | undefined {
  const key = storedKeyOf(films);
  return key === undefined ? undefined : shownKey(key);
}

function storedKeyOf(films: readonly Film[]): string | undefined {
  const bodies = films.flatMap(({ diagram }) => diagram.arrows.map(({ body }) => body));
  const operations = bodies.flatMap((body) =>
    body.kind === "begin" || body.kind === "prepare" ? body.operations : [],
  );
  return operations.find(({ key }) => !isOwnKey(key))?.key;
}

/** Adds the value to the card of each running replica. `before` stands for the value before these transactions. */
export function withValues(members: readonly Member[], parts: readonly Part[], before: string): Member[] {
  const key = storedKeyOf(parts.map(({ film }) => film));
  return members.map((member) => {
    const isReplica = parts.some(({ film }) => film.diagram.participants.includes(member.lane));
    if (key === undefined || !isReplica || member.state === "down" || member.state === "starting") return member;
    const commits = parts.flatMap((part) => commitOf(member.lane, key, part)).sort((one, other) => one.at - other.at);
    return { ...member, stored: { key: shownKey(key), text: commits.at(-1)?.text ?? before } };
  });
}

function commitOf(lane: string, key: string, { film: { diagram }, members }: Part): { at: number; text: string }[] {
  const log = members.find((member) => member.lane === lane)?.log ?? [];
  const end = log.findLast(({ record }) => record.kind === "concluded" || record.kind === "forced");
  if (!end || !("outcome" in end.record) || end.record.outcome !== "committed") return [];
  const writes = log.flatMap(({ record }) => (record.kind === "prepared" ? record.writes : []));
  const write = writes.findLast((one) => one.key === key);
  // A trace keeps only the first writes of a large transaction.
  const text = write ? String(write.value ?? NO_VALUE) : "new value";
  return [{ at: diagram.startedAt + (diagram.times[end.row] ?? 0), text }];
}

export const NO_VALUE = "not set";
