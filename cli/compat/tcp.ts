/** Links between processes over TCP, meant for those of one machine. They are the failure detector too: a link that closes is a death. */

import { once } from "node:events";
import { createServer, connect as dial, type Server, type Socket } from "node:net";
import type { Envelope } from "../../actors/message.js";
import type { Address } from "../../actors/transaction.js";
import { deferred } from "../../runtime/async/deferred.js";
import { encodeFrame, FrameReader } from "../../runtime/network/frames.js";
import { isEnvelope } from "../../runtime/nodes/transport/message-shape.js";
import { encodeHello, type Hello, readHello } from "../../runtime/nodes/transport/socket.js";
import type { Deliver, Transport } from "../../runtime/nodes/transport/transport.js";
import { type Credentials, dialSecured, listenSecured, requireProof } from "./mutual-tls.js";

type TcpOptions = {
  /** Links of another cluster are refused. */
  cluster: string;
  self: Address;
  /** This incarnation, greater than all before. */
  epoch: number;
  /** Where each address listens, also those that may never be started. No two share a port, wherever they are. */
  ports: ReadonlyMap<Address, number>;
  /** On which machine; 127.0.0.1 for those that are left out. */
  hosts?: ReadonlyMap<Address, string>;
  /** Certificates. Links between machines need them. */
  credentials?: Credentials | undefined;
  /** Gets each reason for which a link was refused, once: a person may have to mend it. */
  complain?(why: string): void;
};

/** A report of the failure detector about one incarnation of a peer. */
export type PeerReport = { peer: Address; epoch: number; up: boolean };

type Peer = {
  readonly address: Address;
  readonly host: string;
  readonly port: number;
  /** Dialling is up to the process with the lower port, so that two peers share one link for both ways. */
  readonly isDialled: boolean;
  link: Socket | undefined;
  /** The last incarnation that was linked. */
  epoch: number;
  /** Whether it is known if it was there when we started. */
  settled: boolean;
};

/** A peer that is down is dialled again after this. */
const REDIAL_MS = 50;
/** One that refused us, or was refused, will hardly change its mind soon. */
const REDIAL_REFUSED_MS = 1000;
/** An attacker could fill a log with reasons. */
const REASONS_MOST = 20;
/** A peer that does not read holds up at most this; beyond it, envelopes are lost. */
const BACKLOG_BYTES = 64 * 1024 * 1024;
const HOST = "127.0.0.1";
const LOOPBACK = /^(127(\.\d{1,3}){3}|::1)$/;
/** Errors of dialling a peer that does not listen; all but the first between machines only. */
const NOBODY_THERE: ReadonlySet<string | undefined> = new Set([
  "ECONNREFUSED",
  "EHOSTUNREACH",
  "ENETUNREACH",
  "ETIMEDOUT",
]);
/** Errors of a link whose other process has ended. */
const GONE: ReadonlySet<string | undefined> = new Set(["ECONNRESET", "EPIPE"]);

/** Whether only processes of this machine can reach this address. */
export function isOfThisMachine(host: string): boolean {
  return LOOPBACK.test(host);
}

/**
 * Between processes of one machine the detector is reliable: the kernel closes the sockets of a process that ends,
 * however it ends, and of no other. One that hangs or is stopped is up. Between machines none of this holds. A link
 * that is closed because of what came over it counts as a death too: that incarnation is never linked again.
 *
 * Each incarnation of a peer is reported in this order: up (once), its envelopes, down (once), and only then a later
 * incarnation. The kernel may lose the last envelopes of a peer that dies.
 */
export class TcpTransport implements Transport {
  readonly #options: TcpOptions;
  readonly #deliver: Deliver;
  readonly #hear: (word: PeerReport) => void;
  readonly #peers: ReadonlyMap<Address, Peer>;
  readonly #sockets = new Set<Socket>();
  readonly #reasons = new Set<string>();
  readonly #settled = deferred();
  #server: Server | undefined;
  #closed = false;

  constructor(options: TcpOptions, deliver: Deliver, hear: (word: PeerReport) => void) {
    const far = [...(options.hosts?.values() ?? [])].find((host) => !isOfThisMachine(host));
    if (far !== undefined && !options.credentials) throw new Error(`connections to ${far} require TLS certificates`);
    this.#options = options;
    this.#deliver = deliver;
    this.#hear = hear;
    const own = portOf(options.self, options);
    const others = [...options.ports].filter(([address]) => address !== options.self);
    this.#peers = new Map(
      others.map(([address, port]) => [
        address,
        {
          address,
          host: hostOf(address, options),
          port,
          isDialled: own < port,
          link: undefined,
          epoch: -1,
          settled: false,
        },
      ]),
    );
  }

  /** Resolves once peers can dial this address, and begins to look for them. Rejects when the port is taken. */
  async listen(): Promise<void> {
    const { credentials } = this.#options;
    const accept = (socket: Socket) => this.#accept(socket);
    const refuse = (error: Error) => void this.#refuse(error);
    const server = credentials ? listenSecured(credentials, accept, refuse) : createServer(accept);
    // Before a certificate was shown there is only this.
    if (credentials) server.on("connection", (socket) => this.#own(socket));
    this.#server = server;
    const { self } = this.#options;
    server.listen(portOf(self, this.#options), hostOf(self, this.#options));
    await once(server, "listening");
    if (this.#peers.size === 0) this.#settled.resolve();
    for (const peer of this.#peers.values()) this.#call(peer);
  }

  /**
   * Resolves when all peers that listened before this address did are known. Since each listens before it looks
   * for others, of two that start at the same time at least one knows of the other by then.
   */
  settled(): Promise<void> {
    return this.#settled.promise;
  }

  send(envelope: Envelope): void {
    const link = this.#peers.get(envelope.target)?.link;
    if (!link || this.#closed || link.writableLength >= BACKLOG_BYTES) return;
    link.write(encodeFrame(envelope));
  }

  close(): void {
    this.#closed = true;
    this.#server?.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Dials one that we dial. Of another we only learn whether it is there: then it will dial us within moments. */
  #call(peer: Peer): void {
    if (this.#closed || peer.link || (peer.settled && !peer.isDialled)) return;
    const { credentials, cluster } = this.#options;
    const isSecured = peer.isDialled && credentials !== undefined;
    const bearer = { cluster, node: peer.address };
    const place = { host: peer.host, port: peer.port };
    const socket = this.#own(isSecured ? dialSecured(place, credentials, bearer) : dial(place));
    let redialMs = REDIAL_MS;
    socket.on(isSecured ? "secureConnect" : "connect", () =>
      peer.isDialled ? socket.write(this.#hello()) : socket.destroy(),
    );
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (NOBODY_THERE.has(error.code)) return this.#settle(peer);
      if (this.#refuse(error)) redialMs = REDIAL_REFUSED_MS;
    });
    socket.on("close", () => setTimeout(() => this.#call(peer), redialMs).unref());
    if (peer.isDialled) this.#read(socket, (hello) => (hello.source === peer.address ? peer : undefined));
  }

  #accept(socket: Socket): void {
    this.#own(socket);
    this.#read(socket, ({ source }) => {
      const { credentials, cluster } = this.#options;
      if (credentials) requireProof(socket, credentials, { cluster, node: source });
      const peer = this.#peers.get(source);
      return peer?.isDialled === false ? peer : undefined;
    });
  }

  #own(socket: Socket): Socket {
    this.#sockets.add(socket);
    socket.setNoDelay(true);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#sockets.delete(socket));
    return socket;
  }

  /** First a hello, then envelopes. A link that says anything else is closed, and changes nothing. */
  #read(socket: Socket, whose: (hello: Hello) => Peer | undefined): void {
    const reader = new FrameReader();
    let peer: Peer | undefined;
    socket.on("data", (chunk: Buffer) => {
      try {
        for (const frame of reader.push(chunk)) {
          if (peer) this.#receive(peer, socket, frame);
          else peer = this.#greet(socket, frame, whose);
        }
      } catch (error) {
        this.#refuse(error as Error);
        socket.destroy();
      }
    });
  }

  /** Reports a refusal, and returns false for a link that only ended. */
  #refuse(error: NodeJS.ErrnoException & { reason?: string }): boolean {
    if (GONE.has(error.code)) return false;
    // `reason` is the only readable part of an OpenSSL error.
    const why = error.reason ?? error.message;
    if (this.#reasons.size < REASONS_MOST && !this.#reasons.has(why)) {
      this.#reasons.add(why);
      this.#options.complain?.(`a connection was refused: ${why}`);
    }
    return true;
  }

  #greet(socket: Socket, frame: unknown, whose: (hello: Hello) => Peer | undefined): Peer {
    const hello = readHello(frame, this.#options.cluster);
    const { epoch } = hello;
    const peer = whose(hello);
    if (!peer || epoch <= peer.epoch)
      throw new Error("the sender is not a known peer, or is an outdated instance of one");
    // The end of the incarnation before may still be on its way: first all that it said, then its death, then this one.
    if (peer.link) peer.link.once("close", () => this.#admit(peer, socket, epoch));
    else this.#admit(peer, socket, epoch);
    return peer;
  }

  /** Reports a peer as up when both have said hello: the dialling side waits for the answer. */
  #admit(peer: Peer, socket: Socket, epoch: number): void {
    if (this.#closed || socket.destroyed) return;
    if (peer.link || epoch <= peer.epoch) return void socket.destroy();
    if (!peer.isDialled) socket.write(this.#hello());
    peer.link = socket;
    peer.epoch = epoch;
    socket.on("close", () => {
      peer.link = undefined;
      if (!this.#closed) this.#hear({ peer: peer.address, epoch, up: false });
    });
    this.#hear({ peer: peer.address, epoch, up: true });
    this.#settle(peer);
  }

  #receive(peer: Peer, socket: Socket, frame: unknown): void {
    if (this.#closed) return;
    const isFit = peer.link === socket && isEnvelope(frame) && frame.target === this.#options.self;
    if (!isFit || frame.source !== peer.address || frame.epoch !== peer.epoch) {
      throw new Error("the peer sent a malformed or misaddressed message");
    }
    this.#deliver(frame);
  }

  #settle(peer: Peer): void {
    peer.settled = true;
    if ([...this.#peers.values()].every(({ settled }) => settled)) this.#settled.resolve();
  }

  #hello(): Buffer {
    const { cluster, self, epoch } = this.#options;
    return encodeHello({ cluster, source: self, epoch });
  }
}

function portOf(address: Address, { ports }: TcpOptions): number {
  const port = ports.get(address);
  if (port === undefined) throw new Error(`${address} has no port`);
  return port;
}

function hostOf(address: Address, { hosts }: TcpOptions): string {
  return hosts?.get(address) ?? HOST;
}
