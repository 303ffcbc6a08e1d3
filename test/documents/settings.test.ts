/** Settings for other tools that the pages show can be read by these tools. */

import { parse } from "yaml";
import { t } from "../tap.js";
import { allPages, textOf } from "./pages.js";

t.test("every example in YAML or JSON", async (t) => {
  const examples = allPages().flatMap((page) =>
    [...textOf(page).matchAll(/^```(?:yaml|json)\n(.*?)^```/gms)].map(([, text = ""]) => ({ page, text })),
  );
  t.ok(examples.length >= 3, `${examples.length} examples`);
  for (const { page, text } of examples) t.type(parse(text), "object", page);
});
