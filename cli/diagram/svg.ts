/** Draws a diagram as an SVG file that loads nothing from elsewhere. */

import type { Diagram } from "./diagram.js";
import { drawingOf, type Figure, type Item, type Shape, TEXT_SIZE, type Tone } from "./drawing.js";
import { fitted, wrapped } from "./fitting.js";
import { folded } from "./folding.js";
import { headOf } from "./heading.js";
import { durationText } from "./spans.js";
import { inTextbookTerms } from "./terms.js";

const INK = "#1c2430";
const GROUND = "#ffffff";
const FAINT = "#6b7482";

const line = (colour: string, width: number, dashes = "") =>
  `fill="none" stroke="${colour}" stroke-width="${width}"${dashes && ` stroke-dasharray="${dashes}"`}`;
const fill = (colour: string) => `fill="${colour}"`;

const LOOKS: Record<Tone, string> = {
  lane: line("#c3c8d0", 2),
  away: line("#c3c8d0", 2, "2 5"),
  casing: line(GROUND, 12),
  absence: line(GROUND, 9, "5 5"),
  working: fill("#c9d2e0"),
  prepared: fill("#d99a00"),
  precommitted: fill("#5b6fd6"),
  committed: fill("#1f8a4c"),
  aborted: fill("#c23b3b"),
  ended: fill("#8d97a5"),
  message: line(FAINT, 1.4),
  head: fill(FAINT),
  open: `fill="${GROUND}" stroke="${FAINT}"`,
  lost: line(FAINT, 1.4, "4 3"),
  cross: line("#c23b3b", 2),
  forced: fill(INK),
  noted: `fill="${GROUND}" stroke="${INK}" stroke-width="1.5"`,
  record: "",
  down: fill("#c23b3b"),
  starting: fill("#94610a"),
  up: fill("#1f8a4c"),
  blocked: fill("#c2410c"),
  "on-blocked": "",
  fold: `fill="#f2f3f6" stroke="#c3c8d0" stroke-dasharray="3 3"`,
};
const WORDS: Partial<Record<Tone, string>> = {
  record: `fill="${INK}" font-weight="600"`,
  down: 'fill="#c23b3b" font-weight="600"',
  starting: 'fill="#94610a" font-weight="600"',
  up: 'fill="#1f8a4c" font-weight="600"',
  "on-blocked": `fill="${GROUND}" font-weight="700"`,
  fold: fill(FAINT),
};

const FONT = 'font-family="ui-sans-serif, system-ui, sans-serif"';
const LINE_HEIGHT = 20;
const MARGIN = 16;
const TIMES = 76;
const NAMES = 28;
/** Wide enough for most records. */
const LANE = 176;
const LEAST = 820;

export function svgOf(whole: Diagram): string {
  const diagram = inTextbookTerms(folded(whole));
  const drawing = drawingOf(diagram, LANE);
  const wide = Math.max(TIMES + drawing.width + MARGIN, LEAST);
  const [title = "", sentence = "", ...others] = headOf(diagram);
  // What participants told each other is one paragraph; the costs are the last line.
  const paragraphs = [sentence, others.slice(0, -1).join(" "), others.at(-1) ?? ""].filter(Boolean);
  const head = [title, ...paragraphs.flatMap((text) => wrapped(text, wide - 2 * MARGIN, TEXT_SIZE))];
  const top = MARGIN + head.length * LINE_HEIGHT;
  const high = top + NAMES + drawing.height + MARGIN;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${wide}" height="${high}" viewBox="0 0 ${wide} ${high}" ${FONT} font-size="${TEXT_SIZE}" role="img">`,
    `<title>${escaped(title)}</title>`,
    `<rect width="100%" height="100%" fill="${GROUND}"/>`,
    ...head.map((text, index) => {
      const look = `fill="${INK}"${index === 0 ? ' font-weight="600"' : ""}`;
      return textAt(MARGIN, MARGIN + (index + 0.7) * LINE_HEIGHT, text, look);
    }),
    `<g transform="translate(${TIMES} ${top + NAMES})">`,
    ...diagram.lanes.map(({ id }) => {
      return textAt(drawing.x(id) - 4, -10, fitted(id, LANE - MARGIN, TEXT_SIZE), `fill="${INK}" font-weight="600"`);
    }),
    ...timesIn(diagram).map(([text, row]) =>
      textAt(-10, drawing.y(row) + 17, text, `fill="${FAINT}" text-anchor="end"`),
    ),
    ...drawing.figures.map(drawn),
    "</g>",
    "</svg>",
    "",
  ].join("\n");
}

/** Times of the rows that are later than the one before. */
function timesIn({ times }: Diagram): [string, number][] {
  const texts = times.map(durationText);
  return texts.flatMap((text, row): [string, number][] => (text === texts[row - 1] ? [] : [[text, row]]));
}

function drawn({ item, shapes }: Figure): string {
  const hint = item ? `<title>${escaped(hintFor(item))}</title>` : "";
  return `<g>${hint}${shapes.map(shapeText).join("")}</g>`;
}

function hintFor(item: Item): string {
  switch (item.is) {
    case "message":
      return `${item.of.note}, from ${item.of.source} to ${item.of.target}`;
    case "record":
      return `${item.of.note}, ${item.of.forced ? "flushed to disk" : "noted"}`;
    case "phase":
      return item.locks ? `${item.of.phase}, locked: ${item.locks.keys.join(", ")}` : item.of.phase;
    case "wait":
      return `blocked until ${item.of.missing} is back`;
    case "life":
      return item.of.note;
    case "fold":
      return item.of.says;
  }
}

function shapeText(shape: Shape): string {
  switch (shape.kind) {
    case "path":
      return `<path d="${shape.d}" ${LOOKS[shape.tone]}/>`;
    case "box":
      return `<rect x="${shape.x}" y="${shape.y}" width="${shape.width}" height="${shape.height}" rx="2" ${LOOKS[shape.tone]}/>`;
    case "text": {
      const anchor = shape.anchor === "end" ? ' text-anchor="end"' : "";
      return textAt(shape.x, shape.y, shape.text, `${WORDS[shape.tone] ?? fill(INK)}${anchor}`);
    }
  }
}

function textAt(x: number, y: number, text: string, look: string): string {
  return `<text x="${x}" y="${y}" ${look}>${escaped(text)}</text>`;
}

const NO_XML =
  // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must go
  /[\u0000-\u0008\u000b\u000c\u000e-\u001f\ufffe\uffff]|[\ud800-\udbff](?![\udc00-\udfff])|(?<![\ud800-\udbff])[\udc00-\udfff]/g;

/** Escapes XML, and removes characters that XML does not allow. */
function escaped(text: string): string {
  const fit = text.replace(NO_XML, "\ufffd");
  return fit.replace(/&/g, "&amp;").replace(/</g, "&lt;").replace(/>/g, "&gt;").replace(/"/g, "&quot;");
}
