/** The job that the option `onFailure` sends. Each store writes it in the commit that dead-letters the failed job. */

import type { Value as Encoded } from "../../../actors/transaction.js";
import { newId } from "../../encoding/ids.js";
import { decodeValue, encodeValue } from "../../encoding/values.js";
import { tryOr } from "../../support/thrown-values.js";
import type { Ending, NewJob } from "./job-store.js";

type DeadLetter = Ending & { kind: "failed"; retryMs: undefined; onFailure: string };

export function needsNotice(ending: Ending): ending is DeadLetter {
  return ending.kind === "failed" && ending.retryMs === undefined && ending.onFailure !== undefined;
}

/** Data that is too large or too deeply nested for the notice is left out, because the notice itself must not be lost. */
export function noticeOf({ job, error, message, onFailure }: DeadLetter, data: Encoded): NewJob {
  const { queue, id, traceparent } = job;
  // The conversion replaces lone surrogates, which the data of a job cannot contain.
  const text = Buffer.from(error).toString();
  // A worker that uses the HTTP API reports only a text.
  const notice = { queue, id, error: text, message: message ?? text.split("\n", 1).join("") };
  return {
    queue: onFailure,
    id: newId(),
    isNamed: false,
    replace: false,
    data: tryOr(encodeValue(notice), () => encodeValue({ ...notice, data: decodeValue(data) })),
    priority: 0,
    group: undefined,
    delayMs: undefined,
    at: undefined,
    traceparent,
  };
}
