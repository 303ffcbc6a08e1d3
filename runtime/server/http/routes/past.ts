/** Serves the past of a cluster to the dashboard, read-only. */

import type { Status } from "../../../api/cluster/status.js";
import type { History, Past, PastValue } from "../../../cluster/history/types.js";
import { requireCall } from "../../access/rights.js";
import type { Api } from "../app.js";
import { ok, valueBody } from "../protocol/answers.js";
import { keysIn } from "../protocol/query-keys.js";
import { numberOf, type Query } from "../protocol/request.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { KeyInQuery, KeyJson, Limit, NodeName } from "./schemas.js";
import { type Traced, traceRoutes } from "./traces.js";

type PastServed = { history: History; cluster: Traced };

const BOUNDS = { prefix: KeyInQuery, prefixJson: KeyJson, from: KeyInQuery, fromJson: KeyJson };

const pastRoutes: readonly Route<PastServed>[] = [
  {
    method: "get",
    path: "/",
    ignoresUnknown: true,
    answer: (_, { history }) => ({ ...ok(history.past), headers: { vary: "accept" } }),
  },
  {
    method: "get",
    path: "/v1/status",
    ignoresUnknown: true,
    answer: (_, { history }) => ok(statusOf(history.past)),
  },
  {
    method: "get",
    path: "/v1/past",
    answer: (_, { history }) => ok(history.past),
  },
  {
    method: "get",
    path: "/v1/past/step",
    query: s.partial({ step: s.integer(), replica: NodeName, limit: Limit, ...BOUNDS }),
    answer: ({ query }, { history }) => ok(momentIn(query, history)),
  },
];

/** Shows all of the past, and so only to clients that may read the logs. */
export function pastApi(history: History): Api<PastServed> {
  const tracing: Traced["tracing"] = {
    traces: async (query) => history.transactions(query),
    trace: async (txn) => history.trace(txn),
    observe: () => () => undefined,
  };
  return {
    routes: [...pastRoutes, ...traceRoutes],
    servedFor(grant) {
      requireCall({ grant, chaos: false }, "log");
      return { history, cluster: { tracing } };
    },
  };
}

function momentIn(query: Query, history: History): object {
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
