/** A preload for a server. On SIGUSR2, each node's thread hangs for as long as the working folder has a file `NODE.hangs`. */

import { Session } from "node:inspector";
import { isMainThread } from "node:worker_threads";

function hangWhileMarked(node: string): string {
  const isMarked = `process.getBuiltinModule("fs").existsSync("${node}.hangs")`;
  return `setTimeout(() => { while (${isMarked}) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50); })`;
}

if (isMainThread) {
  process.on("SIGUSR2", () => {
    const session = new Session();
    session.connect();
    session.on("NodeWorker.attachedToWorker", ({ params: { sessionId, workerInfo } }) => {
      const expression = hangWhileMarked(String(workerInfo.title.split(" ").at(-1)));
      const message = JSON.stringify({ id: 1, method: "Runtime.evaluate", params: { expression } });
      session.post("NodeWorker.sendMessageToWorker", { sessionId, message });
    });
    session.post("NodeWorker.enable", { waitForDebuggerOnStart: false });
  });
}
