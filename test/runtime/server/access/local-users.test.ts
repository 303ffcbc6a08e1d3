/** A server without tokens serves only its own user and root. Acting as another user needs root. */

import { execFile } from "node:child_process";
import { once } from "node:events";
import { readdirSync, rmSync, statSync } from "node:fs";
import { type AddressInfo, createServer, connect as dial } from "node:net";
import { networkInterfaces } from "node:os";
import { promisify } from "node:util";
import { tokensPath } from "../../../../runtime/cluster/data-folder/token-file.js";
import { LINK_NAME, LINK_PATH } from "../../../../runtime/engines/remote/wire-format.js";
import { LINE_NAME, LINE_PATH, type Line } from "../../../../runtime/network/connection.js";
import { LocalUsers } from "../../../../runtime/server/access/local-users.js";
import { addToken, allowAnonymous } from "../../../../runtime/server/access/token-desk.js";
import { MAIN, runAyes, startAyes } from "../../../cli/ayes.js";
import { connect, open, serve } from "../../../fixture.js";
import { installDriver } from "../../../servers/sqlite-file.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";

const NOT_ROOT =
  (process.getuid?.() !== 0 || process.platform !== "linux") && "only root on Linux can act as another user";
const OTHER = 65_534;

/** Sends one request as another user, with bash, which every user can run. Resolves with the status line and what follows at once. */
async function asOther(url: string, path: string, headers = ""): Promise<string> {
  const { hostname, host, port } = new URL(url);
  const request = `GET ${path} HTTP/1.1\r\nhost: ${host}\r\n${headers || "connection: close\r\n"}\r\n`;
  const read = headers.includes("upgrade") ? "head -n 1" : "cat";
  const script = `exec 3<>"/dev/tcp/$0/$1"; printf %s "$2" >&3; ${read} <&3`;
  const words = ["-c", script, hostname.replace(/[[\]]/g, ""), port, request];
  return (await promisify(execFile)("bash", words, { uid: OTHER, gid: OTHER, cwd: "/" })).stdout;
}

const upgradeTo = (name: string) => `connection: upgrade\r\nupgrade: ${name}\r\n`;

t.test("a cluster's server", { skip: NOT_ROOT }, async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  const { data } = await cluster.status();
  await cluster.put("salary", 483_920);
  const required: unknown[] = [];
  const onLine = (line: Line) => line.end("the test has ended");
  const serving = await serve(cluster, { onLine, log: ({ requires }) => requires && required.push(requires) });
  t.teardown(() => serving.close());
  const { url } = serving;
  const requests = () =>
    Promise.all([
      asOther(url, "/v1/keys/salary"),
      asOther(url, "/v1/session"),
      asOther(url, "/metrics"),
      asOther(url, LINK_PATH, upgradeTo(LINK_NAME)),
      asOther(url, LINE_PATH, upgradeTo(LINE_NAME)),
    ]);
  const statuses = async () => (await requests()).map((answer) => Number(answer.split(" ")[1]));

  t.same([await statuses(), required], [[401, 401, 401, 401, 401], ["user"]]);
  t.match(await asOther(url, "/v1/keys/salary"), /ayes token add.*--allow-anonymous/);
  const command = (...words: string[]) =>
    promisify(execFile)(process.execPath, [MAIN, ...words], { uid: 65_534, cwd: "/", env: { HOME: "/" } });
  const skip = await command("--version").then(
    () => false,
    () => "another user may not run this checkout",
  );
  await t.test("a command", { skip }, (t) =>
    t.rejects(command("get", "salary", "--url", url), { message: /ayes token add.*--allow-anonymous/s }),
  );
  for (const path of ["/healthz", "/readyz"]) t.match(await asOther(url, path), /^HTTP\S+ 200/);
  t.equal((await fetch(`${url}/v1/keys/salary`)).status, 200);
  await using own = await connect(url);
  t.match(await own.get("salary"), { value: 483_920 });

  await allowAnonymous(data);
  t.same(await statuses(), [200, 200, 200, 101, 101]);
  rmSync(tokensPath(data));
  t.same(await statuses(), [401, 401, 401, 401, 401], "the choice ends with its file");
  const { secret } = await addToken(data, { name: "bob", role: "reader" });
  t.match(await asOther(url, "/v1/keys/salary", `authorization: Bearer ${secret}\r\nconnection: close\r\n`), /483920/);
});

t.test("ayes dashboard", { skip: NOT_ROOT }, async (t) => {
  const folder = temporaryFolder(t);
  installDriver(folder);
  t.match(await runAyes(folder, ["put", "a", "1", "--url", "sqlite:shop.db"]), { code: 0 });
  for (const file of readdirSync(folder).filter((name) => name.startsWith("shop")))
    t.equal(statSync(`${folder}/${file}`).mode & 0o777, 0o600, file);
  for (const [flags, answer] of [
    [[], /^\S+ 401.*--token-file.*--allow-anonymous/s],
    [["--allow-anonymous"], /^\S+ 200/],
  ] as const) {
    const server = await startAyes(folder, ["dashboard", "--url", "sqlite:shop.db", "--port", "0", ...flags]);
    t.teardown(() => server.stop());
    const url = server.ready.replace("ready ", "").trim();
    t.match(await asOther(url, "/v1/keys/a"), answer);
    t.equal((await fetch(`${url}/v1/keys/a`)).status, 200);
  }
});

t.test("the own user is recognized at every loopback address", { skip: process.platform !== "linux" }, async (t) => {
  const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"));
  const ways = [
    ["127.0.0.1", { host: "127.0.0.1" }],
    ["127.0.0.1", { host: "127.0.0.1", localAddress: "127.0.0.9" }],
    ...(hasIpv6
      ? ([
          ["::1", { host: "::1" }],
          ["127.0.0.1", { host: "::ffff:127.0.0.1" }],
        ] as const)
      : []),
  ] as const;
  for (const [address, way] of ways) {
    for (const end of [undefined, "end", "destroy"] as const) {
      const server = createServer({ allowHalfOpen: true });
      await once(server.listen(0, address), "listening");
      const client = dial({ ...way, port: (server.address() as AddressInfo).port });
      const [[socket]] = await Promise.all([once(server, "connection"), once(client, "connect")]);
      if (end) await Promise.all([once(socket.resume(), "end"), client[end]()]);
      const users = new LocalUsers(() => false, "");
      t.notOk(users.serves(socket), "not before the lookup");
      await users.identify(socket);
      t.equal(users.serves(socket), end !== "destroy", `${JSON.stringify(way)}, ${end}`);
      for (const one of [client, socket]) one.destroy();
      server.close();
    }
  }
});
