/** `ayes demo`, and its `checkout`: a process that changes a database, keys and files is killed in the middle, and all of them agree. */

import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { Option } from "commander";
import type { Cluster } from "../../../runtime/api/cluster/cluster.js";
import { poll } from "../../../runtime/async/polling.js";
import { childEnvironment, childFlags, hasKilledItself } from "../../../runtime/support/child-programs.js";
import { programOf } from "../../../runtime/support/entry-files.js";
import { type Diagram, diagramOf } from "../../diagram/diagram.js";
import { textOf } from "../../diagram/text.js";
import { jsonLine } from "../../statements/json.js";
import type { Command } from "../../terminal/command.js";
import { count, type OutputFlags, output } from "../../terminal/options.js";
import { paint, type View, viewOf } from "../../terminal/view.js";
import { wrapped } from "../../terminal/width.js";
import type { Moment, Seen } from "./shop.js";

/** The flags other than those for the output are for the processes that are killed. */
type DemoFlags = OutputFlags & { folder?: string; order?: number; die?: Moment; cluster?: string; payments?: string };

const MAIN = fileURLToPath(programOf(new URL("../../main.js", import.meta.url)));
const COLUMNS = 110;
const EACH = 2;
const TRACE_WITHIN_MS = 5000;

export function addDemo(program: Command): void {
  output(program.command("demo"))
    .summary("watch a transaction or a saga survive crashes")
    .description(
      "The `checkout` demo stores an order in PGlite, the stock in a key and the invoice in a file, all in one " +
        "transaction. The application is killed once before the commit decision and once after it. After each " +
        "restart, the demo shows that all three agree. The `saga` demo charges cards at a payment service that " +
        "misbehaves, kills its workers, and shows that each order ends whole or fully undone. A demo needs no " +
        "server, and removes its files afterwards.",
    )
    .addArgument(program.createArgument("<demo>", "the demo to run").choices(["checkout", "saga"]))
    .addOption(new Option("--folder <folder>").hideHelp())
    .addOption(new Option("--order <id>").argParser(count).hideHelp())
    .addOption(new Option("--die <moment>").hideHelp())
    .addOption(new Option("--cluster <url>").hideHelp())
    .addOption(new Option("--payments <url>").hideHelp())
    .examples("ayes demo checkout", "ayes demo saga")
    .exitCodes("0 every order is whole or fully undone   1 one is not")
    .runs((name: string, flags: DemoFlags) => (name === "saga" ? saga(flags) : demo(flags)));
}

async function saga({ cluster, payments, ...flags }: DemoFlags): Promise<number> {
  const { showSaga, workSaga } = await import("./saga/story.js");
  if (cluster !== undefined && payments !== undefined) return workSaga(cluster, payments);
  const view = viewOf(process.stdout, flags, "ayes ");
  return showSaga(MAIN, view, narratorOf(view));
}

function narratorOf(view: View): (text: string) => void {
  return (text) => void (view.json || process.stdout.write(`${wrapped(text, view.columns)}\n`));
}

async function demo({ folder, order, die, ...flags }: DemoFlags): Promise<number> {
  if (folder === undefined) return checkout(viewOf(process.stdout, flags, "ayes "));
  const { Shop } = await import("./shop.js");
  const shop = await Shop.open(folder, die);
  await shop.sell(order ?? 1, EACH);
  await shop.close();
  return 0;
}

type Act = { says: string; die?: Moment; after?: string; orders: number };

const ACTS: readonly Act[] = [
  { says: "Order 1 writes a row, a key and a file in one transaction.", orders: 1 },
  {
    says: "Order 2 is killed (kill -9) after PGlite has prepared, before the commit decision.",
    die: "promised",
    after: "Restarted. No decision was logged, so order 2 is rolled back everywhere.",
    orders: 1,
  },
  {
    says: "Order 3 is killed (kill -9) after the commit decision, before PGlite is notified.",
    die: "decided",
    after: "Restarted. The decision was logged, so order 3 is committed everywhere.",
    orders: 2,
  },
];

async function checkout(view: View): Promise<number> {
  const folder = mkdtempSync(join(tmpdir(), "ayes-demo-"));
  const say = narratorOf(view);
  try {
    await (await import("./pglite.js")).fetchIfMissing(folder, say);
    let isRight = true;
    for (const [index, act] of ACTS.entries()) {
      const seen = await play(folder, index + 1, act, say, view);
      const agrees = [seen.orders.length, seen.invoices.length, (10 - seen.stock) / EACH].every(
        (n) => n === act.orders,
      );
      if (view.json)
        process.stdout.write(`${jsonLine({ order: index + 1, killed: act.die ?? null, ...seen, agrees })}\n`);
      say(
        agrees ? `   ${paint(view, "green", "✓")} they agree\n` : `   ${paint(view, "red", "✗ they do not agree")}\n`,
      );
      isRight &&= agrees;
    }
    return isRight ? 0 : 1;
  } finally {
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  }
}

/** Runs one order, in a program of its own if that is to die, and looks at all three places. */
async function play(
  folder: string,
  order: number,
  { says, die, after }: Act,
  say: (text: string) => void,
  view: View,
): Promise<Seen> {
  say(`${paint(view, "bold", `${order}. ${says}`)}`);
  if (die) {
    const words = [
      ...childFlags(),
      MAIN,
      "demo",
      "checkout",
      "--folder",
      folder,
      "--order",
      String(order),
      "--die",
      die,
    ];
    await promisify(execFile)(process.execPath, words, { env: childEnvironment() }).catch((error: object) => {
      if (!hasKilledItself(error)) throw error;
    });
  }
  const { Shop } = await import("./shop.js");
  const shop = await Shop.open(folder);
  try {
    const txn = after === undefined ? await shop.sell(order, EACH) : undefined;
    if (after !== undefined) say(`   ${after}`);
    const seen = await shop.look();
    say(`\n   orders in PGlite   ${seen.orders.join(", ")}`);
    say(`   stock, a key       ${seen.stock} of 10`);
    say(`   invoices, files    ${seen.invoices.join(", ")}`);
    if (txn !== undefined) say(`\n${await pictureOf(shop.cluster, txn, view.columns)}`);
    return seen;
  } finally {
    await shop.close();
  }
}

/** Draws the transaction once nodes have told of all their steps, which may come after the answer. */
async function pictureOf({ tracing }: Pick<Cluster, "tracing">, txn: string, columns = COLUMNS): Promise<string> {
  const isWhole = ({ arrows }: Diagram) => arrows.every(({ takenAt }) => takenAt !== undefined);
  return textOf(await poll(async () => diagramOf(await tracing.trace(txn)), isWhole, TRACE_WITHIN_MS), columns);
}
