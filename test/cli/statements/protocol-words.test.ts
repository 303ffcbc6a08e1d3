/** `log` and `step` use the words of `trace` at a terminal, and keep the journal's words on a pipe. */

import { embedded } from "../../../cli/statements/link.js";
import { aliasesOf, COMMAND_NAMES, helpText } from "../../../cli/statements/parsing/grammar.js";
import { parse } from "../../../cli/statements/parsing/parse.js";
import { textOf } from "../../../cli/statements/reply.js";
import { type Request, Session } from "../../../cli/statements/session.js";
import { poll, until } from "../../../cli/terminal/polling.js";
import { fileReader } from "../../../cli/terminal/values.js";
import type { View } from "../../../cli/terminal/view.js";
import type { Cluster } from "../../../runtime/client.js";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

const PIPE: View = { json: false, quiet: false, terminal: false, colour: false, prefix: "" };
const TERMINAL: View = { ...PIPE, terminal: true, columns: 80 };

function promptOn(cluster: Cluster): (line: string, view?: View) => Promise<string> {
  const session = new Session(embedded(cluster), fileReader(undefined));
  return async (line, view = TERMINAL) => {
    const { result = "", remark = "" } = textOf(view, await session.run(parse(line)[0] as Request));
    return `${result}${remark}`;
  };
}

/** Polls the log of n1 until it shows these keys. Any single call may omit the keys, because it waits only 200 ms for them. */
function logWith(run: (line: string) => Promise<string>, keys: RegExp): Promise<string> {
  return poll(
    () => run("log n1"),
    (log) => keys.test(log),
  );
}

t.test("the log names records and keys, and marks what a restart would have to finish", async (t) => {
  // Without traces, the keys of a commit come from the changes.
  await using cluster = await open({ temporary: true, replicas: 2, chaos: true, aborts: "return" });
  const run = promptOn(cluster);
  await run('tx --id first --deadline 60000 put stock 10, put ["order",1] tea');
  await until("c1 has finished", async () => /first +end +\S+ \S+$/.test(await run("log c1")));
  await cluster.crash("n2", { at: "before-ack", restart: false });
  await run("tx --id second --deadline 60000 put stock 9");
  t.match(await run("log c1"), /^second +commit .* UNFINISHED: a restart would send COMMIT to n1 and n2$/m);
  await until("n2 is down", async () => (await cluster.status()).nodes.some(({ state }) => state === "held"));
  await cluster.restart("n2");
  await until("all have acknowledged", async () => /^second +end /m.test(await run("log c1")));
  await cluster.crash("c1", { at: "after-decision", restart: false });
  const third = cluster.put("stock", 8, { id: "third", deadlineMs: 60_000 });
  await until("n1 has prepared", async () => /third/.test(await run("log n1")));
  t.match((await logWith(run, /second +commit +"stock"/)).split("\n"), [
    /^TRANSACTION +RECORD +KEYS$/,
    /^first +commit +(?=.*"stock")(?=.*\["order",1\])/,
    /^second +commit +"stock"/,
    /^third +prepare +"stock" +UNFINISHED: a restart would keep the locks and ask c1$/,
  ]);
  t.match(JSON.parse(await run("log n1 1", PIPE)), { kind: "prepared", txn: "third", writes: [{ key: "stock" }] });
  await until("c1 is down", async () => (await cluster.status()).nodes.some(({ state }) => state === "held"));
  await cluster.restart("c1");
  t.match(await third, { outcome: "committed" });
});

t.test("a long key does not widen every line of the log", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 1 });
  await cluster.put("k".repeat(1000), 1, { deadlineMs: 60_000 });
  t.match(await logWith(promptOn(cluster), /"kkk/), / "k{39}…( |$)/m);
});

t.test("steps, and a vote that nobody answers", async (t) => {
  await using cluster = await open({ temporary: true, replicas: 2, chaos: true, aborts: "return" });
  const run = promptOn(cluster);
  await cluster.step({ txn: "T" });
  const put = cluster.put("a", 1, { id: "T" });
  await until("c1 holds the request", async () => (await cluster.held()).held.length > 0);
  t.match(await run("step list"), /c1 +client +transaction T/);
  t.match(await run("step list", PIPE), /c1\tgateway\tbegin T/);
  let steps = "";
  await until("a replica has committed", async () => {
    steps += `${await run("step")}\n`;
    return /n\d flushed the commit record of T/.test(steps);
  });
  t.match(steps, /received PREPARE for T from c1.*flushed the prepare record of T.*received YES for T.*COMMIT for T/s);
  t.notMatch(steps, /gateway|concluded|decide/);
  await cluster.step("off");
  t.match(await put, { outcome: "committed" });
  await cluster.validate("n2", { rule: "person" });
  // On a busy machine, the coordinator's own timeout can come before the vote.
  await until("the advice is to vote in time", async () =>
    /vote before it has passed/.test(await run("tx --deadline 1000 put b 1")),
  );
});

t.test("help lists every statement under each of its names", async (t) => {
  const listed = helpText().split(/\s+/);
  t.same(
    COMMAND_NAMES.flatMap((name) => [name, ...aliasesOf(name)]).filter((word) => !listed.includes(word)),
    [],
  );
});
