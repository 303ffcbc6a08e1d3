/** A proxy to a SQL database that stops a connection at a chosen statement, so that a test can inject a fault at that moment. */

import type { Socket } from "node:net";
import { FaultProxy, type Rule } from "./fault-proxy.js";

/** `before` holds the statement. `during` forwards the statement and holds later requests. `after` holds the response. */
export const MOMENTS = ["before", "during", "after"] as const;
export type Moment = (typeof MOMENTS)[number];

export type Breakpoint = {
  statement: RegExp;
  moment: Moment;
  /**
   * The connection continues when the returned promise resolves. `cut` closes the connection, and `reset` ends it with a TCP
   * reset. `stall` keeps the connection open and never resolves.
   */
  action(connection: { cut(): void; reset(): void; stall(): Promise<never> }): unknown;
};
type MarkedBreakpoint = Breakpoint & { marker: string };

export class BreakpointProxy extends FaultProxy {
  /** Breakpoints that have not been reached. Only the first applies, on any connection, and it is then removed. */
  sequence: Breakpoint[] = [];
  readonly #marked = new Set<MarkedBreakpoint>();

  /** Adds a breakpoint for the connection that has most recently sent the text `marker`. It applies once. */
  breakAt(breakpoint: MarkedBreakpoint): void {
    this.#marked.add(breakpoint);
  }

  override rule: Rule = ({ client, server, cut }) => {
    let armed: MarkedBreakpoint | undefined;
    let awaitsResponse: Breakpoint | undefined;
    const reset = () => void client.resetAndDestroy();
    const reachedBy = (text: string) => {
      armed = [...this.#marked].find(({ marker }) => text.includes(marker)) ?? armed;
      if (armed?.statement.test(text) && this.#marked.delete(armed)) return armed;
      return this.sequence[0]?.statement.test(text) ? this.sequence.shift() : undefined;
    };
    return {
      request: async (chunk, forward) => {
        const reached = reachedBy(chunk.toString("latin1"));
        if (reached?.moment === "before") await reached.action({ cut, reset, stall: () => stall(client) });
        if (reached?.moment === "after") awaitsResponse = reached;
        forward(chunk);
        if (reached?.moment === "during") await reached.action({ cut, reset, stall: () => stall(client) });
      },
      response: async (chunk, forward) => {
        const reached = awaitsResponse;
        awaitsResponse = undefined;
        await reached?.action({ cut, reset, stall: () => stall(server) });
        forward(chunk);
      },
    };
  };
}

/** Stops reading, so that the other side does not even learn when this side gives up and closes. */
function stall(source: Socket): Promise<never> {
  source.pause();
  return new Promise(() => undefined);
}
