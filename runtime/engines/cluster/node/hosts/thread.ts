/** Runs a node in a worker thread of this process. */

import { setFlagsFromString } from "node:v8";
import { MessageChannel, Worker } from "node:worker_threads";
import { AyesError } from "../../../../api/errors.js";
import { nodeEnvironment, programOf } from "../../../../support/entry-files.js";
import { RemoteControl } from "../control.js";
import type { NodeSpec } from "../node-spec.js";
import { SharedSignReader } from "../slow-disks.js";
import { type Host, type HostEvents, type Notice, NoticeBoard, ROOMY, YOUNG_MB } from "./host.js";
import type { ThreadData } from "./thread-entry.js";
import { guardExit, WriteGate } from "./write-gate.js";

const ENTRY = new URL("./thread-entry.js", import.meta.url);
/** How often to try the write gate of a thread that is to be ended. */
const GATE_RETRY_MS = 5;

/** Starts a node in a thread. */
export function startThread(spec: NodeSpec, events: HostEvents): Host {
  const board = new NoticeBoard(events);
  const gate = new WriteGate();
  const { port1: near, port2: far } = new MessageChannel();
  const flushSign = new SharedSignReader();
  const unguard = guardExit(gate);
  const gone = (reason: string) => {
    unguard();
    near.close();
    board.exit(reason, new AyesError("unavailable", `${spec.self} is down`));
  };
  const worker = startWorker({ spec, control: far, gate: gate.shared, flushSign: flushSign.shared }, board, gone);
  const control = new RemoteControl(
    {
      post: (message, transferred) => near.postMessage(message, transferred ?? []),
      listen: (listener) => near.on("message", listener),
    },
    board.exited,
    flushSign,
  );
  return { kind: "thread", pid: process.pid, control, kill: () => end(worker, gate) };
}

function startWorker(data: ThreadData, board: NoticeBoard, gone: (reason: string) => void): Worker {
  const options = {
    workerData: data,
    transferList: [data.control],
    execArgv: [],
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB },
    env: nodeEnvironment(),
    name: data.spec.self,
  };
  const worker = roomy(() => new Worker(programOf(ENTRY), options));
  worker.on("message", (notice: Notice) => board.take(notice));
  worker.on("error", (error) => board.fail("assertion", error.message));
  worker.on("exit", (code) => gone(`its thread exited with code ${code}`));
  return worker;
}

/** Ends a thread when it is not inside its storage. */
function end(worker: Worker, gate: WriteGate): void {
  if (gate.tryShut()) void worker.terminate();
  else setTimeout(() => end(worker, gate), GATE_RETRY_MS);
}

/** Threads whose memory is being made with `ROOMY`. */
const beginning = new Set<Worker>();
/** How often to look whether V8 has begun to make it, and how long that takes at most. */
const LOOK_MS = 1;
const MADE_WITHIN_MS = 3;

/**
 * Makes a thread that begins with more memory for new objects. V8 has only a flag of the whole process for that, and reads
 * it when it makes the thread's memory. It is set only until then: what Node has compiled ahead counts for the usual flags
 * alone, and to compile it anew doubles the start of a thread. Not set at all if the program has sizes of its own.
 */
export function roomy(make: () => Worker): Worker {
  const { execArgv, env } = process;
  if ([...execArgv, env.NODE_OPTIONS].some((option) => option?.includes("semi-space"))) return make();
  setFlagsFromString(ROOMY);
  const worker = make();
  beginning.add(worker);
  const begun = () => {
    beginning.delete(worker);
    if (beginning.size === 0) setFlagsFromString("--min-semi-space-size=0");
  };
  const look = setInterval(() => {
    // Node fills in the other limits right before.
    if (worker.resourceLimits?.maxOldGenerationSizeMb === -1) return;
    clearInterval(look);
    setTimeout(begun, MADE_WITHIN_MS);
  }, LOOK_MS);
  return worker;
}
