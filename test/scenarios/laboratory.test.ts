/** The rows of the laboratory, on one computer. `machines/page.long.test.ts` repeats them on separate machines, which needs root. */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { poll } from "../../cli/terminal/polling.js";
import { runAyes, startAyes } from "../cli/ayes.js";
import { freePorts } from "../contract/ports.js";
import { commandsIn } from "../documents/console.js";
import { textOf } from "../documents/pages.js";
import { settled } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { answersIn, type Served, served, wordsOf } from "./served.js";
import { PAGE, requirement } from "./table.js";

const PARTICIPANTS = ["B", "C"];
const top = t;
const folder = temporaryFolder(t);
const ports = await freePorts(3);
let coordinator: Served;

/** Returns the page's lines that start nodes with this command, after a heading. */
function startsAfter(heading: string, command: string): string[][] {
  const section = textOf(PAGE).split(heading)[1]?.split("\n#")[0] ?? "";
  // The longer delay lets a busy machine kill the coordinator before its decision leaves.
  const local = section.replaceAll(/ --cert \S+| 2> .*/g, "").replace("--tell-delay-ms 3000", "--tell-delay-ms 30000");
  return commandsIn(local.replaceAll(/\b800(\d)/g, (_, index) => String(ports[Number(index)])))
    .filter((line) => line.command.startsWith(command))
    .map((line) => wordsOf(line.command));
}

requirement("A coordinator and its participants", async (t, next) => {
  const starting = startsAfter("### On one computer", next()).map((words) => startAyes(folder, words));
  for (const participant of await Promise.all(starting)) top.teardown(() => participant.kill());
  coordinator = await served(top, folder, startsAfter("### On one computer", next())[0] ?? []);
  await settled(coordinator.cluster);
  const nodesIn = (name: string) => readdirSync(join(folder, name, "nodes"));
  t.same(["a.wal", "b.wal", "c.wal"].map(nodesIn), [["A"], ["B"], ["C"]]);
});

requirement("Participants block", async (t, next) => {
  const [start = "", kill] = next().split(" && ");
  t.match(await coordinator.shell(start), { code: 0, out: "committed TX2\n" });
  t.equal(kill, "kill -9 %1");
  await coordinator.server.kill();
  for (const port of ports.slice(1)) {
    const ask = (...words: string[]) => runAyes(folder, [...words, "--json"], { AYES_URL: `http://127.0.0.1:${port}` });
    const [status, read] = await Promise.all([ask("status"), ask("get", "balance", "--deadline", "500")]);
    t.match(answersIn(status.out), [{ inDoubt: [{ txn: "TX2" }] }]);
    t.match(answersIn(read.err), [{ error: { code: /^(blocked|timeout)$/ } }]);
  }
  coordinator = await served(top, folder, startsAfter("### 3.", "ayes coordinator")[0] ?? []);
  t.same(await coordinator.copies("balance", PARTICIPANTS), [900, 900]);
  t.match(coordinator.server.log(), /A: TX2 committed, sending COMMIT to B, C/);
});

requirement("Three-phase commit runs", async (t, next) => {
  await settled(coordinator.cluster);
  t.match(await coordinator.shell(next()), { code: 0, out: "committed TX3\n" });
  t.same(await coordinator.copies("balance", PARTICIPANTS), [800, 800]);
  const trace = next();
  const { out } = await poll(
    () => coordinator.shell(trace),
    ({ out }) => /^transaction TX3 +committed/.test(out),
  );
  t.same([...new Set(out.match(/PREPARE|YES|PRE-COMMIT|ACK|COMMIT/g))].slice(0, 5).sort(), [
    "ACK",
    "COMMIT",
    "PRE-COMMIT",
    "PREPARE",
    "YES",
  ]);
  t.match(out, /PREPARE.*─PRE-COMMIT.*─COMMIT/s);
});

requirement("A participant votes no", async (t, next) => {
  t.match(await coordinator.shell(next()), { code: 0 });
  const { code, out } = await coordinator.shell(`${next()} --json`);
  t.match([code, ...answersIn(out)], [1, { outcome: "aborted", why: { code: "vetoed", node: "B" } }]);
  t.same(await coordinator.copies("balance", PARTICIPANTS), [800, 800]);
});

requirement("A client shows", async (t, next) => {
  await settled(coordinator.cluster);
  const { out } = await coordinator.shell(next());
  for (const node of ["A\tcoordinator", "B\treplica", "C\treplica"])
    t.match(out, new RegExp(`^${node}\t.*\tup\t`, "m"));
});
