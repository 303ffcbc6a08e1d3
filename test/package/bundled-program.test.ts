/** A program that esbuild has put into one file, somewhere without any package: it connects, and is told why it cannot open a cluster. */

import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { startAyes } from "../cli/ayes.js";
import { ROOT } from "../documents/pages.js";
import { temporaryFolder } from "../storage/folder.js";
import { t } from "../tap.js";

const PROGRAM = `import { AyesError, connect, open } from "ayes";
async function main() {
  const cluster = await connect(process.argv[2]);
  const { outcome } = await cluster.put("a", 1);
  await cluster.constrain("orders/", { shape: { type: "object" } });
  const misfit = await cluster.put("orders/1", 7).catch((thrown) => thrown);
  const dashboard = cluster.dashboard({ authorize: () => true });
  const page = await dashboard(new Request("http://shop.test/", { headers: { accept: "text/html" } }));
  const [, script] = /src="\\.([^"]+)"/.exec(await page.text());
  const statuses = [];
  for (const path of [script, "/v1/jobs"]) statuses.push((await dashboard(new Request("http://shop.test" + path))).status);
  await cluster.close();
  const error = await open({ temporary: true }).catch((thrown) => thrown);
  console.log(JSON.stringify([outcome, misfit.outcome, error instanceof AyesError, error.code, error.message, statuses]));
}
void main();
`;

t.test("in both formats, with all that it needs inside", async (t) => {
  const folder = temporaryFolder(t);
  const server = await startAyes(folder, ["up", "--port", "0", "--replicas", "1"]);
  t.teardown(() => server.kill());
  const url = server.ready.replace("ready ", "").trim();
  writeFileSync(join(folder, "app.ts"), PROGRAM);
  for (const format of ["esm", "cjs"] as const) {
    const outfile = join(folder, `app.${format === "esm" ? "mjs" : "cjs"}`);
    const entry = join(ROOT, "dist", "bundled", "runtime-client.js");
    await build({
      entryPoints: [join(folder, "app.ts")],
      ...{ outfile, format, bundle: true, platform: "node", alias: { ayes: entry }, logLevel: "error" },
    });
    const { stdout, stderr } = spawnSync(process.execPath, [outfile, url], { cwd: folder, encoding: "utf8" });
    t.equal(stderr, "", format);
    t.match(JSON.parse(stdout), [
      "committed",
      "aborted",
      true,
      "invalid",
      /--packages=external.*serverExternalPackages/,
      [200, 200],
    ]);
  }
});

t.test("with an OpenTelemetry SDK, it sends a job and records its span", async (t) => {
  const folder = temporaryFolder(t);
  const server = await startAyes(folder, ["up", "--port", "0", "--replicas", "1"]);
  t.teardown(() => server.kill());
  const contents = `import { connect } from './bundled/runtime-client.js';
    import { keepSpans } from './test/runtime/cluster/tracing/span-keeper.js';
    const spans = keepSpans();
    connect(process.argv[2], { aborts: "return" }).then(async (app) => {
      console.log((await app.send("mails", 1)).outcome, spans[0].name);
      await app.close();
    });`;
  const outfile = join(folder, "app.cjs");
  await build({
    stdin: { contents, resolveDir: join(ROOT, "dist") },
    outfile,
    bundle: true,
    platform: "node",
    logLevel: "error",
  });
  const url = server.ready.replace("ready ", "").trim();
  const { stdout, stderr } = spawnSync(process.execPath, [outfile, url], { cwd: folder, encoding: "utf8" });
  t.equal(stdout + stderr, "committed send mails\n");
});

t.test("an application that does not call dashboard() loads neither the page nor a web framework", async (t) => {
  const loaded = new Set(["./runtime-client.js"]);
  for (const name of loaded) {
    const text = name.startsWith("./") ? readFileSync(join(ROOT, "dist", "bundled", name), "utf8") : "";
    for (const [, imported = ""] of text.matchAll(/^import (?:.* from )?"([^"]+)";$/gm)) loaded.add(imported);
  }
  t.ok(loaded.has("ulid"), "it follows imports");
  t.same(
    [...loaded].filter((name) => /hono|zod|dashboard-page/.test(name)),
    [],
  );
});
