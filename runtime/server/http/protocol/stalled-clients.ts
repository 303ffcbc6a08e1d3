/**
 * Tells stalled clients from slow ones. The kernel buffers megabytes for a connection, and accepts more only when a third of them has
 * left. So Node sees nothing of a client at 16 kB/s for over a minute, and only the kernel's queues show that the client is reading.
 */

import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";

/** TCP reopens a full window in large steps. For a client at 16 kB/s, they are up to 25 s apart. */
const STALLED_MS = 30_000;
const CHECK_MS = 1000;
/** Only Linux has these tables. */
const TABLES = ["/proc/net/tcp", "/proc/net/tcp6"];
/** The local and the remote port of an open connection, and the lengths of its queues for sending and receiving. */
const ROW = /:(\w{4}) \w+:(\w{4}) (?:01|08) (\w+):(\w+)/g;

/** `sent` and `queued` change when the client takes bytes. The first comes from Node, and the second from the kernel. */
type Progress = { sent?: string; queued?: string; movedAt: number };

const connections = new Map<Socket, Progress>();
let stalled: Socket[] = [];
let timer: NodeJS.Timeout | undefined;

/** Follows the progress of a connection until it closes. Its timeout does not expire while its client takes bytes. */
export function followProgress(socket: Socket): void {
  if (connections.has(socket) || socket.destroyed) return;
  connections.set(socket, { movedAt: performance.now() });
  socket.once("close", () => connections.delete(socket));
  timer ??= setTimeout(check, CHECK_MS).unref();
}

/** Even a short backlog counts, because the rest of a stream waits behind it. */
export function cutOffStalled(): void {
  for (const socket of stalled.splice(0)) socket.destroy();
}

async function check(): Promise<void> {
  const now = performance.now();
  const waiting: [Socket, Progress][] = [];
  for (const [socket, progress] of connections) {
    const sent = socket.writableLength > 0 ? sentOf(socket) : undefined;
    if (sent !== undefined && sent === progress.sent) waiting.push([socket, progress]);
    else Object.assign(progress, { sent, queued: undefined, movedAt: now });
  }
  if (waiting.length > 0) await compareQueues(waiting, now);
  stalled = waiting.filter(([, { movedAt }]) => now - movedAt >= STALLED_MS).map(([socket]) => socket);
  timer = connections.size > 0 ? timer?.refresh() : undefined;
}

async function compareQueues(waiting: readonly [Socket, Progress][], now: number): Promise<void> {
  const queues = await readQueues();
  for (const [socket, progress] of waiting) {
    const before = progress.queued;
    progress.queued = queues.get(`${socket.localPort} ${socket.remotePort}`) ?? "";
    if (before === undefined || before === progress.queued) continue;
    progress.movedAt = now;
    if (socket.timeout) socket.setTimeout(socket.timeout);
  }
}

/** Only a private member shows a write that is partly done. Node's own timeouts read it too. */
function sentOf(socket: Socket): string {
  return `${socket.bytesWritten - socket.writableLength} ${Reflect.get(socket, "_handle")?.writeQueueSize}`;
}

/**
 * Returns the queues toward each client, by the server's and the client's port. A client on this machine also shows what it has
 * received but not read. Connections with the same ports share an entry, which can only make a client look alive.
 */
async function readQueues(): Promise<Map<string, string>> {
  const tables = await Promise.all(TABLES.map((path) => readFile(path, "latin1").catch(() => "")));
  const queues = new Map<string, string>();
  const add = (ports: string, length = ""): unknown => queues.set(ports, `${queues.get(ports) ?? ""} ${length}`);
  for (const [, local, remote, sending, receiving] of tables.join("").matchAll(ROW)) {
    const ports = [Number(`0x${local}`), Number(`0x${remote}`)];
    add(ports.join(" "), sending);
    add(ports.reverse().join(" "), receiving);
  }
  return queues;
}
