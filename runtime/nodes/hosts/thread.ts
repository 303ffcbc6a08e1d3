/** Runs a node in a worker thread of this process. */

import { fileURLToPath } from "node:url";
import { MessageChannel, Worker } from "node:worker_threads";
import { missingModule } from "../../../storage/missing-module.js";
import { AyesError } from "../../api/errors.js";
import { childFlags, hasAnyField, hasWorkingFolder, nodeEnvironment } from "../../support/child-programs.js";
import { programOf } from "../../support/entry-files.js";
import { RemoteControl } from "../control.js";
import type { NodeSpec } from "../node-spec.js";
import { SharedSignReader } from "../state/slow-disks.js";
import { type Host, type HostEvents, type Notice, NoticeBoard, RUN, SEMI_SPACE_MIB } from "./host.js";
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
  const slots = storageSlots();
  const gone = (reason: string) => {
    slots?.release(threadId);
    unguard();
    near.close();
    board.exit(reason, new AyesError("unavailable", `${spec.self} is down`));
  };
  const data = { control: far, gate: gate.shared, flushSign: flushSign.shared, slots: slots?.shared };
  const worker = startWorker({ ...data, spec: { ...spec, run: RUN } }, board, gone);
  const unguard = guardExit(gate);
  // A worker forgets its id when it exits.
  const { threadId } = worker;
  const control = new RemoteControl(
    spec.self,
    {
      post: (message, transferred) => near.postMessage(message, [...(transferred ?? [])]),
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
    resourceLimits: { maxYoungGenerationSizeMb: 3 * SEMI_SPACE_MIB },
    env: nodeEnvironment(),
    name: data.spec.self,
  };
  const worker = new Worker(program, options);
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
