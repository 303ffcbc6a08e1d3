/** The key of a write, and its value at each replica in a frame. */

import { pathIn } from "../../../actors/data/file.js";
import type { LogRecord } from "../../../actors/record.js";
import { isUserKey } from "../../../runtime/cluster/tracing/trace-title.js";
import { shownKey } from "../../../runtime/encoding/user-keys.js";
import type { Film } from "../film.js";
import type { Member, Stored } from "../scene.js";

/** One transaction in a frame. */
type Part = { film: Film; members: readonly Member[] };

/** The first key or file of the application that a transaction writes, as the nodes store it. Jobs have none. */
export function writtenKeyOf(films: readonly Pick<Film, "diagram">[]): string | undefined {
  const bodies = films.flatMap(({ diagram }) => diagram.arrows.map(({ body }) => body));
  const operations = bodies.flatMap((body) =>
    body.kind === "begin" || body.kind === "prepare" ? body.operations : [],
  );
  return operations.find(({ key }) => isUserKey(key))?.key;
}

/** Names a file by its path. An empty text means that the value is not known. */
export function storedAs(key: string, text: string): Stored {
  return { key: pathIn(key) ?? shownKey(key), text };
}

/** The value that these records write. It is empty if they lack the key: a trace keeps only the first writes of a transaction. */
export function writtenValue(key: string, records: readonly { record: LogRecord }[]): string {
  const writes = records.flatMap(({ record }) => (record.kind === "prepared" ? record.writes : []));
  const write = writes.findLast((one) => one.key === key);
  if (!write) return "";
  const value = write.value ?? undefined;
  return value === undefined ? NO_VALUE : pathIn(key) === undefined ? String(value) : FILE_EXISTS;
}

/** Adds the value to the card of each running replica. `before` is the value before these transactions. */
export function withValues(members: readonly Member[], parts: readonly Part[], before: string): Member[] {
  const key = writtenKeyOf(parts.map(({ film }) => film));
  return members.map((member) => {
    const isReplica = parts.some(({ film }) => film.diagram.participants.includes(member.lane));
    if (key === undefined || !isReplica || member.state === "down" || member.state === "starting") return member;
    const commits = parts.flatMap((part) => commitOf(member.lane, key, part)).sort((one, other) => one.at - other.at);
    return { ...member, stored: storedAs(key, commits.at(-1)?.text ?? before) };
  });
}

function commitOf(lane: string, key: string, { film: { diagram }, members }: Part): { at: number; text: string }[] {
  const log = members.find((member) => member.lane === lane)?.log ?? [];
  const end = log.findLast(({ record }) => record.kind === "concluded" || record.kind === "forced");
  if (!end || !("outcome" in end.record) || end.record.outcome !== "committed") return [];
  return [{ at: diagram.startedAt + (diagram.times[end.row] ?? 0), text: writtenValue(key, log) }];
}

export const NO_VALUE = "not set";
/** Stands for the content of a file. It is short, because the path needs the room. */
export const FILE_EXISTS = "✓";
