/** Serves a cluster on one port, over HTTP and to programs that `connect`. */

import type { ReturningCluster } from "../../api/cluster/cluster.js";
import type { Log } from "../../api/log.js";
import { tokensPath } from "../../cluster/data-folder/token-file.js";
import type { History } from "../../cluster/history/types.js";
import { LINK_PATH } from "../../engines/remote/wire-format.js";
import { isLoopback } from "../../support/loopback.js";
import { LocalUsers } from "../access/local-users.js";
import { Tokens } from "../access/tokens.js";
import { Room } from "../room/room.js";
import { publicApp } from "./app.js";
import { Authenticator } from "./authenticator.js";
import { Availability } from "./availability.js";
import { followEndings } from "./certificate.js";
import { clusterApi, PATHS } from "./cluster-app.js";
import { HEALTH_PATHS, type Readiness, readinessOf } from "./health.js";
import { HttpTraffic } from "./http-traffic.js";
import { logIncidents } from "./incidents.js";
import { endServer, listen, serverOf } from "./listening.js";
import { Pages, pageFilesIn } from "./pages.js";
import { checkPlace, namesOf, type Place } from "./place.js";
import { type Limits, PATIENCE_MS } from "./protocol/connection-limits.js";
import type { Extra } from "./routes/extra.js";
import { pastApi } from "./routes/past.js";
import { acceptLinks, type OnLine } from "./upgrade.js";
import { Views } from "./views.js";

/** `chaos`: whether admins may ask for faults. */
export type ServeOptions = Place & {
  chaos: boolean;
  /** How long a client may take for the next 64 KiB of a file that it sends, or read nothing of an answer. Default: 60 s. */
  patienceMs?: number;
  limits?: Limits;
  /** A folder with a built web page, which a browser gets at `/`. Without one it gets what a program gets. */
  pages?: string;
  /** Gets what an operator should know. */
  log?: Log;
  /** Gets each message of the room, as the HTTP request that it is. */
  onRoomRequest?: ((text: string) => void) | undefined;
  /** Takes lines from other machines. Without it they are refused. */
  onLine?: OnLine;
  /** Further calls, such as those of the dashboard. */
  extras?: readonly Extra[];
};

type PastOptions = Pick<ServeOptions, "port" | "pages">;

export type Serving = {
  url: string;
  port: number;
  /**
   * Answers what is under way for at most about a second, then closes. Requests that come meanwhile get 503. The cluster
   * stays open.
   */
  close(): Promise<void>;
};

/** A server that listens before its cluster is open. */
export type Entrance = Serving & {
  /** Serves this cluster, which is that of the folder, from now on. */
  open(cluster: ReturningCluster, extras?: readonly Extra[]): Promise<void>;
};

/** Serves a cluster over HTTP and to `connect`. Rejects with `port-taken`, or `invalid` for what `checkPlace` refuses. */
export async function serve(cluster: ReturningCluster, options: ServeOptions): Promise<Serving> {
  const entrance = await listenFirst(options, (await cluster.status()).data);
  await entrance.open(cluster, options.extras).catch(async (error: unknown) => {
    await entrance.close();
    throw error;
  });
  return entrance;
}

/**
 * Listens before there is a cluster in `folder`: until `open` it is healthy and not ready, and all else is `unavailable`,
 * for this reason.
 */
export async function listenFirst(
  options: Omit<ServeOptions, "extras"> & { obstacle?: Readiness },
  folder: string,
  reason = () => "the cluster is starting",
): Promise<Entrance> {
  const { chaos, patienceMs = PATIENCE_MS, log } = options;
  const place = checkPlace(options, folder);
  const tokens = new Tokens(place.certificate?.isMutual ? undefined : tokensPath(folder), log);
  const users = usersOf(tokens, folder);
  const availability = new Availability(namesOf(place), reason);
  const server = serverOf(availability, place, options);
  const traffic = new HttpTraffic(() => links.size, log);
  const links = acceptLinks(server, availability, traffic, {
    certificate: place.certificate,
    users,
    onLine: options.onLine,
  });
  traffic.attend(server);
  traffic.serves([...PATHS, ...HEALTH_PATHS, LINK_PATH]);
  if (log) server.once("close", logIncidents(log));
  let room: Room | undefined;
  const open = async (cluster: ReturningCluster, extras: readonly Extra[] = []) => {
    room = new Room(cluster, { onRequest: options.onRoomRequest, log });
    const { cluster: name, delayMs } = await cluster.status();
    const isPublic = !isLoopback(place.host);
    tokens.noticeMark();
    const authenticator = new Authenticator(tokens, {
      cluster: name,
      isPublic,
      users,
      certificate: place.certificate,
      log,
    });
    authenticator.follow(server, true);
    traffic.show(followEndings(server, place.certificate, tokens, log));
    const views = new Views(cluster, { chaos, patienceMs, traffic, room });
    const api = clusterApi(views, extras);
    const isReady = readinessOf(cluster, options.obstacle);
    traffic.serves(extras.map(({ path }) => path));
    const { names } = availability;
    const app = publicApp({ names, authenticator, isReady, chaos, api, pages: pagesIn(options) });
    availability.serve({ name, delayMs, app, authenticator, views });
  };
  const close = async () => {
    availability.stop("the server is shutting down");
    room?.close();
    await endServer(server, links, traffic);
  };
  return { ...(await listen(server, place, tokens.areRequired && !options.onLine ? undefined : users)), open, close };
}

/** Serves the past of a cluster that does not run, to clients on this computer that may read all keys. Rejects as `serve`. */
export async function servePast(history: History, options: PastOptions): Promise<Serving> {
  const { cluster, place: folder } = history.past;
  const place = checkPlace({ port: options.port }, folder);
  const tokens = new Tokens(tokensPath(folder));
  const users = usersOf(tokens, folder);
  const authenticator = new Authenticator(tokens, { cluster, isPublic: false, users });
  const isReady = async () => undefined;
  const front = publicApp({ authenticator, isReady, chaos: false, api: pastApi(history), pages: pagesIn(options) });
  const server = serverOf(front, place);
  const listening = await listen(server, place, tokens.areRequired ? undefined : users);
  authenticator.follow(server);
  return { ...listening, close: () => endServer(server, new Set()) };
}

function usersOf(tokens: Tokens, folder: string): LocalUsers {
  const remedies =
    "have that user create a token for you with `ayes token add NAME --role ROLE`, or allow every user of this machine with `ayes token remove --allow-anonymous`. Both commands take --data FOLDER";
  return new LocalUsers(() => tokens.allowsAnonymous, remedies, folder);
}

function pagesIn({ pages }: Pick<ServeOptions, "pages">): Pages | undefined {
  return pages === undefined ? undefined : new Pages(pageFilesIn(pages));
}
