/** What the files of every `Store` guarantee. The rules also run in a cluster, which defines the results and the error codes. */

import { randomBytes } from "node:crypto";
import type { Operation, ReturningStore } from "../../runtime/client.js";
import { GENEROUS } from "../fixture.js";
import type { Tried } from "../runtime/addons/jobs/shops.js";

export const MIB: number = 1024 * 1024;
const COMMITTED = { outcome: "committed" };
const refused = (code: string, file: string): object => ({ outcome: "aborted", why: { code, file } });
const write = (path: string): Operation => ({ op: "writeFile", path, content: path });

export async function holds({ files }: Pick<ReturningStore, "files">, path: string, bytes: Buffer): Promise<boolean> {
  return bytes.equals(await (await files.read(path, GENEROUS)).bytes());
}

export const FILE_RULES: Record<string, Tried> = {
  "a file keeps its bytes and its attributes, and a reader keeps its version": async (t, [shop, other]) => {
    const [bytes, path] = [randomBytes(MIB + 5), `${"é".repeat(500)}/it's \\ ?`];
    const { txn } = await shop.files.write(path, bytes, { type: "image/png", mode: 0o600, modifiedAt: 7 });
    t.match(await other.files.stat(path), {
      size: MIB + 5,
      version: txn,
      type: "image/png",
      mode: 0o600,
      modifiedAt: 7,
    });
    const part = await other.files.read(path, { range: { start: MIB - 2, end: MIB + 2 } });
    const before = Date.now();
    await shop.files.write(path, "");
    t.same([...(await part.bytes())], [...bytes.subarray(MIB - 2, MIB + 2)]);
    t.ok((await other.files.stat(path)).modifiedAt >= before - 1000);
    await shop.files.delete(path);
    await t.rejects(other.files.read(path), { code: "not-found" });
    await t.rejects(other.files.rename(path, "elsewhere"), { code: "not-found" });
  },

  "files commit with keys and jobs, and no watch or scan shows them": async (t, [shop, other]) => {
    const bytes = randomBytes(100_000);
    const watch = other.watch();
    await watch.started;
    const order = (ends: "commit" | "throw"): Promise<unknown> =>
      shop.transaction(async (tx) => {
        await tx.files.write("invoice", bytes);
        tx.add("invoiced", 1);
        tx.send("invoices", null);
        if (ends === "throw") throw new Error("out of stock");
      });
    await t.rejects(order("throw"), { message: "out of stock" });
    await t.rejects(other.files.stat("invoice"), { code: "not-found" });
    t.match(await order("commit"), COMMITTED);
    t.ok(await holds(other, "invoice", bytes));
    t.match(await other.queue("invoices").counts(), { waiting: 1 });
    t.match((await watch.next()).value, { changes: [{ key: "invoiced", value: 1 }] });
    await watch.return();
    t.notMatch(JSON.stringify(await other.keys("", 1)), /^\["\\u0000/);
  },

  "transact names the file that is missing or in the way": async (t, [shop]) => {
    await shop.transact([write("tree/a/1"), write("tree/a/2")]);
    const remove = (path: string): Operation => ({ op: "deleteFile", path });
    t.match(await shop.transact([write("tree/a/1/x")]), refused("path-taken", "tree/a/1"));
    t.match(await shop.transact([write("tree"), remove("tree/a/1")]), refused("path-taken", "tree/a/2"));
    t.match(await shop.transact([{ op: "copyFile", path: "b", source: "none" }]), refused("not-found", "none"));
    const checks = [{ path: "tree/a/1", is: "absent" }] as const;
    t.match(await shop.transact([write("tree")], { checks }), refused("check-failed", "tree/a/1"));
    t.match(await shop.transact([write("tree"), remove("tree/a/1"), remove("tree/a/2"), remove("none")]), COMMITTED);
  },

  "two clients never make one path both a file and a folder": async (t, [shop, other]) => {
    const race = (path: string): Promise<unknown> =>
      Promise.all([shop.files.write(path, "file"), other.files.write(`${path}/below`, "folder")]);
    for (let round = 0; round < 10; round += 1) await race(`raced/${round}`);
    const rounds = (await shop.files.list({ prefix: "raced/" })).files.map(({ path }) => path.split("/")[1]);
    t.same(rounds, [..."0123456789"]);
  },

  "a repeated write of a file has no effect, and released content is refused": async (t, [shop, other]) => {
    const [first, second] = [randomBytes(70_000), randomBytes(70_000)];
    t.match(await shop.files.write("once", first, { id: "upload 1" }), COMMITTED);
    const content = await shop.files.stage(second);
    t.match(await shop.files.write("once", content, { id: "upload 2" }), COMMITTED);
    await shop.files.release(content);
    t.match(await other.files.write("once", first, { id: "upload 1" }), COMMITTED);
    t.match(await shop.files.write("once", content, { id: "upload 2" }), COMMITTED);
    t.ok(await holds(other, "once", second));
    await t.rejects(shop.files.write("twice", content), { code: "no-content" });
  },
};
