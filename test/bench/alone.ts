/** Compares one put at a time on three replicas with three threads that only write, flush and answer. */

import { open } from "../../runtime/client.js";
import { LOAD, type Row, ratio } from "./applications.js";
import { flushingThreads } from "./flushing-threads.js";
import { costOf, inTurn, type Measured } from "./in-turn.js";

/** V8 is still optimizing the code of the replicas until about this many puts. */
const WARM_UP = 20_000;
/** The speed of a shared disk drifts within seconds, so the two workloads alternate in slices of this length. */
const SLICE_MS = 500;
const VALUE = "v".repeat(98);

export async function aloneRows(rounds: number, forMs: number): Promise<Row[]> {
  const cluster = await open({ temporary: true, aborts: "throw" });
  const threads = flushingThreads();
  const works = {
    baseline: threads.flush,
    put: (count: number) => cluster.put(`key/${(count * 7919) % LOAD.keys}`, VALUE),
  };
  const slices = Math.ceil((rounds * forMs) / SLICE_MS);
  const { baseline, put } = await inTurn(works, { atOnce: 1, rounds: slices, forMs: SLICE_MS, warmUp: WARM_UP });
  await Promise.all([cluster.close(), threads.close()]);
  const row = ratio("a single put / three flushing threads", put.rate, baseline.rate, 0.27);
  return [{ ...row, of: `${row.of}; ${detailsOf(put)} compared with ${detailsOf(baseline)}` }];
}

function detailsOf(measured: Measured): string {
  return `p50 ${measured.medianMs.toFixed(2)} ms, p99 ${measured.p99Ms.toFixed(2)} ms, ${costOf(measured)}`;
}
