/**
 * Finds a transaction function that conflicts with a write which its own code has made through the store instead of `t`. The function is
 * still retried, because its code may make that write only once.
 */

import { isHiddenKey, isWithin } from "../../../actors/data/key-order.js";
import { sentences } from "../../api/errors.js";
import type { Log } from "../../api/log.js";
import type { FunctionEnd, FunctionResult } from "../../api/transactions.js";
import { currentScope, type Scope } from "../../async/nesting.js";
import { warn } from "../../diagnostics/warnings.js";
import { shownSubject } from "../../encoding/user-keys.js";
import { tryOr } from "../../support/thrown-values.js";
import { checkRange } from "../../validation/transactions.js";
import { keysIn } from "./turn-taking.js";
import type { Subjects } from "./write-subjects.js";

const NEXT = "write through `t`, for example with t.put, or move the write out of the function";

/** `subjects` may throw for a write that is not valid. */
export function noteOuterWrite(subjects: () => Subjects): void {
  currentScope()?.outerWrites.push(...tryOr([], () => subjects().written).filter((key) => !isHiddenKey(key)));
}

export class OuterWrites {
  readonly #log: Log | undefined;
  #detail = "";
  #conflicts = 0;

  constructor(log: Log | undefined) {
    this.#log = log;
  }

  /** Warns when such a write has made the second attempt of a call conflict too. */
  examine(ended: FunctionEnd<unknown>, { outerWrites }: Scope): void {
    if (ended.outcome !== "aborted") return;
    const { why } = ended;
    const range = why.code === "check-failed" && why.range && tryOr(undefined, () => checkRange(why.range));
    const written = outerWrites.find((key) => (range ? isWithin(key, range) : keysIn(why).includes(key)));
    // An attempt that times out after several conflicts has lost its time to them.
    if (written === undefined && (why.code !== "abandoned" || this.#conflicts < 2)) this.#detail = "";
    if (written === undefined) return;
    const { key, file } = shownSubject(written);
    const subject = `${file === undefined ? "key" : "file"} ${JSON.stringify(file ?? key)}`;
    this.#detail = `the transaction function conflicts with its own write to the ${subject}, which it makes outside the transaction with a call such as app.put. That write commits by itself, in every attempt that makes it`;
    if (++this.#conflicts !== 2) return;
    const says = sentences(this.#detail, NEXT);
    if (this.#log) this.#log({ level: "warn", event: "outer-write", says });
    else warn("AYES_OUTER_WRITE", says);
  }

  explain<T>(result: FunctionResult<T>): FunctionResult<T> {
    if (result.outcome !== "aborted" || this.#detail === "") return result;
    return { ...result, why: { ...result.why, detail: this.#detail, next: NEXT } };
  }
}
