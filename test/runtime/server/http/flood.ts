/** Clients that mean no good: many connections, heads and bodies that do not end, and bodies that nearly do. */

import { once } from "node:events";
import { connect, type Socket } from "node:net";

export const KINDS = ["idle connections", "slow heads", "endless bodies", "large bodies"] as const;
export type Kind = (typeof KINDS)[number];

/** What became of it: how many connections were opened, and are, the bytes that were sent, and answers by their status. */
export type Account = { opened: number; open: number; sent: number; answers: Record<string, number> };

const MIB = 1024 * 1024;
/** One less than is declared: the server waits for it. */
export const LARGE_BYTES = 24 * MIB - 1;
const PUT = "PUT /v1/keys/flood HTTP/1.1\r\nHost: localhost\r\n";
const POST = "POST /v1/transactions HTTP/1.1\r\nHost: localhost\r\n";
const FIRST: Record<Kind, string> = {
  "idle connections": "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n",
  "slow heads": "GET / HTTP/1.1\r\nHost: localhost\r\nX-Slow: ",
  "endless bodies": `${PUT}Transfer-Encoding: chunked\r\n\r\n`,
  "large bodies": `${POST}Content-Length: ${LARGE_BYTES + 1}\r\n\r\n`,
};
/** What each connection goes on to send. */
const MORE: Partial<Record<Kind, Buffer>> = {
  "slow heads": Buffer.from("x"),
  "endless bodies": Buffer.from(`400\r\n${"1".repeat(1024)}\r\n`),
};
/** Each has its turn once in so many steps. */
const STEP_MS = 20;
const STEPS = 25;
/** Of one source address; Linux has as many as one likes. */
const OF_SOURCE = 900;
const AT_ONCE = 200;

export class Flood {
  readonly #kind: Kind;
  readonly #port: number;
  readonly #sockets = new Set<Socket>();
  readonly #answers: Record<string, number> = {};
  #opened = 0;
  #sent = 0;
  #pace: NodeJS.Timeout | undefined;

  constructor(kind: Kind, port: number) {
    this.#kind = kind;
    this.#port = port;
  }

  /** Resolves when all are open, and have sent what they begin with. */
  async begin(connections: number): Promise<void> {
    for (let done = 0; done < connections; done += AT_ONCE) {
      const count = Math.min(AT_ONCE, connections - done);
      await Promise.all(Array.from({ length: count }, (_, index) => this.#open(done + index)));
    }
    const more = MORE[this.#kind];
    let step = 0;
    if (more) this.#pace = setInterval(() => this.#goOn(more, step++ % STEPS), STEP_MS);
  }

  account(): Account {
    return { opened: this.#opened, open: this.#sockets.size, sent: this.#sent, answers: this.#answers };
  }

  end(): void {
    clearInterval(this.#pace);
    for (const socket of this.#sockets) socket.destroy();
  }

  async #open(index: number): Promise<void> {
    const localAddress = process.platform === "linux" ? `127.0.0.${2 + Math.floor(index / OF_SOURCE)}` : "127.0.0.1";
    const socket = connect({ port: this.#port, host: "127.0.0.1", localAddress }).on("error", () => undefined);
    this.#sockets.add(socket);
    socket.on("close", () => this.#sockets.delete(socket));
    socket.on("data", (chunk) => this.#read(chunk.toString("latin1")));
    await once(socket, "connect").catch(() => undefined);
    this.#opened += 1;
    this.#send(socket, Buffer.from(FIRST[this.#kind]));
    if (this.#kind === "large bodies") await this.#sendLarge(socket);
    if (this.#kind === "idle connections") await first(socket, "data");
  }

  async #sendLarge(socket: Socket): Promise<void> {
    const piece = Buffer.alloc(MIB, "1");
    for (let sent = 0; sent < LARGE_BYTES && socket.writable; sent += MIB) {
      this.#sent += Math.min(MIB, LARGE_BYTES - sent);
      if (!socket.write(piece.subarray(0, LARGE_BYTES - sent))) await first(socket, "drain");
    }
  }

  #goOn(more: Buffer, step: number): void {
    let index = 0;
    for (const socket of this.#sockets) if (index++ % STEPS === step) this.#send(socket, more);
  }

  #send(socket: Socket, bytes: Buffer): void {
    if (!socket.writable) return;
    socket.write(bytes);
    this.#sent += bytes.length;
  }

  #read(text: string): void {
    for (const [, status = ""] of text.matchAll(/HTTP\/1\.1 (\d{3}) /g)) {
      this.#answers[status] = (this.#answers[status] ?? 0) + 1;
    }
  }
}

/** Resolves also when the connection ends before. */
function first(socket: Socket, event: "data" | "drain"): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      socket.off(event, done).off("close", done);
      resolve();
    };
    socket.on(event, done).on("close", done);
  });
}
