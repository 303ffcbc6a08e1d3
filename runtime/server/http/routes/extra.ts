/** Calls that are served beside those of the cluster, such as the dashboard's: JSON in, JSON out, for admins. */

import { ok } from "../protocol/answers.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";

export type Extra = {
  name: string;
  /** Without it, JSON is posted, with `word` in the header `x-ayes`. */
  method?: "get" | "post";
  /** Path, which may end in `{id}`: `answer` gets the id. */
  path: string;
  summary: string;
  word: string;
  /** The fields that a posted body may have. Default: none. */
  fields?: readonly string[];
  answer(body: Record<string, unknown>, id?: string): Promise<object>;
};

export function extraRoute({ name, method = "post", path, summary, word, fields = [], answer }: Extra): Route {
  const body = s.partial(Object.fromEntries(fields.map((field) => [field, s.ANY])), "The arguments of the call.");
  return {
    operationId: name,
    summary,
    method,
    path,
    role: "admin",
    ...(method === "post" ? { word, body } : { ignoresUnknown: true }),
    responses: { 200: s.json(s.openObject(), "The result of the call.") },
    answer: async ({ body, subject }) => ok(await answer(body, path.endsWith("{id}") ? subject : undefined)),
  };
}
