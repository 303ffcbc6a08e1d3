/** Recognizes what people type from habit, such as SQL and the commands of Redis, and names our statement for it. */

import { Problem } from "../../terminal/problem.js";
import type { Token } from "./tokens.js";

/** Hints for words that are no commands here. Spaces separate the words that share a hint. */
const WORDS: Readonly<Record<string, string>> = {
  "participant coordinator": "`ayes up` starts the participants and their coordinator",
  prepare: "`tx` runs both phases, and `ayes tour` shows them step by step",
  kill: "`crash NODE` kills a node. To kill its process from a shell, find the pid with `status`",
  stop: "`crash NODE stay` stops a node, and `quit` leaves the prompt",
  remove: "`node remove NODE` removes a replica, `del` a key, and `rm` a file",
  dashboard: "open the address of the server in a browser. For a database or etcd, run `ayes dashboard` in a shell",
  "reset wipe":
    "to start afresh, stop the cluster (`quit` at its own prompt) and delete its data folder, by default ./ayes-data",
  cat: "`read` shows a file",
  "select mget": "`scan` and `get` read keys",
  "insert update mset": "`put` sets a key, and `tx put a 1, put b 2` sets several",
  exists: "`check KEY exists` tests a key",
  clear: "in a terminal, Ctrl-L clears the screen. `del PREFIX --prefix` deletes a range of keys",
  "flushall flushdb truncate drop": "`del --all` deletes all keys",
  "incr incrby decr decrby": "`add KEY 1` increments a key, and `add KEY -1` decrements it",
  multi: "`begin` opens a transaction, and `commit` ends it",
  "exec end": "`commit` ends a transaction. `ayes exec` runs statements in a shell",
  discard: "`rollback` discards the open transaction",
  "expire pexpire ttl pttl setex": "`put KEY VALUE --ttl 60s` sets a key that expires",
  "ping info nodes": "`status` shows the nodes and whether they are up",
  "list show": "`keys` lists the keys, and `ls` lists the files. Ayes has no tables",
  history: "`trace` lists the latest transactions",
  version: "run `ayes --version` in a shell",
  use: "`tx --protocol 3pc ...` chooses the protocol of one transaction, and `ayes --protocol 3pc` that of a cluster",
};

/** Hints for invalid statements. Each pattern is matched against the result of `outlineOf`. */
const PHRASES: readonly (readonly [RegExp, string])[] = [
  [/^(set|put) \S+ \S+ ([nx]x )?[ep]x(at)? \d/, "to let a key expire, type `put KEY VALUE --ttl 60s`"],
  [/^(set|put) \S+ \S+ [nx]x$/, "to set a key on a condition, type `tx check KEY absent|exists, put KEY VALUE`"],
  [/^scan \d+ (match|count|type) /, "`scan` takes a prefix instead of a cursor: `scan PREFIX --limit N`"],
  [
    /^start ([a-z]\d*|(coordinator|participant|replica|node)s?( [a-z]\d*)?)$/,
    "to start a node, type `restart NODE`. To run a transaction, type `start ID 2pc OPERATION`",
  ],
  [/^(show|list) (nodes|replicas|participants|cluster|status)$/, "`status` shows the nodes and whether they are up"],
  [/^log$/, "`log NODE` shows the write-ahead log of a node, and `trace` lists the latest transactions"],
  [/^[^\s=]+ ?=( ?[^\s=]+)$/, "to set a key, type `put KEY VALUE`"],
];

const SQL_DELETE =
  /^delete ((\*|low_priority|quick|ignore|top \S+( percent)?) )*from \S|^delete .+ where \S|^del from \S+ where \S/;
const USE_DEL = "`del KEY` deletes a key, and `del PREFIX --prefix` a range of keys";

/** The hint for a word that is no command here. It is empty if there is none. */
export function hintFor(word: string): string {
  const found = Object.entries(WORDS).find(([words]) => words.split(" ").includes(word.toLowerCase()));
  return found ? `: ${found[1]}` : "";
}

/** The error for an invalid statement that follows a known habit. */
export function habitIn(tokens: readonly Token[]): Problem | undefined {
  const outline = outlineOf(tokens);
  const found = PHRASES.find(([pattern]) => pattern.test(outline));
  return found && new Problem(found[1], tokens[0]?.start);
}

/** A DELETE of SQL is also a valid list of keys, so it must be refused before it is parsed, in scripts too. */
export function refuseSqlDelete(tokens: readonly Token[]): void {
  if (!SQL_DELETE.test(outlineOf(tokens))) return;
  const advice = `${USE_DEL}. If these words are keys, quote them at the prompt, or write \`ayes del -- KEYS\``;
  throw new Problem(`Ayes does not run SQL, so nothing was deleted. ${advice}`, tokens[0]?.start);
}

/** Explains a `delete` that may be a list of keys or a part of SQL, such as the first of several lines. */
export function possibleSqlIn(tokens: readonly Token[]): string | undefined {
  if (!/^delete (.+ )?from( |$)/.test(outlineOf(tokens))) return undefined;
  return `it looks like SQL, and each word would be a key. ${USE_DEL}`;
}

/** The words without options, in lower case. A word in quotes or after `--` is never a keyword, so it becomes `?`. */
function outlineOf(tokens: readonly Token[]): string {
  const words = tokens.map(({ text, bare, behindOptions }) =>
    bare && !behindOptions && /^\S{1,200}$/.test(text) ? text.toLowerCase() : "?",
  );
  return words.filter((word) => !/^--[a-z]/.test(word)).join(" ");
}
