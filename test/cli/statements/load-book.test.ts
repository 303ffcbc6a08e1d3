/** The load of a day outlives its server: minutes are in the data folder, and the present one comes with each answer. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { LoadBook } from "../../../cli/statements/load-book.js";
import { type Counted, secondsOf } from "../../../cli/statements/rates.js";
import type { Status } from "../../../runtime/api/cluster/status.js";
import { t } from "../../tap.js";

const HOUR_MS = 3_600_000;

function statusWith(committed: number): Status {
  const traffic = { committed, aborted: {}, unknown: 0, spans: [committed] };
  return { traffic, nodes: [], inDoubt: [] } as unknown as Status;
}

async function samplesIn(book: LoadBook): Promise<Counted[]> {
  return ((await book.extra.answer({})) as { samples: Counted[] }).samples;
}

t.test("what a server has counted is there after its restart, for a day", async (t) => {
  const folder = t.testdir({});
  const old = { at: Date.now() - 25 * HOUR_MS, status: statusWith(1) };
  // A server that is killed may leave half a line.
  writeFileSync(join(folder, "load"), `\n${JSON.stringify(old)}\n{"at":1`);
  const first = new LoadBook(folder, async () => statusWith(60));
  t.match(await samplesIn(first), [{ status: { traffic: { committed: 60 } } }], "older ones are not shown");
  await first.close();
  const second = new LoadBook(folder, async () => statusWith(5));
  const samples = await samplesIn(second);
  t.same(
    samples.map(({ status }) => status.traffic.committed),
    [60, 5],
  );
  t.ok((secondsOf(samples)[0]?.committed ?? -1) > 0, "a new server counts from 0");
  await second.close();
});
