/** After a line between `begin` and `commit` has failed, nothing of that transaction is written. */

import { PassThrough, Readable } from "node:stream";
import { embedded } from "../../../cli/statements/link.js";
import { Printer } from "../../../cli/statements/printer.js";
import { Runner } from "../../../cli/statements/runner.js";
import { runLines, type ScriptOptions } from "../../../cli/statements/script.js";
import { Session } from "../../../cli/statements/session.js";
import { fileReader } from "../../../cli/terminal/values.js";
import { viewOf } from "../../../cli/terminal/view.js";
import { bufferedText } from "../../buffered-text.js";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

const cluster = await open({ temporary: true, replicas: 1 });
t.teardown(() => cluster.close());

const BEGIN = "begin --deadline 120000";
const NEXT = [BEGIN, "put next 1", "commit"];

/** Resolves with the keys that the lines leave, and with what was printed. */
async function enter(way: "script" | "paste", lines: string[]): Promise<{ keys: unknown[]; printed: string }> {
  await cluster.clear({ all: true }, { deadlineMs: 120_000 });
  const output = new PassThrough();
  const printer = new Printer(viewOf({}, {}, ""), output, output);
  const session = new Session(embedded(cluster), fileReader(undefined));
  const runner = new Runner(session, printer, { isInteractive: way === "paste" });
  if (way === "script") await runLines(Readable.from([lines.join("\n")]), runner, printer, { keepGoing: true });
  else for (const text of lines) await runner.run({ text });
  return { keys: (await cluster.scan()).entries.map(({ key }) => key), printed: bufferedText(output) };
}

const FAILING = {
  "a typing error": [BEGIN, "put a 1", "add b 5O", "put c 1"],
  "an unknown command": [BEGIN, "put a 1", "ptu b 1"],
  "a refused operation": [BEGIN, "put a text", "add a 1"],
  "a missing file": [BEGIN, "put a 1", "rm missing"],
  "a refused read": [BEGIN, "put a 1", "get a --replica n1"],
  "a second begin": [BEGIN, "put a 1", BEGIN, "put b 1"],
  "a mistake in the line of begin": ["begin; put a 1; add b 5O", "put c 1"],
  "the begin of SQL": ["START TRANSACTION READ ONLY", "put a 1"],
  "a mistake in begin itself": ["begin --protocol 4pc", "put a 1"],
};

for (const way of ["script", "paste"] as const) {
  t.test(`in a ${way}, a failed line fails its transaction, and the next transaction commits`, async (t) => {
    for (const [name, lines] of Object.entries(FAILING)) {
      const { keys, printed } = await enter(way, [...lines, "commit", ...NEXT]);
      t.same(keys, ["next"], name);
      t.match(printed, /the open transaction has failed[\s\S]*aborted - abandoned\n.*a statement between/, name);
    }
  });

  t.test(`in a ${way}, a read that finds nothing is no failure`, async (t) => {
    const { keys } = await enter(way, [BEGIN, "get missing", "read missing", "put a 1", "commit"]);
    t.same(keys, ["a"]);
  });
}

t.test("a script that stops at a failure says that it has skipped the rest, if there is one", async (t) => {
  const remarks = async (source: Readable, options: Partial<ScriptOptions> = {}, flags = {}) => {
    const output = new PassThrough();
    const printer = new Printer(viewOf({}, flags, ""), output, output);
    const runner = new Runner(new Session(embedded(cluster), fileReader(undefined)), printer);
    t.equal(await runLines(source, runner, printer, { keepGoing: false, ...options }), 2);
    return bufferedText(output);
  };
  const skipped = /skipped the rest of the input.* --continue/;
  t.match(await remarks(Readable.from(["oops\nput a 1\n"])), skipped);
  t.match(await remarks(Readable.from(["oops\n"]), { hasSequel: true }), skipped);
  const stillOpen = new PassThrough();
  stillOpen.write("oops, and the pipe stays open\n");
  t.match(await remarks(stillOpen), skipped);
  t.notMatch(await remarks(Readable.from(["oops\n\n# the end\n"])), skipped);
  t.notMatch(await remarks(Readable.from(["oops\nput a 1\n"]), {}, { json: true }), skipped);
});

t.test("statements that are skipped on a line fail their transaction", async (t) => {
  for (const line of ["begin; get missing; put a 1", "get missing; begin; put a 1"]) {
    t.same((await enter("paste", [line, "put b 1", "commit", ...NEXT])).keys, ["next"], line);
  }
});

t.test(
  "a script that quits inside a transaction reports the rollback, and the next file cannot commit it",
  async (t) => {
    const output = new PassThrough();
    const printer = new Printer(viewOf({}, {}, ""), output, output);
    const runner = new Runner(new Session(embedded(cluster), fileReader(undefined)), printer);
    const run = (text: string) => runLines(Readable.from([text]), runner, printer, { keepGoing: true });
    t.equal(await run(`${BEGIN}; put quit/a 1; commit; quit\nput quit/b 1`), 0);
    t.equal(await run(`${BEGIN}\nput quit/c 1\nquit\ncommit`), 2);
    t.match(bufferedText(output), /inside an open transaction, which was rolled back/);
    await run("put quit/d 1\ncommit");
    t.same(await cluster.keys("quit/"), ["quit/a"]);
  },
);
