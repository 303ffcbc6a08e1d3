/**
 * Records transactions as spans of OpenTelemetry, through its API alone: the program brings the library that keeps
 * them. Without one nothing is measured for it.
 */

import { createRequire } from "node:module";
import type { Context, Span, Tracer } from "@opentelemetry/api";
import type { NodeId, ProtocolName, TxnId } from "../../../../actors/transaction.js";
import type { Result } from "../../../api/operations.js";
import { VERSION } from "../../../support/version.js";
import type { TimedPhase } from "./phases.js";

export type About = { protocol: ProtocolName; replicas: readonly NodeId[]; operations: number };

/** Transactions whose acknowledgements are waited for: they come when the client has long been answered. */
const OPEN_MOST = 10_000;

type Api = typeof import("@opentelemetry/api");

/** Where libraries that keep spans register with the API, also with another copy of it. */
const REGISTERED = Symbol.for("opentelemetry.js.api.1");
let loaded: { api: Api; nobody: unknown } | undefined;

/** The API, if this program keeps spans. Loaded only then: its many files take a twentieth of what it costs to open a cluster. */
function tracing(): Api | undefined {
  if (!(REGISTERED in globalThis)) return undefined;
  loaded ??= load();
  const { api, nobody } = loaded;
  const provider = api.trace.getTracerProvider();
  return provider instanceof api.ProxyTracerProvider && provider.getDelegate() === nobody ? undefined : api;
}

function load(): { api: Api; nobody: unknown } {
  const api = createRequire(import.meta.url)("@opentelemetry/api") as Api;
  return { api, nobody: new api.ProxyTracerProvider().getDelegate() };
}

/** Whether this program keeps spans. */
export function isTraced(): boolean {
  return tracing() !== undefined;
}

/** Runs `work` below the span that these headers name (`traceparent`). */
export function onBehalfOf<T>(headers: Readonly<Record<string, unknown>>, work: () => T): T {
  const api = tracing();
  if (!api) return work();
  const { context, propagation } = api;
  return context.with(propagation.extract(context.active(), headers), work);
}

export class Spans {
  /** The span of each transaction, under which its phases stand. */
  readonly #open = new Map<TxnId, Context>();

  /** Records one span for the transaction, below that of the caller. */
  during(txn: TxnId, about: About, run: () => Promise<Result>): Promise<Result> {
    const api = tracing();
    return api ? this.#trace(api, txn, about, run) : run();
  }

  async #trace(api: Api, txn: TxnId, about: About, run: () => Promise<Result>): Promise<Result> {
    const { protocol, replicas, operations } = about;
    const attributes = {
      "ayes.transaction.id": txn,
      "ayes.transaction.protocol": protocol,
      "ayes.transaction.operations": operations,
      "ayes.replicas": [...replicas],
    };
    const span = tracerOf(api).startSpan("ayes.transaction", { attributes });
    if (!span.isRecording()) return run();
    this.#keep(txn, api.trace.setSpan(api.context.active(), span));
    const result = await run();
    end(span, result, api);
    return result;
  }

  /** Adds the phases that a coordinator has measured. They may come before the answer or after it. */
  add(phases: readonly TimedPhase[], node: NodeId): void {
    const api = tracing();
    if (!api) return;
    for (const { txn, phase, beganAt, endedAt } of phases) {
      const parent = this.#open.get(txn);
      if (!parent) continue;
      const attributes = { "ayes.transaction.id": txn, "ayes.node": node };
      tracerOf(api).startSpan(`ayes.${phase}`, { attributes, startTime: beganAt }, parent).end(endedAt);
    }
  }

  #keep(txn: TxnId, parent: Context): void {
    this.#open.set(txn, parent);
    const [oldest] = this.#open.keys();
    if (this.#open.size > OPEN_MOST && oldest !== undefined) this.#open.delete(oldest);
  }
}

function tracerOf({ trace }: Api): Tracer {
  return trace.getTracer("ayes", VERSION);
}

/** Ends a span. An abort is an answer, not a failure. */
function end(span: Span, result: Result, { SpanStatusCode }: Api): void {
  span.setAttribute("ayes.transaction.outcome", result.outcome);
  if (result.outcome !== "committed") span.setAttribute("ayes.transaction.reason", result.why.code);
  if (result.outcome === "unknown") span.setStatus({ code: SpanStatusCode.ERROR, message: result.why.code });
  span.end();
}
