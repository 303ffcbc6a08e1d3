/** Hides keys, files and ranges outside a token's prefixes from answers. */

import { fileKey } from "../../../actors/data/file.js";
import type { Constraint } from "../../api/cluster/constraints.js";
import type { LockStatus, Status } from "../../api/cluster/status.js";
import type { Key } from "../../api/composite-keys.js";
import { AyesError, asAyesError, type Why } from "../../api/errors.js";
import type { OutcomeAnswer, Range, Result } from "../../api/operations.js";
import { coreKey, coreRange, shownRange } from "../../encoding/user-keys.js";
import type { Scope } from "./scope.js";

/** The result of the token's own transaction, whose reason may name keys of others. */
export function filterResult<Ended extends Result | OutcomeAnswer>(answer: Ended, scope: Scope): Ended {
  return "why" in answer ? { ...answer, why: filterWhy(answer.why, scope) } : answer;
}

/** The outcome of any transaction, whose reason may name keys of others. */
export function filterOutcome(answer: OutcomeAnswer, scope: Scope): OutcomeAnswer {
  if (answer.outcome !== "aborted") return answer;
  const { code, key, file } = answer.why;
  const isOwn = key !== undefined || file !== undefined;
  return isOwn ? filterResult(answer, scope) : { ...answer, why: { code } };
}

export async function filterErrors<Answer>(answer: Promise<Answer>, scope: Scope): Promise<Answer> {
  try {
    return await answer;
  } catch (thrown) {
    const error = asAyesError(thrown);
    const why = filterWhy(error.why, scope);
    if (why === error.why) throw thrown;
    const { code, detail, ...about } = why;
    throw new AyesError(code, detail, about);
  }
}

/** Drops the text beside a foreign key, since it may name the key. */
function filterWhy(why: Why, scope: Scope): Why {
  const { key, file, range } = why;
  const isForeign =
    (key !== undefined && !scope.covers(coreKey(key))) ||
    (file !== undefined && !scope.covers(fileKey(file))) ||
    (range !== undefined && !scope.coversRange(coreRange(range)));
  return isForeign ? { code: why.code } : why;
}

export function filterLocks(locks: readonly LockStatus[], scope: Scope): LockStatus[] {
  return locks.flatMap(({ writes, reads, ranges, files = [], ...lock }) => {
    const seen = {
      writes: filterKeys(writes, scope),
      reads: filterKeys(reads, scope),
      ranges: filterRanges(ranges, scope),
    };
    const paths = filterFiles(files, scope);
    if (Object.values(seen).every(({ length }) => length === 0) && paths.length === 0) return [];
    return [{ ...lock, ...seen, ...(paths.length > 0 && { files: paths }) }];
  });
}

/** Constraints on keys within the prefixes. */
export function filterConstraints(constraints: readonly Constraint[], scope: Scope): Constraint[] {
  return constraints.filter(({ prefix }) => scope.narrow(coreKey(prefix)).length > 0);
}

/**
 * Nodes that are up, and doubts about keys within the prefixes. Sizes, which count other keys, are left out; `traffic`
 * counts the transactions of this token's prefixes only.
 */
export function filterStatus(whole: Status, scope: Scope, traffic: Status["traffic"]): Status {
  const { forced: _forced, tasks: _tasks, nodes, inDoubt, ...status } = whole;
  const seen = inDoubt.flatMap(({ keys, files = [], ...doubt }) => {
    const [own, paths] = [filterKeys(keys, scope), filterFiles(files, scope)];
    return own.length + paths.length > 0 ? [{ ...doubt, keys: own, ...(paths.length > 0 && { files: paths }) }] : [];
  });
  return {
    ...{ ...status, data: "", traffic, inDoubt: seen },
    nodes: nodes.map(({ details: _details, validator: _validator, ...node }) => node),
  };
}

function filterKeys(keys: readonly Key[], scope: Scope): Key[] {
  return keys.filter((key) => scope.covers(coreKey(key)));
}

function filterFiles(paths: readonly string[], scope: Scope): string[] {
  return paths.filter((path) => scope.covers(fileKey(path)));
}

function filterRanges(ranges: readonly Range[], scope: Scope): Range[] {
  return ranges.flatMap((range) => scope.cut(coreRange(range)).map(shownRange));
}
