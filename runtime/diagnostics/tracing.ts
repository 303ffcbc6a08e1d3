/** Finds the OpenTelemetry API. The application brings the SDK, and without one Ayes creates no spans. */

import { createRequire } from "node:module";
import type { Tracer } from "@opentelemetry/api";
import { VERSION } from "../support/version.js";
import { warnOnce } from "./warnings.js";

export type Api = typeof import("@opentelemetry/api");

/**
 * Where an SDK registers itself, even if it has another copy of the API. Our copy sees that registration only if its own minor version
 * is not newer. So package.json accepts old versions, and none that the current SDK does not support yet.
 */
const REGISTERED = Symbol.for("opentelemetry.js.api.1");
let loaded: { api: Api; nobody: unknown } | undefined;

/** Returns the API if the application has registered a tracer. It is loaded only then, because that takes 5% of the time to open a cluster. */
export function tracing(): Api | undefined {
  if (!(REGISTERED in globalThis)) return undefined;
  loaded ??= load();
  const { api, nobody } = loaded;
  const provider = api.trace.getTracerProvider();
  if (!(provider instanceof api.ProxyTracerProvider) || provider.getDelegate() !== nobody) return api;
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

function load(): { api: Api; nobody: unknown } {
  const api = createRequire(import.meta.url)("@opentelemetry/api") as Api;
  return { api, nobody: new api.ProxyTracerProvider().getDelegate() };
}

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

export function tracerOf({ trace }: Api): Tracer {
  return trace.getTracer("ayes", VERSION);
}
