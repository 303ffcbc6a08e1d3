/** The entry of a node's thread. */

import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { openLmdb } from "../../../storage/open-lmdb.js";
import { hasWorkingFolder } from "../../support/child-programs.js";
import { exposeControl } from "../control.js";
import type { NodeSpec } from "../node-spec.js";
import { PortTransport } from "../transport/transport.js";
import type { Notice } from "./host.js";
import { runNode } from "./start-and-replay.js";
import { StorageSlots } from "./storage-slots.js";
import { GatedStorage, WriteGate } from "./write-gate.js";

export type ThreadData = {
  spec: NodeSpec;
  control: MessagePort;
  gate: SharedArrayBuffer;
  flushSign: SharedArrayBuffer;
  slots: SharedArrayBuffer | undefined;
};

/** Time for the last message to leave: one that is posted right before the end of a thread may be lost. */
const LINGER_MS = 10;

async function main({ spec, control, gate, flushSign, slots }: ThreadData): Promise<void> {
  const notify = (notice: Notice) => parentPort?.postMessage(notice);
  const exit = (code: number) => setTimeout(() => process.exit(code), LINGER_MS);
  await runNode(spec, {
    flushSign,
    openStorage: (options) => {
      const writeGate = new WriteGate(gate, slots && new StorageSlots(slots));
      const aside = (check: () => void) => writeGate.leave(check);
      return new GatedStorage(writeGate, () => openLmdb({ ...options, aside }));
    },
    openTransport: (deliver) => new PortTransport(deliver),
    serve: (node) => {
      exposeControl(node, {
        post: (message, transferred) => control.postMessage(message, [...(transferred ?? [])]),
        listen: (listener) => control.on("message", listener),
      });
    },
    notify,
    die: (moment) => (moment === "before-commit" ? process.exit(1) : exit(1)),
    exit,
    link: (transport, peer, port) => (transport as PortTransport).link(peer, port),
  });
}

// A node uses only absolute paths, so any folder can stand in for a working folder that was removed.
if (!hasWorkingFolder()) process.cwd = () => "/";
void main(workerData as ThreadData);
