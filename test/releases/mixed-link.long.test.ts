/** A client and a server of different releases give the answers that the last release gives by itself. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath, pathToFileURL } from "node:url";
import type * as Ayes from "../../runtime/client.js";
import { connect, generous } from "../fixture.js";
import { NO_HISTORY, OLDEST_SERVER, releasedPackage } from "../runtime/released.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

const HERE = fileURLToPath(new URL("../../../", import.meta.url));
const BYTES = new Uint8Array([0, 255]);
const VALUES = [null, false, 0, "", "tée \u{1f600}", BYTES, [1, [2]], { b: 1, a: { inner: BYTES } }, { value: "1" }];

async function serverOf(t: Test, folder: string, data = temporaryFolder(t), port = "0") {
  const words = ["up", "--data", data, "--replicas", "1", "--port", port, "--quiet"];
  const server = spawn(process.execPath, [`${folder}/dist/bundled/cli-main.cjs`, ...words], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const ended = once(server, "exit");
  t.teardown(async () => {
    server.kill("SIGKILL");
    await ended;
  });
  const [ready] = await once(server.stdout, "data");
  return { url: String(ready).trim().replace("ready ", ""), data, server, ended };
}

async function answersOf(folder: string, url: string): Promise<unknown> {
  const library: typeof Ayes = await import(pathToFileURL(`${folder}/dist/bundled/runtime-client.js`).href);
  const app = await generous(library.connect)(url, { aborts: "return" });
  const codeOf = (error: Ayes.AyesError) => error.code;
  try {
    // Every release accepts this range, which has all keys.
    await app.clear({ start: "", end: "\u{10ffff}" });
    const keys = Array.from({ length: 40 }, (_, index) => (index % 2 === 0 ? `k${index}` : ["k", index]));
    const answers = [
      await Promise.all(keys.map((key, index) => app.put(key, VALUES[index % VALUES.length] ?? null))),
      await Promise.all([...keys, "absent"].map((key) => app.get(key))),
      await app.read(keys, { read: "committed", replica: "n1" }),
      await app.read([]),
      (await app.scan({ prefix: "k" })).entries,
      await app.snapshot({ keys: ["k0"], held: [{ key: "k6", is: "equals", value: [1, [2]] }] }),
      await app.snapshot({ keys: ["k0"], held: [{ key: "k6", is: "absent" }] }).catch(codeOf),
      await app.get("k0", { replica: "n9" }).catch(codeOf),
      await app.put("k0", { a: 1 }, { checks: [{ key: "k6", is: "equals", value: [1, [2]] }] }),
      await app.update<{ a: number }>("k0", (old) => ({ a: (old?.a ?? 0) + 1 })),
    ];
    return JSON.stringify(answers, function (this: Record<string, unknown>, name, value) {
      // A Buffer has been through its `toJSON` when it arrives as `value`.
      const raw = this[name];
      if (raw instanceof Uint8Array) return `bytes ${[...raw]}`;
      return ["txn", "version", "position", "waited"].includes(name) ? typeof value : value;
    });
  } finally {
    await app.close();
  }
}

t.test("old and new clients with old and new servers", { skip: NO_HISTORY }, async (t) => {
  const old = await releasedPackage(OLDEST_SERVER);
  const [{ url: oldServer }, { url: newServer }] = await Promise.all([serverOf(t, old), serverOf(t, HERE)]);
  const expected = await answersOf(old, oldServer);
  t.match(expected, /"value":\{"a":2\}/, "the last release has run all calls");
  t.equal(await answersOf(HERE, oldServer), expected, "a new client with an old server");
  t.equal(await answersOf(old, newServer), expected, "an old client with a new server");
  t.equal(await answersOf(HERE, newServer), expected, "a new client with a new server");
});

t.test("a server of 0.11.0 is refused when the client connects", { skip: NO_HISTORY }, async (t) => {
  await t.rejects(connect((await serverOf(t, await releasedPackage())).url), {
    code: "other-version",
    message: /runs a release of Ayes before 0\.12\.0.* Upgrade the server/,
  });
});

t.test("a busy client loses no call over a restart of either server", { skip: NO_HISTORY }, async (t) => {
  for (const folder of [await releasedPackage(OLDEST_SERVER), HERE]) {
    const { url, data, server, ended } = await serverOf(t, folder);
    await using app = await connect(url);
    server.kill("SIGTERM");
    // The server says farewell and closes the connection while this thread reads nothing.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 2000);
    const calls = Promise.allSettled(Array.from({ length: 100 }, () => app.get("absent")));
    await ended;
    await serverOf(t, folder, data, new URL(url).port);
    t.same(new Set((await calls).map(({ status }) => status)), new Set(["fulfilled"]));
  }
});
