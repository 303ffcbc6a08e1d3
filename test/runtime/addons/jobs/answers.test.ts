/** Transaction functions with an id of their program: a repeated call is answered, and not done again. */

import { Exporter } from "../../../../cli/commands/export/exporter.js";
import { askedBy } from "../../../../cli/commands/import/line.js";
import type { StoreTransaction } from "../../../../runtime/client.js";
import { readBackup } from "../../../../runtime/cluster/maintenance/backup/backup-format.js";
import { open } from "../../../fixture.js";
import { contains, t } from "../../../tap.js";
import { everywhere } from "./shops.js";

const DAY_MS = 24 * 60 * 60 * 1000;

everywhere(t, "a repeated call gets the first answer", async (t, [shop, other]) => {
  let runs = 0;
  const sell = (t: StoreTransaction) => {
    runs += 1;
    t.add("sold", 1);
    return { order: 7 };
  };
  const [first, second] = await Promise.all([shop.transaction(sell, { id: "a" }), shop.transaction(sell, { id: "a" })]);
  t.match(first, { outcome: "committed", value: { order: 7 }, attempts: 1 });
  t.match(second, { txn: first.txn, value: { order: 7 }, attempts: 0 }, "one that came meanwhile has waited");
  t.same(await other.transaction(sell, { id: "a" }), second, "and so does another program");
  t.equal(runs, 1);
  t.match(await other.outcome("a"), { outcome: "committed", txn: "a" });

  const [one, two] = await Promise.all([shop, other].map((program) => program.transaction(sell, { id: "b" })));
  t.match(one, { outcome: "committed", value: { order: 7 } });
  t.equal(one?.txn, two?.txn, "of two programs at the same time one commits, for both");
  t.equal((await shop.get("sold")).value, 2);

  t.match(await shop.transaction((t) => t.abort("sold out"), { id: "c" }), { outcome: "aborted" });
  t.match(
    await shop.transaction(() => undefined, { id: "c" }),
    { outcome: "committed", value: undefined },
    "only commits are kept",
  );
  t.match(await other.transaction(() => 5, { id: "c" }), { outcome: "committed", value: undefined, attempts: 0 });
  const bytes = Buffer.from([0, 255]);
  await shop.transaction(() => bytes, { id: "bytes" });
  t.same(await other.transaction(() => 5, { id: "bytes" }), {
    outcome: "committed",
    value: bytes,
    attempts: 0,
    txn: (await shop.transaction(() => 5, { id: "bytes" })).txn,
  });
  t.match(await shop.update("count", () => 1, { id: "u" }), { value: 1 });
  t.match(await shop.update("count", () => 2, { id: "u" }), { value: 1 });
  t.match(
    await shop.transact([{ op: "put", key: "d", value: 1 }], { id: "a" }),
    { outcome: "committed" },
    "an id of transact is another",
  );

  const keys = (await shop.scan()).entries.map(({ key }) => key);
  t.same(keys, ["count", "d", "sold"], "answers are not among the keys");
  const { events } = await shop.changes({ since: "begin" });
  t.notMatch(JSON.stringify(events), contains("hidden"), "nor among the changes");
});

t.test("ids that tell their time, mistakes, and exports", async (t) => {
  const shop = await open({ temporary: true, replicas: 1 });
  t.teardown(() => shop.close());
  const uuid = (at: number) => {
    const digits = at.toString(16).padStart(12, "0");
    return `${digits.slice(0, 8)}-${digits.slice(8)}-7abc-8def-0123456789ab`;
  };
  const old = { id: uuid(Date.now() - DAY_MS - 1000) };
  t.match(await shop.transaction(() => 1, old), { outcome: "unknown", why: { code: "expired" }, attempts: 0 });
  t.match(await shop.transaction(() => 1, { ...old, keepMs: 2 * DAY_MS }), { outcome: "committed" });
  t.match(await shop.transaction(() => 2, old), { value: 1 }, "an answer that is there is given");
  t.match(await shop.transaction(() => 1, { id: uuid(Date.now()) }), { outcome: "committed" });

  const wrong: [object, unknown, RegExp][] = [
    [{ id: "" }, () => 1, /id must not be empty/],
    [{ id: "a", keepMs: 5 }, () => 1, /keepMs must be .* \(one day\)/],
    [{ keepMs: DAY_MS }, () => 1, /keepMs requires the id option/],
    [{ id: "a" }, 5, /expects a function/],
    [
      { id: "a" },
      () => ({ at: new Map() }),
      /field at of the return value of a transaction function with an id is .*Map/,
    ],
    [{ id: "a" }, () => shop.transaction(() => 1, { id: "b" }), /cannot be nested/],
  ];
  for (const [options, work, says] of wrong) {
    await t.rejects(shop.transaction(work as () => number, options), { code: "invalid", message: says }, String(says));
  }

  const exporter = new Exporter();
  const lines: string[] = [];
  for await (const entry of readBackup(shop.backup())) {
    for (const line of exporter.take(entry)) lines.push(JSON.stringify(line));
  }
  const asked = lines.map((text, index) => askedBy({ text, end: "", number: index + 1 }));
  const operations = asked.flatMap((line) => (line.kind === "operation" ? [line.operation] : []));
  const copy = await open({ temporary: true, replicas: 1 });
  t.teardown(() => copy.close());
  await copy.transact(operations);
  t.match(await copy.transaction(() => 2, old), { value: 1, attempts: 0 }, "answers come with an export");
});
