/** Health checks for supervisors and load balancers: whether the process answers, and whether its cluster serves. They need no token. */

import type { HttpBindings } from "@hono/node-server";
import type { Cluster } from "../../api/cluster/cluster.js";
import type { Status } from "../../api/cluster/status.js";
import { TIMED_OUT, within } from "../../async/deadline.js";
import { SingleFlight } from "../../async/single-flight.js";
import { type Answer, errorBody } from "./protocol/answers.js";
import { pathOf, type Request } from "./protocol/request.js";
import { send } from "./protocol/send.js";
import type { HttpApp } from "./route.js";

/** Why it does not serve now; undefined when it does. */
export type Readiness = () => Promise<string | undefined>;

export const HEALTHY = "/healthz";
const READY = "/readyz";
export const HEALTH_PATHS: readonly string[] = [HEALTHY, READY];

/** Checks that come sooner get the last result. */
const FRESH_MS = 500;
/** Kubernetes waits for a second by default. */
const PATIENCE_MS = 500;

export function mountHealth(app: HttpApp, isReady: Readiness): void {
  const readiness = async (request: Request): Promise<Response> => {
    const reason = await isReady().catch((error: Error) => error.message);
    return send(request, reason === undefined ? { status: 200, body: { ready: true } } : notYet(reason));
  };
  app.on(["GET", "OPTIONS"], HEALTHY, (request) => send(request, { status: 200, body: { healthy: true } }));
  app.on(["GET", "OPTIONS"], READY, readiness);
  app.options("/", readiness);
}

/** By default, HAProxy probes with the method `OPTIONS` and the path `/`. */
export function isProbe(env: HttpBindings): boolean {
  const path = pathOf(env);
  return HEALTH_PATHS.includes(path) || (env.incoming.method === "OPTIONS" && path === "/");
}

/** The answer of a server that does not serve now. */
export function notYet(detail: string): Answer {
  const body = { ready: false, ...errorBody({ code: "unavailable", detail }) };
  return { status: 503, body, headers: { "retry-after": "1" } };
}

/** Asks the nodes of a cluster. While busy nodes take long to answer, the probe gets the result of the check before. */
export function readinessOf(cluster: Pick<Cluster, "status">, obstacle?: Readiness): Readiness {
  const checks = new SingleFlight<string | undefined>();
  let latest: string | undefined;
  const check = async (): Promise<string | undefined> => {
    latest = obstacleIn(await cluster.status());
    return latest;
  };
  return cached(async () => {
    const [reason, other] = await Promise.all([within(PATIENCE_MS, checks.run(check)), obstacle?.()]);
    return (reason === TIMED_OUT ? latest : reason) ?? other;
  });
}

/** The probe needs no token, so a flood of requests must not reach the engine. */
export function cached(check: Readiness): Readiness {
  let found: { at: number; reason: Promise<string | undefined> } | undefined;
  return () => {
    const now = performance.now();
    if (!found || now - found.at > FRESH_MS) found = { at: now, reason: check() };
    return found.reason;
  };
}

function obstacleIn({ nodes }: Pick<Status, "nodes">): string | undefined {
  const replaying = nodes.filter(({ state }) => state === "starting").map(({ id }) => id);
  if (replaying.length > 0) return `nodes are still replaying their logs: ${replaying.join(", ")}`;
  if (nodes.some(({ role, state }) => role !== "coordinator" && state === "up")) return undefined;
  return "no replica is up";
}
