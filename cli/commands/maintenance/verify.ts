/** `ayes verify`: looks at a folder or at a running cluster, and says what is wrong and what to do. */

import type { ReturningCluster } from "../../../runtime/api/cluster/cluster.js";
import type { NodeVerdict, Task, Verification } from "../../../runtime/api/cluster/repair.js";
import { ERRORS } from "../../../runtime/api/error-codes.js";
import { AyesError } from "../../../runtime/api/errors.js";
import { shown } from "../../statements/families/status.js";
import { jsonLine } from "../../statements/json.js";
import { shellPrinter } from "../../statements/printer.js";
import type { Command } from "../../terminal/command.js";
import { folderInUse, verifyFolder, withCluster } from "../../terminal/engine.js";
import { EXIT } from "../../terminal/exit.js";
import { type RemoteFlags, remote } from "../../terminal/options.js";
import { isUrl, placeOf } from "../../terminal/place.js";
import { showTask } from "../../terminal/progress.js";
import { requireSchemaFits } from "../../terminal/schema.js";
import { table } from "../../terminal/table.js";
import { harmless, paint, type View } from "../../terminal/view.js";

export function addVerify(program: Command): void {
  remote(program.command("verify"))
    .summary("check each node's storage and compare the replicas")
    .description(
      "Reads every row of every node and changes no data. If it finds a problem, it says how to fix it. " +
        "A replica that lacks the latest value of a key stays down until it is repaired. " +
        "A running cluster keeps serving requests during the check.",
    )
    .argument("[folder or url]", "the data folder of a stopped cluster, or the URL of a running one")
    .examples("ayes verify ./ayes-data", "ayes verify http://127.0.0.1:7411", "ayes verify --json")
    .exitCodes(
      "0 no problems found (a replica that is behind is only reported)   1 storage is damaged, or the replicas " +
        "differ   2 invalid usage, or the data folder is in use   3 no cluster found",
    )
    .runs(verify);
}

/** 0 when nothing is wrong, also while a replica is behind; 1 otherwise. */
async function verify(place: string | undefined, flags: RemoteFlags): Promise<number> {
  const printer = shellPrinter(flags);
  const local = place !== undefined && !isUrl(place);
  try {
    const found = local ? await inFolder(place) : await withCluster(placeOf(place ?? flags.url), inCluster);
    const { view } = printer;
    const lines = view.json ? verificationLines(found).map((line) => jsonLine(line)) : [verificationText(view, found)];
    process.stdout.write(`${lines.join("\n")}\n`);
    return found.whole ? EXIT.done : EXIT.refused;
  } catch (error) {
    if (!(error instanceof AyesError)) throw error;
    if (error.code === "in-use") throw folderInUse(error, place ?? "", "app.verify()");
    // The description of the cluster beside the nodes is damaged.
    if (ERRORS[error.code].class !== "broken") throw error;
    printer.fail(error);
    return EXIT.refused;
  }
}

async function inFolder(folder: string): Promise<Verification> {
  requireSchemaFits(folder);
  const task: Task = { what: "verify", done: 0, of: 0 };
  const hide = showTask(async () => task, "rows");
  return verifyFolder(folder, task).finally(hide);
}

async function inCluster(cluster: ReturningCluster): Promise<Verification> {
  const hide = showTask(async () => (await cluster.status()).tasks?.find(({ what }) => what === "verify"), "rows");
  return cluster.verify().finally(hide);
}

const HEADER = ["node", "role", "verdict", "keys", "log records", "in doubt", "digest"];

/** A table of nodes, and below it damages and what to do about them. */
function verificationText(view: View, { nodes, differences }: Verification): string {
  const rows = nodes.map((node) => {
    const { role, keys, logRecords, inDoubt = 0, digest } = node;
    const verdict = paint(view, colourOf(node), verdictOf(node));
    return [node.node, role, verdict, shown(keys), shown(logRecords), String(inDoubt), digest ?? "-"];
  });
  const damages = nodes.flatMap(({ node, damages }) =>
    damages.map(({ code, message }) => `${node}: ${code}: ${message}`),
  );
  const differing = differences.map(({ key, nodes }) => `${nodes.join(", ")}: key ${JSON.stringify(key)} differs`);
  const behind = nodes.flatMap(({ node, behind }) => (behind === undefined ? [] : [`${node} is behind: ${behind}`]));
  const next = nodes.flatMap(({ node, next }) => (next === undefined ? [] : [`${node}: ${next}`]));
  const orphans = nodes.flatMap(({ node, orphans = [] }) =>
    orphans.map((name) => `${node}: ${name} is not used by any file`),
  );
  return [table(view, HEADER, rows), ...[...damages, ...differing, ...orphans, ...behind, ...next].map(harmless)].join(
    "\n",
  );
}

/** One object for each node, and a last one with the verdict. */
function verificationLines({ whole, nodes, differences }: Verification): object[] {
  const verdict = whole ? "whole" : nodes.some(({ damages }) => damages.length > 0) ? "damaged" : "different";
  return [...nodes.map((node) => ({ ...node, verdict: verdictOf(node) })), { verdict, whole, differences }];
}

function verdictOf({ whole, damages, behind }: NodeVerdict): "whole" | "damaged" | "behind" | "differs" {
  if (whole) return "whole";
  if (damages.length > 0) return "damaged";
  return behind === undefined ? "differs" : "behind";
}

function colourOf(node: NodeVerdict): "green" | "yellow" | "red" {
  const verdict = verdictOf(node);
  if (verdict === "whole") return "green";
  return verdict === "behind" ? "yellow" : "red";
}
