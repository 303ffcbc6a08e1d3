/** The rules for calls that a running transaction function makes through its own store instead of `t`. */

import type { JobSink } from "../addons/jobs/job-draft.js";
import { AyesError } from "../api/errors.js";
import type { ReadOptions } from "../api/reads.js";
import { currentScope, Scope, WAY_OUT } from "../async/nesting.js";
import type { Attempt } from "./attempt.js";

/** Each store has its own `jobs`, so they identify it. */
type Owner = { readonly jobs: JobSink };

export class FunctionScope extends Scope {
  readonly jobs: JobSink;
  readonly attempt: Attempt;

  constructor({ jobs }: Owner, attempt: Attempt) {
    super();
    this.jobs = jobs;
    this.attempt = attempt;
  }
}

/** The attempt of this store's transaction function that the current code belongs to. A read that names `read` or `replica` has none. */
export function enclosingAttempt({ jobs }: Owner, options?: ReadOptions): Attempt | undefined {
  const scope = currentScope();
  if (!(scope instanceof FunctionScope) || scope.hasReturned || scope.jobs !== jobs) return undefined;
  return options?.read === undefined && options?.replica === undefined ? scope.attempt : undefined;
}

export function outerWriteRefusal(call: string): AyesError {
  const detail = `${call}() would commit by itself, so it cannot be nested in a transaction function. It has written nothing`;
  return new AyesError("invalid", detail, { next: WAY_OUT });
}

/** The advice for an error that a read through the store has caused. */
export function outerReadAdvice(call: string): string {
  return `${call}() was called inside the transaction function, so that read is part of the transaction. To leave it out, wrap it in app.outside(() => ...), or pass { read: "linearizable" }`;
}
