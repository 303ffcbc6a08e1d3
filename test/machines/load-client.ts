/** Runs on a machine: a client that records its history until the input ends. It commits once before the faults, and once after them. */

import { writeFileSync } from "node:fs";
import { drive, newBoard, STOP } from "../../cli/prove/bench/load.js";
import { type TapeFile, Tapes } from "../../cli/prove/bench/tape.js";
import { connect } from "../../cli/terminal/engine.js";
import { PATIENCE_MS } from "../../cli/terminal/polling.js";
import { withoutBatches } from "../../runtime/transactions/public-store.js";

/** The client creates the file `ready` after its first commit. The origin of the history travels as text. */
export type ClientsAt = { url: string; ready: string; history: Omit<TapeFile, "origin"> & { origin: string } };

export type Seen = { hasRecovered: boolean };

const { url, ready, history } = JSON.parse(process.argv[2] ?? "") as ClientsAt;
const board = newBoard();
process.stdin.once("end", () => Atomics.store(board, STOP, 1)).resume();

/** Few keys, so that clients of different machines meet. */
const load = { clients: 1, keys: 5, prefix: "load/", reads: 0.4, operations: 2, functions: true, valueBytes: 12 };
const cluster = await connect(url);
const tapes = new Tapes({ ...history, origin: BigInt(history.origin) });

async function commits(): Promise<boolean> {
  for (const end = performance.now() + PATIENCE_MS; performance.now() < end;) {
    const { committed } = await drive(withoutBatches(cluster), { ...load, forMs: 100 }, newBoard(), () =>
      tapes.newTape(),
    );
    if (committed > 0) return true;
  }
  return false;
}

if (await commits()) writeFileSync(ready, "");
await drive(withoutBatches(cluster), { ...load, forMs: 600_000 }, board, () => tapes.newTape());
const seen: Seen = { hasRecovered: await commits() };
tapes.close();
await cluster.close();
process.stdout.write(JSON.stringify(seen));
