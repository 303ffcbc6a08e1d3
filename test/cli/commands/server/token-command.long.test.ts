/** `ayes token`, and how commands show who they are: by flags, the environment and files. */

import { once } from "node:events";
import { chmodSync, existsSync, mkdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { temporaryFolder } from "../../../storage/folder.js";
import { contains, t } from "../../../tap.js";
import { CLOSED_URL } from "../../ayes.js";
import { Shell } from "../../shell.js";

const folder = temporaryFolder(t);
const shell = new Shell(t, folder);
const data = join(folder, "served");
const token = (...words: string[]) => shell.run(["token", ...words, "--data", data]);

t.test("tokens are made before there is a cluster, and their secrets are shown once", async (t) => {
  const made = await token("add", "ann", "--role", "admin");
  t.match(made, { code: 0, err: /ann has the role admin and is valid until it is removed.*not shown again/ });
  t.match(made.err, contains(`warning: ${data} has no cluster yet`));
  const secret = made.out.toString();
  t.match(secret, /^ayes_[\w-]{43}\n$/, "alone on the standard output");
  writeFileSync(join(folder, "ann.token"), secret);
  t.equal(statSync(join(data, "tokens.json")).mode & 0o777, 0o600);
  const part = await token("add", "shop", "--role", "client", "--prefix", "orders/", "--prefix", '["a",1]', "--json");
  t.match(JSON.parse(part.out.toString()), {
    name: "shop",
    role: "client",
    prefixes: ["orders/", ["a", 1]],
    token: /^ayes_/,
  });
  writeFileSync(join(folder, "shop.token"), (JSON.parse(part.out.toString()) as { token: string }).token);
  const list = (await token("list")).out.toString();
  t.match(list, /ann\tadmin\tall\t.*\nshop\tclient\t"orders\/" \["a",1\]/);
  t.notMatch(list, /ayes_/);
});

t.test("what makes no sense is refused, and changes nothing", async (t) => {
  const bad: [string[], RegExp][] = [
    [["add", "ann", "--role", "reader"], /a token named ann already exists/],
    [["add", "a b", "--role", "reader"], /letters, digits/],
    [["add", "x", "--role", "admin", "--prefix", "a"], /an admin token cannot be limited to prefixes/],
    [["add", "x", "--role", "reader", "--prefix", "[1"], /is not valid JSON: Expected ',' or '\]'/],
    [["add", "x", "--role", "reader", "--prefix", "[9007199254740993]"], /cannot be represented exactly/],
    [["add", "x", "--role", "reader", "--expires", "soon"], /90m, 12h or 30d/],
    [["add", "x"], /--role/],
  ];
  const ran = await Promise.all(bad.map(([words]) => token(...words)));
  for (const [index, { code, err }] of ran.entries()) t.match({ code, err }, { code: 2, err: bad[index]?.[1] });
  t.match(await token("remove", "nobody"), { code: 1, err: /there is no token named "nobody"/ });
  t.match(await shell.run(["token", "list", "--data", "nowhere"]), {
    code: 1,
    err: /the folder .*nowhere does not exist/,
  });
  t.equal((await token("list")).out.toString().trim().split("\n").length, 3);
});

t.test("a cluster with tokens wants one of everybody, however it is told", async (t) => {
  const url = await shell.up("--replicas", "1");
  t.match(await shell.run(["put", "a", "1"]), { code: 2, err: /no token was sent\. .*--token-file/ });
  t.match(await shell.run(["put", "a", "1", "--token-file", "ann.token"]), { code: 0 });
  const recorded = await shell.run(["record", "run.ayes", "--seconds", "0.2", "--token-file", "ann.token"]);
  t.match(recorded, { code: 0, out: /recorded/ });
  t.match(await shell.run(["record", "no.ayes", "--token-file", "shop.token"]), { code: 2, err: /role admin/ });
  t.match(await shell.run(["get", "a", "--token-file", "shop.token"]), {
    code: 2,
    err: /keys and files that begin with/,
  });
  t.match(await shell.run(["get", "a", "--token-file", "none"]), { code: 2, err: /cannot read the token file "none"/ });
  const secret = (await token("add", "filed", "--role", "reader")).out.toString().trim();
  const around: [string, RegExp][] = [
    [`"${secret}"`, /around\.token is not a valid token: it contains quotes/],
    [`# of ann\n${secret}\n`, /it contains a comment/],
    [`token = ${secret}`, /it has a word before the token/],
    [`{"name":"ann","token":"${secret}"}`, /it contains JSON, like the output of `ayes token add --json`/],
    ["\n", /it is empty/],
  ];
  for (const [text, err] of around) {
    writeFileSync(join(folder, "around.token"), text);
    t.match(await shell.run(["get", "a", "--token-file", "around.token"]), { code: 2, err });
  }
  writeFileSync(join(folder, "around.token"), Buffer.from(`\ufeff${secret}\r\n`, "utf16le"));
  t.match(await shell.run(["get", "a", "--token-file", "around.token"]), {
    code: 2,
    err: /around.token:1: the input is not UTF-8/,
  });
  writeFileSync(join(folder, ".ayesrc"), `token = ${secret}\n`);
  t.match(await shell.run(["get", "a"]), { code: 0 });
  writeFileSync(join(folder, ".ayesrc"), `url = ${CLOSED_URL}\ntoken = ${secret}\n`);
  t.match(await shell.run(["get", "a"]), { code: 2, err: /no token was sent/ }, "it is for the cluster of its file");
  writeFileSync(join(folder, ".ayesrc"), `url = ${url}\ntoken = ${secret}\n`);
  t.match(await shell.run(["get", "a"]), { code: 0 });
  t.match(await token("remove", "filed"), { code: 0, out: /no longer grants access/ });
  t.match(await shell.run(["get", "a"]), { code: 2, err: /this token is not valid/ });
  writeFileSync(join(folder, ".ayesrc"), "");
  await shell.stop();
});

t.test("the answer for the last token names the command that opens the server", async (t) => {
  await shell.up();
  const added = await token("add", "last", "--role", "reader");
  t.match(added.err, contains(`It applies to ${data}.`));
  t.notMatch(added.err, /warning/);
  t.match(await token("remove"), { code: 2, err: /pass the name/ });
  t.match(await token("remove", "ann", "--allow-anonymous"), { code: 2, err: /nothing was changed/ });
  for (const name of ["ann", "shop"]) t.match(await token("remove", name), { code: 0, err: "" });
  const { err } = await token("remove", "last");
  t.match(await token("list"), { out: /^$/, err: /refuses every client/ });
  t.match(await shell.run(["get", "a"]), { code: 2, err: /no token was sent/ });
  t.match(await shell.run(/`ayes (.*)`/.exec(err)?.[1]?.split(" ") ?? []), { code: 0, out: /full access/ });
  t.match(await shell.run(["get", "a"]), { code: 0 });
  await shell.stop();
});

t.test("the commands agree with a server that has lost its token file", async (t) => {
  const lost = join(folder, "lost");
  await shell.run(["token", "add", "ann", "--role", "admin", "--data", lost]);
  rmSync(join(lost, "tokens.json"));
  t.match(await shell.run(["token", "list", "--data", lost]), { err: /tokens.json is missing, so the server refuses/ });
  t.match(
    (await shell.run(["doctor", "--data", lost])).out.toString(),
    /tokens.json is missing, so every client is refused/,
  );
});

t.test("record keeps the URL's path, and sends a token without TLS only to loopback", async (t) => {
  const paths: unknown[] = [];
  const proxy = createServer(({ url }, response) => paths.push(url) && response.writeHead(404).end());
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void proxy.close());
  const { port } = proxy.address() as AddressInfo;
  const record = (host: string) =>
    shell.run(["record", "x", `http://${host}:${port}/shop`, "--token-file", "ann.token"]);
  // This address is no loopback address, but it also leads to this machine.
  t.match(await record("0.0.0.0"), { code: 2, err: /a token cannot be sent unencrypted/ });
  await record("127.0.0.1");
  t.same(paths, ["/shop/v1/recording"]);
});

t.test("what cannot be served safely is not begun, and nothing is made", async (t) => {
  const open = await shell.run(["up", "--host", "0.0.0.0", "--port", "0", "--data", join(folder, "new")]);
  t.match(open, { code: 2, err: /--tls-cert FILE --tls-key FILE.*ayes token add/ });
  t.notOk(existsSync(join(folder, "new")));
  t.match(await shell.run(["up", "--tls-cert", "x"]), { code: 2, err: /must be used together/ });
  mkdirSync(join(folder, "wide"), { mode: 0o700 });
  writeFileSync(join(folder, "wide", "tokens.json"), '{"format":1,"tokens":[]}');
  chmodSync(join(folder, "wide", "tokens.json"), 0o644);
  const wide = await shell.run(["up", "--port", "0", "--data", join(folder, "wide")]);
  t.match(wide, { code: 2, err: /other users can access the token file .*chmod 600/ });
  t.notOk(existsSync(join(folder, "wide", "nodes")));
});
