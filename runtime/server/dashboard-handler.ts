/** Implements `app.dashboard()`. The HTTP server's code and the page are loaded on the first request. */

import { AyesError } from "../api/errors.js";
import type { DashboardHandler, DashboardOptions } from "../api/store.js";
import { Lazy } from "../async/lazy.js";
import type { Engine } from "../engines/engine.js";
import type { EngineStore } from "../transactions/store.js";
import { mustBe } from "../validation/expectations.js";
import { requireObject } from "../validation/transactions.js";
import type { Shown } from "./http/dashboard/store-app.js";

/** A path without a query, a fragment, or the placeholders of a router. */
const BASE = /^(?:\/[^/?#*:{}[\]\\]+)*\/?$/;

const UNAUTHORIZED = { code: "forbidden", detail: "the application has not authorized this request" } as const;
const SIGN_IN = "sign in to the application. Its function authorize must return true";

/** A route handler of Next.js calls `dashboard()` for each request, and must not set up the routes each time. */
const handlers = new WeakMap<EngineStore, Map<string, DashboardHandler>>();

/** Unknown options are refused, because a misspelt `readOnly` would allow changes. */
export function dashboardHandler(
  store: EngineStore,
  engine: Engine,
  options: DashboardOptions | undefined,
): DashboardHandler {
  const fields = ["authorize", "base", "readOnly"];
  const { authorize, base = "/", readOnly = false } = requireObject(options ?? {}, "the options", fields);
  if (typeof authorize !== "function") {
    throw new AyesError(
      "invalid",
      "dashboard() requires the option authorize, because it shows all keys, files and jobs",
      {
        next: "pass your login check, as in dashboard({ authorize: (request) => isAdmin(request) })",
      },
    );
  }
  if (typeof base !== "string" || !BASE.test(base)) throw mustBe("base", 'a path such as "/admin/ayes"', base);
  if (typeof readOnly !== "boolean") throw mustBe("readOnly", "true or false", readOnly);
  // The URL of a request is percent-encoded, so the base must be too.
  const prefix = new URL(base, "http://localhost").pathname.replace(/\/$/, "");
  const ofStore = handlers.getOrInsert(store, new Map());
  const name = `${readOnly} ${prefix}`;
  const handler = ofStore.getOrInsertComputed(name, () => loadedLater({ store, engine, readOnly }, prefix));
  return async (request) => {
    const verdict: unknown = await authorize(request);
    if (verdict === true) return handler(request);
    // A framework can replace the global class, so `instanceof` would miss some responses.
    if (typeof Object(verdict).arrayBuffer === "function") return verdict as Response;
    const { errorBody } = await import("./http/protocol/answers.js");
    return Response.json(errorBody(UNAUTHORIZED, SIGN_IN), { status: 403, headers: { "cache-control": "no-store" } });
  };
}

function loadedLater(shown: Shown, base: string): DashboardHandler {
  const handler = new Lazy(async () => (await import("./http/dashboard/mounted.js")).mountedDashboard(shown, base));
  return async (request) => (await handler.get())(request);
}
