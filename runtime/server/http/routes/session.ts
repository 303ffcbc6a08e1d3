/** Routes for pages that a person signs in on: a token is shown once, and a cookie stands for it from then on. */

import { AyesError } from "../../../api/errors.js";
import type { Offer } from "../../../engines/calls/features.js";
import { SESSION_MS } from "../../access/sessions.js";
import type { Authenticator, Client } from "../authenticator.js";
import { ok } from "../protocol/answers.js";
import { BODY_BYTES } from "../protocol/body.js";
import { cookieFor, cookieIn } from "../protocol/cookie.js";
import { hasOtherOrigin, SESSION_PATH as path } from "../protocol/guard.js";
import { queryOf, readObject } from "../protocol/request.js";
import type { Route } from "../route.js";

/** `chaos`: whether admins may ask for faults. */
type Session = { authenticator: Authenticator; chaos: boolean; offer?: Offer | undefined };

export const sessionRoutes: readonly Route<Session>[] = [
  {
    operationId: "who",
    method: "get",
    path,
    async answer({ env: { incoming } }, server) {
      const { authenticator } = server;
      const isProxied = authenticator.sessions.isProxied(cookieIn(incoming, authenticator.cookie) ?? "");
      return ok(rightsOf(authenticator.authenticate(incoming), server, isProxied));
    },
  },
  {
    operationId: "signIn",
    method: "post",
    path,
    async answer(request, server) {
      const { authenticator } = server;
      const { token } = await readObject(request, ["token"], BODY_BYTES.token);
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
    method: "delete",
    path,
    async answer(request, { authenticator }) {
      queryOf(request, []);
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
