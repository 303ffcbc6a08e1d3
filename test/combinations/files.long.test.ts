/** A file and a row commit together with every library, in the configurations of the covering array that use `join`. */

import { randomBytes } from "node:crypto";
import { holds, MIB } from "../contract/files.js";
import { GENEROUS } from "../fixture.js";
import { gateSample, sample } from "../sample.js";
import { t } from "../tap.js";
import { startApplication } from "./application.js";
import { nameOf, usesSnapshots } from "./configurations.js";
import { plansOfCi } from "./covering.js";
import { reasonToSkip, Servers } from "./servers.js";
import { expectWarningsOf, filterExpectedWarnings } from "./warnings.js";

const servers = new Servers();
t.teardown(() => servers.stop());
filterExpectedWarnings();

// Under a snapshot, the vote on files needs a second connection.
const joined = plansOfCi()
  .map(({ configuration }) => configuration)
  .filter((one) => one.keys === "first" && !(usesSnapshots(one) && one.pool === "one connection"));
const byLibrary = new Map(joined.map((one) => [one.library, one]));

for (const configuration of gateSample(sample([...byLibrary.values()], { stride: 4 }), { outerStride: 4 })) {
  t.test(nameOf(configuration), { skip: reasonToSkip(configuration) }, async (t) => {
    expectWarningsOf(configuration);
    const closers: (() => unknown)[] = [];
    t.teardown(async () => {
      for (const close of closers) await close();
    });
    const { shop, observer, parts } = await startApplication(configuration, servers, (_, close) =>
      closers.unshift(close),
    );
    const bytes = randomBytes(MIB + 1);
    t.match(await shop.files.write("茶/alone", bytes, GENEROUS), { outcome: "committed" });
    const result = await shop.transaction(async (tx) => {
      await parts.first.client.insert(await tx.join("first"), { id: "order", item: "tea" });
      await tx.files.write("茶/with a row", await tx.files.read("茶/alone"));
    }, GENEROUS);
    t.match(result, { outcome: "committed" });
    t.ok(await holds(observer, "茶/with a row", bytes));
  });
}
