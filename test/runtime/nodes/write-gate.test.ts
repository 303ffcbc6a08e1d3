/** A thread may be ended while its store is checked, however long that takes, and not while the library has it. */

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { WriteGate } from "../../../runtime/nodes/hosts/write-gate.js";
import { t } from "../../tap.js";

const MODULE = new URL("../../../runtime/nodes/hosts/write-gate.js", import.meta.url).href;

function worker(gate: WriteGate, work: string): Worker {
  const program = `
    import { parentPort, workerData } from "node:worker_threads";
    import { WriteGate } from ${JSON.stringify(MODULE)};
    const gate = new WriteGate(workerData);
    const stay = () => { parentPort.postMessage("here"); for (;;); };
    gate.pass(() => ${work});
  `;
  return new Worker(new URL(`data:text/javascript,${encodeURIComponent(program)}`), { workerData: gate.shared });
}

t.test("the gate of a thread that never comes back", async (t) => {
  for (const [work, mayEnd] of [
    ["gate.leave(stay)", true],
    ["(gate.leave(() => undefined), stay())", false],
  ] as const) {
    const gate = new WriteGate();
    const thread = worker(gate, work);
    await once(thread, "message");
    t.equal(gate.tryShut(), mayEnd, work);
    await thread.terminate();
  }
});
