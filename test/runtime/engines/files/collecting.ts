/** Runs the collector of another application, as if the grace period of all uploads had ended. */

import { until } from "../../../../cli/terminal/polling.js";
import { Child } from "../../../crash/kill-loop.js";
import type { Place } from "./places.js";

/** Resolves with the numbers of chunks and marks, once the collector has examined every upload. */
export async function collect({ url, count }: Place): Promise<{ chunks: number; marks: number }> {
  const child = new Child(new URL("./collecting-program.js", import.meta.url), [url]);
  const isDone = async (): Promise<boolean> =>
    (await count("content-header")) + (await count("content-tombstone")) === 0;
  await until("every upload has been examined", isDone).finally(() => child.kill());
  return { chunks: await count("chunk"), marks: await count("content") };
}
