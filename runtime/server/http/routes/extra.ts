/** Calls that are served beside those of the cluster, such as the dashboard's: JSON in, JSON out, for admins. */

import { requireRole } from "../../access/rights.js";
import { ok } from "../protocol/answers.js";
import { readObject } from "../protocol/request.js";
import type { Route } from "../route.js";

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
  const hasId = path.endsWith("{id}");
  return {
    operationId: name,
    method,
    path,
    summary,
    ...(method === "post"
      ? { describedAs: hasId ? "postExtraWithId" : "postExtra", word }
      : { describedAs: "getExtra" }),
    async answer(request, { rights }, id) {
      requireRole(rights.grant, "admin");
      const body = method === "get" ? {} : await readObject(request, fields);
      return ok(await answer(body, hasId ? id : undefined));
    },
  };
}
