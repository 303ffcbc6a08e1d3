/** The entry of a node's process. */

import { openLmdb } from "../../../storage/open-lmdb.js";
import { endAtOnce } from "../../support/child-programs.js";
import { exposeControl } from "../control.js";
import type { NodeSpec } from "../node-spec.js";
import { SocketTransport } from "../transport/socket.js";
import type { Notice } from "./host.js";
import { runNode } from "./start-and-replay.js";

/** Messages on the pipe between supervisor and node. */
export type PipeMessage = { spec: NodeSpec } | { control: unknown } | Notice;

/** The file descriptor of the `FlushSign`, behind the standard streams and the pipe. */
const FLUSH_SIGN = 4;
/** Time for the last notice to leave. */
const LINGER_MS = 20;

/** A notice without a pipe is dropped: a program that is gone ends its nodes when the pipe closes. */
function send(message: PipeMessage): void {
  if (process.connected) process.send?.(message, undefined, undefined, () => undefined);
}

async function main(spec: NodeSpec): Promise<void> {
  const { cluster, self, sockets, detour } = spec;
  await runNode(spec, {
    flushSign: FLUSH_SIGN,
    openStorage: openLmdb,
    openTransport: async (deliver, epoch) => {
      const transport = new SocketTransport({ folder: sockets, cluster, self, epoch, detour }, deliver);
      await transport.listen();
      return transport;
    },
    serve: (node) => {
      exposeControl(node, {
        post: (control) => send({ control }),
        listen: (listener) => {
          process.on("message", (message: PipeMessage) => {
            if ("control" in message) listener(message.control);
          });
        },
      });
    },
    notify: send,
    // Waits for no socket: what was written to it is in the kernel.
    die: endAtOnce,
    exit: (code) => setTimeout(() => process.exit(code), LINGER_MS),
    link: () => undefined,
  });
}

// Ctrl-C reaches every process of the terminal, and a service manager may signal all of them. The supervisor decides
// what happens then.
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => undefined);
process.on("disconnect", endAtOnce);
process.once("message", (message: PipeMessage) => {
  if ("spec" in message) void main(message.spec);
});
