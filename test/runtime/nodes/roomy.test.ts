/** Threads of nodes begin with more memory for new objects, and other threads of the program do not. */

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { roomy } from "../../../runtime/nodes/hosts/thread.js";
import { t } from "../../tap.js";

/** Tells how much memory the thread has for new objects. */
const PROGRAM = `
  const young = require("node:v8").getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space");
  require("node:worker_threads").parentPort.postMessage(young.space_size);
`;

async function young(worker: Worker): Promise<number> {
  const [[bytes]] = (await Promise.all([once(worker, "message"), once(worker, "exit")])) as [[number], unknown];
  return bytes;
}

const make = () => new Worker(PROGRAM, { eval: true });

t.test("a thread of a node has more than one that the program makes, also when they are made together", async (t) => {
  const usual = await young(make());
  const [one, other] = await Promise.all([young(roomy(make)), young(roomy(make))]);
  t.ok(one > usual, `${one} beside ${usual}`);
  t.equal(other, one);
  t.equal(await young(make()), usual);
});

t.test("a program that has a size of its own keeps it", async (t) => {
  const usual = await young(make());
  process.execArgv.push("--max-semi-space-size=64");
  t.teardown(() => process.execArgv.pop());
  t.equal(await young(roomy(make)), usual);
});
