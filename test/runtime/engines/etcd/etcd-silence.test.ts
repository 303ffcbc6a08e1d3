/** Connections to etcd that go silent without a reset, while new connections work. */

import { connect } from "../../../fixture.js";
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
});
