/**
 * The OpenTelemetry spans of jobs, by the semantic conventions for messaging. A job stores the context of the span that sent it, and the
 * spans of its attempts and steps link to that span. Without a tracer, each function here only looks up one global.
 */

import type { Attributes, Context, Link, Span, SpanOptions } from "@opentelemetry/api";
import { AyesError } from "../../../api/errors.js";
import type { FunctionEnd } from "../../../api/transactions.js";
import { type Api, endSpan, startSpan, tracing } from "../../../diagnostics/tracing.js";
import { messageOf } from "../../../support/thrown-values.js";
import type { ClaimedJob, Ending, NewJob } from "../job-store.js";
import { outcomeOf } from "./attempt-meter.js";

/** The header `traceparent` of W3C Trace Context. */
const TRACEPARENT = /^00-([0-9a-f]{32})-([0-9a-f]{16})-([0-9a-f]{2})(?: |$)/;

export class JobSpan {
  readonly #api: Api;
  readonly #span: Span;
  readonly #context: Context;

  constructor(api: Api, name: string, options: SpanOptions, parent: Context = api.context.active()) {
    this.#api = api;
    this.#span = startSpan(name, options, parent);
    this.#context = api.trace.setSpan(parent, this.#span);
  }

  get traceparent(): string | undefined {
    const { traceId, spanId, traceFlags } = this.#span.spanContext();
    const text = `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, "0")}`.toLowerCase();
    return TRACEPARENT.test(text) && this.#api.isValidTraceId(traceId) ? text : undefined;
  }

  /** Makes this span the parent of the spans that `work` starts. */
  run<T>(work: () => T): T {
    return this.#api.context.with(this.#context, work);
  }

  /** Runs `work` below this span, and ends the span with it. A synchronous error stays synchronous. */
  around<T>(work: () => Promise<T>, end: (value: T) => void = () => endSpan(this.#span)): Promise<T> {
    const fail = (thrown: unknown): never => {
      this.endSend({ thrown });
      throw thrown;
    };
    try {
      return this.run(work).then((value) => {
        end(value);
        return value;
      }, fail);
    } catch (thrown) {
      return fail(thrown);
    }
  }

  /** Ends the span with the outcome of the transaction that sends the job. */
  endSend(ended: FunctionEnd<unknown> | { thrown: unknown }): void {
    if ("thrown" in ended) this.#fail(typeOf(ended.thrown), messageOf(ended.thrown));
    else if (ended.outcome !== "committed") this.#fail(ended.why.code, ended.why.detail);
    endSpan(this.#span);
  }

  /** There is no ending if `job.transaction()` has completed the job. */
  endAttempt(ending: Ending | undefined): void {
    this.#span.setAttribute("ayes.job.outcome", outcomeOf(ending));
    if (ending?.kind === "failed" && !ending.cancels) {
      const [message = ""] = ending.error.split("\n", 1);
      this.#fail(/^(\w*Error)\b/.exec(message)?.[1] ?? "_OTHER", message);
    }
    endSpan(this.#span);
  }

  #fail(type: string, message: string | undefined): void {
    this.#span.setAttribute("error.type", type);
    this.#span.setStatus({ code: this.#api.SpanStatusCode.ERROR, message: message ?? type });
  }
}

/** Starts the producer span below the active span, and stores its context in the job. */
export function startSend(job: NewJob): JobSpan | undefined {
  const api = tracing();
  if (!api) return undefined;
  const options = { kind: api.SpanKind.PRODUCER, attributes: attributesOf(job, "send") };
  const span = new JobSpan(api, `send ${job.queue}`, options);
  job.traceparent = span.traceparent;
  return span;
}

/** Each attempt has a trace of its own. The span that was active when the worker started has nothing to do with the job. */
export function startAttempt(job: ClaimedJob): JobSpan | undefined {
  const api = tracing();
  if (!api) return undefined;
  const attributes = { ...attributesOf(job, "process"), "ayes.job.attempt": job.attempt };
  const options = { kind: api.SpanKind.CONSUMER, attributes, links: linksOf(job) };
  return new JobSpan(api, `process ${job.queue}`, options, api.ROOT_CONTEXT);
}

export function inStepSpan<T>(
  job: ClaimedJob,
  step: { kind: string; name: string },
  work: () => Promise<T>,
): Promise<T> {
  const api = tracing();
  if (!api) return work();
  const attributes = { ...identityOf(job), "ayes.step.name": step.name, "ayes.step.kind": step.kind };
  return new JobSpan(api, `${step.kind} ${step.name}`, { attributes, links: linksOf(job) }).around(work);
}

/** Runs background work outside of the span that was active when its loop was started or woken. */
export function inOwnTrace<T>(work: () => T): T {
  const api = tracing();
  return api ? api.context.with(api.ROOT_CONTEXT, work) : work();
}

export function traceIdIn(traceparent: string | undefined): string | undefined {
  return TRACEPARENT.exec(traceparent ?? "")?.[1];
}

function identityOf({ queue, id }: Pick<NewJob, "queue" | "id">): Attributes {
  return { "messaging.system": "ayes", "messaging.destination.name": queue, "messaging.message.id": id };
}

function attributesOf(job: Pick<NewJob, "queue" | "id">, operation: "send" | "process"): Attributes {
  return { ...identityOf(job), "messaging.operation.name": operation, "messaging.operation.type": operation };
}

function linksOf({ traceparent = "" }: ClaimedJob): Link[] {
  const [, traceId, spanId, flags = ""] = TRACEPARENT.exec(traceparent) ?? [];
  if (traceId === undefined || spanId === undefined) return [];
  return [{ context: { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true } }];
}

function typeOf(thrown: unknown): string {
  if (thrown instanceof AyesError) return thrown.code;
  return thrown instanceof Error ? thrown.name : "_OTHER";
}
