/** Chooses the session cases: a covering array of the pairs of setting, setter, path and library. */

import { sample, takesAll } from "../../sample.js";
import { type Case, PATHS, type Subject } from "./subject.js";

/** The setter of a setting that has no variables. */
const STEPS = "its statements";

export function nameOf({ setting, setter, path, library }: Case): string {
  return `${setting.name}, set by ${setter}, ${path}, ${library}`;
}

/** The seed rotates the libraries, so another seed covers the same pairs with other cases. `--every-case` runs the full product. */
export function casesOf(subject: Subject): Case[] {
  const names = Object.keys(subject.libraries);
  const [first = 0] = sample([...names.keys()], { stride: names.length });
  const libraries = [...names.slice(first), ...names.slice(0, first)];
  const all = subject.settings.flatMap((setting) => {
    const setters = setting.variables ? (setting.setters ?? subject.setters) : [STEPS];
    const fitting = libraries.filter((library) => !setting.without?.includes(library));
    return setters.flatMap((setter) =>
      PATHS.flatMap((path) => fitting.map((library) => ({ setting, setter, path, library }))),
    );
  });
  return takesAll ? all : cover(all);
}

/** Takes the case with the most new pairs, until no case has a new pair. */
function cover(all: readonly Case[]): Case[] {
  const candidates = all.map((one) => ({ one, pairs: pairsOf(one) }));
  const covered = new Set<string>();
  const chosen = new Set<Case>();
  for (let wanted = candidates[0]?.pairs.length ?? 0; wanted > 0; wanted -= 1) {
    for (const { one, pairs } of candidates) {
      if (pairs.filter((pair) => !covered.has(pair)).length < wanted) continue;
      for (const pair of pairs) covered.add(pair);
      chosen.add(one);
    }
  }
  return all.filter((one) => chosen.has(one));
}

function pairsOf({ setting, setter, path, library }: Case): string[] {
  const values = [setting.name, setter, path, library];
  return values.flatMap((one, place) => values.slice(place + 1).map((other) => `${one} with ${other}`));
}
