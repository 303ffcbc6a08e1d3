/** `--retain-changes` reaches the replicas from each command that starts a cluster, and the manual's way to erase a value works. */

import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../../../cli/terminal/polling.js";
import { freePorts } from "../../../contract/ports.js";
import { connect, open } from "../../../fixture.js";
import { takesAll } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { type Test, t } from "../../../tap.js";
import { runAyes, startAyes } from "../../ayes.js";

const FLAG = ["--retain-changes", "3"];
/** Changes are dropped in a checkpoint, and a value of this size causes one. */
const LARGE = "v".repeat(300_000);
/** Together, they stay below the 64 MiB at which a replica drops changes without the flag. */
const MAX_LARGE_PUTS = 150;

type Started = { ready: string; stop(): Promise<unknown> };

/** A replica drops changes only after it has applied them to its data, which a restart brings about. */
async function checkServer(t: Test, start: () => Promise<Started>) {
  const run = async <T>(work: (app: Awaited<ReturnType<typeof connect>>) => Promise<T>) => {
    const server = await start();
    const app = await connect(server.ready.trim().replace(/^\w+ |\/room$/g, ""));
    return work(app).finally(() => app.close().then(server.stop));
  };
  const since = await run(async (app) => {
    const { position } = await app.changes();
    for (let count = 0; count < 10; count += 1) await app.put("a", count);
    return position;
  });
  await run(async (app) => {
    let puts = 0;
    const isDropped = async () => {
      if (puts++ < MAX_LARGE_PUTS) await app.put("a", LARGE);
      return app.changes({ since }).then(
        () => false,
        ({ code }) => code === "watch-too-old",
      );
    };
    await t.resolves(until("the first changes are dropped", isDropped));
  });
}

t.test("ayes up", async (t) => {
  const cwd = temporaryFolder(t);
  await checkServer(t, () => startAyes(cwd, ["up", "--port", "0", "--replicas", "1", ...FLAG]));
});

t.test("ayes room", async (t) => {
  const cwd = temporaryFolder(t);
  await checkServer(t, () => startAyes(cwd, ["room", "--port", "0", ...FLAG]));
});

t.test("ayes coordinator", async (t) => {
  const [cwd, [port]] = [temporaryFolder(t), await freePorts(1)];
  await checkServer(t, async () => {
    const participant = await startAyes(cwd, ["participant", "--id", "B", "--port", String(port), "--data", "b"]);
    const { ready, stop } = await startAyes(cwd, [
      "coordinator",
      "--participants",
      `B=127.0.0.1:${port}`,
      "--port",
      "0",
      ...FLAG,
    ]);
    return { ready, stop: () => stop().then(participant.stop) };
  });
});

t.test("the prompt, with a variable", async (t) => {
  const data = temporaryFolder(t);
  const before = await open({ data, replicas: 1 });
  const { position: since } = await before.changes();
  for (let count = 0; count < 10; count += 1) await before.put("a", count);
  await before.close();
  writeFileSync(join(data, "large"), LARGE);
  const { code } = await runAyes(data, ["--data", ".", "--execute", "put a @large; ".repeat(5)], {
    AYES_RETAIN_CHANGES: "3",
  });
  t.equal(code, 0);
  await using after = await open({ data });
  await t.rejects(after.changes({ since }), { code: "watch-too-old" });
});

t.test("a backup and the cluster that is restored from it lack deleted values", async (t) => {
  const cwd = temporaryFolder(t);
  const holds = (name: string, text: string) =>
    readdirSync(cwd, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name))
      .some((path) => path.startsWith(join(cwd, name)) && readFileSync(path).includes(text));
  const app = await open({ data: join(cwd, "old"), replicas: 2, trace: true, aborts: "throw" });
  for (const options of [{}, { id: "own" }, { protocol: "3pc" as const }])
    await app.put("ann", "Secret Street", options);
  await app.put("ann", "erased", { checks: [{ key: "ann", is: "equals", value: "Secret Street" }], id: "checked" });
  await app.del("ann");
  await app.put("bob", "Open Street");
  await app.compact();
  await app.close();
  t.ok(holds("old/nodes", "Secret Street"), "compacting keeps the history");
  t.match(await runAyes(cwd, ["backup", "old", "new.ayes"]), { code: 0 });
  t.match(await runAyes(cwd, ["restore", "new.ayes", "new"]), { code: 0 });
  t.same([holds("new", "Secret Street"), holds("new/nodes", "Open Street")], [false, true]);
});

// Exceeding the default takes twenty seconds of processor time.
if (takesAll)
  t.test("a backup of a folder, and a prompt with --retain, keep more outcomes than the default", async (t) => {
    const cwd = temporaryFolder(t);
    const app = await open({ data: join(cwd, "data"), replicas: 1, settings: { retainedOutcomes: 60_000 } });
    const { txn } = await app.put("first", 1);
    for (let round = 0; round < 52; round += 1)
      await Promise.all(Array.from({ length: 1000 }, (_, key) => app.put(`${key}`, round)));
    await app.close();
    t.match(await runAyes(cwd, ["backup", "data", "all.ayes"]), { code: 0 });
    const words = ["--data", "data", "--retain", "60000", "--execute", `outcome ${txn}`];
    t.match(await runAyes(cwd, words), { out: /^committed/ });
  });
