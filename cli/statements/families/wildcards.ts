/** Tells a person who has typed `*` in a key or a prefix that it is no wildcard. */

import type { Key } from "../../../runtime/api/operations.js";
import type { Reply } from "../reply.js";
import type { Statement } from "../statement.js";

const DELETE = "del --prefix";

/** `prefix` stands before the commands in hints. A `watch` has no reply. */
export function wildcardHint(statement: Statement, reply: Reply | undefined, prefix: string): string | undefined {
  const isEmptyScan = statement.kind === "scan" && reply?.kind === "scan" && reply.page.entries.length === 0;
  if (isEmptyScan && statement.query.prefix === "0")
    return `(0 is a prefix here, not a cursor. To read from the first key, type: ${prefix}scan)`;
  const [instead, ...names] = suspectsIn(statement, reply);
  const start = names
    .find((name) => typeof name === "string" && name.includes("*"))
    ?.toString()
    .split("*")[0];
  if (start === undefined) return undefined;
  const typed = /^[\w./:]*$/.test(start) ? start : JSON.stringify(start);
  const line = start === "" && instead === DELETE ? "del --all" : `${instead} ${typed}`.trimEnd();
  return `(* is an ordinary character here. To match by a prefix, type: ${prefix}${line})`;
}

/** The statement that takes a prefix, and the names that may be meant as patterns. A read that has found something has none. */
function suspectsIn(statement: Statement, reply: Reply | undefined): [string?, ...(Key | undefined)[]] {
  const { kind } = statement;
  if (kind === "keys" && reply?.kind === "keys" && reply.keys.length === 0) return [kind, statement.prefix];
  if (kind === "ls" && reply?.kind === "files" && reply.files.length === 0) return [kind, statement.prefix];
  if (kind === "scan" && reply?.kind === kind && reply.page.entries.length === 0) return [kind, statement.query.prefix];
  if (kind === "get" && reply?.kind === "read" && reply.read.value === undefined) return ["scan", statement.key];
  if (kind === "follow") return ["watch", statement.prefix];
  if (kind === "deletePrefix") return [DELETE, statement.prefix];
  const steps = kind === "step" ? [statement.step] : kind === "steps" || kind === "tx" ? statement.steps : [];
  return [DELETE, ...steps.map((step) => (step.kind === "del" ? step.key : undefined))];
}
