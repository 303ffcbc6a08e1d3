/** A line to a server that can be cut after a statement has arrived and before its answer is back. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

type Place = { path: string } | { port: number; host: "127.0.0.1" };

export class MuteLine {
  readonly #server: Server;
  readonly #answers = new Map<Socket, Socket>();

  private constructor(place: Place) {
    this.#server = createServer((caller) => {
      const answering = connect(place);
      for (const [one, other] of [
        [caller, answering],
        [answering, caller],
      ] as const) {
        one.pipe(other);
        one.on("error", () => other.destroy());
        one.on("close", () => other.destroy());
      }
      this.#answers.set(caller, answering);
      caller.on("close", () => this.#answers.delete(caller));
    });
  }

  /** Opens a port that leads to this socket, or to this port. */
  static async to(place: Place): Promise<MuteLine> {
    const line = new MuteLine(place);
    await once(line.#server.listen(0, "127.0.0.1"), "listening");
    return line;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Holds back all answers on the connections that there are. Returns how to cut these. */
  mute(): () => void {
    const lines = [...this.#answers];
    for (const [caller, answering] of lines) answering.unpipe(caller);
    return () => {
      for (const [caller] of lines) caller.destroy();
    };
  }

  close(): void {
    this.#server.close();
    this.mute()();
  }
}
