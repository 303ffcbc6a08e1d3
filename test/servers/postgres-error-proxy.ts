/** A line to PostgreSQL that tells of an error in place of what the server has answered, as a pooler does that has lost it. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

/** An error in the server's own form. Without `goesOn` the connection is closed after it. */
export type Lie = { severity: string; code: string; goesOn?: boolean };

const READY = Buffer.from("Z\0\0\0\x05I", "latin1");

export class LyingLine {
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();
  #next: { tag: string; lie: Lie | "nothing" } | undefined;

  private constructor(path: string) {
    this.#server = createServer((caller) => {
      const answering = connect({ path });
      caller.pipe(answering);
      answering.on("data", (said) => this.#answer(caller, said));
      for (const [one, other] of [
        [caller, answering],
        [answering, caller],
      ] as const) {
        this.#sockets.add(one);
        one.on("error", () => other.destroy());
        one.on("close", () => other.destroy());
      }
    });
  }

  /** Opens a port that leads to the server with this socket. */
  static async to(path: string): Promise<LyingLine> {
    const line = new LyingLine(path);
    await once(line.#server.listen(0, "127.0.0.1"), "listening");
    return line;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Lies once, when the server says that it has done this. `nothing`: the connection is closed without a word. */
  lieAbout(tag: string, lie: Lie | "nothing"): void {
    this.#next = { tag, lie };
  }

  /** Whether it has lied as it was told. */
  get hasLied(): boolean {
    return this.#next === undefined;
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #answer(caller: Socket, said: Buffer): void {
    if (!this.#next || !said.includes(`${this.#next.tag}\0`)) return void caller.write(said);
    const { lie } = this.#next;
    this.#next = undefined;
    if (lie === "nothing") caller.destroy();
    else if (lie.goesOn) caller.write(Buffer.concat([errorOf(lie), READY]));
    else caller.end(errorOf(lie));
  }
}

function errorOf({ severity, code }: Lie): Buffer {
  const fields = Buffer.from(`S${severity}\0V${severity}\0C${code}\0Mthe server is lost\0\0`);
  const head = Buffer.from("E\0\0\0\0");
  head.writeInt32BE(fields.length + 4, 1);
  return Buffer.concat([head, fields]);
}
