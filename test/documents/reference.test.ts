/** The documents list what there is, no more and no less. `npm run docs` writes the generated tables anew. */

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { POINTS } from "../../runtime/api/cluster/crash-points.js";
import { ERRORS } from "../../runtime/api/error-codes.js";
import * as entry from "../../runtime/client.js";
import { t } from "../tap.js";
import { membersOf } from "./declarations.js";
import { allPages, ROOT, textOf } from "./pages.js";
import { codeTable, commandTable, flagsOfUp, servedPaths, withTable } from "./reference.js";

const ANEW = "`npm run docs` writes it anew";

/** What the parts of a cluster are, and the parts of a transaction. */
const PARTS = {
  files: "Files",
  folders: "Folders",
  tracing: "Tracing",
  doubt: "Doubts",
  nodes: "Nodes",
} as const;
/** Parts that `files` and `t.join` are made of. */
const INNER = ["traffic", "decisions", "turns"];
const OPTIONS = {
  "Option of `join`": ["GroupOptions"],
  "Option of `open`": ["OpenOptions"],
  "Option of `connect`": ["ConnectOptions"],
  "Option of `dashboard`": ["DashboardOptions"],
  "Option of writes": ["TransactOptions", "Expiry", "DelOptions"],
  "Option of reads": ["ReadOptions"],
  "Field of a query": ["ScanQuery"],
  "Option of `transaction`": ["FunctionOptions"],
  "Option of `send`": ["SendOptions"],
  "Option of `schedule`": ["ScheduleOptions"],
  "Option of `work`": ["WorkOptions"],
  "Field of `job`": ["Job"],
  "Field of a stored job": ["JobInfo", "SagaInfo"],
  "Option of `job.call`": ["CallOptions"],
  "Field of `job.undoing`": ["Undoing"],
  "Field of a step": ["StepInfo"],
  "Option of `list`": ["JobQuery"],
  "Option of `watch`": ["WatchOptions"],
  "Option of `files.write`": ["WriteFileOptions"],
  "Field of a plan": ["CrashPlan"],
  Rule: ["ConstraintRules"],
};

const API = allPages()
  .filter((page) => page.startsWith("docs/reference/api"))
  .map(textOf)
  .join("\n");

/** The names in code spans, without their arguments. */
function namesIn(text = ""): string[] {
  return [...text.matchAll(/`([\w.-]+)[^`]*`/g)].map(([, name = ""]) => name);
}

/** The names in the first column of the table whose first heading is `head`. */
function listed(page: string, head: string): string[] {
  const [table = ""] = page.slice(page.indexOf(`\n| ${head} |`) + 1).split("\n\n");
  return table
    .split("\n")
    .slice(2)
    .flatMap((row) => namesIn(row.split(" | ")[0]))
    .sort();
}

const sections = API.split(/^#+ /m).map((text) => ({
  text,
  calls: text.startsWith("`") ? namesIn(text.split("\n")[0]) : [],
}));

t.test("each call has a section, with an example that uses the call", async (t) => {
  const functions = Object.keys(entry).filter((name) => name !== "AyesError");
  const direct = membersOf("Cluster").filter((name) => !(name in PARTS) && !INNER.includes(name));
  const parts = Object.entries(PARTS).flatMap(([part, type]) => membersOf(type).map((name) => `${part}.${name}`));
  const inFunction = membersOf("Transaction").map((name) => `t.${name}`);
  const ofQueue = membersOf("Queue").flatMap((name) => (name === "name" ? [] : `queue.${name}`));
  const documented = sections.flatMap(({ calls }) => calls).filter((name) => !/^[A-Z]/.test(name));
  t.same(documented.sort(), [...functions, ...direct, ...parts, ...inFunction, ...ofQueue].sort());
  for (const { text, calls } of sections) {
    const examples = text.match(/^```.*?^```/gms)?.join("") ?? "";
    for (const call of calls.filter((name) => documented.includes(name))) {
      t.match(examples, new RegExp(`\\b${call}[(<.]`), call);
    }
  }
  for (const [start, type] of [
    ["`t.files` has ", "TransactionFiles"],
    ["`t.folder(name)` has ", "TransactionFolder"],
  ] as const) {
    t.same(namesIn(API.split(start)[1]?.split(".")[0]).sort(), membersOf(type).sort(), type);
  }
});

t.test("each option has a row", async (t) => {
  for (const [head, types] of Object.entries(OPTIONS)) t.same(listed(API, head), types.flatMap(membersOf).sort(), head);
});

t.test("each crash point is listed", async (t) => {
  const named = namesIn(sections.find(({ calls }) => calls.includes("crash"))?.text.split("| Node |")[1]);
  t.same(
    Object.keys(POINTS).filter((point) => !named.includes(point)),
    [],
  );
});

t.test("each property and each code of an error", async (t) => {
  const page = textOf("docs/reference/errors.md");
  const properties = membersOf("AyesError").map((name) => `error.${name}`);
  t.same(listed(page, "Property"), properties.sort());
  t.same(listed(page, "Kind"), [...new Set(Object.values(ERRORS).map(({ kind }) => kind))].sort());
  t.equal(withTable(page, "codes", codeTable()), page, ANEW);
});

t.test("the commands of the shell", async (t) => {
  const page = textOf("docs/reference/cli.md");
  t.equal(withTable(page, "commands", commandTable()), page, ANEW);
  t.same(listed(page, "Flags"), flagsOfUp().sort());
});

t.test("each path in the reference for HTTP is served", async (t) => {
  const named = textOf("docs/reference/http.md").match(/\/v1\/(?!openapi)[\w/{}.-]+/g) ?? [];
  const routes = (await servedPaths()).map((path) => new RegExp(`^${path.replaceAll(/\{\w+\}/g, ".+")}$`));
  t.ok(named.length > 20, `${named.length} paths`);
  t.same(
    named.filter((path) => !routes.some((route) => route.test(path))),
    [],
  );
});

t.test("each event of the log has a line", async (t) => {
  const sources = ["runtime", "cli"].flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })
      .filter((name) => name.endsWith(".ts"))
      .map((name) => textOf(join(folder, name))),
  );
  const events = sources.flatMap((text) =>
    [...text.matchAll(/level: [^,]+, event: "([\w-]+)"/g)].map(([, name]) => name),
  );
  t.ok(events.length > 20, `${events.length} events`);
  const page = textOf("docs/reference/log-events.md");
  t.same(
    events.filter((name) => !page.includes(`\`${name}\``)),
    [],
  );
});
