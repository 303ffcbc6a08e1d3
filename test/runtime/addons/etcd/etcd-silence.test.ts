/** Connections to etcd that go silent without a reset, while new connections work. */

import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../../../cli/terminal/polling.js";
import { EtcdClient } from "../../../../runtime/network/etcd/client.js";
import { connect, GENEROUS } from "../../../fixture.js";
import { EtcdProxy } from "../../../servers/etcd-proxy.js";
import { EtcdServer, NO_ETCD } from "../../../servers/etcd-server.js";
import { t } from "../../../tap.js";

t.test("silent connections", { skip: NO_ETCD }, async (t) => {
  const server = await EtcdServer.start();
  const { proxy, url } = await EtcdProxy.before(server.url());
  const [app, other] = [await connect(url), await connect(server.url())];
  t.teardown(async () => {
    await Promise.all([app.close(), other.close()]);
    proxy.close();
    await server.stop();
  });

  await t.test("a request does not try one idle connection after the other", async (t) => {
    await Promise.all(Array.from({ length: 20 }, (_, index) => app.scan({ prefix: `${index}` })));
    proxy.mute("both");
    await t.resolves(app.get("tea"));
  });

  await t.test("a quiet watch keeps its stream, and replaces a stream that has missed a commit", async (t) => {
    let streams = 0;
    proxy.fault = ({ path }) => {
      if (path === "/v3/watch") streams += 1;
      return undefined;
    };
    const first = await app.changes({ since: (await app.changes()).position, deadlineMs: 1 });
    streams = 0;
    const { position } = await app.changes({ since: first.position, deadlineMs: 7000 });
    t.equal(streams, 0);
    proxy.mute("both");
    const changes = app.changes({ since: position, deadlineMs: 30_000 });
    await other.put("tea", 1);
    t.match(await changes, { events: [{ changes: [{ key: "tea", value: 1 }] }] });
  });

  await t.test("large requests that time out start the outage sooner, and a single one does not", async (t) => {
    const etcd = new EtcdClient(url);
    t.teardown(() => etcd.close());
    proxy.fault = () => ({ trouble: "silence", isLate: false });
    const claim = (value: string) => etcd.claim("large", value, { withinMs: 300 }).catch(({ code }) => code);
    const large = "x".repeat(50_000);
    t.equal(await claim(large), "gateway-lost");
    const codes = await Promise.all(Array.from({ length: 70 }, () => claim(large)));
    t.ok(codes.includes("gateway-lost"), "they were sent");
    t.equal(await claim("small"), "unavailable");
  });

  await t.test("during an outage, requests wait in the process until a member responds", async (t) => {
    const etcd = new EtcdClient(url);
    t.teardown(() => etcd.close());
    const sent: string[] = [];
    proxy.fault = ({ steps }) => {
      sent.push(...steps);
      return { trouble: "silence", isLate: false };
    };
    const put = (key: string) => app.put(key, 1, { deadlineMs: 300 });
    await until("both clients have noticed the outage", async () => {
      const claim = etcd.claim("early", "1", { withinMs: 300 }).catch(({ code }) => code);
      return (await put(`early/${sent.length}`)).outcome === "aborted" && (await claim) === "unavailable";
    });
    const refused = await Promise.all(Array.from({ length: 50 }, (_, index) => put(`refused/${index}`)));
    const why = { code: "unavailable", detail: /etcd at 127\.0\.0\.1:\d+: the request timed out/ };
    t.match(refused, Array(50).fill({ outcome: "aborted", why }));
    t.notMatch(sent.join(), /refused/);

    // The response to each small read arrives after the next small read has been sent.
    proxy.fault = ({ path }) => sleep(path === "/v3/kv/range" ? 4500 : 2500, undefined);
    t.equal(await etcd.claim("slow", "1", { withinMs: GENEROUS.deadlineMs }), "1", "a slow etcd counts as available");

    proxy.fault = () => undefined;
    const burst = await Promise.all(Array.from({ length: 50 }, (_, index) => app.get(`refused/${index}`)));
    t.same(
      burst.map(({ value }) => value),
      Array(50).fill(undefined),
      "the calls that wait continue",
    );
    t.match(await app.put("later", 1), { outcome: "committed" });
  });
});
