/** Runs a node in a worker thread of this process. */

import { fileURLToPath } from "node:url";
import { setFlagsFromString } from "node:v8";
import { MessageChannel, Worker } from "node:worker_threads";
import { missingModule } from "../../../storage/missing-module.js";
import { AyesError } from "../../api/errors.js";
import { childFlags, hasAnyField, hasWorkingFolder, nodeEnvironment } from "../../support/child-programs.js";
import { programOf } from "../../support/entry-files.js";
import { RemoteControl } from "../control.js";
import type { NodeSpec } from "../node-spec.js";
import { SharedSignReader } from "../state/slow-disks.js";
import { type Host, type HostEvents, type Notice, NoticeBoard, ROOMY, YOUNG_MB } from "./host.js";
import { storageSlots } from "./storage-slots.js";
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
  const slots = storageSlots();
  const gone = (reason: string) => {
    slots?.release(threadId);
    unguard();
    near.close();
    board.exit(reason, new AyesError("unavailable", `${spec.self} is down`));
  };
  const data = { spec, control: far, gate: gate.shared, flushSign: flushSign.shared, slots: slots?.shared };
  const worker = startWorker(data, board, gone);
  // A worker forgets its id when it exits.
  const { threadId } = worker;
  const control = new RemoteControl(
    spec.self,
    {
      post: (message, transferred) => near.postMessage(message, transferred ?? []),
      listen: (listener) => near.on("message", listener),
    },
    board.exited,
    flushSign,
  );
  const abandon = (): Promise<unknown> => {
    gate.shutBehind();
    board.abandon(spec.self);
    return new Promise((resolve) => worker.once("exit", resolve));
  };
  return { kind: "thread", pid: process.pid, control, abandon, kill: () => end(worker, gate) };
}

function startWorker(data: ThreadData, board: NoticeBoard, gone: (reason: string) => void): Worker {
  const program = programOf(ENTRY);
  // Node calls `process.cwd()` after the preloads and before the entry. As a preload, the entry can keep that call from throwing.
  const preload = hasWorkingFolder() ? [] : ["--require", fileURLToPath(program)];
  const options = {
    workerData: data,
    transferList: [data.control],
    execArgv: [...childFlags(), ...preload],
    resourceLimits: { maxYoungGenerationSizeMb: YOUNG_MB },
    env: nodeEnvironment(),
    name: data.spec.self,
  };
  const worker = roomy(() => new Worker(program, options));
  worker.on("message", (notice: Notice) => {
    if (hasAnyField(notice, "notice")) board.take(notice);
  });
  worker.on("error", (error: NodeJS.ErrnoException) => {
    if (error.code?.endsWith("MODULE_NOT_FOUND"))
      board.fail("invalid", missingModule("its own modules", error).message);
    else board.fail("assertion", error.message);
  });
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
