/** Random writes, and a model of those that were acknowledged. */

import assert from "node:assert/strict";
import type { Random } from "../../cli/prove/simulation/random.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import type { Result } from "../../runtime/api/operations.js";
import { newId } from "../../runtime/encoding/ids.js";
import { serve } from "../fixture.js";

const CLIENTS = 4;

/** Resolves with undefined for `disk-full`, and rejects for every other failure. */
export function unlessFull<T>(call: Promise<T>): Promise<T | undefined> {
  return call.catch((error: { code?: string }) => (error.code === "disk-full" ? undefined : Promise.reject(error)));
}

async function commits(write: Promise<Result>): Promise<boolean> {
  const result = await unlessFull(write);
  if (result?.outcome === "committed") return true;
  if (result) assert.deepEqual([result.outcome, result.why.code], ["aborted", "disk-full"], JSON.stringify(result));
  return false;
}

export class Workload {
  readonly keys = new Map<string, string>();
  readonly files = new Map<string, string>();
  readonly #random: Random;
  #count = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  /** Several clients write until `isOver`. Each write must commit, or abort with `disk-full`. */
  async write(app: ReturningCluster, isOver: (writes: number) => boolean): Promise<void> {
    let writes = 0;
    const client = async (): Promise<void> => {
      for (; !isOver(writes); writes += 1) await this.#writeOnce(app);
    };
    await Promise.all(Array.from({ length: CLIENTS }, client));
  }

  async #writeOnce(app: ReturningCluster): Promise<void> {
    const random = this.#random;
    const name = (): string => `${random.whole(0, 999)}-${this.#count++}`;
    if (random.chance(0.1)) {
      const path = name();
      const text = path.padEnd(random.pick([500, 60_000, 300_000]), "f");
      if (await commits(app.files.write(path, Buffer.from(text)))) this.files.set(path, text);
      return;
    }
    const [count, bytes] = random.pick([
      [1, 20],
      [1, 2100],
      [1, 30_000],
      [1, 500_000],
      [100, 1000],
      [400, 30],
    ] as const);
    const puts = Array.from({ length: count }, name).map((key) => ({
      op: "put" as const,
      key,
      value: key.padEnd(bytes, "v"),
    }));
    if (await commits(app.transact(puts))) for (const { key, value } of puts) this.keys.set(key, value);
  }

  /** Deletes keys, one of them over HTTP with an idempotency key, and a file. All of that must commit. */
  async deleteSome(app: ReturningCluster): Promise<void> {
    const [first, ...others] = this.#random.sample([...this.keys.keys()], Math.min(12, this.keys.size));
    if (first !== undefined) {
      const server = await serve(app);
      const answer = await fetch(`${server.url}/v1/keys/${first}`, {
        method: "DELETE",
        headers: { "idempotency-key": newId() },
      });
      assert.equal(answer.status, 200, `a deletion over HTTP: ${await answer.text()}`);
      await server.close();
      this.keys.delete(first);
    }
    for (const key of others) {
      const result = await app.del(key);
      assert.equal(result.outcome, "committed", `a deletion: ${JSON.stringify(result)}`);
      this.keys.delete(key);
    }
    for (const path of [...this.files.keys()].slice(0, 1)) {
      const result = await app.files.delete(path);
      assert.equal(result.outcome, "committed", `the deletion of a file: ${JSON.stringify(result)}`);
      this.files.delete(path);
    }
  }

  async compare(app: ReturningCluster): Promise<void> {
    let found = 0;
    for await (const { key, value } of app.scanAll()) {
      assert.ok(this.keys.get(key as string) === value, `the key ${key} has a wrong value`);
      found += 1;
    }
    assert.equal(found, this.keys.size, "the number of keys");
    for (const [path, text] of this.files)
      assert.ok((await (await app.files.read(path)).text()) === text, `the file ${path} has a wrong content`);
  }
}
