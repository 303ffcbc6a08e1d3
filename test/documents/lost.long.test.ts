/** What people type at night: each loss happens to a cluster with data in it, and its section of the page is typed then. */

import { spawnSync } from "node:child_process";
import { realpathSync } from "node:fs";
import { freePorts } from "../contract/ports.js";
import { defaultDeadlines } from "../fixture.js";
import { EtcdServer, NO_ETCD } from "../servers/etcd-server.js";
import { temporaryFolder } from "../storage/folder.js";
import { type Test, t } from "../tap.js";
import { commandsIn, isAsSaid, type Typed, typeAll } from "./console.js";
import { textOf } from "./pages.js";

const PAGE = textOf("docs/operations/replicas.md") + textOf("docs/operations/recovery.md");
const missing = ["script", "curl"].filter((name) => spawnSync("sh", ["-c", `command -v ${name}`]).status !== 0);
if (process.platform !== "linux") missing.push("Linux");
const unless = missing.length > 0 ? { skip: `needs ${missing.join(", ")}` } : {};

const [port = 0] = await freePorts(1);
const START = `ayes up --data data --port ${port} > ready.txt 2>> ayes.log &
until curl --silent --fail --output ready.txt $AYES_URL/readyz; do sleep 0.2; done`;
const BEGIN = `ayes token add operator --role admin --data data --quiet > operator.token
export AYES_URL=http://127.0.0.1:${port} AYES_TOKEN=$(cat operator.token)
${START}
ayes put order tea; ayes put basket 3; ayes backup $AYES_URL monday.ayes`;

/** What happens before each section is read. */
const LOSSES: Readonly<Record<string, string>> = {
  "Get the copy back": "rm -r data/nodes/n2",
  "A coordinator": `kill %1; wait; rm -r data/nodes/c1; ${START}`,
};

/** The commands of a section, which end at the next heading or mark. */
function section(heading: string): Typed[] {
  const [, text = ""] = PAGE.split(`${heading}\n`);
  return commandsIn(text.split(/^(?:## |<!-- )/m)[0] ?? "");
}

function compare(t: Test, typed: readonly Typed[], printed: readonly string[][]): void {
  for (const [index, { command, printed: said }] of typed.entries()) {
    if (isAsSaid(said, printed[index] ?? [])) t.pass(command);
    else t.same(printed[index], said, command);
  }
}

function silent(command: string): Typed {
  return { on: "", command, printed: ["..."] };
}

t.test("each section but that of the register", unless, async (t) => {
  const folder = realpathSync(temporaryFolder(t));
  const headings = [...PAGE.matchAll(/^## (.*)$/gm)].map(([, heading = ""]) => heading);
  const typed = headings.flatMap((heading) => [silent(LOSSES[heading] ?? "true"), ...section(`## ${heading}`)]);
  const ends = ["ayes put order milk", "ayes verify", "ayes get order"].map(silent);
  const last = silent(ends.map(({ command }) => command).join("; "));
  const all = [silent(BEGIN), ...typed, last];
  const printed = typeAll(folder, all);
  compare(t, all, printed);
  t.match(printed.at(-1)?.join("\n"), /^committed.*c1 +coordinator +whole.*n2 +replica +whole.*milk"?$/s);
});

t.test("the register", { skip: unless.skip ?? NO_ETCD }, async (t) => {
  const folder = realpathSync(temporaryFolder(t));
  const etcd = await EtcdServer.start(1);
  t.teardown(() => etcd.stop());
  const data = `${folder}/data`;
  const first = await defaultDeadlines.open({ data, register: etcd.url("lost") });
  await first.put("order", "tea");
  await first.close();
  const later = await defaultDeadlines.open({ data, register: etcd.url("shop") });
  // All votes must arrive within the deadline, or the transaction aborts.
  t.match(
    await later.put("order", "milk", { deadlineMs: 10_000 }),
    { outcome: "unknown" },
    "all have promised, and wait",
  );
  await later.close();
  const typed = section("<!-- register -->").map((one) => {
    return { ...one, command: one.command.replace("etcd://127.0.0.1:2379/shop", etcd.url("shop")) };
  });
  t.ok(typed.length > 0);
  compare(t, typed, typeAll(folder, typed));
  const moved = await defaultDeadlines.open({ data: `${folder}/moved` });
  t.teardown(() => moved.close());
  t.match(await moved.get("order"), { value: "milk" });
  t.match(await moved.put("order", "coffee"), { outcome: "committed" });
});
