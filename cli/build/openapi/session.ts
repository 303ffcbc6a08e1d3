/** Describes the routes for sessions. */

import { z } from "@hono/zod-openapi";
import { FEATURES } from "../../../runtime/engines/calls/features.js";
import { ROLES } from "../../../runtime/engines/calls/roles.js";
import { BAD, json, Key, type Operations, Problem } from "./schemas.js";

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

export const sessionOperations: Operations = {
  who: {
    summary: "Get the caller's role and permissions",
    responses: { 200: json(Who, "The caller's role and permissions."), ...STRANGER, ...BAD },
  },
  signIn: {
    summary: "Sign in: exchange a token for a session cookie",
    request: { body: { content: { "application/json": { schema: z.object({ token: z.string() }) } } } },
    responses: { 200: json(Who, "Signed in. The cookie is valid for 12 hours."), ...STRANGER, ...BAD },
  },
  signOut: {
    summary: "Sign out",
    responses: { 200: json(z.object({}), "The session has ended."), ...BAD },
  },
};
