/** Makes the thread of a node misbehave. */

import { Session } from "node:inspector/promises";

/** Starts statements in a node's thread, outside its storage. The thread must be the only one with this name. */
export async function runInThread(node: string, statements: string): Promise<void> {
  const session = new Session();
  session.connect();
  const expression = `setTimeout(() => { ${statements} })`;
  const message = JSON.stringify({ id: 1, method: "Runtime.evaluate", params: { expression } });
  session.on("NodeWorker.attachedToWorker", ({ params: { sessionId, workerInfo } }) => {
    if (workerInfo.title.endsWith(node)) void session.post("NodeWorker.sendMessageToWorker", { sessionId, message });
  });
  const evaluated = new Promise((resolve) => session.once("NodeWorker.receivedMessageFromWorker", resolve));
  await session.post("NodeWorker.enable", { waitForDebuggerOnStart: false });
  await evaluated;
  session.disconnect();
}
