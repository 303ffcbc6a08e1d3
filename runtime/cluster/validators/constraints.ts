/** The constraints of a cluster: read like data, and changed by transactions of the cluster itself. */

import { setTimeout as sleep } from "node:timers/promises";
import {
  boundRange,
  CONSTRAINTS,
  constraintIn,
  constraintKey,
  LOOKED,
  type Objection,
  Violators,
} from "../../../actors/data/constraints.js";
import { prefixRange } from "../../../actors/data/key-order.js";
import type { Check, ClientOperation, Entry, Position } from "../../../actors/transaction.js";
import type {
  ChangeOptions,
  Constrained,
  Constraining,
  Constraint,
  ConstraintKind,
  ConstraintRules,
} from "../../api/cluster/constraints.js";
import { AyesError } from "../../api/errors.js";
import { DEFAULT_DEADLINE_MS } from "../../api/limits.js";
import type { Key, Result } from "../../api/operations.js";
import { type Backoff, backoffMs } from "../../async/backoff.js";
import { Deadline } from "../../async/deadline.js";
import { newId } from "../../encoding/ids.js";
import { shownWhy } from "../../encoding/user-keys.js";
import {
  type CheckedChange,
  checkChangeOptions,
  checkKinds,
  checkNewPrefix,
  checkRequiredPrefix,
  checkRules,
  grouped,
  operationsFor,
} from "../../validation/constraints.js";
import { misfit } from "../../validation/json-schema.js";
import { checkPrefix } from "../../validation/keys.js";
import type { CheckedTransaction } from "../../validation/transactions.js";
import { type Ask, questionFor, rowPages } from "../reads/row-pages.js";

const PAGE = 1000;
/** Keys that a new rule is compared with at once. */
const LOOKED_AT_ONCE = 2000;

export type ConstraintsOptions = {
  ask: Ask;
  /** Runs a transaction under a new id. */
  run(transaction: Omit<CheckedTransaction, "id">): Promise<Result>;
};

/** For a change that lost a conflict. */
const BACKOFF: Backoff = { firstMs: 1, maxMs: 50 };

export class Constraints implements Constraining<"return"> {
  readonly #options: ConstraintsOptions;

  constructor(options: ConstraintsOptions) {
    this.#options = options;
  }

  constraints(): Promise<Constraint[]> {
    return this.#read(DEFAULT_DEADLINE_MS);
  }

  async #read(deadlineMs: number): Promise<Constraint[]> {
    const rows: Entry[] = [];
    const pages = rowPages(this.#options.ask, prefixRange(CONSTRAINTS), PAGE, deadlineMs);
    for await (const { entries } of pages) rows.push(...entries);
    return grouped(rows.flatMap(({ key, stored }) => constraintIn({ key, value: stored.value }) ?? []));
  }

  async constrain(prefix: Key, rules: ConstraintRules, options?: ChangeOptions): Promise<Constrained<"return">> {
    const bound = checkNewPrefix(prefix);
    const operations = operationsFor(bound, checkRules(rules));
    const asked = checkChangeOptions(options);
    const isNew = !(await this.#areStored(operations, asked.deadlineMs));
    const seen = isNew ? await this.#look(bound, operations, asked) : undefined;
    if (typeof seen === "object") return { outcome: "aborted", txn: newId(), why: shownWhy(seen) };
    const looked: ClientOperation[] = seen === undefined ? [] : [{ op: "put", key: LOOKED, value: String(seen) }];
    const result = await this.#change([...operations, ...looked], [], asked);
    if (!isNew || result.outcome !== "committed" || typeof prefix !== "string") return result;
    // The constraint has committed, so a failed read must not fail the call.
    const parts = await this.#arrayPrefixLike(prefix, asked).catch(() => undefined);
    if (!parts) return result;
    const [text, array] = [prefix, parts].map((key) => JSON.stringify(key));
    const warning = `the constraint on ${text} covers only string keys, but array keys that begin with ${array} exist. To cover them, add the constraint with the prefix ${array}`;
    return { ...result, warning };
  }

  /** Finds an array prefix that has keys, and that is named like this one: `["shop", "orders"]` for `shop/orders/`. */
  async #arrayPrefixLike(prefix: string, { deadlineMs }: CheckedChange): Promise<string[] | undefined> {
    const name = prefix.replace(/[/:]$/, "");
    if (name === "") return undefined;
    for (const parts of /[/:]/.test(name) ? [[name], name.split(/[/:]/)] : [[name]]) {
      const pages = rowPages(this.#options.ask, boundRange(checkPrefix(parts)), 1, deadlineMs);
      for await (const { entries } of pages) if (entries.length > 0) return parts;
    }
    return undefined;
  }

  /**
   * Looks at all bound keys beside the writes of others, when they are many. Resolves with the position from which replicas have to
   * look themselves, or with what breaks the rules.
   */
  async #look(
    bound: string,
    operations: readonly ClientOperation[],
    { deadlineMs }: CheckedChange,
  ): Promise<Position | Objection | undefined> {
    const rules = operations.flatMap((operation) => {
      const rule = "value" in operation ? constraintIn(operation) : undefined;
      return rule ? [new Violators(rule)] : [];
    });
    const violators = rules.filter(({ canBe }) => canBe);
    const sight = { misfit };
    let since: Position | undefined;
    if (violators.length === 0) return undefined;
    const pages = rowPages(this.#options.ask, boundRange(bound), LOOKED_AT_ONCE, deadlineMs);
    for await (const { entries, more, position } of pages) {
      // Replicas look at a few themselves: that is as quick as any transaction.
      if (since === undefined && !more) return undefined;
      since ??= position;
      for (const violator of violators) for (const entry of entries) violator.look(entry, sight);
    }
    return violators.find(({ objection }) => objection)?.objection ?? since;
  }

  /** Replicas examine no data for such constraints either, unless a constraint changes before the commit. */
  async #areStored(operations: readonly ClientOperation[], deadlineMs: number): Promise<boolean> {
    const keys = operations.map(({ key }) => key);
    const { values } = await this.#options.ask(questionFor({ keys }, deadlineMs));
    return operations.every((operation, index) => "value" in operation && operation.value === values[index]?.value);
  }

  async unconstrain(prefix: Key, kinds?: readonly ConstraintKind[], options?: ChangeOptions): Promise<Result> {
    const bound = checkRequiredPrefix(prefix);
    const asked = checkChangeOptions(options);
    const wanted = kinds === undefined ? await this.#kindsOn(bound, asked) : checkKinds(kinds);
    if (wanted.length === 0) throw notFound(bound);
    const keys = wanted.map((kind) => constraintKey(kind, bound));
    const operations = keys.map((key): ClientOperation => ({ op: "del", key }));
    const checks = keys.map((key): Check => ({ key, is: "exists" }));
    const result = await this.#change(operations, checks, asked);
    if (result.outcome === "aborted" && result.why.code === "check-failed") throw notFound(bound);
    return result;
  }

  async #kindsOn(bound: string, { deadlineMs }: CheckedChange): Promise<ConstraintKind[]> {
    const found = (await this.#read(deadlineMs)).find(({ prefix }) => checkPrefix(prefix) === bound);
    const { prefix: _, ...rules } = found ?? { prefix: bound };
    return Object.keys(rules) as ConstraintKind[];
  }

  /** Tries again until the deadline, since a change loses against every write of the bound keys that came first. */
  async #change(operations: ClientOperation[], checks: Check[], asked: CheckedChange): Promise<Result> {
    const deadline = new Deadline(asked.deadlineMs);
    for (let failures = 1; ; failures += 1) {
      const result = await this.#options.run({ ...asked, deadline, operations, checks });
      const isLost = result.outcome === "aborted" && result.why.code === "conflict";
      const delayMs = backoffMs(BACKOFF, failures);
      if (!isLost || delayMs >= deadline.leftMs) return result;
      await sleep(delayMs * (0.5 + Math.random() / 2));
    }
  }
}

function notFound(prefix: string): AyesError {
  const bound = prefix === "" ? "all keys" : `keys that begin with ${JSON.stringify(prefix)}`;
  return new AyesError("not-found", `there is no such constraint on ${bound}`, {
    next: "run `ayes constraint list` to see all constraints",
  });
}
