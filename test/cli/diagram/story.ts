/** Traces that are written by hand, for tests of pictures. */

import type { Message } from "../../../actors/message.js";
import type { LogRecord } from "../../../actors/record.js";
import { type Diagram, diagramOf } from "../../../cli/diagram/diagram.js";
import type { Life, Step, Trace } from "../../../runtime/api/cluster/tracing.js";

const TXN = "order-1";
export const PROMISE = {
  kind: "prepared",
  txn: TXN,
  coordinator: "c1",
  attempt: 1,
  writes: [],
  reads: [],
  position: 1,
  at: 1,
};

type Said = readonly [peer: string, body: object];
type Deeds = { takes?: readonly Said[]; writes?: readonly object[]; sends?: readonly Said[] };

/** Writes a trace by hand: who says what to whom, and who takes it, in the order in which it happens. */
export class Story {
  readonly #steps: Step[] = [];
  readonly #lives: Life[] = [];
  #at = 1000;

  says(source: string, target: string, body: object, isTaken = true): this {
    const message = { txn: TXN, ...body } as unknown as Message;
    this.#turn(source, { messages: [{ target, body: message }] });
    if (isTaken) this.#turn(target, { inputs: [{ kind: "message", source, body: message }] });
    return this;
  }

  writes(node: string, record: object): this {
    return this.#turn(node, { records: [{ record: { txn: TXN, ...record } as LogRecord, forced: true }] });
  }

  becomes(node: string, state: Life["state"]): this {
    this.#at += 1;
    this.#lives.push({ node, at: this.#at, state, epoch: 1 });
    return this;
  }

  /** Time goes by. */
  waits(ms: number): this {
    this.#at += ms;
    return this;
  }

  /** `nodes` are those of the cluster; others that take part are known by what they do. */
  told(...nodes: string[]): Diagram {
    return diagramOf({ txn: TXN, source: "journal", nodes, steps: this.#steps, lives: this.#lives } satisfies Trace);
  }

  /** Several messages that one turn takes, what it writes, and what it sends. */
  turn(node: string, { takes = [], writes = [], sends = [] }: Deeds): this {
    const told = (body: object) => ({ txn: TXN, ...body }) as unknown as Message;
    return this.#turn(node, {
      inputs: takes.map(([source, body]) => ({ kind: "message", source, body: told(body) })),
      records: writes.map((record) => ({ record: { txn: TXN, ...record } as LogRecord, forced: true })),
      messages: sends.map(([target, body]) => ({ target, body: told(body) })),
    });
  }

  #turn(node: string, did: Partial<Step>): this {
    this.#at += 1;
    const nothing = { inputs: [], records: [], messages: [], keys: [], flushed: true };
    this.#steps.push({ node, epoch: 1, turn: this.#at, at: this.#at, ...nothing, ...did });
    return this;
  }
}
