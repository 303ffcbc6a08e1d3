/** Tokens on links: the same rules as over HTTP, and a removed token ends what its links may do. */

import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningCluster } from "../../../../runtime/api/cluster/cluster.js";
import type { AyesError } from "../../../../runtime/api/errors.js";
import { removeToken } from "../../../../runtime/server/access/token-desk.js";
import { connect } from "../../../fixture.js";
import { t } from "../../../tap.js";
import { GuardedCluster } from "./guarded-cluster.js";

const guarded = await GuardedCluster.start();
const { secrets, folder, serving } = guarded;

const [reader, client] = await Promise.all(
  [secrets.reader, secrets.client].map((token) => connect(serving.url, { token })),
);
const links = { reader, client } as Record<"reader" | "client", ReturningCluster>;
t.teardown(() => Promise.all(Object.values(links).map((link) => link.close())));

t.test("without the right token there is no link", async (t) => {
  await t.rejects(connect(serving.url), { code: "unauthenticated", message: /no token was sent/ });
  await t.rejects(connect(serving.url, { token: "ayes_wrong" }), { code: "unauthenticated", message: /not valid/ });
});

t.test("the client reports a refusal, and a reader's transaction function can commit", async (t) => {
  const forbidden = { code: "forbidden" };
  t.match(await links.reader.get("a"), { key: "a" });
  t.match(await links.reader.transaction(async (seen) => (await seen.get("a")).value), { outcome: "committed" });
  await t.rejects(links.reader.put("a", 1), forbidden);
  await t.rejects(links.reader.files.write("a.txt", "text"), forbidden);
  await t.rejects(links.reader.traffic.beginUpload(), forbidden);
  t.match(await links.client.put("a", 1), { outcome: "committed" });
});

t.test("a removed token ends its links, and their calls say why", async (t) => {
  const link = await connect(serving.url, { token: await guarded.add({ name: "short", role: "reader" }) });
  t.teardown(() => link.close());
  const waiting = link.changes({ since: (await link.get("a")).position, deadlineMs: 60_000 });
  const lost = t.rejects(waiting, { code: "gateway-lost" });
  await removeToken(folder, "short");
  await lost;
  await until("it is refused", () => {
    return link.get("a", { deadlineMs: 1000 }).then(
      () => false,
      ({ code }: AyesError) => code === "unauthenticated",
    );
  });
  t.match(await links.reader.get("a"), { key: "a" }, "others go on");
});
