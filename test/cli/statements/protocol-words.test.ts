/** `step` uses the words of `trace` at a terminal, and keeps the journal's words on a pipe. */

import { embedded } from "../../../cli/statements/link.js";
import { aliasesOf, COMMAND_NAMES, helpText } from "../../../cli/statements/parsing/grammar.js";
import { parse } from "../../../cli/statements/parsing/parse.js";
import { textOf } from "../../../cli/statements/reply.js";
import { type Request, Session } from "../../../cli/statements/session.js";
import { until } from "../../../cli/terminal/polling.js";
import { fileReader } from "../../../cli/terminal/values.js";
import type { View } from "../../../cli/terminal/view.js";
import type { ReturningCluster } from "../../../runtime/client.js";
import { open } from "../../fixture.js";
import { t } from "../../tap.js";

const PIPE: View = { json: false, quiet: false, terminal: false, colour: false, prefix: "" };
const TERMINAL: View = { ...PIPE, terminal: true, columns: 80 };

function promptOn(cluster: ReturningCluster): (line: string, view?: View) => Promise<string> {
  const session = new Session(embedded(cluster), fileReader(undefined));
  return async (line, view = TERMINAL) => {
    const { result = "", remark = "" } = textOf(view, await session.run(parse(line)[0] as Request));
    return `${result}${remark}`;
  };
}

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
