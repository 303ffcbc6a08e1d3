/** Starts a node: opens its storage, replays its write-ahead log, and then serves. */

import { REGISTER } from "../../../actors/two-phase/variants/register.js";
import { Vouching } from "../../../actors/vouching/vouching.js";
import { LogTail } from "../instrumentation/log-tail.js";
import { NodeMeter } from "../instrumentation/node-meter.js";
import { TimedNode } from "../instrumentation/phases.js";
import { type NodeSpec, ROUTER, storageOptionsOf } from "../node-spec.js";
import { Signals, SignalWriter } from "../state/signals.js";
import { fail, HostedNode, type HostServices } from "./hosted-node.js";
import { replayReport } from "./replay-report.js";

/** A failure is reported to the supervisor, and the node ends. */
export async function runNode(spec: NodeSpec, host: HostServices): Promise<void> {
  try {
    const meter = new NodeMeter(spec.self, host.flushSign, (entry) => host.notify({ notice: "log", entry }));
    const storage = host.openStorage({
      ...storageOptionsOf(spec),
      report: (entry) =>
        host.notify({ notice: "log", entry: { ...entry, says: `${spec.self} ${entry.says}`, node: spec.self } }),
    });
    const { self, coordinators, replicas, founders, settings, validator } = spec;
    const nodes = [...new Set([...coordinators, ...replicas])];
    const { epoch, reach } = storage;
    const register = spec.register && REGISTER;
    const options = { self, nodes, replicas, founders, epoch, reach, settings, validator, register, judge: ROUTER };
    const { wasAlone, floor } = spec;
    const core = new TimedNode({ ...options, wasAlone, floor, backsOff: true }, meter.phases);
    const signals = spec.signals && new SignalWriter(new Signals(spec.signals));
    const logTail = new LogTail();
    let records = 0;
    for (const record of storage.replay()) {
      records += 1;
      core.replay(record);
      signals?.note(record);
      logTail.add([{ record, forced: true }]);
    }
    if (epoch > 1) for (const entry of replayReport(core, spec, records)) host.notify({ notice: "log", entry });
    const vouching = new Vouching({ self, epoch, coordinators, settings }, core);
    signals?.after(false, storage.frame, core, vouching.holds);
    const node = new HostedNode({ spec, host, storage, core, vouching, signals, meter, logTail });
    if (spec.timed) node.time();
    await node.open(nodes);
    host.serve(node);
    host.notify({ notice: "ready", epoch });
  } catch (error) {
    fail(error, host);
  }
}
