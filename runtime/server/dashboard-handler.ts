/** Implements `app.dashboard()`. The HTTP server's code and the page are loaded on the first request. */

import type { DashboardHandler, DashboardOptions } from "../api/store.js";
import { Lazy } from "../async/lazy.js";
import type { Engine } from "../engines/engine.js";
import type { EngineStore } from "../transactions/store.js";
import { mustBe } from "../validation/expectations.js";
import { requireObject } from "../validation/transactions.js";
import type { Shown } from "./http/dashboard/store-app.js";

/** A path without a query, a fragment, or the placeholders of a router. */
const BASE = /^(?:\/[^/?#*:{}[\]\\]+)*\/?$/;

/** A route handler of Next.js calls `dashboard()` for each request, and must not set up the routes each time. */
const handlers = new WeakMap<EngineStore, Map<string, DashboardHandler>>();

/** Unknown options are refused, because a misspelt `readOnly` would allow changes. */
export function dashboardHandler(store: EngineStore, engine: Engine, options: DashboardOptions = {}): DashboardHandler {
  const { base = "/", readOnly = false } = requireObject(options, "the options", ["base", "readOnly"]);
  if (typeof base !== "string" || !BASE.test(base)) throw mustBe("base", 'a path such as "/admin/ayes"', base);
  if (typeof readOnly !== "boolean") throw mustBe("readOnly", "true or false", readOnly);
  // The URL of a request is percent-encoded, so the base must be too.
  const prefix = new URL(base, "http://localhost").pathname.replace(/\/$/, "");
  const ofStore = handlers.get(store) ?? new Map<string, DashboardHandler>();
  const name = `${readOnly} ${prefix}`;
  const handler = ofStore.get(name) ?? loadedLater({ store, engine, readOnly }, prefix);
  handlers.set(store, ofStore.set(name, handler));
  return handler;
}

function loadedLater(shown: Shown, base: string): DashboardHandler {
  const handler = new Lazy(async () => (await import("./http/dashboard/mounted.js")).mountedDashboard(shown, base));
  return async (request) => (await handler.get())(request);
}
