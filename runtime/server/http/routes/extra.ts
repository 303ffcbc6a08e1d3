/** Calls that are served beside those of the cluster, such as the dashboard's: JSON in, JSON out, for admins. */

import { z } from "@hono/zod-openapi";
import { requireRole } from "../../access/rights.js";
import { ok } from "../protocol/answers.js";
import { readObject } from "../protocol/request.js";
import type { Route } from "../route.js";
import { Anything, BAD, DOWN, Id, json } from "../schemas.js";

export type Extra = {
  name: string;
  /** Without it, JSON is posted, with `word` in the header `x-ayes`. */
  method?: "get" | "post";
  /** Path, which may end in `{id}`: `answer` gets the id. */
  path: string;
  summary: string;
  word: string;
  answer(body: Record<string, unknown>, id?: string): Promise<object>;
};

export function extraRoute({ name, method = "post", path, summary, word, answer }: Extra): Route {
  const hasId = path.endsWith("{id}");
  const asked = { ...(hasId && { params: z.object({ id: Id }) }), body: json(Anything, "The arguments of the call.") };
  return {
    operationId: name,
    method,
    path,
    summary,
    responses: { 200: json(Anything, "The result of the call."), ...BAD, ...DOWN },
    ...(method === "post" && { request: asked, word }),
    async answer(request, { rights }, id) {
      requireRole(rights.grant, "admin");
      const body = method === "get" ? {} : await readObject(request);
      return ok(await answer(body, hasId ? id : undefined));
    },
  };
}
