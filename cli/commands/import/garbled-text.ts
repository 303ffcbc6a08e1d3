/** Exports of 0.9.0 to 0.11.0 are not in ASCII. Their first line has a sample of text, which shows whether a shell has garbled them. */

import { tryOr } from "../../../runtime/support/thrown-values.js";
import { Problem } from "../../terminal/problem.js";
import type { FoundObject } from "./objects.js";

/** Stops at the first line that may have suffered. A shell turns letters into others beyond ASCII, or into "?", or drops them. */
export async function* unlessGarbled(objects: AsyncIterable<FoundObject>): AsyncGenerator<FoundObject> {
  let garbled: string | undefined;
  for await (const found of objects) {
    const { number, text = "" } = found;
    const sample: unknown = text.includes('"sample"') && tryOr(undefined, () => JSON.parse(text).export.sample);
    if (typeof sample === "string") garbled = /[éü]/.test(sample.normalize()) ? undefined : sample;
    else if (garbled !== undefined && mayBeGarbled(text, garbled)) {
      throw new Problem(
        `line ${number}: a shell has garbled the text of this export: its sample "éü" has become ${JSON.stringify(garbled)}. ` +
          'PowerShell does that with `>` and `|`. Export again. If you have changed these letters on purpose, remove "sample" from the first line',
      );
    }
    yield found;
  }
}

function mayBeGarbled(text: string, sample: string): boolean {
  const plain = text.includes("\\u") ? tryOr(text, () => JSON.stringify(JSON.parse(text))) : text;
  return sample === "" || /\P{ASCII}/u.test(plain) || [...sample].some((character) => plain.includes(character));
}
