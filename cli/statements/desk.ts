/** Runs statements over HTTP, for the input line of the dashboard. No files of the server can be named in them. */

import { Readable, Writable } from "node:stream";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { AyesError } from "../../runtime/api/errors.js";
import type { FileTraffic } from "../../runtime/api/files.js";
import type { Sent } from "../../runtime/encoding/file-sources.js";
import type { Extra } from "../../runtime/server/http/routes/extra.js";
import { tryOr } from "../../runtime/support/thrown-values.js";
import type { Confirm } from "../terminal/confirm.js";
import { EXIT, failureOf } from "../terminal/exit.js";
import { Problem } from "../terminal/problem.js";
import type { View } from "../terminal/view.js";
import type { Body } from "./families/files.js";
import { embedded } from "./link.js";
import { parse } from "./parsing/parse.js";
import { pieces } from "./parsing/pieces.js";
import { Printer } from "./printer.js";
import { Runner } from "./runner.js";
import { Session } from "./session.js";
import type { Statement } from "./statement.js";
import { Bodies } from "./steps.js";

const VIEW: View = { json: false, quiet: false, terminal: true, colour: false, prefix: "" };
const TEXT_MOST = 64 * 1024;
const ANSWER_MOST = 1024 * 1024;

/**
 * Answers `{ text }` with what a terminal would show, and the exit code of a script. The text is parsed as a whole, and its first failure
 * ends it. With `byLine`, it runs like lines that are pasted at the prompt. A single deletion by prefix answers with its `question`,
 * and runs if `confirmed` is that question.
 */
export function statementDesk(cluster: ReturningCluster): Extra {
  return {
    name: "runStatements",
    path: "/v1/statements",
    summary: "Run statements of the prompt",
    word: "statement",
    fields: ["text", "interactive", "byLine", "confirmed"],
    answer: ({ text, interactive = false, byLine = false, confirmed }) => {
      if (typeof interactive !== "boolean") throw new AyesError("invalid", '"interactive" must be true or false');
      if (typeof byLine !== "boolean") throw new AyesError("invalid", '"byLine" must be true or false');
      if (typeof text !== "string")
        throw new AyesError("invalid", '"text" must be a string that contains the statements');
      if (text.length > TEXT_MOST)
        throw new AyesError("too-large", `"text" is longer than the limit of ${TEXT_MOST} characters`);
      return run(cluster, text, interactive, byLine, confirmed);
    },
  };
}

async function run(
  cluster: ReturningCluster,
  text: string,
  isInteractive: boolean,
  byLine: boolean,
  confirmed: unknown,
): Promise<{ text: string; code: number; question?: string }> {
  let question: string | undefined;
  const ask: Confirm = async (asked) => {
    if (asked !== confirmed) question = asked;
    return asked === confirmed;
  };
  // The text is sent again with the answer, which would repeat any other statement in it.
  const [first, second] = tryOr([], () => parse(text));
  const mayAsk = byLine && first?.kind === "deletePrefix" && first.ambiguity === undefined && !second;
  const sheet = new Sheet();
  const printer = new Printer(VIEW, sheet, sheet);
  const refuse = () => Promise.reject(new Problem(NO_FILES));
  const session = new Session(embedded(cluster), refuse, new TextBodies(), ask);
  let code: number;
  try {
    const runner = new Runner(session, printer, { isInteractive, confirm: mayAsk ? ask : undefined });
    code = byLine ? await runEachLine(runner, printer, text) : (await runner.runAll(briefStatements(text), false)).code;
    if (session.pending !== undefined)
      throw new Problem(
        "the text ended inside an open transaction, which was rolled back. Send `commit` in the same text",
      );
  } catch (error) {
    printer.fail(failureOf(error), { text });
    code = EXIT.usage;
  }
  return { text: sheet.text, code, ...(question !== undefined && { question }) };
}

/** A failure ends only its own line. Returns the worst exit code. */
async function runEachLine(runner: Runner, printer: Printer, text: string): Promise<number> {
  let worst: number = EXIT.done;
  for await (const piece of pieces(Readable.from([text]))) {
    const { statements = [], problem = refusalOf(statements) } = piece;
    const { code, quit } = problem ? runner.refuse(problem, piece) : await runner.runAll(statements, false);
    if (code !== EXIT.done && text.trim().includes("\n")) printer.say(`(that failure was on line ${piece.line})`);
    worst = Math.max(worst, code);
    if (quit) break;
  }
  return worst;
}

function briefStatements(text: string): Statement[] {
  const statements = parse(text);
  const refusal = refusalOf(statements);
  if (refusal) throw refusal;
  return statements;
}

const NO_FILES = "local files cannot be used here. Use `ayes repl` or a shell";

/** Refuses statements that never end, or that write files on this computer. */
function refusalOf(statements: readonly Statement[]): Problem | undefined {
  if (statements.some((one) => one.kind === "readFile" && one.target !== undefined)) return new Problem(NO_FILES);
  const isEndless = statements.some(({ kind }) => kind === "watch" || kind === "follow");
  return isEndless ? new Problem("`watch` is not available here. Use `ayes repl` or a shell") : undefined;
}

export class TextBodies extends Bodies {
  override send(traffic: FileTraffic, body: Body): Promise<Sent> {
    return "text" in body ? super.send(traffic, body) : Promise.reject(new Problem(NO_FILES));
  }
}

/** Collects results and remarks in their order. */
class Sheet extends Writable {
  text = "";

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    if (this.text.length < ANSWER_MOST) this.text += chunk.toString();
    done();
  }
}
