/** What the application of a server does for every route: it leaves the globals alone, takes bursts, and lets some reads ignore a query. */

import { once } from "node:events";
import { connect } from "node:net";
import { open, serve } from "../../../fixture.js";
import { t } from "../../../tap.js";

const globals = [Request, Response];
const cluster = await open({ temporary: true, replicas: 1 });
const serving = await serve(cluster, { limits: { connectionsPerSource: 200 } });
t.teardown(() => serving.close().then(cluster.close));

t.test("the globals of the embedding application stay as they are", async (t) => {
  t.equal((await fetch(`${serving.url}/v1/keys/a`, { method: "PUT", body: "1" })).status, 200);
  t.equal(Request, globals[0]);
  t.equal(Response, globals[1]);
});

t.test(
  "a burst of small requests reaches neither the limit of 50 incomplete bodies nor that of 128 uploads",
  async (t) => {
    const sockets = Array.from({ length: 150 }, () => connect(serving.port, "127.0.0.1"));
    const statusesOf = (request: (index: number) => string) =>
      Promise.all(
        sockets.map(async (socket, index) => {
          socket.write(request(index));
          return String((await once(socket, "data"))[0]).split(" ")[1];
        }),
      );
    await statusesOf(() => "GET /v1/keys/a HTTP/1.1\r\nhost: localhost\r\n\r\n");
    const head = "HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: chunked\r\n\r\n";
    for (const route of ["keys", "files"]) {
      const put = (index: number) => `PUT /v1/${route}/${index}?deadlineMs=60000 ${head}1\r\n4\r\n1\r\n2\r\n0\r\n\r\n`;
      t.same(await statusesOf(put), Array(sockets.length).fill("200"), route);
    }
    t.equal((await cluster.get("29")).value, 42, "a body is read with all of its chunks");
    t.equal((await cluster.files.stat("29")).size, 2);
    for (const socket of sockets) socket.destroy();
  },
);

t.test("a parameter that defeats a cache does not disturb the reads that ignore it", async (t) => {
  const paths = ["/", "/v1/status", "/v1/session", "/v1/openapi.json", "/v1/nodes/n1/validator"];
  const statuses = await Promise.all(paths.map(async (path) => (await fetch(`${serving.url}${path}?_=1&_=2`)).status));
  t.same(statuses, [200, 200, 200, 200, 200]);
  t.equal((await fetch(`${serving.url}/v1/snapshot?_=1`, { method: "POST", body: '{"keys":["a"]}' })).status, 200);
});
