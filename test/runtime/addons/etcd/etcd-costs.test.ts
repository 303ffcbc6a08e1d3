/** Idle watches, old jobs and copies in parts add little to the work of etcd. */

import { join } from "node:path";
import { fileKey } from "../../../../actors/data/file.js";
import { Transfer } from "../../../../cli/statements/families/files/transfer.js";
import { uploadFolder } from "../../../../cli/statements/families/files/upload.js";
import { until } from "../../../../cli/terminal/polling.js";
import { entryOf } from "../../../../runtime/addons/etcd/key-layout.js";
import { finishedKey } from "../../../../runtime/addons/jobs/keys/layout.js";
import type { Operation } from "../../../../runtime/client.js";
import { prefixOfIdsAt } from "../../../../runtime/encoding/ids.js";
import { openAsCluster } from "../../../../runtime/open-url.js";
import { make } from "../../../cli/folders.js";
import { connect } from "../../../fixture.js";
import { EtcdProxy } from "../../../servers/etcd-proxy.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { clientOf } from "../../server/http/dashboard/shop.js";

t.test("etcd", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  const { proxy, url } = await EtcdProxy.before(server.url());
  t.teardown(() => server.stop().then(() => proxy.close()));
  await using app = await connect(url);

  await t.test("watches that are up to date share one stream, and each gets all its changes", async (t) => {
    const seen = Array.from({ length: 20 }, (): unknown[] => []);
    const watches = [];
    for (const [user, values] of seen.entries()) {
      const watch = app.watch({ prefix: `users/${user}/` });
      watches.push(watch);
      void (async () => {
        for await (const { changes } of watch) values.push(changes[0]?.value);
      })();
      await watch.started;
      await app.put(`users/${user}/name`, 1);
    }
    for (const value of [2, 3])
      await app.transact(seen.map((_, user) => ({ op: "put", key: `users/${user}/name`, value })));
    await until("all changes have arrived", () => seen.every(({ length }) => length >= 3));
    t.same(
      seen,
      seen.map(() => [1, 2, 3]),
    );
    await until("etcd counts one watcher", async () => {
      const metrics = await (await fetch(`http://127.0.0.1:${proxy.target}/metrics`)).text();
      return /^etcd_debugging_mvcc_watcher_total 1$/m.test(metrics);
    });
    await Promise.all(watches.map((watch) => watch.return()));
  });

  await t.test("a copy in parts lists its target once, and halves a part that is too large", async (t) => {
    const names = Array.from({ length: 14 }, (_, index) => `${index}/a/b/c/d/e/f/g/h/i/j/k/page.html`);
    const site = make(join(temporaryFolder(t), "site"), Object.fromEntries(names.map((name) => [name, name])));
    await using cluster = await openAsCluster(url, {});
    const target = Buffer.from(`test/${entryOf(fileKey("site/"))}`).toString("base64");
    let listings = 0;
    proxy.fault = ({ body }) => {
      listings += Number(body.includes(`"request_range":{"key":"${target}"`) && body.includes('"limit":"32"'));
      return undefined;
    };
    const copied = await uploadFolder(cluster, site, "site/", { transfer: new Transfer(), filesInPart: 12 });
    t.match(copied, { ending: { outcome: "committed" }, written: 14 });
    t.equal(listings, 1);
    t.equal((await app.files.list({ prefix: "site/" })).files.length, 14);
  });

  await t.test("statistics and listings find the newest jobs, and etcd sorts nothing", async (t) => {
    const now = Date.now();
    // The newest 1,200 jobs have just finished, although all jobs were sent hours ago.
    const records = Array.from({ length: 2000 }, (_, age): Operation => {
      const [sentAt, finishedAt] = [now - 7_200_000 - age * 1000, age < 1200 ? now : now - 3_600_000];
      const id = prefixOfIdsAt(sentAt).padEnd(26, "0");
      const value = { id, row: { sentAt, attempt: 1 }, finishedAt, keptUntil: now + 3_600_000, data: String(age) };
      return { op: "put", key: finishedKey("mails", "done", id), value };
    });
    while (records.length > 0) await app.transact(records.splice(0, 100));
    let sorts = 0;
    proxy.fault = ({ body }) => {
      sorts += Number(body.includes("DESCEND"));
      return undefined;
    };
    const ask = clientOf("http://localhost", app.dashboard({ authorize: () => true }));
    t.match((await ask("GET", "/v1/queues")).body, { queues: [{ recent: { donePerMinute: 240 } }] });
    t.match((await ask("GET", "/v1/jobs/mails?state=done&limit=2")).body, { jobs: [{ data: 0 }, { data: 1 }] });
    t.equal(sorts, 0);
  });
});
