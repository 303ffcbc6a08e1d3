/** Uploads whose jobs are hidden keys of a cluster, through a connection to it. */

import { t } from "../../../tap.js";
import { inCluster } from "../jobs/shops.js";
import { checkEngine } from "./cases.js";
import { Scene } from "./scene.js";

const { programs, url, close } = await inCluster();
const [embedded, connected] = programs;
t.teardown(close);

t.test("transaction functions", (t) => checkEngine(t, connected, embedded));

t.test("another kind of transaction, and a claim over HTTP, are refused", async (t) => {
  const scene = new Scene(embedded);
  const key = await scene.write();
  const refusal = { code: "invalid", message: /only with join.*written nothing.*\{ transaction: t \} for an upload/s };
  for (const call of ["keep", "delete"] as const)
    await t.rejects(scene.uploads[call](key, { transaction: {} }), refusal);
  await t.rejects(
    connected.transaction((transaction) => scene.uploads.delete(key, { transaction })),
    { code: "invalid", message: /another client/ },
  );
  const body = JSON.stringify({ queue: scene.queue });
  const headers = { "content-type": "application/json" };
  const answer = await fetch(`${url}/v1/tickets`, { method: "POST", headers, body });
  t.match(await answer.text(), /belongs to app.uploads/);
});
