/** Copies the pictures that the documents show from where the tests have put them: `npm run update:pictures`. */

import { cpSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { PICTURES } from "./pictures.js";

const KEPT = join(PICTURES, "..", "..", "docs", "pictures");
const CHOSEN = [
  "first-page",
  "transaction-1280-light",
  "doubt-1280-dark",
  "load-1280-dark",
  "saga-1280-light",
  "player",
];

mkdirSync(KEPT, { recursive: true });
for (const name of CHOSEN) cpSync(join(PICTURES, `${name}.png`), join(KEPT, `${name}.png`));
