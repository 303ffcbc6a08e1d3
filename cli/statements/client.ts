/** One of several clients that run files of statements, each of them strictly one statement after the other. */

import { createReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { EXIT } from "../terminal/exit.js";
import { Problem } from "../terminal/problem.js";
import { cannotRead, fileReader } from "../terminal/values.js";
import { refusalOf } from "./doubts.js";
import type { Link } from "./link.js";
import { type Piece, pieces } from "./parsing/pieces.js";
import type { Printer } from "./printer.js";
import { exitCode, type Reply } from "./reply.js";
import { type Request, Session } from "./session.js";

/** A line of a stream. Statements that only a prompt can carry out are refused when the stream is opened. */
export type StreamLine = { line: number; text: string; statements: (Request | { kind: "quit" })[] };

export type Stream = {
  /** Its name in errors and answers. */
  name: string;
  /** Number of statements. */
  size: number;
  lines(): AsyncIterable<StreamLine>;
};

/** A line of a stream that cannot be parsed. */
export type Mistake = { problem: Problem; text: string; place: string };

/** A pipe can be read only once, so its content is kept in memory, up to this size. */
const KEPT_BYTES = 64 * 1024 * 1024;
const MISTAKES_MOST = 20;

/** Checks a whole file, or the standard input (`-`), before any of it runs. Adds what is wrong with it to `mistakes`. */
export async function openStream(file: string, mistakes: Mistake[], printer?: Printer): Promise<Stream> {
  const name = file === "-" ? "stdin" : file;
  const open = await reopenable(file);
  let size = 0;
  for await (const piece of pieces(open())) {
    const problem = problemIn(piece) ?? (await refusalOf(piece.statements ?? []));
    if (problem) mistakes.push({ problem, text: piece.text, place: `${name}:${piece.line}` });
    if (mistakes.length >= MISTAKES_MOST) break;
    if (problem) continue;
    for (const statement of piece.statements ?? []) printer?.warnIfAmbiguous(statement, `${name}:${piece.line}`);
    size += piece.statements?.length ?? 0;
  }
  return { name, size, lines: () => linesOf(pieces(open()), name) };
}

async function* linesOf(all: AsyncIterable<Piece>, name: string): AsyncIterable<StreamLine> {
  for await (const { line, text, statements } of all) {
    if (!statements) throw new Problem(`${name}:${line} changed after the file was checked`);
    yield { line, text, statements: statements as StreamLine["statements"] };
  }
}

/** Refuses `watch` and `timing`, which are for a person at a prompt. */
function problemIn({ problem, statements = [] }: Piece): Problem | undefined {
  if (problem) return problem;
  const idle = statements.find(({ kind }) => kind === "watch" || kind === "follow" || kind === "timing");
  return idle && new Problem(`${idle.kind === "timing" ? "timing" : "watch"} cannot be used with --clients`);
}

/** A file is read again while it runs, so a long one does not fill the memory. */
async function reopenable(file: string): Promise<() => AsyncIterable<Uint8Array>> {
  try {
    if (file !== "-" && (await stat(file)).isFile()) return () => createReadStream(file);
    const kept = await readAll(file === "-" ? process.stdin : createReadStream(file), file);
    return async function* () {
      yield* kept;
    };
  } catch (error) {
    return cannotRead(file, error);
  }
}

async function readAll(source: AsyncIterable<Uint8Array>, file: string): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of source) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > KEPT_BYTES)
      throw new Problem(`${file} is a pipe with more than ${KEPT_BYTES} bytes. Write the statements to a file first`);
  }
  return chunks;
}

/** A reply, the client that got it, and where its statement stands. Without a text it is about the stream. */
export type Answer = {
  client: number;
  file: string;
  line: number;
  text: string | undefined;
  reply: Reply;
  tookMs: number;
};

/** Receives an answer. The client goes on when the promise resolves. */
export type TakeAnswer = (answer: Answer) => Promise<void> | void;

/**
 * Which streams each client runs, one after the other. With fewer clients than streams they are dealt like cards, with more
 * they begin again from the first one, so that each client has something to do.
 */
export function deal<T>(streams: readonly T[], clients: number): T[][] {
  const rounds = Math.max(streams.length, clients);
  const hands: T[][] = Array.from({ length: clients }, () => []);
  for (let place = 0; place < rounds; place += 1) {
    const stream = streams[place % streams.length];
    if (stream !== undefined) hands[place % clients]?.push(stream);
  }
  return hands;
}

/** After `stop` it ends with the answer to the statement that it has issued. */
export type Client = { number: number; link: Link; takeAnswer: TakeAnswer; stop: AbortSignal };

/** Runs streams, each in a session of its own. Ends early when the cluster cannot be reached. */
export async function runClient(client: Client, streams: readonly Stream[]): Promise<void> {
  for (const stream of streams) if (!(await runStream(client, stream))) return;
}

async function runStream(client: Client, { name, lines }: Stream): Promise<boolean> {
  const session = new Session(client.link, fileReader(undefined));
  let last = 0;
  for await (const line of lines()) {
    last = line.line;
    const how = await issue(client, session, line, name);
    if (how === "gone") return false;
    if (how === "quit") break;
  }
  if (session.pending !== undefined) {
    const error = new Problem(
      "the input ended inside an open transaction, which was rolled back. End it with `commit`",
    );
    const reply: Reply = { kind: "failed", error };
    await client.takeAnswer({ client: client.number, file: name, line: last, text: undefined, reply, tookMs: 0 });
  }
  return true;
}

async function issue(
  { number: client, takeAnswer, stop }: Client,
  session: Session,
  { line, text, statements }: StreamLine,
  file: string,
): Promise<"done" | "quit" | "gone"> {
  for (const statement of statements) {
    if (stop.aborted) return "gone";
    if (statement.kind === "quit") return "quit";
    const start = performance.now();
    const reply = await session.run(statement);
    const tookMs = performance.now() - start;
    await takeAnswer({ client, file, line, text: text.trim(), reply, tookMs });
    if (exitCode(reply) === EXIT.unreachable) return "gone";
  }
  return "done";
}
