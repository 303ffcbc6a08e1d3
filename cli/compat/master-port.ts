/** Listens for the master of a process. */

import { createServer, type Server, type Socket } from "node:net";
import { Problem } from "../terminal/problem.js";
import { type Answer, encodeAnswer, type Framing, LineReader } from "./lines.js";
import type { MasterCommands } from "./master-commands.js";

const HOST = "127.0.0.1";

/** Takes connections before the process can serve them: their lines wait. */
export class MasterPort {
  readonly #framing: Framing;
  readonly #server: Server;
  readonly #masters = new Set<Socket>();
  #commands: MasterCommands | undefined;

  constructor(framing: Framing) {
    this.#framing = framing;
    this.#server = createServer({ pauseOnConnect: true, noDelay: true }, (socket) => this.#accept(socket));
  }

  /** Rejects with a `Problem` when the port cannot be had. */
  listen(port: number): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#server.once("error", (error: NodeJS.ErrnoException) => {
        const why = error.code === "EADDRINUSE" ? "is in use" : `cannot be opened (${error.code})`;
        reject(new Problem(`port ${port} for the master ${why}. Choose another port`));
      });
      this.#server.listen(port, HOST, () => resolve());
    });
  }

  /** From now on this commands does what masters say. */
  serve(commands: MasterCommands): void {
    this.#commands = commands;
    for (const socket of this.#masters) this.#attend(socket, commands);
  }

  /** Tells every master that is connected. */
  announce(answer: Answer): void {
    for (const socket of this.#masters) this.#tell(socket, answer);
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#masters) socket.destroy();
  }

  #accept(socket: Socket): void {
    this.#masters.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => this.#masters.delete(socket));
    if (this.#commands) this.#attend(socket, this.#commands);
  }

  #attend(socket: Socket, commands: MasterCommands): void {
    const reader = new LineReader();
    for (const answer of commands.greeting()) this.#tell(socket, answer);
    socket.on("data", (chunk: Buffer) => {
      for (const line of reader.push(chunk)) commands.hear(line, (answer) => this.#tell(socket, answer));
    });
    socket.resume();
  }

  #tell(socket: Socket, answer: Answer): void {
    if (socket.writable) socket.write(encodeAnswer(answer, this.#framing));
  }
}
