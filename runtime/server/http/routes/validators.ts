/** Routes for validators: the rule by which a node votes. */

import { checkRule } from "../../../validation/validators.js";
import { ok } from "../protocol/answers.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { NO_VOTER, NodeName } from "./schemas.js";

const keys = s.text("A key pattern in which * matches any text.", "accounts/*");
const Rule = s.either(
  s.object({ rule: s.choice(["always", "no-next", "person"]) }),
  s.object({ rule: s.choice(["max-value-bytes"]), bytes: s.integer(undefined, 0) }),
  s.object({ rule: s.choice(["create-only", "must-exist"]) }, { keys }),
  s.object({ rule: s.choice(["minimum"]), keys, least: s.number() }),
);
const Ruled = s.named("Ruled", s.object({ node: NodeName, validator: s.openObject({ rule: s.text() }) }));

export const validatorRoutes: readonly Route[] = [
  {
    operationId: "readValidator",
    summary: "Get a node's validator",
    method: "get",
    path: "/v1/nodes/{id}/validator",
    ignoresUnknown: true,
    responses: { 200: s.json(Ruled, "The node's validator."), ...NO_VOTER },
    answer: async ({ subject: node }, { cluster }) => ok({ node, validator: await cluster.validator(node) }),
  },
  {
    operationId: "putValidator",
    summary: "Set the rule by which a node votes",
    method: "put",
    path: "/v1/nodes/{id}/validator",
    body: s.named("Rule", Rule),
    checksFields: true,
    responses: { 200: s.json(Ruled, "The validator is in effect."), ...NO_VOTER },
    answer: async ({ subject: node, body }, { cluster }) =>
      ok({ node, validator: await cluster.validate(node, checkRule(body)) }),
  },
];
