/** Serves a cluster over HTTP, with the dashboard, the prompt and the tours. */

import { fileURLToPath } from "node:url";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { History } from "../../runtime/cluster/history/types.js";
import type { Entrance, ServeOptions, Serving } from "../../runtime/server/http/server.js";
import type { LabDesk } from "../lab/lab-desk.js";
import type { PlaygroundDesk } from "../lab/playground-desk.js";
import type { LoadBook } from "../statements/load-book.js";
import { open } from "../terminal/engine.js";
import { announceNested } from "../terminal/nested-servers.js";

export type { Entrance, Serving };

/** The dashboard, as the build leaves it beside the compiled commands. */
const PAGES = fileURLToPath(new URL("../dashboard-page", import.meta.url));

/** Serves a cluster of this process. */
export async function serve(cluster: ReturningCluster, options: ServeOptions): Promise<Serving> {
  const entrance = await listenFirst(options, (await cluster.status()).data);
  await entrance.open(cluster);
  return entrance;
}

/** Listens before the cluster in this folder is open. Until then every request is told the reason. */
export async function listenFirst(options: ServeOptions, folder: string, reason?: () => string): Promise<Entrance> {
  const server = await import("../../runtime/server/http/server.js");
  const entrance = await server.listenFirst({ ...options, pages: PAGES }, folder, reason);
  let labs: Pick<LabDesk, "close"> | undefined;
  let playgrounds: Pick<PlaygroundDesk, "close"> | undefined;
  let load: Pick<LoadBook, "close"> | undefined;
  let withdraw: (() => void) | undefined;
  const moveIn = async (cluster: ReturningCluster) => {
    const [{ restricted }, desk, lab, { PlaygroundDesk }, { LoadBook }] = await Promise.all([
      import("../../runtime/server/access/restricted.js"),
      import("../statements/desk.js"),
      import("../lab/lab-desk.js"),
      import("../lab/playground-desk.js"),
      import("../statements/load-book.js"),
    ]);
    (await import("../../runtime/cluster/data-folder/lock-file.js")).noteUrl(folder, entrance.url);
    withdraw = announceNested(folder);
    const made = new lab.LabDesk({ open });
    labs = made;
    const playing = new PlaygroundDesk();
    playgrounds = playing;
    const book = new LoadBook((await cluster.status()).data, () => cluster.status());
    load = book;
    // Statements have the rights of an admin: chaos only where the cluster allows it.
    const seen = restricted(cluster, { grant: { role: "admin" }, chaos: options.chaos });
    const extras = [desk.statementDesk(seen), book.extra, ...made.extras, ...playing.extras];
    const { storeBehind } = await import("../../runtime/transactions/public-store.js");
    await entrance.open(storeBehind(cluster), extras);
  };
  const close = async () => {
    withdraw?.();
    await Promise.all([entrance.close(), labs?.close(), playgrounds?.close(), load?.close()]);
  };
  return { ...entrance, open: moveIn, close };
}

/** Serves the history of a cluster to this computer, with the dashboard. */
export async function servePast(history: History, port: number): Promise<Serving> {
  return (await import("../../runtime/server/http/server.js")).servePast(history, { port, pages: PAGES });
}
