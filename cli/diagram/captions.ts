/** Says in a sentence what happens in a moment of a film. */

import { listed } from "../../runtime/support/text.js";
import { CLIENT } from "./causality.js";
import type { Break, Mark } from "./diagram.js";
import { type Film, type Flight, isTaken } from "./film.js";
import { LONG_MS } from "./folding.js";
import { meaningOf } from "./meanings.js";

/** `says` is what happens, and `means` why. */
export type Caption = { says: string; means: string };

/** `n1, n2 and n3 get prepare and force “prepared” to disk`. */
export function captionOf(film: Film, number: number): Caption {
  const { diagram, moments, flights } = film;
  const moment = moments[number - 1];
  if (!moment) {
    const first = flights.find(({ leaves }) => leaves === 0)?.arrow;
    if (!first) return { says: "Before it began", means: "" };
    const says = `${first.source === CLIENT ? "The client" : first.source} sends ${first.note} to ${first.target}`;
    return { says, means: meaningOf({ is: "message", of: first }) };
  }
  const within = ({ row }: { row: number }) => moment.first <= row && row <= moment.last;
  const fold = diagram.folds.find((one) => within(one) && one.ms > LONG_MS);
  if (fold)
    return {
      says: `The same again: ${fold.says}`,
      means: "Whoever hears nothing says it again, until there is an answer.",
    };
  const life = diagram.breaks.find(within);
  if (life) return fateOf(life, diagram.breaks);
  const written = diagram.marks.filter(within);
  // An outcome explains more than what led to it.
  const mark = written.find(({ record }) => "outcome" in record) ?? written[0];
  const sent = flights.find(({ leaves }) => leaves === number);
  const { arrow } = sent ?? flights.find(({ arrow, arrives }) => arrives === number && isTaken(arrow)) ?? {};
  const means = mark ? meaningOf({ is: "record", of: mark }) : arrow ? meaningOf({ is: "message", of: arrow }) : "";
  return { says: deedsIn(written, number, film), means };
}

const FATES: Readonly<Record<string, string>> = {
  up: "is up again",
  starting: "starts, and reads its log",
  "catching-up": "catches up",
  silent: "is out of reach",
};

function fateOf(life: Break, breaks: readonly Break[]): Caption {
  const { lane, row, up, state, note } = life;
  const wasSilent = breaks.findLast((one) => one.lane === lane && one.row < row)?.state === "silent";
  if (up && wasSilent) return { says: `${lane} is reached again`, means: `It is ${note}.` };
  return { says: `${lane} ${FATES[state] ?? "goes down"}`, means: meaningOf({ is: "life", of: life }) };
}

/** Nodes that do the same are named together. */
function deedsIn(written: readonly Mark[], number: number, film: Film): string {
  const doers = new Map<string, string[]>();
  for (const { id, isClient } of film.diagram.lanes) {
    const said = listed(deedsOf(id, written, number, film));
    if (said !== "") doers.set(said, [...(doers.get(said) ?? []), isClient ? `the ${id}` : id]);
  }
  const text = [...doers].map(([said, names]) => `${listed(names)} ${names.length === 1 ? inflected(said) : said}`);
  return text.join("; ").replace(/^the /, "The ");
}

function deedsOf(lane: string, written: readonly Mark[], number: number, { flights }: Film): string[] {
  const taken = flights.filter(({ arrow, arrives }) => arrow.target === lane && arrives === number && isTaken(arrow));
  const notes = (isForced: boolean) =>
    written.flatMap((mark) => (mark.lane === lane && mark.forced === isForced ? [`“${mark.note}”`] : [])).join(" + ");
  const [forced, noted] = [notes(true), notes(false)];
  const records = [...(forced ? [`force ${forced} to disk`] : []), ...(noted ? [`note ${noted}`] : [])];
  const sent = flights.filter(({ arrow, leaves }) => arrow.source === lane && leaves === number);
  // What follows from a record is seen on its way.
  return [...said("get", taken), ...(records.length > 0 ? records : said("send", sent))];
}

/** `get 3 × vote yes`: what was said several times is named once. */
function said(verb: string, flights: readonly Flight[]): string[] {
  const notes = flights.map(({ arrow }) => arrow.note);
  const named = [...new Set(notes)].map((note) => {
    const count = notes.filter((other) => other === note).length;
    return count === 1 ? note : `${count} × ${note}`;
  });
  return named.length === 0 ? [] : [`${verb} ${named.join(" + ")}`];
}

/** One gets, several get. */
function inflected(said: string): string {
  return said.replace(/(^|, | and )(get|force|note|send)\b/g, "$1$2s");
}
