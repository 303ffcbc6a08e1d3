/** Copies staged contents to replicas that lack them: they have joined, or were away, since the upload came. */

import { AyesError } from "../../api/errors.js";
import { CHUNK_BYTES } from "../../encoding/file-contents.js";
import { newId } from "../../encoding/ids.js";
import { forEach, type Keeper, type Reading } from "./keeper.js";

export async function spread(name: string, keepers: readonly Keeper[]): Promise<void> {
  const lacking: Keeper[] = [];
  let source: Keeper | undefined;
  await forEach(keepers, async (keeper) => {
    if (await keeper.holds(name)) source ??= keeper;
    else lacking.push(keeper);
  });
  if (lacking.length === 0) return;
  const reading = await source?.open(name, "staged");
  if (!reading) return;
  try {
    // One that is lost meanwhile votes no.
    await forEach(keepers, async (keeper) => lacking.includes(keeper) && copy(reading, name, keeper));
  } finally {
    await reading.close();
  }
}

async function copy(reading: Reading, name: string, keeper: Keeper): Promise<void> {
  const file = await keeper.stage(newId());
  try {
    const chunk = Buffer.allocUnsafeSlow(CHUNK_BYTES);
    for (let position = 0; position < reading.size;) {
      const length = await reading.read(chunk, position);
      if (length === 0) throw new AyesError("storage-failed", "a staged file ended before its expected size");
      await file.write(chunk.subarray(0, length), position);
      position += length;
    }
    await file.seal(name);
  } finally {
    await file.drop();
  }
}
