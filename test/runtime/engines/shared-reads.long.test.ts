/** The reads of one tick share a request over `connect`, and no key keeps another read from its answer. */

import { poll } from "../../../cli/terminal/polling.js";
import { connect, givenUpWhen, isHeld } from "../../fixture.js";
import { t } from "../../tap.js";
import { GuardedCluster } from "../server/access/guarded-cluster.js";
import { onEveryEngine, served, times } from "./batches/engines.js";

onEveryEngine("concurrent reads get their own keys, and their own copies of a value", async (t, app) => {
  await Promise.all([app.put("bytes", Uint8Array.of(1)), app.put("session", 1, { ttlMs: 3_600_000 })]);
  const [one, other, pair, session, invalid] = await Promise.all([
    app.get<Uint8Array>("bytes"),
    app.get<Uint8Array>("bytes"),
    app.read(["missing", "session"]),
    app.snapshot({ keys: ["session"], expiries: true }),
    app.read([""]).catch((error) => error.code),
  ]);
  t.match([one, other, pair], [{ key: "bytes" }, { key: "bytes" }, [{ key: "missing" }, { key: "session", value: 1 }]]);
  t.not(one.value?.buffer, other.value?.buffer);
  const held = (version: string | undefined) => ({
    keys: ["session"],
    held: [{ key: "bytes", is: "version", version } as const],
  });
  const checked = await Promise.allSettled(
    [held("old"), held(one.version), { keys: ["session"] }].map((query) => app.snapshot(query)),
  );
  const found = { value: { entries: [{ value: 1 }] } };
  t.match(checked, [{ reason: { code: "check-failed" } }, found, found], "a check fails only its own read");
  t.same([session.expiries?.map((at) => Number(at) > Date.now()), invalid], [[true], "invalid"]);
});

t.test("the reads of one tick share a request", async (t) => {
  const { cluster, client } = await served(t);
  const requests = async () =>
    Number(/^ayes_read_duration_seconds_count\S* (\d+)$/m.exec(await cluster.metrics())?.[1] ?? 0);
  const requestsOfBurst = async () => {
    const before = await requests();
    await Promise.all(times(20, (index) => client.get(`key/${index}`)));
    return (await requests()) - before;
  };
  // If the machine stalls, each read is also sent alone.
  t.equal(await poll(requestsOfBurst, (count) => count === 1), 1);
});

t.test("a key in doubt holds up no other read", async (t) => {
  const { cluster, client } = await served(t);
  await cluster.put("free", 1);
  await cluster.crash("c1", { at: "after-decision", restart: false });
  await givenUpWhen(
    () => isHeld(cluster, "c1"),
    (options) => cluster.put("doubtful", 2, { ...options, id: "doubtful" }),
  );
  const [doubtful, free] = [client.get("doubtful"), client.get("free")];
  t.match(await free, { value: 1, waited: false });
  await cluster.restart("c1");
  t.match(await doubtful, { value: 2 });
});

t.test("a forbidden key fails no other read", async (t) => {
  const guarded = await GuardedCluster.start();
  await guarded.cluster.put("mine/a", 1);
  const token = await guarded.add({ name: "scoped", role: "client", prefixes: ["mine/"] });
  await using client = await connect(guarded.serving.url, { token });
  const reads = ["theirs/a", "mine/a"].map((key) =>
    client.get(key).then(
      ({ value }) => value,
      (error) => error.code,
    ),
  );
  t.same(await Promise.all(reads), ["forbidden", 1]);
});
