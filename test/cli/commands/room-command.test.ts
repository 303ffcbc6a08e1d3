/** `ayes room`: on a cluster that runs, and on one of its own. */

import { once } from "node:events";
import { until } from "../../../cli/terminal/polling.js";
import { Guest } from "../../runtime/server/room/room-guest.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { Shell } from "../shell.js";

const shell = new Shell(t, temporaryFolder(t));

/** Starts the command, and resolves with its first line. */
async function begin(...words: string[]) {
  const child = shell.start("room", "--json", "--share", "127.0.0.1:0", ...words);
  let out = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream?.on("data", (chunk) => {
      out += chunk;
    });
  }
  await until("it says where the room is", () => out.includes("\n"));
  return { child, told: () => out, ...(JSON.parse(out) as { room: string; share: string }) };
}

t.test("a link to the room of a cluster that runs, until Ctrl-C", async (t) => {
  const [url, server] = await shell.serve("--replicas", "1", "--show-requests");
  let shown = "";
  server.stdout?.on("data", (chunk) => {
    shown += chunk;
  });
  const { child, room, share } = await begin();
  t.equal(room, `${url}/room`);
  const ann = await Guest.enter(share, "ann");
  await ann.post("messages", { text: "hi \u001b[2J" });
  await until("the server shows the request", () => shown.includes('{"text":"hi \\u001b[2J"}'));
  t.match(shown, /^POST \/v1\/room\/messages HTTP\/1\.1\nhost: 127\.0\.0\.1:\d+\n/m);
  child.kill("SIGINT");
  t.same(await once(child, "exit"), [0, null]);
  await t.rejects(fetch(share), /fetch failed/, "the link has ended");
  t.equal((await fetch(`${url}/healthz`)).status, 200, "the cluster has not");
  await shell.stop();
});

t.test("a cluster of its own, whose terminal shows who comes, and requests", async (t) => {
  const { child, room, share, told } = await begin("--data", "own", "--port", "0", "--show-requests");
  const cara = await Guest.enter(room, "cara", "coordinator");
  t.equal(cara.scene?.chaos, true, "its coordinator may die");
  await Guest.enter(share, "ann");
  await cara.hears("Client (ann) connected");
  await until("the terminal shows it", () => /"event":"person-came".*Client \(ann\) connected/.test(told()));
  t.match(told(), /POST \/v1\/room\/people/);
  child.kill("SIGINT");
  t.same(await once(child, "exit"), [0, null]);
});
