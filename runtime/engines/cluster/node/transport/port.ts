/**
 * Sends envelopes over a port between threads. Copying a message there takes long mostly for the names of its fields, so
 * like messages in a row travel as the first one, and of the others only what differs. Operations and checks travel as plain values.
 */

import type { MessagePort } from "node:worker_threads";
import type { Begin, Envelope, Message, Prepare } from "../../../../../actors/message.js";
import { countOf } from "../../../../../actors/shape.js";
import type { Check, Operation, Value } from "../../../../../actors/transaction.js";

type Cell = Value | number | Operation | Check;
/** Like messages in a row: the first one, and the cells of the others. If the first one is bare, the cells are of all. */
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
    const form = formOf(body);
    run = { first: form?.bare?.(body) ?? body, cells: [] };
    if (form?.bare) form.write(body, run.cells);
    runs.push(run);
  }
  return { envelope: { ...envelope, bodies: [] }, runs };
}

export function unpacked({ envelope, runs }: PackedEnvelope): Envelope {
  const bodies: Message[] = [];
  for (const { first, cells } of runs) {
    const form = formOf(first);
    if (!form?.bare) bodies.push(first);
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
  /** The message without its lists, where these may be long. */
  bare?(body: Body): Body;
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

/** The messages of a commit. */
const FORMS: { [K in Message["kind"]]?: Form<Extract<Message, { kind: K }>> } = {
  begin: {
    own: ["request", "txn", "operations", "checks"],
    fits: () => true,
    bare: withoutLists,
    write: (body, cells) => {
      cells.push(body.request, body.txn);
      addLists(body, cells);
    },
    read: (first, cells) => {
      const [request, txn] = [cells.number(), cells.text()];
      return { ...first, request, txn, operations: cells.operations(), checks: cells.checks() };
    },
  },
  prepare: {
    own: ["txn", "operations", "checks", "participants", "fingerprint"],
    fits: (body, first) =>
      typeof body.fingerprint === typeof first.fingerprint && areSame(body.participants, first.participants),
    bare: withoutLists,
    write: (body, cells) => {
      cells.push(body.txn);
      addLists(body, cells);
      if (body.fingerprint !== undefined) cells.push(body.fingerprint);
    },
    read: (first, cells) => {
      const body = { ...first, txn: cells.text(), operations: cells.operations(), checks: cells.checks() };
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

function areSame(left: readonly string[], right: readonly string[]): boolean {
  return left.length === right.length && left.every((text, index) => text === right[index]);
}

function withoutLists<Body extends Begin | Prepare>(body: Body): Body {
  return { ...body, operations: [], checks: [] };
}

/** Stand before the cells of the usual operations and checks. Any other one is a cell by itself. */
const [PUT, DEL, VERSION] = [0, 1, 2];

function addLists({ operations, checks }: Begin | Prepare, cells: Cell[]): void {
  cells.push(operations.length);
  for (const operation of operations) {
    if (operation.op === "put" && countOf(operation) === 3) cells.push(PUT, operation.key, operation.value);
    else if (operation.op === "del" && countOf(operation) === 2) cells.push(DEL, operation.key);
    else cells.push(operation);
  }
  cells.push(checks.length);
  for (const check of checks) {
    if (check.is === "version" && countOf(check) === 3) cells.push(VERSION, check.key, check.version);
    else cells.push(check);
  }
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

  operations(): Operation[] {
    const operations: Operation[] = [];
    for (let rest = this.number(); rest > 0; rest -= 1) {
      const cell = this.#next();
      if (cell === PUT) operations.push({ op: "put", key: this.text(), value: this.#next() as Value });
      else operations.push(cell === DEL ? { op: "del", key: this.text() } : (cell as Operation));
    }
    return operations;
  }

  checks(): Check[] {
    const checks: Check[] = [];
    for (let rest = this.number(); rest > 0; rest -= 1) {
      const cell = this.#next();
      checks.push(cell === VERSION ? { key: this.text(), is: "version", version: this.text() } : (cell as Check));
    }
    return checks;
  }

  #next(): Cell | undefined {
    this.#at += 1;
    return this.#cells[this.#at - 1];
  }
}
