/** `ayes room`: opens the room, on a cluster of its own if none runs, and lets others in the same network in. */

import { spawn } from "node:child_process";
import { InvalidArgumentError } from "commander";
import { asAyesError } from "../../../runtime/api/errors.js";
import type { Log } from "../../../runtime/api/log.js";
import { isPrivate } from "../../../runtime/server/access/network.js";
import type { Door } from "../../../runtime/server/http/room-door.js";
import { compact } from "../../../runtime/support/defined-properties.js";
import { jsonLine } from "../../statements/json.js";
import type { Command } from "../../terminal/command.js";
import { credentialsFor } from "../../terminal/credentials.js";
import { connect, open } from "../../terminal/engine.js";
import { EXIT } from "../../terminal/exit.js";
import { count, port, RETAIN, RETAIN_CHANGES, type RemoteFlags, remote } from "../../terminal/options.js";
import { DEFAULT_PORT, placeOf } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { clientSetting } from "../../terminal/settings-file.js";
import { stopSignal } from "../../terminal/signals.js";
import { signInLink } from "../page-link.js";
import { logTo } from "../server/log.js";
import { showRequest } from "../server/up.js";
import { serve } from "../serving.js";
import { ownAddress } from "./own-address.js";

type Address = { host: string; port: number | undefined };
type RoomFlags = RemoteFlags & {
  data?: string;
  port?: number;
  retain?: number;
  retainChanges?: number;
  share?: Address | true;
  showRequests?: boolean;
};

/** The server of the room. `close` ends it if this command has started it. */
type Server = { url: string; close?(): Promise<void> };

const SHARED_PORT = 7412;

export function addRoom(program: Command): void {
  remote(program.command("room"))
    .summary("open a web page where people vote on transactions")
    .description(
      "Opens the /room page of the running cluster. If no cluster is running, it starts one with --chaos. " +
        "Each person joins a node, and the node votes yes when all of its people vote yes.",
    )
    .option(
      "--share [address]",
      "print a link for phones and computers on this network, valid until you press Ctrl-C",
      address,
    )
    .option("--data <folder>", "start a cluster in this folder (default: ./ayes-data, if no cluster is running)")
    .option("--port <port>", "start a cluster on this HTTP port, or 0 for any free port", port)
    .option("--retain <n>", RETAIN, count)
    .option("--retain-changes <n>", RETAIN_CHANGES, count)
    .option("--show-requests", "print each message as an HTTP request (only if this command starts the cluster)")
    .examples("ayes room", "ayes room --share", "ayes room --share 192.168.1.5:8080")
    .runs(room);
}

function address(text: string): Address {
  const [, bracketed, plain, given] = /^(?:\[([\da-f:.]+)\]|([^:[\]]+))(?::(\d{1,5}))?$/i.exec(text) ?? [];
  const host = bracketed ?? plain;
  if (host === undefined || !isPrivate(host)) {
    throw new InvalidArgumentError("Expected this computer's address on a private network, such as 192.168.1.5.");
  }
  return { host, port: given === undefined ? undefined : port(given) };
}

async function room(flags: RoomFlags): Promise<number> {
  const stopping = stopSignal();
  const server = await serverFor(flags);
  let door: Door | undefined;
  try {
    const url = `${server.url.replace(/\/$/, "")}/room`;
    door = flags.share && (await doorTo(server.url, flags.share));
    await tell(url, door?.link, flags);
    if (door || server.close) await stopping;
  } finally {
    await door?.close();
    await server.close?.();
  }
  return EXIT.done;
}

/** Takes the cluster that runs. Starts one if that was asked for, or if none answers and none was named. */
async function serverFor(flags: RoomFlags): Promise<Server> {
  const { url: named, data, port } = flags;
  if (data !== undefined || port !== undefined) return start(flags);
  const url = placeOf(named);
  try {
    await (await connect(url)).close();
    if (flags.showRequests)
      throw new Problem(
        `--show-requests does not apply to the cluster that is already running at ${url}. ` +
          "Restart it with `ayes up --show-requests`",
      );
    return { url };
  } catch (error) {
    const isNamed = (named ?? clientSetting("url")) !== undefined;
    if (isNamed || asAyesError(error).code !== "no-cluster") throw error;
    return start(flags);
  }
}

/** With chaos, so that people can see what happens when a node dies. */
async function start(flags: RoomFlags): Promise<Server> {
  const { data, retain, retainChanges, port = DEFAULT_PORT, quiet, json, showRequests } = flags;
  const all = await logTo(process.stderr, {}, quiet ? "error" : "info");
  // The terminal shows who comes and goes, and not how nodes start.
  const log: Log = (entry) => (entry.level === "error" || entry.event.startsWith("person-")) && all(entry);
  const onRoomRequest = showRequests ? (text: string) => showRequest(text, { json: json === true }) : undefined;
  const cluster = await open({ trace: true, chaos: true, log, ...compact({ data, retain, retainChanges }) });
  try {
    const serving = await serve(cluster, { port, chaos: true, log, onRoomRequest });
    return { url: serving.url, close: () => serving.close().finally(() => cluster.close()) };
  } catch (error) {
    await cluster.close();
    throw error;
  }
}

/** Without a port: the usual one, or a free one. */
async function doorTo(url: string, share: Address | true): Promise<Door> {
  const host = share === true ? ownAddress() : share.host;
  if (host === undefined) {
    throw new Problem(
      "cannot find a private network address for this computer. Pass the address, for example --share 192.168.1.5",
    );
  }
  const { openDoor } = await import("../../../runtime/server/http/room-door.js");
  const asked = share === true ? undefined : share.port;
  const at = (port: number) => openDoor({ target: Object.assign(credentialsFor(url), { url }), host, port });
  return at(asked ?? SHARED_PORT).catch((error: unknown) => {
    if (asked !== undefined || asAyesError(error).code !== "port-taken") throw error;
    return at(0);
  });
}

async function tell(url: string, link: string | undefined, { json, quiet }: RoomFlags): Promise<void> {
  if (json) return void process.stdout.write(`${jsonLine({ room: url, ...(link && { share: link }) })}\n`);
  // The page shows the link, too: a class sees it on the wall.
  const page = link === undefined ? url : `${url}#${link}`;
  const signIn = await signInLink(page);
  process.stdout.write(`room ${signIn ?? url}\n${link === undefined ? "" : `share ${link}\n`}`);
  if (quiet || !process.stdout.isTTY) return;
  if (link !== undefined) {
    const { renderUnicodeCompact } = await import("uqr");
    process.stderr.write(
      `\n${renderUnicodeCompact(link)}\n\nScan this code with a phone on the same network. ` +
        "Press Ctrl-C to stop sharing.\n",
    );
  }
  // Other users can read the arguments of a process, so the owner's token must not be among them.
  if (signIn === undefined) show(page);
}

/** Opens the page in the browser of this computer, if it has one. */
function show(url: string): void {
  const [program, ...words] = { darwin: ["open"], win32: ["explorer"] }[process.platform as string] ?? ["xdg-open"];
  spawn(program ?? "", [...words, url], { stdio: "ignore", detached: true })
    .on("error", () => undefined)
    .unref();
}
