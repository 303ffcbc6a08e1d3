/** A trace is named by what its transaction did, and the transactions of workers are hidden unless they are asked for. */

import { poll, until } from "../../../../cli/terminal/polling.js";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";

t.test("the list names what the application did, and hides what a worker did", async (t) => {
  const app = await open({ temporary: true, replicas: 1, trace: true });
  t.teardown(() => app.close());
  const titles = async (query = {}) => (await app.tracing.traces(query)).map(({ title }) => title).reverse();
  await app.put("stock", 8);
  await app.transact([
    { op: "add", key: ["sold", 1], delta: 2 },
    { op: "del", key: "stock" },
  ]);
  await app.files.write("a.txt", "text");
  const mails = app.queue("mails");
  await mails.send({ to: "ann" });
  await new Promise((resolve) => mails.work(resolve));
  await until("the worker is traced", async () => (await titles()).includes("update jobs of mails"));
  t.same(await titles({ internal: false }), [
    "put stock = 8",
    'add 2 to ["sold",1], delete stock',
    "write file a.txt",
    "job for mails",
  ]);
  const internal = (await app.tracing.traces({ internal: true })).find((trace) => trace.internal);
  t.match(await app.tracing.traces({ id: internal?.txn ?? "none" }), [{ internal: true }], "an id finds it");
  await t.rejects(app.tracing.traces({ internal: "yes" } as object), { code: "invalid" });
});

t.test("a change of the in-sync replicas is no write of the application", async (t) => {
  const app = await open({ temporary: true, trace: true, chaos: true, protocol: "3pc", membership: "up-set" });
  t.teardown(() => app.close());
  await app.crash("n3", { restart: false });
  await app.restart("n3");
  const [change] = await poll(
    () => app.tracing.traces({ id: "members." }),
    (traces) => traces.length > 0,
  );
  t.match(change, { title: "change of members", internal: true });
});
