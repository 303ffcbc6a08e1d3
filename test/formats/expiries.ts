/** Leaves keys that expire in every state that a migration has to handle. It uses only calls of 0.2.0, which has written the kept folder. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../cli/terminal/polling.js";
import type { Operation, open } from "../../runtime/client.js";
import { pack } from "./golden.js";

export const [SOON, LATER] = [Date.UTC(2090, 0), Date.UTC(2095, 0)];
/** More than the migration takes in one step. */
export const BULK = 2100;

const putUntil = (key: string, expiresAt: number): Operation => ({ op: "put", key, value: 1, expiresAt });

export async function leaveExpiries(openCluster: typeof open, target: string): Promise<void> {
  const data = mkdtempSync(join(tmpdir(), "ayes-format-"));
  const cluster = await openCluster({ data, replicas: 2, chaos: true, aborts: "throw" });
  for (let first = 0; first < BULK; first += 700) {
    await cluster.transact(Array.from({ length: 700 }, (_, index) => putUntil(`b/${first + index}`, SOON)));
  }
  const early = ["k/plain", "k/extended", "k/kept", "k/deleted", "k/late-extended", "k/late-kept"];
  await cluster.transact([...early.map((key) => putUntil(key, SOON)), putUntil("k/shortened", LATER)]);
  await cluster.transact([putUntil("k/extended", LATER), putUntil("k/shortened", SOON)]);
  await cluster.put("k/kept", 2);
  await cluster.del("k/deleted");
  const chunks: Uint8Array[] = [];
  for await (const chunk of cluster.backup()) chunks.push(chunk);
  writeFileSync(join(target, "expiries.ayes"), Buffer.concat(chunks));
  // The last transaction has committed at n1, and is still prepared at n2.
  await cluster.crash("n2", { at: "after-vote", restart: false });
  await cluster.transact([
    putUntil("k/late-extended", LATER),
    { op: "put", key: "k/late-kept", value: 2 },
    putUntil("k/late", SOON),
  ]);
  await until("n1 has committed", async () => (await cluster.get("k/late", { replica: "n1" })).value === 1);
  await cluster.close();
  pack(data, join(target, "expiries.json.gz"));
  rmSync(data, { recursive: true });
}
