/** The dashboard loads all style sheets together, so two views that choose the same class name would style each other. */

import { readdirSync, readFileSync } from "node:fs";
import { t } from "../../tap.js";

const DASHBOARD = new URL("../../../../cli/dashboard/", import.meta.url);
/** The files that each style sheet is for. The other sheets have the parts that all views share. */
const OWNERS: Readonly<Record<string, RegExp>> = {
  "living.css": /^views\/living\//,
  "jobs.css": /^views\/(jobs|overview)\//,
  "hand.css": /^views\/voting\//,
  "overview.css": /^(shell\/|views\/(overview\/|past))/,
  "begin.css": /^views\/(begin|cluster|tours|lab|past|overview\/)/,
  "player.css": /^(player\/|views\/(living\/|playground|lab))/,
  "picture.css": /^(parts\/windowed|views\/(picture|drawn|detail|learned|transactions))/,
};

const read = (path: string): string => readFileSync(new URL(path, DASHBOARD), "utf8");
const components = readdirSync(DASHBOARD, { recursive: true, encoding: "utf8" })
  .filter((path) => path.endsWith(".tsx") && !path.startsWith("room"))
  .map((path) => {
    const attributes = read(path).match(/(?<=class=)("[^"]*"|\{.*?\}[\s>])/g) ?? [];
    const literals = attributes.flatMap((attribute) => attribute.match(/"[^"]*"|`[^`$]*/g) ?? []);
    return { path: path.replaceAll("\\", "/"), classes: new Set(literals.join(" ").match(/[\w-]+/g)) };
  });

for (const [sheet, owner] of Object.entries(OWNERS)) {
  const unscoped = new Set(read(`style/${sheet}`).match(/(?<=^ *\.)[\w-]+(?=,$| \{$)/gm));
  const reached = components
    .filter(({ path }) => !owner.test(path))
    .flatMap(({ path, classes }) => [...unscoped].flatMap((name) => (classes.has(name) ? `.${name} in ${path}` : [])));
  t.same(reached, [], `${sheet} reaches no other view`);
}
