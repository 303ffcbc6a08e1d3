/** `ayes explore`: its last line is an object that scripts rely on, and mistakes are explained. */

import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { diagramOf } from "../../../cli/diagram/diagram.js";
import type { Saved } from "../../../cli/diagram/saved.js";
import type { Trace } from "../../../runtime/api/cluster/tracing.js";
import { contains, t } from "../../tap.js";
import type { Answered } from "../repeated-program.js";
import { repeater } from "../repeater.js";

const folder = mkdtempSync(join(tmpdir(), "ayes-explore-"));
t.teardown(() => rmSync(folder, { recursive: true, force: true }));

const run = repeater(t, folder);

function explore(...words: string[]): Promise<Answered> {
  return run(["explore", ...words]);
}

t.test("a published specification as JSON", async (t) => {
  for (const [spec, distinctStates, depth] of [
    ["tcommit", 34, 7],
    ["two-phase", 288, 11],
  ] as const) {
    const { code, out, err } = await explore("--spec", spec, "--participants", "3", "--json");
    t.equal(code, 0);
    t.equal(err, "", "no progress where nobody looks");
    const report = JSON.parse(out.trimEnd().split("\n").at(-1) ?? "");
    t.match(report, { spec, participants: 3, distinctStates, depth, violation: null });
    t.type(report.seconds, "number");
    t.type(report.transitions, "number");
  }
});

t.test("with a register nothing blocks", async (t) => {
  const { code, out } = await explore("--participants", "1", "--crashes", "1", "--register", "--json");
  t.equal(code, 0);
  t.match(JSON.parse(out), { register: true, violation: null, blocking: { states: 0 } });
  t.match(await explore("--protocol", "3pc", "--register"), { code: 2, err: /--register requires --protocol 2pc/ });
});

t.test("the default commit, and nodes that forget", async (t) => {
  const { code, out } = await explore("--counted", "--crashes", "0", "--json");
  t.equal(code, 0);
  t.match(JSON.parse(out), { protocol: "2pc", first: "counted", participants: 2, forget: 0, violation: null });
  const forgetful = await explore("--protocol", "3pc", "--processes", "2", "--crashes", "0", "--forget", "2");
  t.match(forgetful, { code: 0, out: /^3pc, 1 replica, 0 crashes, 2 forgetful nodes: no violation/ });
});

t.test("the shipped core as JSON", async (t) => {
  const page = join(folder, "blocked.html");
  const words = ["--protocol", "2pc", "--participants", "1", "--crashes", "1", "--html", page];
  const { code, out } = await explore(...words, "--json");
  t.equal(code, 0);
  const [, data = ""] =
    /<script type="application\/json" id="saved">(.*?)<\/script>/s.exec(readFileSync(page, "utf8")) ?? [];
  const { says, traces } = JSON.parse(data) as Saved;
  t.equal(says, "No running node can resolve this transaction.");
  t.match(diagramOf(traces[0] as Trace).end, { blocked: true, outcome: "undecided" }, "the page plays how it blocks");
  const report = JSON.parse(out.trimEnd().split("\n").at(-1) ?? "");
  t.match(report, { protocol: "2pc", participants: 1, crashes: 1, transactions: 1, violation: null });
  t.ok(report.blocking.states > 0);
  t.equal(report.blocking.example[1], "> nodes c1 n1");
});

t.test("three-phase commit as JSON, and for people", async (t) => {
  const words = ["--protocol", "3pc", "--processes", "2", "--crashes", "2"];
  const json = await explore(...words, "--json");
  t.equal(json.code, 0);
  const report = JSON.parse(json.out.trimEnd().split("\n").at(-1) ?? "");
  t.match(report, { protocol: "3pc", processes: 2, crashes: 2, rounds: 2, beyond: 0, violation: null });
  t.ok(report.distinctStates > 100);
  const { code, out } = await explore(...words);
  t.equal(code, 0);
  t.match(out, /3pc, 2 processes, 2 crashes: no violation/);
  t.match(out, /all running processes reach a decision/);
});

t.test("for people: what blocks, why, and the conversation to keep", async (t) => {
  const file = join(folder, "kept.txt");
  const { code, out } = await explore("--participants", "2", "--crashes", "1", "--blocking", "--keep", file);
  t.equal(code, 0);
  t.match(out, /2 participants, 1 crash, 1 transaction: no violation/);
  t.match(out, /blocking states\t\d+/);
  t.match(out, /undecided\t2\t0\t0\t\d+/);
  const kept = readFileSync(file, "utf8");
  t.match(kept, /> crash c1/);
  t.ok(out.includes(kept));
});

t.test("mistakes are explained, with exit code 2", async (t) => {
  for (const [words, says] of [
    [["--participants", "0"], /whole number of at least 1/],
    [["--participants", "9"], /--participants must be at most 5/],
    [["--crashes", "-1"], /whole number/],
    [["--spec", "three-phase"], /Allowed choices are tcommit, two-phase/],
    [["--spec", "tcommit", "--crashes", "1"], /can be combined only with --participants/],
    [["--protocol", "4pc"], /Allowed choices are 2pc, 3pc/],
    [["--protocol", "3pc", "--participants", "2"], /--protocol 3pc\. Use --processes/],
    [["--protocol", "3pc", "--processes", "6"], /--processes must be at most 5/],
    [["--protocol", "3pc", "--blocking"], /three-phase commit does not block/],
    [["--protocol", "3pc", "--transactions", "2"], /explored with one transaction/],
    [["--processes", "2"], /require --protocol 3pc/],
    [["--counted", "--protocol", "3pc"], /counts the votes only in two-phase commit/],
    [["--batch", "--participants", "1"], /at least two replicas/],
    [["--forget", "1", "--register"], /--register cannot be combined with/],
    [["--both-protocols", "--crashes", "3"], /--crashes must be at most 2/],
    [["--spec", "tcommit", "--forget", "0"], /can be combined only with --participants/],
    [["--participants", "1", "--keep", join(folder, "none", "x.txt")], /cannot write/],
  ] as const) {
    const { code, err } = await explore(...words);
    t.equal(code, 2, words.join(" "));
    t.match(err, says);
    t.notMatch(err, /\n\s+at /, "no stack trace");
  }
});

t.test("a page that has nothing to play is not written, and that is said", async (t) => {
  const page = join(folder, "none.html");
  const { code, err } = await explore("--participants", "1", "--crashes", "0", "--html", page);
  t.equal(code, 0);
  t.match(err, contains("none.html was not written"));
});
