/**
 * Sends envelopes over a port between threads. Copying a message there takes long mostly for the names of its fields, so
 * like messages in a row travel as the first one, and of the others only what differs.
 */

import type { MessagePort } from "node:worker_threads";
import type { Begin, Envelope, Message, Prepare } from "../../../actors/message.js";
import { countOf } from "../../../actors/shape.js";
import type { Operation, Value } from "../../../actors/transaction.js";

type Cell = Value | number;
/** Like messages in a row: the first one, and the cells of the others. */
type Run = { first: Message; cells: Cell[] };
/** An envelope without messages, and its messages. */
export type PackedEnvelope = { envelope: Envelope; runs: Run[] };

export function sendOver(port: MessagePort, envelope: Envelope): void {
  port.postMessage(packed(envelope));
}

export function hearFrom(port: MessagePort, deliver: (envelope: Envelope) => void): void {
  port.on("message", (sent: PackedEnvelope) => deliver(unpacked(sent)));
}

export function packed(envelope: Envelope): PackedEnvelope {
  const runs: Run[] = [];
  let run: Run | undefined;
  for (const body of envelope.bodies) {
    if (run && addTo(run, body)) continue;
    run = { first: body, cells: [] };
    runs.push(run);
  }
  return { envelope: { ...envelope, bodies: [] }, runs };
}

export function unpacked({ envelope, runs }: PackedEnvelope): Envelope {
  const bodies: Message[] = [];
  for (const { first, cells } of runs) {
    bodies.push(first);
    const form = formOf(first);
    for (const reader = new CellReader(cells); form && reader.hasMore; ) bodies.push(form.read(first, reader));
  }
  return { ...envelope, bodies };
}

/** Adds a message to a run. False if it is not like the others. */
function addTo({ first, cells }: Run, body: Message): boolean {
  const form = formOf(body);
  if (!form || !areAlike(body, first, form.own) || !form.fits(body, first)) return false;
  form.write(body, cells);
  return true;
}

/** Whether two messages have the same fields, and the same in all but these. So a new field is neither lost, nor ends the packing. */
function areAlike(body: object, first: object, but: readonly string[]): boolean {
  let count = 0;
  for (const name in body) {
    count += 1;
    const value = (first as Record<string, unknown>)[name];
    if (value === undefined || (value !== (body as Record<string, unknown>)[name] && !but.includes(name))) return false;
  }
  return count === countOf(first);
}

/** How messages of one kind are packed. */
type Form<Body> = {
  /** The fields that are written into cells, or that `fits` compares. */
  own: readonly string[];
  fits(body: Body, first: Body): boolean;
  write(body: Body, cells: Cell[]): void;
  read(first: Body, cells: CellReader): Body;
};

/** A vote or a decision. */
function atPosition<Body extends { txn: string; position?: number }>(): Form<Body> {
  return {
    own: ["txn", "position"],
    fits: ({ position }) => position !== undefined,
    write: ({ txn, position = 0 }, cells) => cells.push(txn, position),
    read: (first, cells) => ({ ...first, txn: cells.text(), position: cells.number() }),
  };
}

/** The messages of a commit that puts values. */
const FORMS: { [K in Message["kind"]]?: Form<Extract<Message, { kind: K }>> } = {
  begin: {
    own: ["request", "txn", "operations", "checks"],
    fits: arePuts,
    write: ({ request, txn, operations }, cells) => {
      cells.push(request, txn);
      addPuts(operations, cells);
    },
    read: (first, cells) => ({ ...first, request: cells.number(), txn: cells.text(), operations: cells.puts() }),
  },
  prepare: {
    own: ["txn", "operations", "checks", "participants", "fingerprint"],
    fits: (body, first) =>
      typeof body.fingerprint === typeof first.fingerprint &&
      areSame(body.participants, first.participants) &&
      arePuts(body, first),
    write: ({ txn, operations, fingerprint }, cells) => {
      cells.push(txn);
      addPuts(operations, cells);
      if (fingerprint !== undefined) cells.push(fingerprint);
    },
    read: (first, cells) => {
      const body = { ...first, txn: cells.text(), operations: cells.puts() };
      if (first.fingerprint !== undefined) body.fingerprint = cells.number();
      return body;
    },
  },
  vote: atPosition(),
  decide: atPosition(),
  ack: {
    own: ["txn"],
    fits: () => true,
    write: ({ txn }, cells) => cells.push(txn),
    read: (first, cells) => ({ ...first, txn: cells.text() }),
  },
  outcome: {
    own: ["request", "txn", "standing"],
    fits: ({ standing }) =>
      standing.state === "committed" && standing.position !== undefined && countOf(standing) === 2,
    write: ({ request, txn, standing }, cells) => {
      cells.push(request, txn, (standing.state === "committed" && standing.position) || 0);
    },
    read: (first, cells) => ({
      ...first,
      request: cells.number(),
      txn: cells.text(),
      standing: { state: "committed", position: cells.number() },
    }),
  },
};

function formOf(body: Message): Form<Message> | undefined {
  return FORMS[body.kind] as Form<Message> | undefined;
}

function arePuts(body: Begin | Prepare, first: Begin | Prepare): boolean {
  return body.checks.length === 0 && first.checks.length === 0 && body.operations.every(isPut);
}

/** Whether it is a put without a time to live. */
function isPut(operation: Operation): operation is Put {
  return operation.op === "put" && countOf(operation) === 3;
}

function areSame(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length && left.every((text, index) => text === right[index]);
}

type Put = Extract<Operation, { op: "put" }>;

function addPuts(operations: readonly Operation[], cells: Cell[]): void {
  cells.push(operations.length);
  for (const operation of operations) if (operation.op === "put") cells.push(operation.key, operation.value);
}

class CellReader {
  readonly #cells: readonly Cell[];
  #at = 0;

  constructor(cells: readonly Cell[]) {
    this.#cells = cells;
  }

  get hasMore(): boolean {
    return this.#at < this.#cells.length;
  }

  text(): string {
    return this.#next() as string;
  }

  number(): number {
    return this.#next() as number;
  }

  puts(): Put[] {
    const puts: Put[] = [];
    for (let rest = this.number(); rest > 0; rest -= 1) {
      puts.push({ op: "put", key: this.text(), value: this.#next() as Value });
    }
    return puts;
  }

  #next(): Cell | undefined {
    this.#at += 1;
    return this.#cells[this.#at - 1];
  }
}
