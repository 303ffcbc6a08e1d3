/** An expiry or a due time in seconds since 1970 is refused, whichever way it arrives. */

import { Importer } from "../../../cli/commands/import/importer.js";
import { objectsIn } from "../../../cli/commands/import/objects.js";
import { type ReturningStore, sqlite } from "../../../runtime/client.js";
import { connect, join, open, serve } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const seconds = Math.floor(Date.now() / 1000) + 86_400;
const REFUSAL = { code: "invalid", message: /looks like seconds.*Nothing was written.*[Mm]ultiply it by 1000/ };

const cluster = await open({ temporary: true, replicas: 1 });
const serving = await serve(cluster);
const link = await connect(serving.url);
const database = await join({ db: sqlite(`${temporaryFolder(t)}/shop.db`) });
t.teardown(async () => {
  await Promise.all([link.close(), database.close()]);
  await serving.close();
  await cluster.close();
});

for (const [name, app] of Object.entries<ReturningStore>({ cluster, link, database })) {
  t.test(`every call refuses seconds: ${name}`, async (t) => {
    const expiry = { expiresAt: seconds };
    const calls: (() => Promise<unknown>)[] = [
      () => app.put("a", 1, expiry),
      () => app.put("a", 1, { expiresAt: Date.now() / 1000 }),
      () => app.transact([{ op: "put", key: "a", value: 1, ...expiry }]),
      () => app.transaction((tx) => tx.put("a", 1, expiry)),
      () => app.collection("users").put(1, {}, expiry),
      () => app.send("mails", 1, { at: seconds }),
      () => app.send("mails", 1, { at: new Date(seconds) }),
      () => app.transaction((tx) => tx.send("mails", 1, { at: seconds })),
    ];
    for (const call of calls) await t.rejects(call(), REFUSAL, String(call));
    t.same(await app.keys(), []);
    for (const expiresAt of [1, 1e9 - 1, 1e11, seconds * 1000])
      t.match(await app.put(`${name}/kept`, 1, { expiresAt }), { outcome: "committed" });
    await app.del(`${name}/kept`);
  });
}

t.test("HTTP refuses seconds", async (t) => {
  const requests = [
    ["PUT", `keys/a?expiresAt=${seconds}`, 1],
    ["POST", "transactions", { operations: [{ op: "put", key: "a", value: 1, expiresAt: seconds }] }],
    ["POST", "jobs/mails", { data: 1, at: seconds }],
  ] as const;
  for (const [method, path, body] of requests) {
    const headers = { "content-type": "application/json" };
    const response = await fetch(`${serving.url}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
    t.match([response.status, await response.text()], [400, /looks like seconds/], path);
  }
});

t.test("an import refuses seconds, instead of skipping the key as expired", async (t) => {
  const bytes = ReadableStream.from([Buffer.from(JSON.stringify({ key: "a", value: 1, expiresAt: seconds }))]);
  await t.rejects(new Importer(cluster, 0).run(objectsIn(bytes)), { message: /looks like seconds/ });
});
