/** The server of `ayes dashboard`: the page and the HTTP API for a database or etcd, with the access rules of a cluster's server. */

import { FILES } from "#dashboard-page";
import type { Log } from "../../../api/log.js";
import { LocalUsers } from "../../access/local-users.js";
import { Tokens } from "../../access/tokens.js";
import { publicApp } from "../app.js";
import { Authenticator } from "../authenticator.js";
import { followEndings } from "../certificate.js";
import { cached, HEALTH_PATHS } from "../health.js";
import { HttpTraffic } from "../http-traffic.js";
import { logIncidents } from "../incidents.js";
import { endServer, listen, serverOf } from "../listening.js";
import { Pages } from "../pages.js";
import { type CheckedPlace, namesOf } from "../place.js";
import { sessionRoutes } from "../routes/session.js";
import type { Serving } from "../server.js";
import { offerOf, type Shown, storeApi } from "./store-app.js";

/** With a `tokenFile`, every client needs a token, even after the last token was removed. */
export type DashboardServerOptions = {
  place: CheckedPlace;
  tokenFile: string | undefined;
  allowAnonymous: boolean;
  log: Log;
};

const READY_WITHIN_MS = 2000;
const REMEDIES =
  "have that user start `ayes dashboard` with --token-file and give you a token, or with --allow-anonymous for every user of this machine";

/** Rejects with `port-taken`. Closing the server leaves the store open. */
export async function serveDashboard(shown: Shown, options: DashboardServerOptions): Promise<Serving> {
  const { place, tokenFile, allowAnonymous, log } = options;
  const tokens = new Tokens(tokenFile, log);
  const cluster = `dashboard-${place.port}`;
  const { certificate } = place;
  const users = new LocalUsers(() => allowAnonymous, REMEDIES);
  const authenticator = new Authenticator(tokens, {
    cluster,
    isPublic: tokenFile !== undefined,
    users,
    certificate,
    log,
  });
  const traffic = new HttpTraffic(() => 0, log);
  const api = storeApi(shown, traffic);
  const app = publicApp({
    ...{ names: namesOf(place), authenticator, api, chaos: false, offer: offerOf(shown), pages: new Pages(FILES) },
    isReady: cached(() => obstacleOf(shown)),
  });
  const server = serverOf(app, place, { log });
  const listening = await listen(server, place, tokenFile === undefined ? users : undefined);
  authenticator.follow(server);
  traffic.attend(server);
  traffic.serves([...[...api.routes, ...sessionRoutes].map(({ path }) => path), ...HEALTH_PATHS]);
  traffic.show(followEndings(server, place.certificate, tokens, log));
  server.once("close", logIncidents(log));
  return { ...listening, close: () => endServer(server, new Set(), traffic) };
}

/** The probe needs no token, so it does not get the driver's message, which may name hosts and users. */
function obstacleOf({ store }: Shown): Promise<string | undefined> {
  return store.keys({ limit: 1 }, { deadlineMs: READY_WITHIN_MS }).then(
    () => undefined,
    () => "the engine cannot be read",
  );
}
