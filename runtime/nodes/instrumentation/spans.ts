/** Records the transactions of a cluster as OpenTelemetry spans. */

import type { Context, Span } from "@opentelemetry/api";
import type { NodeId, ProtocolName, TxnId } from "../../../actors/transaction.js";
import type { Result } from "../../api/operations.js";
import { type Api, endSpan, startSpan, tracing } from "../../diagnostics/tracing.js";
import type { TimedPhase } from "./phases.js";

export type About = { protocol: ProtocolName; replicas: readonly NodeId[]; operations: number };

/** Transactions whose acknowledgements are waited for: they come when the client has long been answered. */
const OPEN_MOST = 10_000;

export class Spans {
  /** The span of each transaction, under which its phases stand. */
  readonly #open = new Map<TxnId, Context>();

  /**
   * Records one span for the transaction, below that of the caller. A batch belongs to no trace of its callers, so each of them gets a span
   * that links to the span of the batch.
   */
  during(
    txn: TxnId,
    about: About,
    callers: readonly object[] | undefined,
    run: () => Promise<Result>,
  ): Promise<Result> {
    const api = tracing();
    return api ? this.#trace(api, txn, about, (callers as Context[]) ?? [api.context.active()], run) : run();
  }

  async #trace(api: Api, txn: TxnId, about: About, callers: Context[], run: () => Promise<Result>): Promise<Result> {
    const { protocol, replicas, operations } = about;
    const attributes = {
      "ayes.transaction.id": txn,
      "ayes.transaction.protocol": protocol,
      "ayes.transaction.operations": operations,
      "ayes.replicas": [...replicas],
    };
    const only = callers.length === 1 ? callers[0] : undefined;
    const span = startSpan(only ? "ayes.transaction" : "ayes.batch", { attributes }, only ?? api.ROOT_CONTEXT);
    const links = [{ context: span.spanContext() }];
    const ofCallers = only
      ? []
      : callers.map((caller) =>
          startSpan("ayes.transaction", { attributes: { "ayes.transaction.id": txn }, links }, caller),
        );
    if (span.isRecording()) this.#keep(txn, api.trace.setSpan(only ?? api.ROOT_CONTEXT, span));
    const result = await run();
    for (const one of [span, ...ofCallers]) end(one, result, api);
    return result;
  }

  /** Adds the phases that a coordinator has measured. They may come before the answer or after it. */
  add(phases: readonly TimedPhase[], node: NodeId): void {
    for (const { txn, phase, beganAt, endedAt } of phases) {
      const parent = this.#open.get(txn);
      if (!parent) continue;
      const attributes = { "ayes.transaction.id": txn, "ayes.node": node };
      endSpan(startSpan(`ayes.${phase}`, { attributes, startTime: beganAt }, parent), endedAt);
    }
  }

  #keep(txn: TxnId, parent: Context): void {
    this.#open.set(txn, parent);
    const [oldest] = this.#open.keys();
    if (this.#open.size > OPEN_MOST && oldest !== undefined) this.#open.delete(oldest);
  }
}

/** Ends a span. An abort is an answer, not a failure. */
function end(span: Span, result: Result, { SpanStatusCode }: Api): void {
  span.setAttribute("ayes.transaction.outcome", result.outcome);
  if (result.outcome !== "committed") span.setAttribute("ayes.transaction.reason", result.why.code);
  if (result.outcome === "unknown") span.setStatus({ code: SpanStatusCode.ERROR, message: result.why.code });
  endSpan(span);
}
