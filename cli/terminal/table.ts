/** Tables: aligned for people, tab-separated for programs. */

import { colouredOnly, harmless, paint, type View } from "./view.js";
import { padded, widthOf, wrapped } from "./width.js";

/** A column with its name first. */
type Column = { name: string; cells: readonly string[]; width: number };

const GAP = "  ";
const INDENT = "    ";
/** A last column that has so much room is wrapped in its place. */
const ROOM_LEAST = 40;

/**
 * A table as text, without a line end. One that is too wide for the terminal says once what all rows have in common, and
 * goes on in a second line of each row. It omits a common column that is `implied` by the text around the table.
 */
export function table(
  view: View,
  header: readonly string[],
  rows: readonly (readonly string[])[],
  implied?: string,
): string {
  if (!view.terminal) return [header, ...rows].map((cells) => cells.join("\t")).join("\n");
  const columns = header.map((name, index): Column => {
    const cells = [paint(view, "dim", name.toUpperCase()), ...rows.map((row) => inLine(row[index] ?? ""))];
    return { name, cells, width: Math.max(...cells.map(widthOf)) };
  });
  const { kept, common } = narrowed(columns, view.columns);
  const hung = hanging(kept, view.columns);
  const bands = hung ? [hung] : bandsOf(kept, view.columns);
  const lines = [header, ...rows].flatMap((_, row) => bands.map((band, index) => lineOf(band, row, index)));
  const said = common
    .filter(({ name, cells }) => cells[1] !== "-" && name !== implied)
    .map(({ name, cells: [, cell = ""] }) => `${name} ${cell}`)
    .join(", ");
  const all = said === "" ? lines : [...lines, `${paint(view, "dim", "all:")} ${said}`];
  return wrapped(all.join("\n"), view.columns);
}

/** Takes out columns with the same cell in all rows, from the left, until the others fit. The first names the row. */
function narrowed(columns: readonly Column[], most = Number.POSITIVE_INFINITY): { kept: Column[]; common: Column[] } {
  const [kept, common] = [[...columns], [] as Column[]];
  for (const column of columns.slice(1)) {
    if (widthIn(kept) <= most || hanging(kept, most)) break;
    const [, first, ...others] = column.cells;
    if (others.length === 0 || others.some((cell) => cell !== first)) continue;
    kept.splice(kept.indexOf(column), 1);
    common.push(column);
  }
  return { kept, common };
}

/** The columns with the last one wrapped, if it is too wide and the others leave it enough room. */
function hanging(columns: readonly Column[], most = Number.POSITIVE_INFINITY): Column[] | undefined {
  const [others, last] = [columns.slice(0, -1), columns.at(-1)];
  const left = widthIn(others) + GAP.length;
  if (!last || most - left < ROOM_LEAST || widthIn(columns) <= most) return undefined;
  const cells = last.cells.map((cell) => wrapped(cell, most - left).replaceAll("\n", `\n${" ".repeat(left)}`));
  return [...others, { ...last, cells, width: 0 }];
}

/** Columns that fit beside each other, for each line of a row. */
function bandsOf(columns: readonly Column[], most = Number.POSITIVE_INFINITY): Column[][] {
  const bands: Column[][] = [];
  for (const column of columns) {
    const last = bands.at(-1);
    const room = most - (bands.length > 1 ? INDENT.length : 0);
    if (last && widthIn([...last, column]) <= room) last.push(column);
    else bands.push([column]);
  }
  return bands;
}

function widthIn(columns: readonly Column[]): number {
  return columns.reduce((sum, { width }) => sum + width + GAP.length, -GAP.length);
}

function lineOf(band: readonly Column[], row: number, index: number): string {
  const cells = band.map(({ cells, width }) => padded(cells[row] ?? "", width));
  return `${index > 0 ? INDENT : ""}${cells.join(GAP)}`.trimEnd();
}

/** A cell as it is seen: what would move or turn the others is escaped before its width counts. */
function inLine(cell: string): string {
  return colouredOnly(cell).replace(/[\t\n]/g, " ");
}

/** A table that escapes control characters in its cells, so that data cannot move the cursor or change colours. */
export function harmlessTable(view: View, header: readonly string[], rows: readonly (readonly string[])[]): string {
  return table(
    view,
    header,
    rows.map((cells) => cells.map(harmless)),
  );
}
