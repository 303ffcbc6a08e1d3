/**
 * Sends envelopes over a port between threads. Copying an object to another thread is slow, mostly because of the names of its
 * fields, so an envelope travels as one flat list of cells. Both ends remember a template for each kind of message, and a message
 * that resembles its template travels as only the values that differ. This relies on a port to neither lose nor reorder anything.
 */

import type { MessagePort } from "node:worker_threads";
import { countOf } from "../../../actors/data/shape.js";
import type { Begin, Envelope, Message, Prepare } from "../../../actors/message.js";
import type { Check, Operation, Value } from "../../../actors/transaction.js";

type Cell = Value | number | Operation | Check | Message | Envelope;

/** Stands for the previous header or template. */
const UNCHANGED = 0;
const NOT_IN_HEADER: readonly (keyof Envelope)[] = ["seq", "bodies"];

/** The sending end of a port. A port must have only one, because the templates belong to the port. */
export class PortSender {
  readonly #port: Pick<MessagePort, "postMessage" | "close">;
  #header: Envelope | undefined;
  #templates: Message[] = [];

  constructor(port: Pick<MessagePort, "postMessage" | "close">) {
    this.#port = port;
  }

  send(envelope: Envelope): void {
    try {
      const cells: Cell[] = [this.#headerOf(envelope), envelope.seq];
      for (const body of envelope.bodies) this.#write(body, cells);
      this.#port.postMessage(cells);
    } catch (error) {
      // The other end has not received the new templates.
      this.#header = undefined;
      this.#templates = [];
      throw error;
    }
  }

  close(): void {
    this.#port.close();
  }

  #headerOf(envelope: Envelope): Cell {
    if (this.#header && areAlike(envelope, this.#header, NOT_IN_HEADER)) return UNCHANGED;
    this.#header = { ...envelope, bodies: [] };
    return this.#header;
  }

  /** Writes the whole message, or else the number of its form, its template and its own values. */
  #write(body: Message, cells: Cell[]): void {
    const number = KINDS.indexOf(body.kind);
    const form = number < 0 ? undefined : NUMBERED_FORMS[number];
    if (!form?.accepts(body)) {
      cells.push(body);
      return;
    }
    const known = this.#templates[number];
    const isAlike = known !== undefined && areAlike(body, known, form.own) && (form.fits?.(body, known) ?? true);
    const template = isAlike ? known : (form.bare?.(body) ?? body);
    this.#templates[number] = template;
    cells.push(number, isAlike ? UNCHANGED : template);
    form.write(body, cells);
  }
}

/** Delivers what the `PortSender` at the other end sends. */
export function hearFrom(port: MessagePort, deliver: (envelope: Envelope) => void): void {
  let header: Envelope;
  const templates: Message[] = [];
  port.on("message", (sent: Cell[]) => {
    const cells = new CellReader(sent);
    header = cells.orPrevious(header);
    const envelope: Envelope = { ...header, seq: cells.number(), bodies: [] };
    while (cells.hasMore) envelope.bodies.push(cells.message(templates));
    deliver(envelope);
  });
}

/** Whether two messages have the same fields, and the same in all but these. So a new field is neither lost, nor ends the packing. */
function areAlike(body: object, template: object, but: readonly string[]): boolean {
  let count = 0;
  for (const name in body) {
    count += 1;
    const value = (template as Record<string, unknown>)[name];
    if (value === undefined || (value !== (body as Record<string, unknown>)[name] && !but.includes(name))) return false;
  }
  return count === countOf(template);
}

/** How messages of one kind are packed. */
type Form<Body> = {
  /** The fields that are written into cells, or that `fits` compares. */
  own: readonly string[];
  /** A message that the form does not accept travels whole. */
  accepts(body: Body): boolean;
  fits?(body: Body, template: Body): boolean;
  /** The message without its lists, where these may be long. */
  bare?(body: Body): Body;
  write(body: Body, cells: Cell[]): void;
  read(template: Body, cells: CellReader): Body;
};

/** A vote or a decision. */
function atPosition<Body extends { txn: string; position?: number }>(): Form<Body> {
  return {
    own: ["txn", "position"],
    accepts: ({ position }) => position !== undefined,
    write: ({ txn, position = 0 }, cells) => cells.push(txn, position),
    read: (template, cells) => ({ ...template, txn: cells.text(), position: cells.number() }),
  };
}

/** The messages of a commit. Each request has its own `deadlineMs`, because that is the time which it has left. */
const FORMS: { [K in Message["kind"]]?: Form<Extract<Message, { kind: K }>> } = {
  begin: {
    own: ["request", "txn", "deadlineMs", "operations", "checks", "date"],
    accepts: () => true,
    fits: (body, template) => typeof body.date === typeof template.date,
    bare: withoutLists,
    write: (body, cells) => {
      cells.push(body.request, body.txn, body.deadlineMs);
      addLists(body, cells);
      if (body.date !== undefined) cells.push(body.date);
    },
    read: (template, cells) => {
      const [request, txn, deadlineMs] = [cells.number(), cells.text(), cells.number()];
      const body = { ...template, request, txn, deadlineMs, operations: cells.operations(), checks: cells.checks() };
      if (template.date !== undefined) body.date = cells.number();
      return body;
    },
  },
  prepare: {
    own: ["txn", "deadlineMs", "operations", "checks", "participants", "fingerprint", "date"],
    accepts: () => true,
    fits: (body, template) =>
      typeof body.date === typeof template.date &&
      typeof body.fingerprint === typeof template.fingerprint &&
      areSame(body.participants, template.participants),
    bare: withoutLists,
    write: (body, cells) => {
      cells.push(body.txn, body.deadlineMs);
      addLists(body, cells);
      if (body.date !== undefined) cells.push(body.date);
      if (body.fingerprint !== undefined) cells.push(body.fingerprint);
    },
    read: (template, cells) => {
      const [txn, deadlineMs] = [cells.text(), cells.number()];
      const body = { ...template, txn, deadlineMs, operations: cells.operations(), checks: cells.checks() };
      if (template.date !== undefined) body.date = cells.number();
      if (template.fingerprint !== undefined) body.fingerprint = cells.number();
      return body;
    },
  },
  vote: atPosition(),
  decide: atPosition(),
  ack: {
    own: ["txn"],
    accepts: () => true,
    write: ({ txn }, cells) => cells.push(txn),
    read: (template, cells) => ({ ...template, txn: cells.text() }),
  },
  outcome: {
    own: ["request", "txn", "standing"],
    accepts: ({ standing }) =>
      standing.state === "committed" && standing.position !== undefined && countOf(standing) === 2,
    write: ({ request, txn, standing }, cells) => {
      cells.push(request, txn, (standing.state === "committed" && standing.position) || 0);
    },
    read: (template, cells) => ({
      ...template,
      request: cells.number(),
      txn: cells.text(),
      standing: { state: "committed", position: cells.number() },
    }),
  },
};

const KINDS: readonly string[] = Object.keys(FORMS);
const NUMBERED_FORMS = Object.values(FORMS) as readonly Form<Message>[];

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

  orPrevious<Known extends Cell>(previous: Known | undefined): Known {
    const cell = this.#next();
    return (cell === UNCHANGED ? previous : cell) as Known;
  }

  /** Reads a message, and updates `templates` if it brings a new template. */
  message(templates: Message[]): Message {
    const cell = this.#next();
    if (typeof cell !== "number") return cell as Message;
    const template = this.orPrevious(templates[cell]);
    templates[cell] = template;
    return (NUMBERED_FORMS[cell] as Form<Message>).read(template, this);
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
