/** What protects an installation from its copies and from a lost token file, as a release has stored it. */

import { cpSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { branchIn, nameOf, tagOf } from "../../runtime/addons/databases/branch-name.js";
import { readFolders, writeFolders } from "../../runtime/addons/folders/registry.js";
import { markRequired, readTokenFile, tokensPath } from "../../runtime/cluster/data-folder/token-file.js";
import { etcdRecord, type Request } from "../../runtime/engines/idempotency.js";
import { open } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import type { Test } from "../tap.js";
import { pack, unpack } from "./golden.js";

const BRANCH = { scope: "scope", owner: "owner", txn: "01M7ZPQ02CDX3NX67H5D748T44", store: "orders" };
const REQUEST: Request = { operations: [{ op: "put", key: "a", value: "1" }], checks: [{ key: "a", is: "absent" }] };
/** The first copy has been opened, so only `folders.json` knows its original. The second is still known by `opened-at`. */
const COPIES = ["opened", "unopened"];

export async function leaveGuards(target: string): Promise<void> {
  const home = realpathSync(mkdtempSync(join(tmpdir(), "ayes-format-")));
  const [data, site] = [join(home, "data"), join(home, "site")];
  mkdirSync(site);
  const cluster = await open({ data, replicas: 1 });
  await cluster.folders.attach("site", site).finally(() => cluster.close());
  for (const copy of COPIES) cpSync(data, join(home, copy), { recursive: true });
  await (await open({ data: join(home, "opened") })).close();
  markRequired(data, true);
  const texts = { home, xa: nameOf({ ...BRANCH, databaseTag: tagOf("shop") }), etcd: etcdRecord.encode(REQUEST) };
  writeFileSync(join(home, "texts.json"), JSON.stringify(texts));
  pack(home, target);
  rmSync(home, { recursive: true });
}

export async function expectGuards(t: Test, packed: string): Promise<void> {
  const home = realpathSync(temporaryFolder(t));
  unpack(packed, home);
  const texts = JSON.parse(readFileSync(join(home, "texts.json"), "utf8"));
  t.same(branchIn(texts.xa), { ...BRANCH, databaseTag: tagOf("shop") }, "the XA name still belongs to its database");
  t.ok(etcdRecord.matches(texts.etcd.split(" "), REQUEST), "etcd recognizes the same request");
  t.notOk(etcdRecord.matches(texts.etcd.split(" "), { ...REQUEST, checks: [] }), "and one with other checks");
  t.match(readTokenFile(tokensPath(join(home, "data"))), { anonymous: "refused", isLost: true });
  for (const name of ["data", ...COPIES]) {
    const data = join(home, name);
    const moved = (text: string): string => text.replaceAll(texts.home, home);
    writeFileSync(join(data, "opened-at"), moved(readFileSync(join(data, "opened-at"), "utf8")));
    writeFolders(data, JSON.parse(moved(JSON.stringify(readFolders(data)))));
    await using cluster = await open({ data });
    const refusal = { state: "unavailable", reason: /of which this cluster is a copy/ };
    t.match(await cluster.folders.list(), [name === "data" ? { state: "ready" } : refusal], name);
  }
}
