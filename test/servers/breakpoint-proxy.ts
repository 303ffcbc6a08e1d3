/** A line to a database that lets something happen at a chosen statement: before it arrives, while it runs, or before its answer. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

export const MOMENTS = ["before", "during", "after"] as const;
export type Moment = (typeof MOMENTS)[number];

export type Trap = {
  /** What the statement contains. */
  text: RegExp;
  moment: Moment;
  /** What happens then. The statement, or its answer, goes on afterwards, unless its connection was cut. */
  spring(cut: () => void): Promise<unknown>;
};

export class TrappedLine {
  readonly #server: Server;
  readonly #traps: Trap[] = [];
  readonly #callers = new Set<Socket>();

  private constructor(path: string) {
    this.#server = createServer((caller) => this.#carry(caller, connect({ path })));
  }

  static async to(path: string): Promise<TrappedLine> {
    const line = new TrappedLine(path);
    await once(line.#server.listen(0, "127.0.0.1"), "listening");
    return line;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Each trap springs once, in this order. */
  set(traps: readonly Trap[]): void {
    this.#traps.splice(0, this.#traps.length, ...traps);
  }

  /** Traps that have not sprung. */
  get left(): number {
    return this.#traps.length;
  }

  /** Also cuts connections that are silent: their pool would wait for them. */
  close(): void {
    this.#server.close();
    for (const caller of this.#callers) caller.destroy();
  }

  #carry(caller: Socket, answering: Socket): void {
    this.#callers.add(caller);
    caller.on("close", () => this.#callers.delete(caller));
    const cut = () => {
      caller.destroy();
      answering.destroy();
    };
    for (const socket of [caller, answering]) socket.on("error", cut).on("close", cut);
    let held: Trap | undefined;
    caller.on("data", async (asked) => {
      const trap = this.#sprungBy(asked);
      if (!trap) return void answering.write(asked);
      caller.pause();
      if (trap.moment === "before") await trap.spring(cut);
      if (trap.moment === "after") held = trap;
      if (!answering.destroyed) answering.write(asked);
      if (trap.moment === "during") await trap.spring(cut);
      if (!caller.destroyed) caller.resume();
    });
    answering.on("data", async (answer) => {
      const trap = held;
      held = undefined;
      answering.pause();
      await trap?.spring(cut);
      if (!caller.destroyed) caller.write(answer);
      if (!answering.destroyed) answering.resume();
    });
  }

  #sprungBy(asked: Buffer): Trap | undefined {
    return this.#traps[0]?.text.test(asked.toString("latin1")) ? this.#traps.shift() : undefined;
  }
}
