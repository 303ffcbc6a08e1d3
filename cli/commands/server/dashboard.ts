/** `ayes dashboard`: serves the dashboard, the HTTP API and the metrics for a database or etcd, until a signal comes. */

import { resolve } from "node:path";
import { isStoreUrl } from "../../../runtime/addons/databases/urls.js";
import { etcdAddress, isEtcd } from "../../../runtime/network/etcd/address.js";
import type { Command } from "../../terminal/command.js";
import { withCertificates } from "../../terminal/credentials.js";
import { optionsFor } from "../../terminal/engine.js";
import { isPipe } from "../../terminal/input.js";
import { port } from "../../terminal/options.js";
import { placeOf } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { withSchema } from "../../terminal/schema.js";
import { stopSignal } from "../../terminal/signals.js";
import { readTextFile } from "../../terminal/text-file.js";
import { printReady } from "../page-link.js";
import { endsWithTerminal, type LogFlags, logTo, ServiceLog, withLog } from "./log.js";
import { type PlaceFlags, placeIn, withTls } from "./up.js";

type DashboardFlags = LogFlags &
  PlaceFlags & { url?: string; readOnly?: boolean; tokenFile?: string; allowAnonymous?: boolean; json?: boolean };

/** Not the port of a cluster, to which commands connect by default. */
const DASHBOARD_PORT = 7412;
const CREATE_TOKEN =
  "create a token with `ayes token add NAME --role admin --data FOLDER`, then pass --token-file FOLDER/tokens.json";

export function addDashboard(program: Command): void {
  const command = program
    .command("dashboard")
    .summary("serve the dashboard for a database or etcd")
    .description(
      "Shows queues, jobs, keys and in-doubt transactions in a browser, and serves the HTTP API and /metrics, until you " +
        "press Ctrl-C. Prints `ready URL` as soon as it accepts requests. A cluster serves its own dashboard.",
    )
    .option("-u, --url <url>", "URL of the database or of etcd (or set AYES_URL, or `url` in .ayesrc)");
  withSchema(command)
    .option("--read-only", "refuse all changes and write nothing, so that a read-only database role is enough")
    .option("--port <port>", `HTTP port, or 0 for any free port (default: ${DASHBOARD_PORT})`, port)
    .option("--token-file <file>", "require a token from this tokens.json, which `ayes token add --data FOLDER` writes")
    .option("--allow-anonymous", "serve every user of this computer without a token, as an admin");
  withLog(withCertificates(withTls(command)), "info")
    .option("--json", "print the ready line as JSON")
    .examples(
      "ayes dashboard --url postgres://localhost/shop",
      "ayes dashboard --url sqlite:shop.db --read-only",
      "ayes dashboard --url etcd://localhost:2379/shop --token-file access/tokens.json",
    )
    .runs(dashboard);
}

async function dashboard(flags: DashboardFlags): Promise<number> {
  const { readOnly = false, allowAnonymous = false, json = false } = flags;
  if (allowAnonymous && flags.tokenFile !== undefined)
    throw new Problem("pass either --token-file or --allow-anonymous");
  const url = placeOf(flags.url);
  if (!isStoreUrl(url)) {
    const own = `A cluster serves its own dashboard, at ${new URL(url).origin}. Open that address in a browser`;
    throw new Problem(`\`ayes dashboard\` is for a database or etcd, as in --url postgres://localhost/shop. ${own}`);
  }
  const tokenFile = flags.tokenFile === undefined ? undefined : await checkTokenFile(flags.tokenFile);
  const [{ checkPlaceWith }, { serveDashboard }, { openEngine, requireTables }, { EngineStore }] = await Promise.all([
    import("../../../runtime/server/http/place.js"),
    import("../../../runtime/server/http/dashboard/server.js"),
    import("../../../runtime/open-url.js"),
    import("../../../runtime/transactions/store.js"),
  ]);
  const place = checkPlaceWith(placeIn({ port: DASHBOARD_PORT, ...flags }), () =>
    tokenFile ? undefined : CREATE_TOKEN,
  );
  const output = new ServiceLog();
  const log = await logTo(output, flags, "info");
  output.listen(log);
  const engine = await openEngine(url, { ...optionsFor(url), log, isReadOnly: readOnly }, true);
  const store = new EngineStore(engine, { log });
  try {
    await requireTables(engine);
    const serving = await serveDashboard(
      { store, engine, readOnly, name: nameOf(url) },
      { place, tokenFile, allowAnonymous, log },
    );
    const stopping = stopSignal(endsWithTerminal() ? undefined : ["SIGINT", "SIGTERM"]);
    await printReady(serving.url, json);
    await stopping;
    await serving.close();
  } finally {
    await store.close();
  }
  return 0;
}

/** Resolves with the absolute path. Other commands take a file with one secret under the same flag, which does not say its role. */
async function checkTokenFile(file: string): Promise<string> {
  if (isPipe(file)) throw new Problem("--token-file cannot be a pipe here, because the dashboard follows its changes");
  if (readTextFile("the token file", file).trim().startsWith("ayes_")) {
    throw new Problem(`${file} contains a client's token. Pass the tokens.json that \`ayes token add\` has written`);
  }
  const { readTokenFile } = await import("../../../runtime/cluster/data-folder/token-file.js");
  if (readTokenFile(resolve(file)).tokens.length === 0)
    throw new Problem(`${file} contains no tokens: ${CREATE_TOKEN}`);
  return resolve(file);
}

/** The page shows this name, so it must not have the user, the password or the parameters of the URL. */
function nameOf(url: string): string {
  const scheme = url.slice(0, url.indexOf(":") + 1);
  if (scheme === "sqlite:") return url;
  if (isEtcd(url)) {
    const { members, prefix } = etcdAddress(url);
    return `${scheme}//${members.map(({ host }) => host).join(",")}/${prefix.slice(0, -1)}`;
  }
  // Drivers accept some URLs that the standard refuses, such as one with a user and no host.
  if (!URL.canParse(url)) return `${scheme}//`;
  const { host, pathname } = new URL(url);
  return `${scheme}//${host}${pathname}`;
}
