/** Exports of 0.9.0 to 0.11.0 are not in ASCII. Their first line has a sample of text, which shows whether a shell has garbled them. */

import { tryOr } from "../../../runtime/support/thrown-values.js";
import { Problem } from "../../terminal/problem.js";
import { Spool } from "../export/spool.js";
import type { FoundObject } from "./objects.js";

const SAMPLE = "éü";
const BEYOND_ASCII = /\P{ASCII}/u;
/** The objects of one write to the temporary file. A line of a large file has more than 1 MiB. */
const BATCH = 32;

/** After a garbled sample, the objects wait in a temporary file until it is certain that none of them has suffered. */
export async function* unlessGarbled(objects: AsyncIterable<FoundObject>): AsyncGenerator<FoundObject> {
  let held: { sample: string; spool: Spool<FoundObject> } | undefined;
  const batch: FoundObject[] = [];
  try {
    for await (const found of objects) {
      const sample = garbledSampleIn(found);
      if (sample !== undefined) held ??= { sample, spool: await Spool.create() };
      else if (held && mayBeGarbled(found, held.sample)) throw refusal(found.number, held.sample);
      if (!held) yield found;
      else if (batch.push(found) === BATCH) await held.spool.add(batch.splice(0));
    }
    if (held) yield* held.spool.items();
    yield* batch;
  } finally {
    await held?.spool.close();
  }
}

function garbledSampleIn({ text }: FoundObject): string | undefined {
  const sample: unknown = text?.includes('"sample"') && tryOr(undefined, () => JSON.parse(text).export.sample);
  if (typeof sample !== "string") return undefined;
  // A shell garbles both letters, and an edit may replace one. Some editors save a letter and its accent as two characters.
  return [...SAMPLE].some((letter) => sample.normalize().includes(letter)) ? undefined : sample;
}

/** A shell turns letters into others beyond ASCII, or into a substitute such as "?". Dropped letters leave no trace. */
function mayBeGarbled({ text = "" }: FoundObject, sample: string): boolean {
  const plain = text.includes("\\u") ? tryOr(text, () => JSON.stringify(JSON.parse(text))) : text;
  return sample === "" || BEYOND_ASCII.test(plain) || [...sample].some((character) => plain.includes(character));
}

function refusal(line: number, sample: string): Problem {
  return new Problem(
    `line ${line}: a shell has garbled the text of this export: its sample "${SAMPLE}" has become ${JSON.stringify(sample)}. ` +
      "PowerShell does that with `>` and `|`. Export again. " +
      'If you have changed these letters on purpose, remove "sample" from the first line',
  );
}
