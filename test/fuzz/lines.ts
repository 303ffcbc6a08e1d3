/** Hostile lines of the prompt: each is understood or refused with a sentence, and what is understood is answered. */

import { Writable } from "node:stream";
import * as fc from "fast-check";
import { TextBodies } from "../../cli/statements/desk.js";
import { embedded } from "../../cli/statements/link.js";
import { parse } from "../../cli/statements/parsing/parse.js";
import { Printer } from "../../cli/statements/printer.js";
import { Runner } from "../../cli/statements/runner.js";
import { Session } from "../../cli/statements/session.js";
import { COMMANDS, type Statement } from "../../cli/statements/statement.js";
import { Problem } from "../../cli/terminal/problem.js";
import type { ReturningCluster } from "../../runtime/api/cluster/cluster.js";
import { defaultDeadlines } from "../fixture.js";
import { type Campaign, demand, type Finding, search } from "./campaign.js";
import { standsWell, tidied } from "./health.js";
import { anyJsonText, anyText, KEYS } from "./hostile.js";

/** What goes on until somebody ends it, takes long, leaves something on this computer, or rules how all others end. */
const LEFT_OUT: ReadonlySet<Statement["kind"]> = new Set(["watch", "follow", "repair", "validator", "readFile"]);
/** Of processor time. To read a line takes as long as the line, not as its square. */
const SLOW_MS = 1000;
const TIDY_EVERY = 1000;
/** What nobody should ever be told for a line. */
const OURS =
  /"code":"(assertion|corrupt-|damaged-|storage-failed)|an unexpected error|TypeError|RangeError|is not a function/;

type Command = { usage: string; examples: readonly string[]; options?: object };
const commands = Object.entries<Command>(COMMANDS);
const WORDS = [
  ...commands.map(([name]) => name),
  ...commands.flatMap(([, { options = {} }]) => Object.keys(options)),
  ...["exists", "absent", "equals", "version", "min", "max", "shape", "2pc", "3pc", "committed", "n1", "n2", "c1"],
  ...[";", ",", "'", '"', "{", "}", "[", "]", "\\", "@", "@-", "--", "-", "#", "\n", "=", "1", "-1", "1e999", "5s"],
];

const anyWord: fc.Arbitrary<string> = fc.oneof(
  { arbitrary: fc.constantFrom(...WORDS), weight: 5 },
  { arbitrary: fc.constantFrom(...KEYS), weight: 3 },
  { arbitrary: anyJsonText, weight: 2 },
  { arbitrary: anyText, weight: 1 },
);
const anExample = fc.constantFrom(...commands.flatMap(([, { examples }]) => examples));

/** An example of the help, whole or with a part replaced; or words in any order; or many of one. */
const anyLine: fc.Arbitrary<string> = fc.oneof(
  { arbitrary: anExample, weight: 2 },
  {
    arbitrary: fc.tuple(anExample, fc.nat(), anyWord).map(([example, at, word]) => {
      const words = example.split(" ");
      return words.with(at % words.length, word).join(" ");
    }),
    weight: 6,
  },
  { arbitrary: fc.array(anyWord, { maxLength: 8 }).map((words) => words.join(" ")), weight: 4 },
  {
    arbitrary: fc
      .tuple(anyWord, fc.integer({ min: 1, max: 3000 }))
      .map(([word, times]) => word.slice(0, 20).repeat(times)),
    weight: 1,
  },
);

export async function fuzzLines(campaign: Campaign): Promise<Finding | undefined> {
  const cluster = await defaultDeadlines.open({ temporary: true, replicas: 2 });
  try {
    let lines = 0;
    const check = async (line: string) => {
      lines += 1;
      if (lines % TIDY_EVERY === 0) await tidied(cluster);
      const statements = understood(line);
      if (statements.some((statement) => LEFT_OUT.has(statement.kind))) return;
      const said = await answersTo(cluster, statements, lines % 2 === 0);
      demand(!OURS.test(said), `it is answered ${said.slice(0, 1000)}`);
    };
    const found = await search(campaign, { input: anyLine, check });
    if (found) return found;
    const why = await standsWell(cluster);
    return why === undefined ? undefined : { seed: campaign.seed, path: "", input: "all lines together", why };
  } finally {
    await cluster.close();
  }
}

/** Nothing, when it is refused as it should be. */
function understood(line: string): Statement[] {
  const before = process.cpuUsage();
  try {
    return parse(line);
  } catch (error) {
    if (error instanceof Problem) return [];
    throw error;
  } finally {
    const { user, system } = process.cpuUsage(before);
    demand((user + system) / 1000 < SLOW_MS, `${line.length} characters took ${(user + system) / 1000} ms to read`);
  }
}

async function answersTo(cluster: ReturningCluster, statements: Statement[], json: boolean): Promise<string> {
  const sheet = new Sheet();
  const view = { json, quiet: false, terminal: !json, colour: false, prefix: "" };
  const refuse = () => Promise.reject(new Problem("no files here"));
  const session = new Session(embedded(cluster), refuse, new TextBodies());
  await new Runner(session, new Printer(view, sheet, sheet)).runAll(statements, true);
  if (json) for (const line of sheet.text.split("\n")) if (line !== "" && line.startsWith("{")) JSON.parse(line);
  return sheet.text;
}

class Sheet extends Writable {
  text = "";

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.text += chunk.toString();
    done();
  }
}
