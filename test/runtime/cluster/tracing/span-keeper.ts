/** Registers OpenTelemetry's SDK, and keeps its spans as plain records. */

import { type Attributes, context, type HrTime, propagation, SpanStatusCode, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { W3CTraceContextPropagator } from "@opentelemetry/core";
import { type ReadableSpan, TracerProvider } from "@opentelemetry/sdk-trace";

export type KeptSpan = {
  name: string;
  traceId: string;
  spanId: string;
  parent: string | undefined;
  kind: number | undefined;
  /** The ids of the linked spans. */
  links: string[];
  attributes: Attributes;
  beganAt: number;
  endedAt: number | undefined;
  failed: boolean;
};

/** Keeps all spans of this process from now on, in the order of their starts. `onEvent` runs inside the span processor. */
export function keepSpans(onEvent?: (event: "start" | "end") => void): KeptSpan[] {
  const kept: KeptSpan[] = [];
  const records = new WeakMap<ReadableSpan, KeptSpan>();
  const processor = {
    onStart(span: ReadableSpan) {
      onEvent?.("start");
      const record = recordOf(span);
      records.set(span, record);
      kept.push(record);
    },
    onEnd(span: ReadableSpan) {
      onEvent?.("end");
      Object.assign(records.get(span) ?? {}, recordOf(span));
    },
    forceFlush: async () => undefined,
    shutdown: async () => undefined,
  };
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [processor] }));
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  return kept;
}

/** Runs `work` with a tracer that records every span and exports none. */
export function whileTraced<T>(work: () => Promise<T>): Promise<T> {
  trace.setGlobalTracerProvider(new TracerProvider());
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  return work().finally(() => {
    trace.disable();
    context.disable();
  });
}

function recordOf(span: ReadableSpan): KeptSpan {
  const { traceId, spanId } = span.spanContext();
  return {
    name: span.name,
    traceId,
    spanId,
    parent: span.parentSpanContext?.spanId,
    kind: span.kind,
    links: span.links.map((link) => link.context.spanId),
    attributes: span.attributes,
    beganAt: millisecondsOf(span.startTime),
    endedAt: span.ended ? millisecondsOf(span.endTime) : undefined,
    failed: span.status.code === SpanStatusCode.ERROR,
  };
}

function millisecondsOf([seconds, nanoseconds]: HrTime): number {
  return seconds * 1000 + nanoseconds / 1e6;
}
