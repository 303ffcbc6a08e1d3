/** The prompt: what Tab offers, how typing ahead waits, and a real terminal driven key by key. */

import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import type { ReadStream } from "node:tty";
import { complete, type Names } from "../../../cli/statements/complete.js";
import { TypeAhead } from "../../../cli/statements/repl.js";
import { PATIENCE_MS, until } from "../../../cli/terminal/polling.js";
import type { Key } from "../../../runtime/api/operations.js";
import { connect } from "../../fixture.js";
import { temporaryFolder } from "../../storage/folder.js";
import { type Test, t } from "../../tap.js";
import { MAIN } from "../ayes.js";

const KEYS: Key[] = [["accounts", 5], ["accounts", 6, true], ["b"], "a", "user/1", "user/2", "with space", "#odd"];

function begins(key: Key, prefix: Key): boolean {
  if (typeof key === "string") return typeof prefix === "string" && key.startsWith(prefix);
  return prefix === "" || (typeof prefix !== "string" && prefix.every((part, index) => key[index] === part));
}

const NAMES: Names = {
  nodes: async () => ["c1", "n1", "n2"],
  keys: async (prefix) => KEYS.filter((key) => begins(key, prefix)),
  files: async (prefix) => ["site/a.css", "site/index.html", "two words"].filter((path) => path.startsWith(prefix)),
  txns: () => ["01AB", "01CD"],
};

async function offered(line: string): Promise<string[]> {
  const [words] = await complete(line, NAMES);
  return words.map((word) => word.trimEnd());
}

const AFTER = ["after-vote", "after-precommit-ack", "after-decision", "after-ack", "after-release"];

t.test("Tab offers what may stand there", async (t) => {
  t.same(await offered("st"), ["stat", "start", "status", "step"]);
  t.same(await offered("rea"), ["read", "readFile"]);
  t.same(await offered("readFile site/a"), ["site/a.css"]);
  t.same(await offered("get a; ro"), ["rollback"]);
  t.same(await offered("get us"), ["user/1", "user/2"]);
  const lists = ['["accounts",5]', '["accounts",6,true]', '["b"]'];
  t.same(await offered("get "), [...lists, "a", "user/1", "user/2"], "keys that need quotes are left out");
  t.same(await offered("get ["), lists);
  t.same(await offered('get ["ac'), lists.slice(0, 2));
  t.same(await offered('tx del a, put ["accounts",6,'), lists.slice(1, 2));
  t.same(await offered('keys ["accounts",6'), lists.slice(1, 2));
  t.same(await offered('put ["accounts",5] [1,'), [], "a value");
  t.same(await offered("get a --re"), ["--read", "--replica"]);
  t.same(await offered("get a --read c"), ["committed"]);
  t.same(await offered("get a --replica n"), ["n1", "n2"]);
  t.same(await offered("get a; scan us"), ["user/1", "user/2"]);
  t.same(await offered("scan --start us"), ["user/1", "user/2"]);
  t.same(await offered('scan --start ["b"] --end ["acc'), lists.slice(0, 2));
  t.same(await offered("scan user/ --re"), ["--reverse", "--read", "--replica"]);
  t.same(await offered("get a us"), ["user/1", "user/2"]);
  t.same(await offered("read s"), ["site/a.css", "site/index.html"], "paths that need quotes are left out");
  t.same(await offered("mv site/a.css site/i"), ["site/index.html"]);
  t.same(await offered("tx put a 1, rm site/a"), ["site/a.css"]);
  t.same(await offered("write a --"), ["--text", "--file", "--type"]);
  t.same(await offered("read a --read l"), ["linearizable"]);
  t.same(await offered("put a 1 --"), ["--ttl"]);
  t.same(await offered("tx put a 1 --t"), ["--ttl", "--text", "--type"]);
  t.same(await offered("check a e"), ["exists", "equals"]);
  t.same(await offered("tx p"), ["put"]);
  t.same(await offered("tx put a 1, del user/1, put u"), ["user/1", "user/2"]);
  t.same(await offered("tx --protocol "), ["2pc"]);
  t.same(await offered("outcome 01A"), ["01AB"]);
  t.same(await offered("log n"), ["n1", "n2"]);
  t.same(await offered("crash n1 at after-"), AFTER);
  t.same(await offered("crash c1 at partial-decision targets n1,n"), ["n1", "n2"]);
  t.same(await offered("crash n1 txn "), ["01AB", "01CD"]);
  t.same(await offered("crash n1 at vote"), ["vote-no"]);
  t.same(await offered("validator n"), ["n1", "n2"]);
  t.same(await offered("constraint r"), ["remove"]);
  t.same(await offered("constraint add a/ ma"), ["max", "max-bytes"]);
  t.same(await offered("constraint add a/ min 0 type b"), ["boolean", "bytes"]);
  t.same(await offered("validator n1 m"), ["max-value-bytes", "must-exist", "minimum"]);
  t.same(await offered("watch 1 stat"), ["stat", "status"]);
  t.same(await offered("watch ac"), await offered("get ac"));
  t.same(await offered("watch ac --s"), ["--since"]);
  t.same(await offered("watch --since b"), ["begin"]);
  t.same(await offered("timing o"), ["on", "off"]);
  t.same(await offered("help cra"), ["crash"]);
  t.same(await offered("gibberish x"), []);
  t.same((await complete("crash c1 targets n1,n", NAMES))[1], "n", "only the part after the comma is replaced");
});

t.test("lines typed ahead wait for the statement that runs; Ctrl-C does not", async (t) => {
  const terminal = new PassThrough();
  let busy = true;
  let interrupts = 0;
  const typeAhead = new TypeAhead(
    terminal as unknown as ReadStream,
    () => busy,
    () => {
      interrupts += 1;
    },
  );
  let passed = "";
  typeAhead.on("data", (chunk) => {
    passed += chunk;
  });
  const passes = async (text: string) => {
    await until(text, () => passed.length >= text.length);
    // Time for more, which there may not be.
    await sleep(30);
    t.equal(passed, text);
  };
  terminal.write("get é\rget b\rget");
  await passes("get é\r");
  typeAhead.open();
  await passes("get é\rget b\r");
  terminal.write("\u0003");
  await until("it is interrupted", () => interrupts > 0);
  t.equal(interrupts, 1);
  typeAhead.open();
  busy = false;
  terminal.write("\r\nx");
  // What was typed ahead is gone, and a line end that starts nothing does not block.
  await passes("get é\rget b\r\r\nx");
});

t.test("Ctrl-C reaches a statement whose line had to wait for the line editor", async (t) => {
  const terminal = new PassThrough();
  const lines: string[] = [];
  let interrupts = 0;
  const typeAhead = new TypeAhead(
    terminal as unknown as ReadStream,
    () => lines.length > 0,
    () => {
      interrupts += 1;
    },
  );
  terminal.write("get a\rget b\r");
  await until("the first line waits", () => typeAhead.readableLength > 0);
  await sleep(50);
  typeAhead.on("data", (chunk) => lines.push(String(chunk)));
  await until("the first line is read", () => lines.length > 0);
  terminal.write("\u0003");
  await until("Ctrl-C has arrived somewhere", () => interrupts > 0 || lines.length > 1);
  t.same({ lines, interrupts }, { lines: ["get a\r"], interrupts: 1 });
});

const PTY = "import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) >> 8)";
const noPty = spawnSync("python3", ["-c", "import pty"]).status === 0 ? false : "needs python3 for a terminal";

class Terminal {
  readonly #child: ChildProcess;
  #seen = "";
  #changed: () => void = () => undefined;

  constructor(t: Test, folder: string, words: readonly string[], term = "xterm") {
    const { NODE_OPTIONS: _options, NO_COLOR: _plain, ...env } = process.env;
    this.#child = spawn("python3", ["-c", PTY, process.execPath, MAIN, ...words], {
      cwd: folder,
      env: { ...env, TERM: term, NO_COLOR: "1", AYES_HISTORY: join(folder, "history") },
    });
    // Otherwise a failed test would keep its file running until the time limit.
    t.teardown(() => this.#child.kill("SIGKILL"));
    this.#child.stdout?.on("data", (chunk) => {
      this.#seen += chunk;
      this.#changed();
    });
  }

  /** Waits until the text appears behind what was seen before, and forgets it. */
  async see(pattern: RegExp): Promise<string> {
    const end = Date.now() + PATIENCE_MS;
    for (;;) {
      const found = pattern.exec(this.#seen);
      if (found) {
        this.#seen = this.#seen.slice(found.index + found[0].length);
        return found[0];
      }
      if (Date.now() > end) throw new Error(`${pattern} not seen in ${JSON.stringify(this.#seen)}`);
      await new Promise<void>((resolve) => {
        this.#changed = resolve;
        setTimeout(resolve, 200);
      });
    }
  }

  type(keys: string): void {
    this.#child.stdin?.write(keys);
  }

  ended(): Promise<number | null> {
    return new Promise((resolve) => this.#child.once("close", resolve));
  }
}

t.test("faults need no --chaos at the prompt of the cluster, but its clients still do", { skip: noPty }, async (t) => {
  const owner = new Terminal(t, temporaryFolder(t), ["--port", "0", "--replicas", "1"]);
  const [url = ""] = /http:\S+\d/.exec(await owner.see(/in threads; data in .*; dashboard at http:\S+\//)) ?? [];
  await owner.see(/For a first crash.*ayes> /s);
  owner.type("crash c1 stay\r");
  await owner.see(/c1 .*restart c1.*ayes> /s);

  await using client = await connect(url);
  t.match(await client.status(), { chaos: false, nodes: [{ id: "c1", state: "held" }, { state: "up" }] });
  for (const fault of [() => client.crash("n1"), () => client.cut("c1", "n1", true), () => client.step({})])
    await t.rejects<unknown>(fault(), { code: "no-chaos" });
  const post = async (path: string, word: string, body: object): Promise<string> => {
    const headers = { "content-type": "application/json", "x-ayes": word };
    return (await fetch(url + path, { method: "POST", headers, body: JSON.stringify(body) })).text();
  };
  t.match(await post("/v1/nodes/n1/crash", "chaos", {}), /no-chaos/);
  t.match(await post("/v1/room/crash", "room", { at: "now" }), /no-chaos/);
  t.match(await post("/v1/statements", "statement", { text: "crash n1" }), /fault injection is disabled/);
  owner.type("quit\r");
  t.equal(await owner.ended(), 0);
});

t.test("a person at a terminal", { skip: noPty }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "ayes-repl-"));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const first = new Terminal(t, folder, []);
  await first.see(/3 replicas in threads; data in .*; dashboard at http:\/\/127\.0\.0\.1:\d+/);
  await first.see(/ayes> /);
  first.type("put user/7 {\r");
  await first.see(/(\.\.\.|\|) /);
  first.type('"name": "Ann"}\r');
  await first.see(/committed {2}\w+/);
  // Tab reads any replica without waiting. A replica votes on this second write only after it has applied the first one.
  first.type("put release 1.10\r");
  await first.see(/1\.10 is stored as the number 1\.1\. Quote it to store it exactly as typed/);
  await first.see(/ayes> /);
  first.type("get us");
  await first.see(/get us/);
  first.type("\t");
  await first.see(/er\/7/);
  first.type("\r");
  await first.see(/\{"name":"Ann"\}/);
  first.type("garbage");
  await first.see(/garbage/);
  first.type("\u0003");
  await first.see(/\^C\r\n[^(]*ayes> /s);
  first.type("\u0003");
  await first.see(/\^C\r\n\(To exit, press Ctrl-D or type quit\)\r\n.*ayes> /s);
  first.type("dashboard\r");
  await first.see(/Open http:\/\/127\.0\.0\.1:\d+ in a browser.*ayes> /s);
  first.type(".exit\r");
  await first.see(/unknown command "\.exit"\. Did you mean exit\?/);
  first.type("put old/1 x; del old/ --prefix\r");
  await first.see(/Delete 1 key with the prefix "old\/"\? \[y\/N\] /);
  first.type("\u0003");
  await first.see(/nothing was deleted[\s\S]*ayes> /);
  first.type("del old/ --prefix\r");
  await first.see(/\[y\/N\] /);
  first.type("y\r");
  await first.see(/deleted 1 key\r[\s\S]*ayes> /);
  first.type("del old -p\r");
  await first.see(/"-p" looks like an option\. Run this as a deletion of 2 keys\? \[y\/N\] /);
  first.type("\r");
  await first.see(/nothing was run[\s\S]*ayes> /);
  first.type("begin; put a 1\r");
  await first.see(/ayes\(tx: 1 to write\)> /);
  first.type("put b 2\rget b\rget a\r");
  await first.see(/2 {2}\(not committed yet\)/);
  await first.see(/1 {2}\(not committed yet\)/);
  await first.see(/ayes\(tx: 2 to write\)> /);
  const ended = first.ended();
  first.type("\u0004");
  await first.see(/the open transaction was rolled back/);
  t.equal(await ended, 0);
  const history = join(folder, "history");
  t.ok(existsSync(history));
  t.equal(statSync(history).mode & 0o777, 0o600);
  t.match(readFileSync(history, "utf8"), /get user\/7/);

  const second = new Terminal(t, folder, []);
  await second.see(/ayes> /);
  second.type("\u0012");
  await second.see(/bck-i-search/);
  second.type("er/7");
  await second.see(/get user\/7/);
  second.type("\r");
  await second.see(/\{"name":"Ann"\}/);
  second.type("watch user/ --since begin\r");
  await second.see(/user\/7 = \{"name":"Ann"\}/);
  second.type("\u0003");
  await second.see(/ayes> /);
  second.type("watch 0.1 get a\r");
  await second.see(/not found[\s\S]*not found/);
  second.type("\u0003");
  await second.see(/ayes> /);
  second.type("quit\r");
  t.equal(await second.ended(), 0);
});

t.test("a dumb terminal runs the line that it shows", { skip: noPty }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "ayes-repl-"));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const person = new Terminal(t, folder, ["--replicas", "1"], "dumb");
  await person.see(/ayes> /);
  person.type("put a 7\r");
  await person.see(/committed.*ayes> /s);
  const edits = {
    "Ctrl-C": "del a \u0003get a",
    "Ctrl-U": "del a \u0015get a",
    "Ctrl-W": "del a \u0017\u0017get a",
    Backspace: "get ab😀\u007f\b",
    "other control keys": "get \u0001a\u000b\u001b[D",
  };
  for (const [name, keys] of Object.entries(edits)) {
    person.type(`${keys}\r`);
    t.match(await person.see(/\r\n(?!ayes> ).+\r\n[\s\S]*?ayes> /), /^\r\n7\r\n/, name);
  }
  person.type("put a D:\\Exports\r");
  await person.see(/nothing was run, because .*single quotes.*ayes> /s);
  const ended = person.ended();
  person.type("quit\r");
  t.equal(await ended, 0);
});

t.test("a write says that it waits for a person, and Ctrl-C ends the wait", { skip: noPty }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "ayes-repl-"));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const person = new Terminal(t, folder, ["--replicas", "2"]);
  await person.see(/ayes> /);
  person.type("validator n2 person; tx --id lunch --deadline 600000 put lunch pizza; tx put after 1\r");
  await person.see(/still waiting: a person must vote for n2, at another prompt: vote n2 lunch commit\. Ctrl-C/);
  person.type("\u0003");
  await person.see(/unknown {2}lunch {2}cancelled.*Ctrl-C ended the wait.*run: outcome lunch.*skipped.*ayes> /s);
  person.type("outcome lunch\r");
  await person.see(/in doubt {2}lunch\s+n1 is prepared, and waits for the decision\..*with: doubt.*ayes> /s);
  person.type("trace; trace lunch; doubt\r");
  await person.see(/lunch +in doubt.*lunch {2}in doubt {2}2pc\s+In doubt: n1 is prepared.*in doubt {2}for.*ayes> /s);
  person.type("get lunch --replica n1 --deadline 600000\r");
  await person.see(/still waiting/);
  person.type("\u0003");
  await person.see(/stopped waiting.*ayes> /s);
  person.type("vote n2 lunch commit; get lunch --replica n1 --deadline 600000\r");
  await person.see(/"pizza".*ayes> /s);
  const ended = person.ended();
  person.type("quit\r");
  t.equal(await ended, 0);
});

t.test("two people, one of whom changes what the other one has read", { skip: noPty }, async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "ayes-repl-"));
  t.teardown(() => rmSync(folder, { recursive: true, force: true }));
  const ann = new Terminal(t, folder, []);
  const url = /http:\S+:\d+/.exec(await ann.see(/http:\/\/127\.0\.0\.1:\d+/))?.[0] ?? "";
  const bob = new Terminal(t, folder, ["repl", url]);
  await bob.see(/connected to .*ayes> /s);
  bob.type("put a 1; put user/1 x\r");
  await bob.see(/committed.*committed.*ayes> /s);
  ann.type("begin; read a b\r");
  await ann.see(/a {2}1\r\nb {2}\(not found\)/);
  await ann.see(/ayes\(tx: 2 read\)> /);
  ann.type("scan user/; put c 3\r");
  await ann.see(/user\/1 {2}"x"[\s\S]*ayes\(tx: 3 read, 1 to write\)> /);
  bob.type("put user/2 y\r");
  await bob.see(/committed/);
  ann.type("commit\r");
  await ann.see(/aborted {2}\w+ {2}check-failed\r\n.*keys that begin with "user\/", at n\d/);
  await ann.see(/read "b", which does not exist/);
  await ann.see(/read keys that begin with "user\/": 1 of them \(changed since then\)/);
  await ann.see(/did not write "c"[\s\S]*ayes> /);
  ann.type("begin; get a\r");
  await ann.see(/1\r\n[\s\S]*ayes\(tx: 1 read\)> /);
  bob.type("put a 2\r");
  await bob.see(/committed/);
  ann.type("get b\r");
  await ann.see(/error: .*the expected version, so the transaction will abort when you commit \(key "a", at n\d\)/);
  ann.type("rollback; begin; get a; commit\r");
  await ann.see(/committed {2}-[\s\S]*read "a", version \w+[\s\S]*all reads came from one consistent snapshot/);
  for (const person of [bob, ann]) {
    const ended = person.ended();
    person.type("quit\r");
    t.equal(await ended, 0);
  }
});
