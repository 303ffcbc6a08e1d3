/** Writes the crash matrix as a page. */

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { NodeId, ProtocolName } from "../../../actors/transaction.js";
import { type Ending, KINDS } from "./matrix.js";
import { type Count, countDoubles, nameOf, type Single, singles } from "./matrix-cases.js";
import type { RealCell } from "./matrix-real.js";

const ROOT = fileURLToPath(new URL("../../../../", import.meta.url));
export const MATRIX = join(ROOT, "test", "crash", "MATRIX.md");

/** The simulated part: always the same for the same code. Throws when a cell is anything but right. */
export function simulatedText(protocol: ProtocolName): string {
  const found = singles(protocol);
  let [pairs, blocked] = [0, 0];
  const cells = found.map((single): Cell => {
    const { settles, blocks, ...cell } = cellOf(protocol, single);
    pairs += settles + blocks;
    blocked += blocks;
    return cell;
  });
  const sum = `${found.length} single faults and ${pairs} pairs; ${blocked} pairs ${BLOCKS[protocol]}.`;
  return [sum, "", ...tableOf(cells, KINDS)].join("\n");
}

/** What becomes of one fault, and of all pairs that begin with it. */
export function cellOf(protocol: ProtocolName, single: Single): Cell & Omit<Count, "wrong"> {
  const { blow, ending } = single;
  const { settles, blocks, wrong } = countDoubles(protocol, single);
  const all = [...ending.wrong.map((text) => `${nameOf(blow)}: ${text}`), ...wrong];
  if (all.length > 0) throw new Error(all.slice(0, 20).join("\n"));
  const { text, ...place } = singleCellOf(protocol, single);
  return { ...place, text: `${text} ${blocks > 0 ? `${blocks}/` : ""}${settles + blocks}`, settles, blocks };
}

/** What becomes of one fault alone. */
export function singleCellOf(protocol: ProtocolName, { blow, ending }: Single): Cell {
  return { row: `${ROLES[protocol][blow.node]} ${blow.turn}`, column: blow.kind, text: endingText(ending) };
}

/** What a table of the page says there. */
export function saidIn(table: string, { row, column }: Cell): string | undefined {
  const rows = table.split("\n").map((line) => line.split(" | ").map((text) => text.replaceAll(/^\| | \|$/g, "")));
  const place = rows.find(([first]) => first === "turn")?.indexOf(column) ?? -1;
  return rows.find(([first]) => first === row)?.[place];
}

/** The outcome, with a mark for what the others could not finish without the victim. */
function endingText({ away, back }: Ending): string {
  if (/^(blocks|waits)/.test(away)) return `**${back}**`;
  if (away.includes("kept")) return `${back}*`;
  return away === "settles" || away.startsWith(`the others have ${back}`) ? back : `${away}, then ${back}`;
}

/** The part with real processes. */
export function realText(found: readonly RealCell[]): string {
  const cells = found.map(({ protocol, node, turn, at, away, outcome }): Cell => {
    const text = away === "nothing" ? `**${outcome}**` : away === outcome ? outcome : `${away}, then ${outcome}`;
    return { row: `${protocol} ${ROLES[protocol][node]} ${turn}`, column: `kill ${at}`, text };
  });
  const columns = [...new Set(cells.map(({ column }) => column))];
  return [
    `${cells.length} kills. Bold: the client was told nothing until the victim was back.`,
    "",
    ...tableOf(cells, columns),
  ].join("\n");
}

type Cell = { row: string; column: string; text: string };

function tableOf(cells: readonly Cell[], columns: readonly string[]): string[] {
  const rows = [...new Set(cells.map(({ row }) => row))].map((row) => {
    const texts = columns.map((name) => cells.find((cell) => cell.row === row && cell.column === name)?.text ?? "-");
    return `| ${[row, ...texts].join(" | ")} |`;
  });
  return [`| turn | ${columns.join(" | ")} |`, `|---${"|---".repeat(columns.length)}|`, ...rows];
}

const ROLES: Record<ProtocolName, Record<NodeId, string>> = {
  "2pc": { c1: "coordinator", n1: "participant" },
  "3pc": { c1: "coordinator", n1: "next in line", n2: "participant" },
};
const BLOCKS: Record<ProtocolName, string> = {
  "2pc": "block, as theory says, until a victim is back",
  "3pc": "wait for one that is paused; in all others those that are left decide at once",
};

export const TITLES: Record<ProtocolName, string> = {
  "2pc": "## Two-phase commit, in simulation",
  "3pc": "## Three-phase commit, in simulation",
};
export const REAL_TITLE = "## With real processes and `SIGKILL`";
