/** Routes for pages that a person signs in on: a token is shown once, and a cookie stands for it from then on. */

import { z } from "@hono/zod-openapi";
import { AyesError } from "../../../api/errors.js";
import { FEATURES, type Offer } from "../../../engines/calls/features.js";
import { ROLES } from "../../../engines/calls/roles.js";
import { SESSION_MS } from "../../access/sessions.js";
import type { Authenticator, Client } from "../authenticator.js";
import { ok } from "../protocol/answers.js";
import { BODY_BYTES } from "../protocol/body.js";
import { cookieFor, cookieIn } from "../protocol/cookie.js";
import { readObject } from "../protocol/request.js";
import type { Route } from "../route.js";
import { BAD, json, Key, Problem } from "../schemas.js";

const Who = z
  .object({
    role: z.enum(ROLES),
    chaos: z.boolean().describe("Whether admins may inject faults."),
    prefixes: z
      .array(Key)
      .optional()
      .describe("If present, the token can access only keys and files with these prefixes."),
    name: z.string().optional().describe("The name of the token. Absent if the server requires no token."),
    expiresAt: z.int().optional().describe("When the token expires, in milliseconds since the Unix epoch."),
    features: z
      .array(z.enum(FEATURES))
      .optional()
      .describe("What is served besides keys and jobs. Absent for a cluster's own server, which has all features."),
    readOnly: z.boolean().optional().describe("If true, all changes are refused, whatever the role."),
  })
  .openapi("Who");
const STRANGER = {
  401: json(Problem, "The token is missing, invalid or has been removed."),
  429: json(Problem, "Too many invalid tokens were sent from this address."),
};
const path = "/v1/session";

/** `chaos`: whether admins may ask for faults. */
type Session = { authenticator: Authenticator; chaos: boolean; offer?: Offer | undefined };

export const sessionRoutes: readonly Route<Session>[] = [
  {
    operationId: "who",
    method: "get",
    path,
    summary: "Get the caller's role and permissions",
    responses: { 200: json(Who, "The caller's role and permissions."), ...STRANGER, ...BAD },
    answer: async ({ env }, server) => ok(rightsOf(server.authenticator.authenticate(env.incoming), server)),
  },
  {
    operationId: "signIn",
    method: "post",
    path,
    summary: "Sign in: exchange a token for a session cookie",
    request: { body: { content: { "application/json": { schema: z.object({ token: z.string() }) } } } },
    responses: { 200: json(Who, "Signed in. The cookie is valid for 12 hours."), ...STRANGER, ...BAD },
    async answer(request, server) {
      const { authenticator } = server;
      const { token } = await readObject(request, ["token"], BODY_BYTES.token);
      if (typeof token !== "string") throw new AyesError("invalid", "token must be a string");
      const { incoming } = request.env;
      const client = authenticator.clientWith(token.trim(), incoming);
      const name = client.token ? authenticator.sessions.begin(client.token) : "";
      const cookie = cookieFor(incoming, authenticator.cookie, name, SESSION_MS);
      return { ...ok(rightsOf(client, server)), headers: { "set-cookie": cookie } };
    },
  },
  {
    operationId: "signOut",
    method: "delete",
    path,
    summary: "Sign out",
    responses: { 200: json(z.object({}), "The session has ended."), ...BAD },
    async answer({ env: { incoming } }, { authenticator }) {
      authenticator.sessions.end(cookieIn(incoming, authenticator.cookie) ?? "");
      return { ...ok({}), headers: { "set-cookie": cookieFor(incoming, authenticator.cookie, "", 0) } };
    },
  },
];

function rightsOf({ grant: { role, prefixes }, token }: Client, { chaos, offer }: Session): object {
  const named = token && { name: token.name, expiresAt: token.expiresAt };
  return { role, chaos, ...(prefixes && { prefixes }), ...named, ...offer };
}
