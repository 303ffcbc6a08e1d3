/** Files of some megabytes in a cluster whose replicas are on machines of their own. */

import { createHash, randomBytes } from "node:crypto";
import { readdirSync, rmSync, truncateSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { runAyes, startAyes } from "../cli/ayes.js";
import { freePorts } from "../contract/ports.js";
import { defaultDeadlines } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { credentialsIn } from "./service.js";

type Running = Awaited<ReturnType<typeof startAyes>>;

const MIB = 1024 * 1024;
const BYTES = randomBytes(5 * MIB + 17);
const DIGEST = createHash("sha256").update(BYTES).digest("hex");

const folder = temporaryFolder(t);
const [port = 0, atB = 0, atC = 0, elsewhere = 0] = await freePorts(4);
const places: Record<string, string> = { B: `127.0.0.1:${atB}`, C: `127.0.0.1:${atC}` };
const running = new Map<string, Running>();
t.teardown(() => Promise.all([...running.values()].map(({ kill }) => kill())));

async function start(id: string, data = id): Promise<void> {
  const own =
    id === "A"
      ? ["coordinator", "--participants", `B=${places.B},C=${places.C}`, "--port", String(port)]
      : ["participant", "--id", id, "--listen", places[id] ?? ""];
  running.set(id, await startAyes(folder, [...own, "--data", data, "--cert", `certs/${id}`]));
}

const kill = (id: string) => running.get(id)?.kill();

const filesIn = (id: string, of: "contents" | "staged", data = id) => readdirSync(join(folder, data, "nodes", id, of));

async function* slowly(pieces: number): AsyncGenerator<Uint8Array> {
  for (let piece = 0; piece < pieces; piece += 1) {
    yield Buffer.alloc(MIB, piece);
    await sleep(20);
  }
}

async function connected(t: { teardown(end: () => unknown): void }): Promise<ReturningCluster> {
  const cluster = await defaultDeadlines.connect(`http://127.0.0.1:${port}`);
  t.teardown(() => cluster.close());
  return cluster;
}

await runAyes(folder, ["cert", "A=127.0.0.1", "B=127.0.0.1", "C=127.0.0.1"]);
await Promise.all([start("B"), start("C"), start("A")]);

t.test("a file goes to all participants, and comes back whole and in parts", async (t) => {
  const cluster = await connected(t);
  t.match(await cluster.files.write("a.bin", BYTES), { outcome: "committed" });
  for (const id of ["B", "C"]) {
    t.same(filesIn(id, "contents"), [DIGEST]);
    await until("nothing stays staged", () => filesIn(id, "staged").length === 0);
    const file = await cluster.files.read("a.bin", { replica: id });
    t.ok(BYTES.equals(await file.bytes()), `from ${id}`);
  }
  const part = await fetch(`http://127.0.0.1:${port}/v1/files/a.bin`, { headers: { range: "bytes=1048570-3000000" } });
  t.equal(part.status, 206);
  t.ok(BYTES.subarray(1_048_570, 3_000_001).equals(Buffer.from(await part.arrayBuffer())));
});

t.test("a content that one has damaged is read from the other, and mended", async (t) => {
  const cluster = await connected(t);
  truncateSync(join(folder, "B/nodes/B/contents", DIGEST), MIB);
  t.ok(BYTES.equals(await (await cluster.files.read("a.bin", { replica: "B" })).bytes()));
  const link = await defaultDeadlines.connect(`https://${places.B}`, credentialsIn(join(folder, "certs/A")));
  t.teardown(() => link.close());
  await until("B is whole again", async () => (await link.verify()).whole);
  t.ok(BYTES.equals(await (await link.files.read("a.bin")).bytes()), "B reads it by itself");
  const { code, out } = await runAyes(folder, ["export", `https://${places.B}`, "--cert", "certs/A"]);
  t.match({ code, isWhole: out.length > BYTES.length }, { code: 0, isWhole: true }, "and exports it");
  rmSync(join(folder, "B/nodes/B/contents", DIGEST));
  const lacking = { node: "B", whole: false, damages: [{ message: /"a.bin": its content .* is missing/ }] };
  t.match(await cluster.verify(), { whole: false, nodes: [{ node: "A" }, lacking, { node: "C", whole: true }] });
  t.match(await cluster.repair("B"), { node: "B", contents: 1 });
  t.ok((await cluster.verify()).whole);
});

t.test("a participant that is killed in the middle gets the file when it is back", async (t) => {
  const cluster = await connected(t);
  const writing = cluster.files.write("b.bin", slowly(30), { deadlineMs: 60_000 });
  await until("C gets it", () => filesIn("C", "staged").length > 0);
  await kill("C");
  await start("C");
  t.match(await writing, { outcome: "committed", why: undefined });
  t.equal((await (await cluster.files.read("b.bin", { replica: "C" })).bytes()).length, 30 * MIB);
  t.match(await cluster.files.delete("b.bin"), { outcome: "committed" });
});

t.test("a coordinator that is killed in the middle leaves nothing", async (t) => {
  const cluster = await connected(t);
  const writing = cluster.files.write("c.bin", slowly(1000)).catch(() => "lost");
  for (const id of ["B", "C"]) await until(`${id} gets it`, () => filesIn(id, "staged").length > 0);
  await kill("A");
  for (const id of ["B", "C"]) await until(`${id} forgets it`, () => filesIn(id, "staged").length === 0);
  await start("A");
  const again = await connected(t);
  await t.rejects(again.files.stat("c.bin"), { code: "not-found" });
  t.ok(BYTES.equals(await (await again.files.read("a.bin")).bytes()));
  await cluster.close();
  await writing;
});

t.test("a participant whose machine is lost is replaced by one at another address", async (t) => {
  await Promise.all([kill("C"), kill("A")]);
  places.C = `127.0.0.1:${elsewhere}`;
  await Promise.all([start("C", "D"), start("A")]);
  const cluster = await connected(t);
  t.match(await cluster.repair("C"), { node: "C", source: "B", contents: 1 });
  t.same(filesIn("C", "contents", "D"), [DIGEST]);
  t.match(await cluster.files.write("d.bin", BYTES.subarray(MIB)), { outcome: "committed" });
  for (const id of ["B", "C"]) {
    t.equal((await (await cluster.files.read("d.bin", { replica: id })).bytes()).length, BYTES.length - MIB);
  }
});
