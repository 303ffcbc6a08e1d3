/** `put`, `del`, `add` and `check`: writes and checks of keys. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import { ERRORS } from "../../../runtime/api/error-codes.js";
import { AyesError } from "../../../runtime/api/errors.js";
import { LIMITS } from "../../../runtime/api/limits.js";
import type { Key } from "../../../runtime/api/operations.js";
import type { KeyPage, ScanQuery } from "../../../runtime/api/reads.js";
import { plural } from "../../../runtime/support/text.js";
import { textbookOn } from "../../../runtime/transactions/textbook.js";
import type { Confirm } from "../../terminal/confirm.js";
import { Problem } from "../../terminal/problem.js";
import type { ValueSource } from "../../terminal/values.js";
import { type Arguments, durationOf } from "../parsing/arguments.js";
import type { Reply } from "../reply.js";
import type { Family } from "../statement-family.js";
import { KEY_HELP } from "./reads.js";
import { several } from "./transaction.js";

/** An operation or check of a transaction on a key. */
export type KeyStep =
  | { kind: "put"; key: Key; value: ValueSource; ttlMs?: number }
  | { kind: "del"; key: Key }
  | { kind: "add"; key: Key; delta: number; ttlMs?: number }
  | { kind: "check"; key: Key; is: "exists" | "absent" }
  | { kind: "check"; key: Key; is: "equals"; value: ValueSource }
  | { kind: "check"; key: Key; is: "version"; version: string };

/** `sure`: it does not ask first. */
export type WriteStatement = { kind: "deletePrefix"; prefix: Key; sure: boolean };

const VALUE_HELP = [
  'VALUE is parsed as JSON: 3, true, null, "text", [1,2], {"a": 1}. Any other word is a string: hello.',
  "Quoted values are strings: '3' and \"3\". Double quotes allow JSON escapes, and single quotes allow none.",
  "Put a Windows path in single quotes: 'C:\\temp'.",
  `A shell removes one pair of quotes, so write '"3"' there for the string 3.`,
  "@FILE reads the value from a file, as JSON if possible, otherwise as UTF-8 text or bytes. @- is standard input.",
  "Malformed JSON is rejected, and the error gives the line.",
];

const DEMANDS = ["exists", "absent", "equals", "version"] as const;

export const WRITES = {
  commands: {
    put: {
      usage: "put KEY VALUE [--ttl TIME]",
      says: "set a key to a value",
      details: [
        ...VALUE_HELP,
        "",
        ...KEY_HELP,
        "",
        "With --ttl, the key expires after TIME unless it is put again: 500 (milliseconds), 5s, 10m, 2h or 1d.",
      ],
      examples: [
        "put a 1",
        'put ["accounts",5] 10',
        'put user/7 {"name": "Ann"}',
        "put note 'two words'",
        "put photo @photo.jpg",
        "put session/7 Ann --ttl 30m",
      ],
      aliases: ["set"],
      options: { "--ttl": "TIME" },
      names: "key",
      step: (input) => ({
        kind: "put",
        key: input.key(),
        value: assignedValue(input),
        ...input.optional("ttlMs", "--ttl", durationOf),
      }),
    },
    del: {
      usage: "del KEY [KEY ...] | del PREFIX --prefix [--yes] | del --all [--yes]",
      says: "delete one or more keys, all keys with a prefix, or all keys",
      details: [
        "Several keys are deleted in one transaction.",
        "--prefix and --all use one transaction per 1,000 keys, so other clients may see a partial delete.",
        "In a terminal, they ask for confirmation unless you give --yes. A script must give --yes.",
      ],
      examples: ["del a", "del a b c", "del session/ --prefix"],
      aliases: ["delete"],
      options: { "--prefix": "", "--all": "", "--yes": "" },
      names: "key",
      parse: (input) => {
        const sure = input.option("--yes") !== undefined;
        if (input.option("--all")) return { kind: "deletePrefix", prefix: "", sure };
        return input.option("--prefix")
          ? { kind: "deletePrefix", prefix: prefixIn(input), sure }
          : several(input, delStep);
      },
      step: delStep,
    },
    add: {
      usage: "add KEY NUMBER [--ttl TIME]",
      says: "add an integer to a key's value (a missing key counts as 0)",
      details: ["An existing key keeps its expiry. With --ttl, a key that the addition creates expires after TIME."],
      examples: ["add hits 1", "add balance -5", "add tries/ann 1 --ttl 10m"],
      options: { "--ttl": "TIME" },
      names: "key",
      step: (input) => ({
        kind: "add",
        key: input.key(),
        delta: input.integer("the number to add"),
        ...input.optional("ttlMs", "--ttl", durationOf),
      }),
    },
    check: {
      usage: "check KEY exists|absent|equals VALUE|version ID",
      says: "test a key, or make a transaction depend on the test",
      details: [
        "If a check fails, its transaction aborts.",
        "A check sees the data committed before the transaction, not the transaction's own writes.",
      ],
      examples: ["check a exists", "check a equals 3", "check a version 01JDXK7C9P3Q"],
      choices: DEMANDS,
      names: "key",
      promptOnly: true,
      step: checkStep,
    },
  },
  handlers: {
    deletePrefix: async ({ prefix, sure }, session) => {
      session.requireNone();
      return deletePrefix(await session.cluster(), prefix, sure, session.confirm);
    },
  },
} satisfies Family<WriteStatement>;

/** Traces and the playground write `put stock = 8`, so the prompt accepts that too. A lone `=` is a value. */
function assignedValue(input: Arguments): ValueSource {
  return input.takeKeyword("=") && !input.hasMore ? { literal: "=" } : input.value("the value");
}

/** An empty prefix is more likely an unset variable than a wish to delete everything. */
function prefixIn(input: Arguments): Key {
  const prefix = input.key();
  if (prefix === "") throw new Problem("the prefix is empty. Nothing was deleted. To delete all keys, use `del --all`");
  return prefix;
}

function delStep(input: Arguments): KeyStep {
  const many = input.option("--prefix") ?? input.option("--all");
  if (many)
    throw new Problem(
      "`del --prefix` and `del --all` cannot be part of a `tx`. Run it as a separate statement",
      many.start,
    );
  return { kind: "del", key: input.key() };
}

function checkStep(input: Arguments): KeyStep {
  const key = input.key();
  const is = input.choice("the condition", DEMANDS);
  if (is === "equals") return { kind: "check", key, is, value: input.value("the value") };
  if (is === "version") return { kind: "check", key, is, version: input.text("the version") };
  return { kind: "check", key, is };
}

/** Deletes all keys with a prefix, in several transactions if there are many. Asks first, unless `sure`. */
export async function deletePrefix(
  cluster: ReturningCluster,
  prefix: Key,
  sure: boolean,
  confirm: Confirm,
): Promise<Reply> {
  if (!sure && !(await isConfirmed(cluster, prefix, confirm))) {
    return { kind: "note", text: "nothing was deleted", facts: { deleted: 0 } };
  }
  let deleted = 0;
  for (let query: ScanQuery | undefined = { prefix, limit: LIMITS.lightOperations }; query;) {
    const { result, next } = await deletePage(cluster, query);
    if (result.outcome !== "committed") {
      const { code, detail, ...about } = result.why;
      const outcome =
        result.outcome === "unknown" ? "the outcome for the next batch is unknown" : "the remaining keys still exist";
      const state = `Deleted ${plural(deleted, "key")}, and ${outcome}`;
      throw new AyesError(code, `${detail ?? ERRORS[code].says}. ${state}`, about);
    }
    deleted += result.value;
    query = next;
  }
  return { kind: "done", text: `deleted ${plural(deleted, "key")}`, facts: { deleted } };
}

async function deletePage(cluster: ReturningCluster, query: ScanQuery) {
  let next: ScanQuery | undefined;
  const result = await cluster.transaction(async (t) => {
    const page = await t.scan(query);
    for (const { key } of page.entries) t.del(key);
    next = page.next;
    return page.entries.length;
  }, textbookOn(cluster));
  return { result, next };
}

async function isConfirmed(cluster: ReturningCluster, prefix: Key, confirm: Confirm): Promise<boolean> {
  // Only a query waits for every undecided write, as the deletion itself does.
  let query: ScanQuery | undefined = { prefix, limit: LIMITS.lightOperations + 1 };
  let found = 0;
  while (query && found <= LIMITS.lightOperations) {
    const page: KeyPage = await cluster.keys(query);
    found += page.keys.length;
    query = page.next;
  }
  if (found === 0) return true;
  const count = found > LIMITS.lightOperations ? `more than ${LIMITS.lightOperations} keys` : plural(found, "key");
  return confirm(
    prefix === "" ? `Delete all keys (${count})?` : `Delete ${count} with the prefix ${JSON.stringify(prefix)}?`,
  );
}
