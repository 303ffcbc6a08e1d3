/** The README's example, a backup and the crash of a node work in each way that people start Node. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ROOT, textOf } from "../documents/pages.js";
import { skipWithout } from "../requirements.js";
import { gateSample, sample } from "../sample.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";

/** `main` is the file that Node starts, if that is not the application itself. */
type Way = { flags?: string[]; main?: string; file?: string; skip?: string | false };

const NO_TSX = skipWithout("tsx", existsSync(join(ROOT, "node_modules/tsx")));
const WAYS: Record<string, Way> = {
  "with --watch": { flags: ["--watch"] },
  "with --inspect": { flags: ["--inspect=127.0.0.1:0"] },
  "with --import tsx": { flags: ["--import", "tsx"], file: "app.mts", skip: NO_TSX },
  "under node --test": {
    flags: ["--test", "--test-reporter=tap"],
    main: 'import { test } from "node:test"; test("the shop", () => import("./app.mjs"));',
  },
  "inside a worker thread": {
    main: 'import { Worker } from "node:worker_threads"; new Worker(new URL("./app.mjs", import.meta.url));',
  },
  "in a cluster worker": {
    // The primary must not be asked to listen on a socket of the nodes.
    main: `import cluster from "node:cluster";
      if (cluster.isPrimary) cluster.fork().process.on("internalMessage", ({ act }) => act === "queryServer" && console.log("SHARED"));
      else await import("./app.mjs").finally(() => cluster.worker.disconnect());`,
  },
  "from a removed working folder": {
    main: `import { mkdirSync, rmdirSync } from "node:fs";
      mkdirSync("removed"); process.chdir("removed"); rmdirSync("../removed");
      await import("./app.mjs");`,
    skip: process.platform === "win32" && "Windows does not remove a working folder",
  },
};

const MORE = `
let bytes = 0;
for await (const piece of app.backup()) bytes += piece.length;
console.log("backup", bytes > 0);
await app.crash("n1");
await app.restart("n1");
await app.put("order/8", "sent", { deadlineMs: 60_000 });
console.log("after the crash", await (await app.files.read("invoices/7.txt")).text(), (await app.get("order/8")).value);
await app.close();
console.log("closed");`;

function application(data: string, hosts: string): string {
  const [example = ""] =
    /^import \{ open \} from "ayes";$[^`]*(?=await app\.close\(\);)/m.exec(textOf("README.md")) ?? [];
  const options = `data: ${JSON.stringify(data)}, hosts: "${hosts}", replicas: 1, chaos: true`;
  return example.replace('data: "./shop-data"', () => options) + MORE;
}

async function run(t: Test, { flags = [], main, file = "app.mjs" }: Way, hosts: string): Promise<string> {
  const folder = temporaryFolder(t);
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(ROOT, join(folder, "node_modules/ayes"), "junction");
  if (!NO_TSX) symlinkSync(join(ROOT, "node_modules/tsx"), join(folder, "node_modules/tsx"), "junction");
  writeFileSync(join(folder, file), application(join(folder, "data"), hosts));
  if (main) writeFileSync(join(folder, "main.mjs"), main);
  const child = spawn(process.execPath, [...flags, main ? "main.mjs" : file], {
    cwd: folder,
    stdio: ["ignore", "pipe", "pipe"],
  });
  let output = "";
  const collect = (bytes: Buffer): void => {
    output += bytes;
    // With --watch, Node waits for changes after the application has exited.
    if (/(Completed|Failed) running/.test(output)) child.kill();
  };
  for (const stream of [child.stdout, child.stderr]) stream.on("data", collect);
  await once(child, "close");
  return child.killed || child.exitCode === 0 ? output : `${output}\nFailed with ${child.signalCode ?? child.exitCode}`;
}

for (const [place, [name, way]] of gateSample([...Object.entries(WAYS).entries()], { outerStride: 2 })) {
  for (const hosts of sample(["threads", "processes"], { first: place })) {
    t.test(`${name}, with nodes in ${hosts}`, { skip: way.skip ?? false }, async (t) => {
      const output = await run(t, way, hosts);
      t.match(output, /paid\n[\s\S]*backup .*true.*\n[\s\S]*after the crash 1 tea sent\n[\s\S]*closed\n/);
      t.notMatch(output, /Error|Failed|SHARED/);
      t.equal(
        output.match(/Debugger listening/g)?.length ?? 0,
        name === "with --inspect" ? 1 : 0,
        "no node is inspected",
      );
    });
  }
}
