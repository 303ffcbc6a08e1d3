/** Routes for pages that a person signs in on: a token is shown once, and a cookie stands for it from then on. */

import { AyesError } from "../../../api/errors.js";
import { FEATURES, type Offer } from "../../../engines/calls/features.js";
import { ROLES } from "../../../engines/calls/roles.js";
import { SESSION_MS } from "../../access/sessions.js";
import type { Authenticator, Client } from "../authenticator.js";
import { ok } from "../protocol/answers.js";
import { BODY_BYTES } from "../protocol/body.js";
import { cookieFor, cookieIn } from "../protocol/cookie.js";
import { hasOtherOrigin, SESSION_PATH as path } from "../protocol/guard.js";
import type { Route } from "../route.js";
import * as s from "../schema.js";
import { Key } from "./schemas.js";

/** `chaos`: whether admins may ask for faults. */
type Session = { authenticator: Authenticator; chaos: boolean; offer?: Offer | undefined };

const LIMITATIONS = {
  prefixes: s.list(Key, "If present, the token can access only keys and files with these prefixes."),
  name: s.text("The name of the token. Absent if the server requires no token."),
  expiresAt: s.integer("When the token expires, in milliseconds since the Unix epoch."),
  features: s.list(
    s.choice(FEATURES),
    "What is served besides keys and jobs. Absent for a cluster's own server, which has all features.",
  ),
  readOnly: s.flag("If true, all changes are refused, whatever the role."),
};
const Who = s.named(
  "Who",
  s.object({ role: s.choice(ROLES), chaos: s.flag("Whether admins may inject faults.") }, LIMITATIONS),
);
const BLOCKED = { 429: "Too many invalid tokens were sent from this address." };

export const sessionRoutes: readonly Route<Session>[] = [
  {
    operationId: "who",
    summary: "Get the caller's role and permissions",
    method: "get",
    path,
    ignoresUnknown: true,
    responses: { 200: s.json(Who, "The caller's role and permissions."), ...BLOCKED },
    answer({ request }, server) {
      const { incoming } = request.env;
      const { authenticator } = server;
      const isProxied = authenticator.sessions.isProxied(cookieIn(incoming, authenticator.cookie) ?? "");
      return ok(rightsOf(authenticator.authenticate(incoming), server, isProxied));
    },
  },
  {
    operationId: "signIn",
    summary: "Sign in: exchange a token for a session cookie",
    method: "post",
    path,
    body: s.object({ token: s.text() }),
    bodyBytes: BODY_BYTES.token,
    responses: { 200: s.json(Who, "Signed in. The cookie is valid for 12 hours."), ...BLOCKED },
    answer({ request, body: { token } }, server) {
      const { authenticator } = server;
      if (typeof token !== "string") throw new AyesError("invalid", "token must be a string");
      const { incoming } = request.env;
      const client = authenticator.clientWith(token.trim(), incoming);
      const isProxied = hasOtherOrigin(incoming);
      const name = client.token ? authenticator.sessions.begin(client.token, Date.now(), isProxied) : "";
      const cookie = cookieFor(incoming, authenticator.cookie, name, SESSION_MS);
      return { ...ok(rightsOf(client, server, isProxied)), headers: { "set-cookie": cookie } };
    },
  },
  {
    operationId: "signOut",
    summary: "Sign out",
    method: "delete",
    path,
    responses: { 200: s.json(s.object({}), "The session has ended.") },
    answer({ request }, { authenticator }) {
      const { incoming } = request.env;
      authenticator.sessions.end(cookieIn(incoming, authenticator.cookie) ?? "");
      return { ...ok({}), headers: { "set-cookie": cookieFor(incoming, authenticator.cookie, "", 0) } };
    },
  },
];

function rightsOf({ grant: { role, prefixes }, token }: Client, { chaos, offer }: Session, isProxied: boolean): object {
  const named = token && { name: token.name, expiresAt: token.expiresAt };
  return { role, chaos, ...(prefixes && { prefixes }), ...named, ...offer, ...(isProxied && { readOnly: true }) };
}
