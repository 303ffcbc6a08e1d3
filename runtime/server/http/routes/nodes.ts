/** Routes for replicas that come and go: add, remove and replace one. */

import { fromBody, type Route } from "../route.js";

export const nodeRoutes: readonly Route[] = [
  {
    operationId: "addNode",
    method: "post",
    path: "/v1/nodes",
    call: "addNode",
    word: "nodes",
    answer: fromBody(["id", "at"], ({ id, at }, { cluster }) =>
      cluster.nodes.add(id as string | undefined, { at: at as string | undefined }),
    ),
  },
  {
    operationId: "removeNode",
    method: "post",
    path: "/v1/nodes/{id}/remove",
    call: "removeNode",
    word: "nodes",
    answer: fromBody([], (_, { cluster }, node) => cluster.nodes.remove(node)),
  },
  {
    operationId: "replaceNode",
    method: "post",
    path: "/v1/nodes/{id}/replace",
    call: "replaceNode",
    word: "nodes",
    answer: fromBody(["at"], ({ at }, { cluster }, node) =>
      cluster.nodes.replace(node, { at: at as string | undefined }),
    ),
  },
];
