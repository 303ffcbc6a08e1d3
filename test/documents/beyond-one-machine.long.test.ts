/** Types the page "Beyond one machine" into a shell, and then uses the other commands on the engines that it has filled. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import { runAyes } from "../cli/ayes.js";
import { contentsOf, make } from "../cli/folders.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { NO_POSTGRES, PostgresServer } from "../servers/postgres-server.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { commandsIn, isAsSaid, typeAll, userIn } from "./console.js";
import { textOf } from "./pages.js";

t.test("beyond one machine", { skip: NO_ETCD || NO_POSTGRES }, async (t) => {
  const [etcd, server] = await Promise.all([EtcdServer.start(3), PostgresServer.start()]);
  t.teardown(() => Promise.all([etcd.stop(), server.stop()]));
  const folder = temporaryFolder(t);
  const database = `postgres://ayes@localhost/postgres?host=${server.folder}`;
  const inEtcd = (...words: string[]) => runAyes(folder, words, { AYES_URL: etcd.url() });
  const inDatabase = (...words: string[]) => runAyes(folder, words, { AYES_URL: database });
  const type = (command: string): string =>
    typeAll(folder, [{ on: "", command, printed: [] }])
      .flat()
      .join("\n");

  await t.test("the transcript", async (t) => {
    const page = textOf("docs/operations/import-export.md");
    const commands = commandsIn(page.replaceAll(/etcd:\/\/10\S+/g, etcd.url()).replace(/postgres:\/\/\S+/, database));
    const printed = typeAll(folder, commands);
    t.ok(commands.length > 0);
    for (const [index, { command, printed: said }] of commands.entries())
      t.ok(isAsSaid(said, printed[index] ?? []), command, { printed: printed[index] });
  });

  await t.test("the prompt greets without an error", async (t) => {
    const words = ["--quiet", "--command", `ayes repl --url ${etcd.url()}`, "/dev/null"];
    const terminal = spawn("script", words, { cwd: folder, env: userIn(folder) });
    const closed = once(terminal, "close");
    let screen = "";
    terminal.stdout.on("data", (chunk) => {
      screen += chunk;
    });
    await until("the prompt appears", () => screen.includes("ayes>")).finally(() => terminal.stdin.end("exit\n"));
    await closed;
    t.match(screen, /connected to etcd:/);
  });

  await t.test("export --csv", async (t) => {
    for (const ayes of [inEtcd, inDatabase])
      t.match(await ayes("export", "--csv", "stock/"), { code: 0, out: "\ufeffkey,value\nstock/tea,10\n" });
  });

  await t.test("the advice at a constraint completes the import", async (t) => {
    const constraint = `${JSON.stringify({ constraint: { prefix: "stock/", min: 0 } })}\n`;
    const lines = readFileSync(join(folder, "shop.jsonl"), "utf8").replace('{"end"', `${constraint.repeat(2)}$&`);
    writeFileSync(join(folder, "ruled.jsonl"), lines);
    const [, filter, skip] = /(grep -v '.*?').*(--skip \d+)/s.exec((await inEtcd("import", "ruled.jsonl")).err) ?? [];
    t.match(type(`${filter} ruled.jsonl | ayes import ${etcd.url()} ${skip} && echo complete`), /complete$/);
    writeFileSync(join(folder, "old.jsonl"), JSON.stringify({ key: "\0file/a", value: {} }));
    t.match(await inEtcd("import", "old.jsonl"), { code: 2, err: /could not export the files/ });
  });

  await t.test("cp copies a folder, in parts where etcd needs that", async (t) => {
    const site = Object.fromEntries(Array.from({ length: 45 }, (_, n) => [`${n % 3}/${n}`, "x".repeat(n * 1600)]));
    make(join(folder, "site"), site);
    t.match(await inDatabase("cp", "-r", "site/", "ayes:site/"), { code: 0 });
    t.match(await inDatabase("cp", "-r", "ayes:site/", "copy/"), { code: 0 });
    t.same(contentsOf(join(folder, "copy")), site);
    t.match(await inEtcd("cp", "-r", "site/", "ayes:site/"), { code: 2, err: /--in-parts/ });
    t.match(await inEtcd("cp", "-r", "--in-parts", "site/", "ayes:site/"), { code: 0 });
    rmSync(join(folder, "site"), { recursive: true });
    make(join(folder, "site"), { only: "1" });
    t.match(await inEtcd("cp", "-r", "--in-parts", "--delete", "site/", "ayes:site/"), { code: 0 });
    t.match(JSON.parse((await inEtcd("ls", "site/", "--json")).out), { path: "site/only" });
  });

  await t.test("status reports an engine that answers, and one that does not", async (t) => {
    const statuses = (): Promise<{ members?: { state: string }[] }[]> =>
      Promise.all(
        [inEtcd, inDatabase].map((ayes) =>
          ayes("status", "--json").then(({ code, out }) => ({ code, ...JSON.parse(out) })),
        ),
      );
    const up = await statuses();
    const members = ["m0", "m1", "m2"].map((name) => ({ name, sizeBytes: Number }));
    t.match(up, [
      { code: 0, engine: "etcd", answers: true, inDoubt: [], members },
      { code: 0, engine: "sql", answers: true, inDoubt: [] },
    ]);
    t.same(up[0]?.members?.map(({ state }) => state).sort(), ["follower", "follower", "leader"]);
    await Promise.all([server.killAll(), etcd.members[1]?.kill(), etcd.members[2]?.kill()]);
    const [down, lost] = [{ code: 3, answers: false, reason: String }, { state: "unreachable" }];
    t.match(await statuses(), [{ ...down, members: [members[0], lost, lost] }, down]);
  });
});
