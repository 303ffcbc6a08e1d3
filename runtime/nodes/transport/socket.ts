/** Links between processes of one machine: each address listens on its own socket and dials the others. */

import { createHash } from "node:crypto";
import { once } from "node:events";
import { chmodSync, existsSync, lstatSync, mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { createServer, connect as dial, type Server, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { type Fields, isCount, isOne, isText, record } from "../../../actors/data/shape.js";
import type { Envelope } from "../../../actors/message.js";
import type { Address } from "../../../actors/transaction.js";
import { isOutOfSpace, memoryFolder, socketPath } from "../../../storage/system.js";
import { CONGESTED_BYTES, withoutReadResults } from "../../network/congestion.js";
import { encodeFrame, FrameReader } from "../../network/frames.js";
import { isDiskFull } from "../../support/thrown-values.js";
import { isEnvelope } from "./message-shape.js";
import type { Deliver, Transport } from "./transport.js";

export type SocketOptions = {
  /** The folder of the sockets, readable only by their owner. */
  folder: string;
  cluster: string;
  self: Address;
  /** The incarnation of this node, greater than all before. */
  epoch: number;
  /** Where to dial instead, for tests: a folder with a socket `SOURCE-TARGET` for each link. */
  detour?: string | undefined;
};

/** How often a transport checks that its socket still exists. */
const CHECK_EVERY_MS = 1000;
const TEMPORARY_PREFIX = "ayes-links-";

export class SocketTransport implements Transport {
  readonly #options: SocketOptions;
  readonly #deliver: Deliver;
  readonly #outgoing = new Map<Address, Socket>();
  readonly #incoming = new Set<Socket>();
  /** The last incarnation of each peer that has dialled. Links of earlier ones are refused. */
  readonly #epochs = new Map<Address, number>();
  #server: Server | undefined;
  #path = "";
  #checking: NodeJS.Timeout | undefined;
  #closed = false;

  constructor(options: SocketOptions, deliver: Deliver) {
    this.#options = options;
    this.#deliver = deliver;
  }

  /** Resolves once peers can dial this address. */
  async listen(): Promise<void> {
    await this.#bind();
    if (!this.#closed) this.#checking = setInterval(() => this.#restoreSocket(), CHECK_EVERY_MS).unref();
  }

  async #bind(): Promise<void> {
    const { folder } = this.#options;
    await this.#bindIn(folder).catch((error: unknown) =>
      isOutOfSpace(error) ? this.#bindIn(spareFolderOf(folder)) : Promise.reject(error),
    );
  }

  async #bindIn(folder: string): Promise<void> {
    const path = socketPath(folder, this.#options.self);
    this.#path = path;
    const isFile = process.platform !== "win32";
    if (isFile) {
      restoreFolder(folder);
      rmSync(path, { force: true });
    }
    // Closing a server removes its path and keeps its connections, so this has to come first.
    this.#server?.close();
    // Without `exclusive`, a worker of `node:cluster` would ask its primary process to listen.
    this.#server = createServer((socket) => this.#accept(socket)).listen({ path, exclusive: true });
    await once(this.#server, "listening");
    if (isFile) chmodSync(path, 0o600);
  }

  /** Listens again if a clean-up of the temporary folder has removed the socket. The next check repeats an attempt that fails. */
  #restoreSocket(): void {
    if (this.#closed || process.platform === "win32" || existsSync(this.#path)) return;
    // A node that restarts meets the same error, and the supervisor reports it.
    this.#bind().catch(() => undefined);
  }

  send(envelope: Envelope): void {
    if (this.#closed) return;
    const socket = this.#outgoing.get(envelope.target) ?? this.#dial(envelope.target);
    socket?.write(encodeFrame(socket.writableLength < CONGESTED_BYTES ? envelope : withoutReadResults(envelope)));
  }

  close(): void {
    this.#closed = true;
    clearInterval(this.#checking);
    this.#server?.close();
    for (const socket of [...this.#outgoing.values(), ...this.#incoming]) socket.destroy();
  }

  /** Connects to a peer. What is written before it answers is kept; if it is not there, all of that is lost. */
  #dial(peer: Address): Socket | undefined {
    const { folder: usual, detour, self, cluster, epoch } = this.#options;
    const isSpare =
      process.platform !== "win32" && !existsSync(socketPath(usual, peer)) && isOwnFolder(spareFolderOf(usual));
    const folder = isSpare ? spareFolderOf(usual) : usual;
    if (process.platform !== "win32" && !isOwnFolder(folder)) return undefined;
    const socket = dial(detour === undefined ? socketPath(folder, peer) : socketPath(detour, `${self}-${peer}`));
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      if (this.#outgoing.get(peer) === socket) this.#outgoing.delete(peer);
    });
    this.#outgoing.set(peer, socket);
    socket.write(encodeHello({ cluster, source: self, epoch }));
    return socket;
  }

  /** Accepts a link. One that sends anything but a hello and envelopes of one peer of this cluster is closed. */
  #accept(socket: Socket): void {
    const reader = new FrameReader();
    let hello: Hello | undefined;
    this.#incoming.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      this.#incoming.delete(socket);
      // The peer has probably died, and will dial again after its restart.
      this.#restoreSocket();
    });
    socket.on("data", (chunk: Buffer) => {
      try {
        for (const frame of reader.push(chunk)) {
          if (hello) this.#receive(frame, hello);
          else hello = this.#greet(frame);
        }
      } catch {
        socket.destroy();
      }
    });
  }

  #greet(frame: unknown): Hello {
    const hello = readHello(frame, this.#options.cluster);
    if (hello.epoch < (this.#epochs.get(hello.source) ?? 0)) throw new Error("a link of an incarnation that is over");
    this.#epochs.set(hello.source, hello.epoch);
    return hello;
  }

  #receive(frame: unknown, { source, epoch }: Hello): void {
    const isFit = isEnvelope(frame) && frame.target === this.#options.self;
    if (!isFit || frame.source !== source || frame.epoch !== epoch) throw new Error("not an envelope of this link");
    this.#deliver(frame);
  }
}

/** The version of the messages. Raised when older nodes would misread them. */
const VERSION = 1;

/** The first frame of a link. */
export type Hello = {
  version: number;
  cluster: string;
  source: Address;
  /** The incarnation of the source, greater than all before. */
  epoch: number;
};

const FIELDS: Fields<Hello> = { version: isOne(VERSION), cluster: isText, source: isText, epoch: isCount };
const isHello = record(FIELDS) as (frame: unknown) => frame is Hello;

export function encodeHello(hello: Omit<Hello, "version">): Buffer {
  return encodeFrame({ version: VERSION, ...hello });
}

/** Reads the first frame of a link. Throws unless it is a hello of this cluster and version. */
export function readHello(frame: unknown, cluster: string): Hello {
  if (!isHello(frame)) throw new Error(`it does not begin with a hello of version ${VERSION}`);
  if (frame.cluster !== cluster)
    throw new Error(`it is of another cluster, ${JSON.stringify(frame.cluster.slice(0, 80))}`);
  return frame;
}

/** A path for the sockets' folder: some systems allow 104 bytes for the whole path. */
const SOCKET_FOLDER_BYTES = 88;

/**
 * Makes it in the data folder, so that a crash leaves nothing behind elsewhere. In the system's temporary folder if the
 * path is too long, the file system has no sockets, or the disk is full.
 */
export async function makeSocketFolder(folder: string): Promise<string> {
  const links = join(folder, "links");
  rmSync(links, { recursive: true, force: true });
  if (Buffer.byteLength(links) <= SOCKET_FOLDER_BYTES) {
    if (isMade(links) && (await canListen(links))) return links;
    rmSync(links, { recursive: true, force: true });
  }
  try {
    return mkdtempSync(join(tmpdir(), TEMPORARY_PREFIX));
  } catch (error) {
    if (!isOutOfSpace(error)) throw error;
    return mkdtempSync(join(memoryFolder(), TEMPORARY_PREFIX));
  }
}

/** A node that restarts listens here if the disk has filled up, because a socket needs a new inode. */
function spareFolderOf(folder: string): string {
  return join(memoryFolder(), TEMPORARY_PREFIX + createHash("sha256").update(folder).digest("hex").slice(0, 12));
}

export function removeSocketFolder(folder: string): void {
  const spare = spareFolderOf(folder);
  for (const path of isOwnFolder(spare) ? [folder, spare] : [folder]) rmSync(path, { recursive: true, force: true });
}

/** Creates the folder again if a clean-up has removed it. Another user may have taken its name in the meantime. */
function restoreFolder(folder: string): void {
  try {
    // A data folder that was removed must stay removed, so only a temporary folder gets its parents back.
    mkdirSync(folder, { mode: 0o700, recursive: basename(folder).startsWith(TEMPORARY_PREFIX) });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
  if (!isOwnFolder(folder))
    throw new Error(`${folder}, the folder for the nodes' sockets, was replaced by another user`);
}

function isOwnFolder(folder: string): boolean {
  try {
    const found = lstatSync(folder);
    // Some file systems report one owner for all files. Inside the data folder, no other user can replace anything.
    return found.isDirectory() && (found.uid === process.geteuid?.() || !basename(folder).startsWith(TEMPORARY_PREFIX));
  } catch {
    return false;
  }
}

function isMade(folder: string): boolean {
  try {
    mkdirSync(folder, { mode: 0o700 });
    return true;
  } catch (error) {
    if (isDiskFull(error)) return false;
    throw error;
  }
}

async function canListen(folder: string): Promise<boolean> {
  const server = createServer();
  try {
    const listening = once(server, "listening");
    server.listen({ path: socketPath(folder, "tried"), exclusive: true });
    await listening;
    return true;
  } catch {
    return false;
  } finally {
    server.close();
  }
}
