/** Finds the OpenTelemetry API. The application brings the SDK, and without one Ayes creates no spans. */

// The import is static, so that a bundler includes the package.
import * as api from "@opentelemetry/api";
import { messageOf } from "../support/thrown-values.js";
import { VERSION } from "../support/version.js";
import { warn, warnOnce } from "./warnings.js";

export type Api = typeof api;

/**
 * Where an SDK registers itself, even if it has another copy of the API. Our copy sees that registration only if its own minor version
 * is not newer. So package.json accepts old versions, and none that the current SDK does not support yet.
 */
const REGISTERED = Symbol.for("opentelemetry.js.api.1");
const NO_PROVIDER = new api.ProxyTracerProvider().getDelegate();
let hasFailed = false;

/** Returns the API if the application has registered a tracer. */
export function tracing(): Api | undefined {
  if (!(REGISTERED in globalThis)) return undefined;
  const provider = api.trace.getTracerProvider();
  if (!(provider instanceof api.ProxyTracerProvider) || provider.getDelegate() !== NO_PROVIDER) return api;
  const { trace, version } = Reflect.get(globalThis, REGISTERED) as { trace?: unknown; version: string };
  if (trace !== undefined && trace !== provider) {
    warnOnce(
      "AYES_TRACING",
      `Ayes creates no spans, because your SDK uses @opentelemetry/api ${version} and Ayes has a newer copy. ` +
        "Run `npm dedupe`, or upgrade @opentelemetry/api",
    );
  }
  return undefined;
}

export function isTraced(): boolean {
  return tracing() !== undefined;
}

/** The active context as a list of one, if the application has registered a tracer. */
export function activeContexts(): object[] | undefined {
  return isTraced() ? [api.context.active()] : undefined;
}

/** Runs `work` below the span that these headers name (`traceparent`). */
export function onBehalfOf<T>(headers: Readonly<Record<string, unknown>>, work: () => T): T {
  if (!isTraced()) return work();
  const active = api.context.active();
  return api.context.with(guarded(() => api.propagation.extract(active, headers)) ?? active, work);
}

/** Returns a span that records nothing if the SDK throws. */
export function startSpan(name: string, options: api.SpanOptions, parent?: api.Context): api.Span {
  const span = guarded(() => api.trace.getTracer("ayes", VERSION).startSpan(name, options, parent));
  return span ?? api.trace.wrapSpanContext(api.INVALID_SPAN_CONTEXT);
}

export function endSpan(span: api.Span, endedAt?: number): void {
  guarded(() => span.end(endedAt));
}

/** The SDK passes on what the application's samplers, processors and propagators throw. That must not fail a job or a commit. */
function guarded<T>(call: () => T): T | undefined {
  try {
    return call();
  } catch (error) {
    if (!hasFailed)
      warn(
        "AYES_TRACING",
        `the OpenTelemetry SDK threw, so spans may be missing. Jobs and transactions are not affected: ${messageOf(error)}`,
      );
    hasFailed = true;
    return undefined;
  }
}
