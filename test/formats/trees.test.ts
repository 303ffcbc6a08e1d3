/** The trees of sagas that 0.2.0 has left unfinished end by today's rules. */

import { join as joinPath } from "node:path";
import Database from "libsql";
import { type ReturningStore, sqlite } from "../../runtime/client.js";
import { join, open } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";
import { FORMATS, unpack } from "./golden.js";
import { order } from "./trees.js";

const OPENERS: Record<string, (folder: string) => Promise<unknown>> = {
  cluster: (data) => open({ data }),
  sqlite: (folder) => join({ db: sqlite(() => new Database(joinPath(folder, "app.db"))) }),
};

for (const [engine, openIn] of Object.entries(OPENERS)) {
  t.test(`the trees of 0.2.0 in ${engine}`, async (t) => {
    const folder = temporaryFolder(t);
    unpack(joinPath(FORMATS, "0.2.0", `trees-${engine}.json.gz`), folder);
    await using app = (await openIn(folder)) as ReturningStore;
    const [orders, parts] = [app.queue("orders"), app.queue("parts")];
    const [ran, undone]: [unknown[], string[]] = [[], []];
    const runParts = () => parts.drain((job) => ran.push(job.data) && job.data, { skipDelays: true });

    t.equal(await orders.cancel("suspended"), true);
    await runParts();
    t.same(ran, [], "no child of a cancelled or replaced parent starts");
    t.equal(await parts.retry((await orders.get("undone"))?.steps?.[1]?.child?.id ?? ""), false);

    t.equal(await orders.retryAll(), 1);
    await orders.drain(order);
    await runParts();
    await orders.drain(order);
    t.same(await orders.result("failed"), ["failed fails", "failed fails too", "before the upgrade", "failed waits"]);
    t.equal(ran.length, 3);

    await app.queue("refunds").drain(({ undoing }) => void undone.push(`${undoing?.id} ${undoing?.step}`));
    const stepsOf = (id: string) => undone.filter((one) => one.startsWith(id));
    t.same(stepsOf("suspended"), ["suspended waits", "suspended done", "suspended charge"]);
    t.same([stepsOf("cancelled"), stepsOf("replaced"), undone.length], [["cancelled charge"], ["replaced charge"], 5]);
    t.match(await parts.counts(), { waiting: 0, running: 0, failed: 1 });
  });
}
