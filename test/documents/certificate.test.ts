/** The commands by which the documents make certificates: what they make is a server's that clients believe. */

import { readFileSync } from "node:fs";
import { createServer, get } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { Certificate } from "../../runtime/server/http/certificate.js";
import { runAyes } from "../cli/ayes.js";
import { t } from "../tap.js";
import { textOf } from "./pages.js";

t.test("an authority of one's own, and a certificate by it", async (t) => {
  const [, make = "", cert = "", key = ""] =
    /<!-- certificate -->\s+```sh\nayes (.*?)\nayes up .* --tls-cert (\S+) --tls-key (\S+)\n/.exec(
      textOf("docs/operations/security.md"),
    ) ?? [];
  const folder = t.testdir({});
  t.match(await runAyes(folder, make.split(" ")), { code: 0 });
  const certificate = new Certificate({ cert: join(folder, cert), key: join(folder, key) });
  t.same(certificate.names, ["db.example", "localhost", "127.0.0.1"]);
  const server = createServer(certificate.pair, (_, response) => response.end());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.teardown(() => server.close());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const ca = readFileSync(join(folder, "certs/server/ca.pem"));
  const status = await new Promise<number | undefined>((resolve, reject) => {
    get(url, { ca, agent: false }, (response) => {
      response.resume();
      resolve(response.statusCode);
    }).on("error", reject);
  });
  t.equal(status, 200);
});
