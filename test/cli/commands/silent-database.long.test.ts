/** `ayes status` gives a silent SQL server one deadline. */

import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { runAyes } from "../ayes.js";

t.jobs = 2;
for (const scheme of ["postgres", "mysql"]) {
  t.test(`${scheme} is asked once, and the pool is not blamed`, async (t) => {
    let connections = 0;
    const server = createServer((socket) => {
      connections += 1;
      socket.on("error", () => undefined).resume();
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.teardown(() => server.close());
    const url = `${scheme}://ann@127.0.0.1:${(server.address() as AddressInfo).port}/shop`;
    const { code, out } = await runAyes(temporaryFolder(t), ["status", "--url", url, "--json"]);
    t.match(out, /"the database did not respond within 5000 ms"/);
    t.same({ code, connections }, { code: 3, connections: 1 });
  });
}

t.test("a PostgreSQL URL that the driver cannot parse is the user's mistake", async (t) => {
  const url = "postgres://ann:se#cret@127.0.0.1/shop";
  const { code, out, err } = await runAyes(temporaryFolder(t), ["status", "--url", url, "--json"]);
  t.match(out + err, /"code":"invalid".*the database cannot be used: Invalid URL/);
  t.equal(code, 2);
});
