/**
 * The rows of the laboratory. Its three computers are three loopback addresses here, where the system has them.
 * `machines/page.long.test.ts` repeats the rows on separate machines, which needs root.
 */

import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createConnection } from "node:net";
import { join } from "node:path";
import { poll, until } from "../../cli/terminal/polling.js";
import { runAyes, startAyes } from "../cli/ayes.js";
import { freePorts } from "../contract/ports.js";
import { commandsIn } from "../documents/console.js";
import { textOf } from "../documents/pages.js";
import { settled } from "../fixture.js";
import { install, issue } from "../runtime/server/access/machine-files.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { PAGE } from "./rows.js";
import { type Answer, answersIn, type Served, served, wordsOf } from "./served.js";
import { requirement } from "./table.js";

const PARTICIPANTS = ["B", "C"];
const SET_UP = "## A laboratory";
const top = t;
const folder = temporaryFolder(t);
const ports = await freePorts(3);
const hosts = [1, 2, 3].map((last) => `127.0.0.${process.platform === "linux" ? last : 1}`);
const urlOf = (index: number): string => `https://${hosts[index + 1]}:${ports[index + 1]}`;
let participants: Awaited<ReturnType<typeof startAyes>>[] = [];
let coordinator: Served;
let hasRestarted = false;

/** Returns the page's lines with this command, after a heading. */
function linesAfter(heading: string, command: string): string[][] {
  const section = textOf(PAGE).split(`\n${heading}`)[1]?.split("\n#")[0] ?? "";
  const local = section
    .replaceAll(/ 2> .*/g, "")
    // The longer delay lets a busy machine kill the coordinator before its decision leaves.
    .replace("--tell-delay-ms 3000", "--tell-delay-ms 30000")
    .replaceAll(/\b10\.0\.0\.(\d)/g, (_, last) => String(hosts[Number(last) - 1]))
    .replaceAll(/\b800(\d)/g, (_, index) => String(ports[Number(index)]));
  return commandsIn(local)
    .filter((line) => line.command.startsWith(command))
    .map((line) => wordsOf(line.command));
}

/** Starts the three nodes, unless an earlier row has. */
async function setUp(participant = "ayes participant", leader = "ayes coordinator"): Promise<void> {
  if (participants.length > 0) return;
  // `ayes cert` would spend seconds on RSA keys.
  const by = await issue("laboratory");
  for (const [index, name] of ["A", ...PARTICIPANTS].entries())
    install(join(folder, "certs", name), await issue(name, { by, address: String(hosts[index]) }));
  participants = await Promise.all(linesAfter(SET_UP, participant).map((words) => startAyes(folder, words)));
  for (const { kill } of participants) top.teardown(kill);
  // The coordinator would wait for ever for a participant that is not at its address.
  for (const index of [1, 2]) {
    const socket = createConnection(Number(ports[index]), hosts[index]);
    await once(socket, "connect").finally(() => socket.destroy());
  }
  coordinator = await served(top, folder, linesAfter(SET_UP, leader)[0] ?? []);
  await settled(coordinator.cluster);
}

/** Restarts the coordinator as the page's third step does, unless an earlier row has. */
async function restart(): Promise<void> {
  await setUp();
  if (hasRestarted) return;
  await coordinator.server.kill();
  coordinator = await served(top, folder, [...(linesAfter("### 3.", "ayes coordinator")[0] ?? []), "--chaos"]);
  hasRestarted = true;
  await settled(coordinator.cluster);
}

requirement("A coordinator and its participants", async (t, next) => {
  await setUp(next(), next());
  const nodesIn = (name: string) => readdirSync(join(folder, name, "nodes"));
  t.same(["a.wal", "b.wal", "c.wal"].map(nodesIn), [["A"], ["B"], ["C"]]);
});

requirement("Participants block", async (t, next) => {
  await setUp();
  const [start = "", kill] = next().split(" && ");
  t.match(await coordinator.shell(start), { code: 0, out: "committed TX2\n" });
  t.equal(kill, "kill -9 %1");
  await coordinator.server.kill();
  for (const [index, name] of PARTICIPANTS.entries()) {
    const place = { AYES_URL: urlOf(index), AYES_CERT: `certs/${name}` };
    const ask = (...words: string[]) => runAyes(folder, [...words, "--json"], place);
    const [status, read] = await Promise.all([ask("status"), ask("get", "balance", "--deadline", "500")]);
    t.match(answersIn(status.out), [{ inDoubt: [{ txn: "TX2" }] }]);
    t.match(answersIn(read.err), [{ error: { code: /^(blocked|timeout)$/ } }]);
  }
  await restart();
  const { cluster, server } = coordinator;
  t.same(await coordinator.copies("balance", PARTICIPANTS), [900, 900]);
  t.match(server.log(), /A: TX2 committed, sending COMMIT to B, C/);
  // Participants in doubt also ask. These have the commit, so only a repeated decision brings A their acknowledgements.
  await cluster.crash("A", { at: "partial-decision", targets: PARTICIPANTS });
  await cluster.put("told", 1, { protocol: "2pc", id: "TOLD" });
  const isEnded = (record: Answer) => record.kind === "ended" && record.txn === "TOLD";
  await until("A has all acknowledgements", async () => (await cluster.log("A").catch(() => [])).some(isEnded));
});

requirement("Three-phase commit runs", async (t, next) => {
  await restart();
  await settled(coordinator.cluster);
  t.match(await coordinator.shell(next()), { code: 0, out: "committed TX3\n" });
  t.same(await coordinator.copies("balance", PARTICIPANTS), [800, 800]);
  const trace = next();
  const { out } = await poll(
    () => coordinator.shell(trace),
    ({ out }) => /^transaction TX3 +committed/.test(out),
  );
  t.match(out, /PREPARE.*YES.*─PRE-COMMIT.*ACK.*─COMMIT/s);
  const [{ steps } = {}] = answersIn((await coordinator.shell(`${trace} --json`)).out);
  const own: Answer[] = steps.filter(({ node }: Answer) => node === "A");
  const kinds = own.flatMap(({ inputs, messages }) => [...inputs, ...messages].map(({ body }) => body?.kind));
  const before = (kind: string) => kinds.slice(0, kinds.indexOf(kind));
  t.equal(before("precommit").filter((kind) => kind === "vote").length, 2, "PRE-COMMIT follows both votes");
  t.ok(before("decide").filter((kind) => kind === "precommit-ack").length >= 2, "COMMIT follows both ACKs");
});

requirement("A participant votes no", async (t, next) => {
  await restart();
  await coordinator.cluster.put("balance", 800);
  t.match(await coordinator.shell(next()), { code: 0 });
  const { code, out } = await coordinator.shell(`${next()} --json`);
  t.match([code, ...answersIn(out)], [1, { outcome: "aborted", why: { code: "vetoed", node: "B" } }]);
  t.same(await coordinator.copies("balance", PARTICIPANTS), [800, 800]);
});

requirement("A client shows", async (t, next) => {
  await setUp();
  await settled(coordinator.cluster);
  const status = next();
  const upIn = async () => (await coordinator.shell(status)).out.match(/^\w+\t\w+(?=\t.*\tup\t)/gm);
  t.same(await upIn(), ["A\tcoordinator", "B\treplica", "C\treplica"]);
  t.equal(next(), "kill -9 %1");
  await participants[1]?.kill();
  await until("A has noticed", async () => (await coordinator.cluster.status()).nodes.at(-1)?.state !== "up");
  t.same(await upIn(), ["A\tcoordinator", "B\treplica"]);
});
