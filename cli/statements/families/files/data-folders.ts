/** Keeps a download from deleting or replacing the storage of a running cluster. */

import { existsSync } from "node:fs";
import { realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { tryOr } from "../../../../runtime/support/thrown-values.js";
import { onDisk } from "../../../terminal/local-problem.js";
import { Problem } from "../../../terminal/problem.js";

/** What a cluster cannot do without. After `--data .`, the other files of a data folder belong to the user. */
const VITAL = /^(nodes|lock|epochs|in-sync|cluster|participant|tokens|validators|folders)(\.json)?$/i;

/** `paths` are the files below `root` that the download would write or delete. */
export async function requireNoLiveData(root: string, paths: readonly string[]): Promise<void> {
  const real = await onDisk(root, realpath(root));
  const folders = new Set<string>();
  for (const path of paths) {
    for (let place = join(real, path); place !== dirname(place); place = dirname(place))
      if (VITAL.test(basename(place))) folders.add(dirname(place));
  }
  for (const folder of [...folders].filter((one) => existsSync(join(one, "nodes")))) {
    const { holderText, ownerOf } = await import("../../../../runtime/cluster/data-folder/lock-file.js");
    // `ownerOf` throws for a mere copy of a folder that is in use.
    const holder = tryOr(undefined, () => ownerOf(folder));
    if (!holder) continue;
    throw new Problem(
      `the copy would delete or replace files of the data folder ${JSON.stringify(folder)}, which is in use by ${holderText(holder)}. No local file was changed. Copy into another folder`,
    );
  }
}
