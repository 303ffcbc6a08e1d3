/** What a release's server leaves of requests with the header `Idempotency-Key`, its lock file, and its backup when it has tokens. */

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Importer } from "../../cli/commands/import/importer.js";
import type { FoundObject } from "../../cli/commands/import/objects.js";
import type { ReturningCluster } from "../../runtime/client.js";
import { restore } from "../../runtime/cluster/maintenance/backup/restore.js";
import { newId } from "../../runtime/encoding/ids.js";
import { open, serve } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import type { Test } from "../tap.js";
import { pack, unpack } from "./golden.js";

/** `records` are the hidden keys of the export. `lock` is the lock file of the stopped cluster, if the release leaves one. */
type Texts = { ulid: string; hasRetried: boolean; records: object[]; lock?: string };

/** Adds 10 to the account that has the name of the idempotency key, unless the key `closed` exists. */
async function pay(url: string, key: string): Promise<number> {
  const body = JSON.stringify({
    operations: [{ op: "add", key, delta: 10 }],
    checks: [{ key: "closed", is: "absent" }],
  });
  const response = await fetch(`${url}/v1/transactions`, { method: "POST", headers: { "idempotency-key": key }, body });
  await response.arrayBuffer();
  return response.status;
}

/** `main` is the command `ayes` of the release. */
export async function leaveRequests(main: string, target: string): Promise<void> {
  const home = mkdtempSync(join(tmpdir(), "ayes-format-"));
  const ayes = (...words: string[]): string =>
    execFileSync(process.execPath, [main, ...words], { cwd: home, encoding: "utf8" });
  const words = ["up", "--json", "--port", "0", "--replicas", "1", "--data", "data", "--no-trace"];
  const server = spawn(process.execPath, [main, ...words], { cwd: home, stdio: ["ignore", "pipe", "ignore"] });
  const url: string = JSON.parse(String(await once(server.stdout, "data"))).ready;
  const ulid = newId();
  for (const key of ["first", ulid]) await pay(url, key);
  ayes("put", "closed", "true", "--url", url);
  await pay(url, "retried");
  ayes("del", "closed", "--url", url);
  const hasRetried = (await pay(url, "retried")) === 200;
  const lines = ayes("export", url).trimEnd().split("\n");
  const records = lines.map((line) => JSON.parse(line)).filter(({ key }) => key?.startsWith("\0"));
  server.kill("SIGINT");
  await once(server, "exit");
  ayes("token", "add", "operator", "--role", "admin", "--data", "data");
  ayes("backup", "data", "closed.ayes");
  ayes("token", "remove", "operator", "--allow-anonymous", "--data", "data");
  const lock = join(home, "data", "lock");
  const texts: Texts = { ulid, hasRetried, records, ...(existsSync(lock) && { lock: readFileSync(lock, "utf8") }) };
  writeFileSync(join(home, "texts.json"), JSON.stringify(texts));
  pack(home, target);
  rmSync(home, { recursive: true });
}

async function payAll(cluster: ReturningCluster, keys: readonly string[]): Promise<number[]> {
  const serving = await serve(cluster);
  return Promise.all(keys.map((key) => pay(serving.url, key))).finally(() => serving.close());
}

/** Since 0.9.0, a key can be retried after an abort, and a backup records that its server has required tokens. */
export async function expectRequests(t: Test, packed: string, version: string): Promise<void> {
  const home = temporaryFolder(t);
  unpack(packed, home);
  const { ulid, hasRetried, records, lock }: Texts = JSON.parse(readFileSync(join(home, "texts.json"), "utf8"));
  const isNew = version !== "0.8.0";
  const recorded = ["0.9.0", "0.10.0", "0.11.0"].includes(version) ? 2 : 3;
  t.same([hasRetried, records.length, lock?.trim()], isNew ? [true, recorded, ""] : [false, 0, undefined]);

  const data = join(home, "data");
  chmodSync(join(data, "tokens.json"), 0o600);
  if (lock !== undefined) writeFileSync(join(data, "lock"), lock);
  await using cluster = await open({ data });
  t.match(await cluster.read(["first", ulid]), [{ value: 10 }, { value: 10 }]);
  // Since 0.12.0, a key has only its record, which has expired by now.
  if (recorded < 3 || !isNew) {
    t.same(await payAll(cluster, ["first", ulid]), [200, 200]);
    t.match(await cluster.read(["first", ulid]), [{ value: 10 }, { value: 10 }], "no request has run again");
  }

  // A record lasts a day, so the records are imported without their expiry.
  async function* lasting(): AsyncGenerator<FoundObject> {
    for (const [index, record] of records.entries())
      yield { number: index + 1, text: JSON.stringify({ ...record, expiresAt: undefined }), end: "\n" };
  }
  await using fresh = await open({ temporary: true, replicas: 1 });
  await new Importer(fresh, 0).run(lasting());
  t.same(await payAll(fresh, ["retried", ulid]), [200, 200]);
  t.match(
    await fresh.read(["retried", ulid]),
    Array(2).fill({ value: isNew ? undefined : 10 }),
    "a record stands for its request",
  );

  const task = { what: "restore", done: 0, of: 0 };
  t.match(await restore(join(home, "closed.ayes"), join(home, "restored"), {}, task), { requiresTokens: isNew });
}
