/** The least that keeps spans: what a program brings to the API of OpenTelemetry, without its SDK. */

import { AsyncLocalStorage } from "node:async_hooks";
import {
  type Attributes,
  type Context,
  type ContextManager,
  context,
  propagation,
  ROOT_CONTEXT,
  type Span,
  type SpanContext,
  type SpanOptions,
  type TextMapPropagator,
  TraceFlags,
  trace,
} from "@opentelemetry/api";

export type KeptSpan = {
  name: string;
  traceId: string;
  spanId: string;
  parent: string | undefined;
  attributes: Attributes;
  beganAt: number;
  endedAt: number | undefined;
  failed: boolean;
};

/** Keeps all spans of this program from now on. */
export function keepSpans(): KeptSpan[] {
  const kept: KeptSpan[] = [];
  const startSpan = (name: string, options: SpanOptions = {}, around: Context = context.active()) => {
    const span = new Keeping(name, options, trace.getSpanContext(around));
    kept.push(span.kept);
    return span as unknown as Span;
  };
  const startActiveSpan = () => {
    throw new Error("not needed");
  };
  trace.setGlobalTracerProvider({ getTracer: () => ({ startSpan, startActiveSpan }) });
  context.setGlobalContextManager(new Contexts());
  propagation.setGlobalPropagator(TRACE_PARENT);
  return kept;
}

class Keeping {
  readonly kept: KeptSpan;

  constructor(name: string, { attributes = {}, startTime }: SpanOptions, parent: SpanContext | undefined) {
    const spanId = Math.random().toString(16).slice(2).padEnd(16, "0").slice(0, 16);
    const traceId = parent?.traceId ?? spanId.repeat(2);
    const beganAt = typeof startTime === "number" ? startTime : Date.now();
    const about = { name, traceId, spanId, parent: parent?.spanId, attributes: { ...attributes } };
    this.kept = { ...about, beganAt, endedAt: undefined, failed: false };
  }

  spanContext(): SpanContext {
    const { traceId, spanId } = this.kept;
    return { traceId, spanId, traceFlags: TraceFlags.SAMPLED };
  }

  isRecording(): boolean {
    return true;
  }

  setAttribute(name: string, value: string): void {
    this.kept.attributes[name] = value;
  }

  setStatus(): void {
    this.kept.failed = true;
  }

  end(at = Date.now()): void {
    this.kept.endedAt = at;
  }
}

class Contexts implements ContextManager {
  readonly #storage = new AsyncLocalStorage<Context>();

  active(): Context {
    return this.#storage.getStore() ?? ROOT_CONTEXT;
  }

  with<A extends unknown[], F extends (...args: A) => ReturnType<F>>(
    around: Context,
    work: F,
    self?: ThisParameterType<F>,
    ...args: A
  ): ReturnType<F> {
    return this.#storage.run(around, () => work.apply(self, args));
  }

  bind<T>(_: Context, target: T): T {
    return target;
  }

  enable(): this {
    return this;
  }

  disable(): this {
    return this;
  }
}

const TRACE_PARENT: TextMapPropagator = {
  inject: () => undefined,
  fields: () => ["traceparent"],
  extract: (around, carrier, getter) => {
    const [, traceId, spanId] = /^00-(\w{32})-(\w{16})-01$/.exec(String(getter.get(carrier, "traceparent"))) ?? [];
    if (traceId === undefined || spanId === undefined) return around;
    return trace.setSpanContext(around, { traceId, spanId, traceFlags: TraceFlags.SAMPLED, isRemote: true });
  },
};
