/** Serves the past of a cluster to the dashboard, read-only. */

import type { Status } from "../../../api/cluster/status.js";
import type { History, Past, PastValue } from "../../../cluster/history/types.js";
import { plainApp } from "../app.js";
import { ok, valueBody } from "../protocol/answers.js";
import { keysIn } from "../protocol/query-keys.js";
import { numberOf, queryOf, type Request } from "../protocol/request.js";
import { fromQuery, type HttpApp, mount, type Route } from "../route.js";
import { type Traced, traceRoutes } from "./traces.js";

type PastServed = { history: History; cluster: Traced };

const pastRoutes: readonly Route<PastServed>[] = [
  {
    method: "get",
    path: "/",
    answer: async (_, { history }) => ({ ...ok(history.past), headers: { vary: "accept" } }),
  },
  {
    method: "get",
    path: "/v1/status",
    answer: async (_, { history }) => ok(statusOf(history.past)),
  },
  {
    method: "get",
    path: "/v1/past",
    answer: fromQuery([], (_, { history }) => history.past),
  },
  {
    method: "get",
    path: "/v1/past/step",
    answer: async (request, { history }) => ok(momentIn(request, history)),
  },
];

/** Shows all of it: its caller checks the rights for that. */
export function pastApp(history: History): HttpApp {
  const app = plainApp();
  const tracing: Traced["tracing"] = {
    traces: async (query) => history.transactions(query),
    trace: async (txn) => history.trace(txn),
    observe: () => () => undefined,
  };
  mount<PastServed>(app, [...pastRoutes, ...traceRoutes], { history, cluster: { tracing } });
  return app;
}

function momentIn(request: Request, history: History): object {
  const query = queryOf(request, ["step", "replica", "limit", "prefix", "prefixJson", "from", "fromJson"]);
  const { step = "", replica, limit } = query;
  const moment = history.at({
    step: numberOf(step) as number,
    ...keysIn(query, ["prefix", "from"]),
    ...(replica !== undefined && { replica }),
    ...(limit !== undefined && { limit: numberOf(limit) as number }),
  });
  return { ...moment, values: moment.values.map(valueShown) };
}

function valueShown(found: PastValue): object {
  if (found.state !== "present") return found;
  const { value, ...rest } = found;
  return { ...rest, ...valueBody(value) };
}

function statusOf({ source, place, cluster, protocol, membership, nodes }: Past): Status {
  return {
    ...{ cluster, data: place, hosts: "processes", protocol, membership, chaos: false, over: source },
    nodes: nodes.map(({ id, role, epoch, problems }) => {
      const named = {
        id,
        role,
        host: "process" as const,
        pid: undefined,
        epoch,
        restarts: 0,
        state: "stopped" as const,
      };
      return { ...named, ...(problems.length > 0 && { reason: problems.join("; ") }) };
    }),
    inDoubt: [],
    lives: [],
    traffic: { committed: 0, aborted: {}, unknown: 0, spans: [] },
  };
}
