/** Writes the way to a state as a conversation in the form of the golden files: commands, and the messages after each. */

import type { Message } from "../../../actors/message.js";
import type { Append } from "../../../actors/record.js";
import type { JournalLine } from "../../../runtime/api/cluster/journal.js";
import type { Life, Trace } from "../../../runtime/api/cluster/tracing.js";
import { released } from "../../../runtime/nodes/instrumentation/journal.js";
import { journalText, messageText, recordText } from "../../../runtime/nodes/instrumentation/journal-text.js";
import { tracesIn } from "../traces.js";
import { type Actor, type Happening, type Letter, type Turn, VETO } from "./actor.js";
import { CLIENT } from "./cast.js";

const DELIVER = "deliver ";

/** One command with what it leads to. */
export type Act = {
  command: string;
  /** Commands that prepare the stage for it, and that restore the stage. */
  before?: string;
  after?: string;
  heard: string[];
  /** The turn that it led to, or the crash or restart that it was. */
  line?: JournalLine;
  life?: Pick<Life, "node" | "state">;
  /** The happening that it let happen. */
  uses?: number;
  /** Happenings that it made possible. */
  gives: number[];
  tells: Letter[];
  /** Whether it changed no node: then it is written only if a later step needs it. */
  silent: boolean;
  /** How often its message is copied before. */
  copies: number;
  /** Which message it is, of all with the same address, the oldest first. */
  place: number;
};

/** An act of which no more is said. */
export function act(known: Partial<Act> & { command: string }): Act {
  return { heard: [], gives: [], tells: [], silent: false, copies: 0, place: 0, ...known };
}

/** Leaves out turns that nothing later depends on, and names the messages of the others. */
export function toldOf(acted: readonly Act[], flawed: boolean, commandOfLetter: (letter: number) => string): Act[] {
  const acts = needed(acted, flawed);
  address(acts, commandOfLetter);
  return acts;
}

/** The same as traces, in which each act takes a millisecond. */
export function tracesOf(acts: readonly Act[], nodes: readonly string[]): Trace[] {
  const lines = acts.flatMap(({ line }, at) =>
    line ? [{ ...line, records: line.records.map(withoutVetoLock), turn: at, at: at + 1 }] : [],
  );
  const lives = acts.flatMap(({ life }, at) => (life ? [{ ...life, at: at + 0.5 }] : []));
  return tracesIn({ lines, lives }, nodes);
}

/** The explorer reads one key only to make a node vote no. A lock on that key would puzzle the reader of a picture. */
function withoutVetoLock({ record, forced }: Append): Append {
  if (record.kind !== "prepared") return { record, forced };
  return { record: { ...record, reads: record.reads.filter((key) => key !== VETO) }, forced };
}

/** Writes the last state of each node in a sentence. */
export function ending(actors: readonly Actor[]): string {
  const phrases = actors.map(({ node, disk, running }) => {
    const records = [...disk.log, ...(running?.lazy ?? [])].map((record) => recordText(record));
    return `${node} is ${running ? "up" : "down"}${records.length > 0 ? ` (${records.join(", ")})` : ""}`;
  });
  return `${phrases.join("; ")}.`;
}

/** Keeps the steps on which the end depends: those that changed a node, and those whose messages matter later. */
function needed(acts: readonly Act[], flawed: boolean): Act[] {
  const wanted = new Set<number>();
  const told = new Set(acts.filter(({ silent }) => !silent).flatMap(finals));
  // Where an assumption broke, the last answer may be what broke it.
  const last = flawed ? acts.findLast(({ tells }) => tells.length > 0) : undefined;
  const kept: Act[] = [];
  for (const [index, act] of [...acts.entries()].reverse()) {
    const isFirst = (letter: number) => !acts.slice(0, index).some(({ gives }) => gives.includes(letter));
    const sends = act.gives.some((letter) => wanted.has(letter) && isFirst(letter));
    const answers = act === last || finals(act).some((final) => !told.has(final));
    if (act.silent && !sends && !answers) continue;
    for (const final of finals(act)) told.add(final);
    if (act.uses !== undefined) wanted.add(act.uses);
    kept.unshift(act);
  }
  return kept;
}

/** Answers to a client that must stay true. */
function finals({ tells }: Act): string[] {
  return tells.flatMap(({ body }) =>
    body.kind === "outcome" && /committed|aborted/.test(body.standing.state)
      ? [`${body.txn} ${body.standing.state}`]
      : [],
  );
}

/**
 * The explorer's network keeps every letter. On a stage, one that is to arrive again has to be copied before, and of
 * several with the same address it has to be said which.
 */
function address(acts: readonly Act[], commandOfLetter: (letter: number) => string): void {
  const last = new Map<number, Act>();
  let flights: { letter: number; command: string }[] = [];
  for (const act of acts) {
    const { uses, command } = act;
    if (uses !== undefined && command.startsWith(DELIVER)) {
      const sameAddress = flights.filter((flight) => flight.command === command);
      const place = sameAddress.findIndex(({ letter }) => letter === uses);
      const earlier = last.get(uses);
      if (place < 0 && earlier) {
        earlier.copies += 1;
        return address(acts, commandOfLetter);
      }
      act.place = place;
      const copies = Array.from({ length: act.copies }, () => ({ letter: uses, command }));
      flights = [...flights.filter((flight) => flight !== sameAddress[place]), ...copies];
      last.set(uses, act);
    }
    flights.push(...act.gives.map((letter) => ({ letter, command: commandOfLetter(letter) })));
  }
}

export function textOf({ command, before, after, heard, tells, copies, place }: Act): string[] {
  const which = place > 0 ? ` ${place + 1}` : "";
  const copied = Array<string>(copies).fill(`> copy ${command.slice(DELIVER.length)}${which}`);
  const answers = tells.flatMap(({ source, body }) => [
    `> ${DELIVER}outcome ${CLIENT} ${txnOf(body)} ${source}`,
    `    ${CLIENT} < ${messageText(body)}`,
  ]);
  const [first, last] = [before, after].map((around) => (around ? [`> ${around}`] : []));
  return [copied, first ?? [], `> ${command}${which}`, heard.map((line) => `    ${line}`), last ?? [], answers].flat();
}

export function commandOf(happening: Happening): string {
  switch (happening.kind) {
    case "letter":
      return letterCommand(happening);
    case "word":
      return `hear ${happening.target} ${happening.node} ${happening.up ? "up" : "down"}`;
    case "forget":
      return `age ${happening.target} ${happening.role}`;
    default:
      return `${happening.kind} ${happening.target}`;
  }
}

function letterCommand({ source, target, body }: Letter): string {
  if (body.kind === "begin") return `${body.fresh ? "begin-fresh" : "begin"} ${body.txn} ${requestText(body)}`;
  if (body.kind === "ask" && body.gaveUp) return `give-up ${body.txn}`;
  if (body.kind === "ask") return target.startsWith("c") ? messageText(body) : `${messageText(body)} ${target}`;
  return `${DELIVER}${body.kind} ${target} ${txnOf(body)} ${source}`;
}

function requestText({ operations, checks }: Extract<Message, { kind: "begin" }>): string {
  const clauses = checks.map(
    (check) => `check ${"key" in check ? check.key : JSON.stringify(check.range)} ${check.is}`,
  );
  return [
    ...clauses,
    ...operations.map((operation) => `put ${operation.key} ${"value" in operation ? operation.value : ""}`),
  ].join(", ");
}

function txnOf(body: Message): string {
  return "txn" in body ? body.txn : "-";
}

export function heardOf({ actor, inputs, output, violation }: Turn): Pick<Act, "heard" | "line"> {
  const { records, writes, messages } = output;
  const eventful = records.length + messages.length > 0 || inputs.some(({ kind }) => kind === "message");
  const violations = violation === undefined ? [] : [violation];
  if (!eventful) return { heard: violations };
  const happened = { node: actor.node, epoch: actor.disk.epoch, turn: 0, at: 0, inputs, records, flushed: false };
  const line = { ...happened, keys: writes.map(({ key }) => key), messages: released(messages) };
  return { heard: [journalText(line), ...violations], line };
}
