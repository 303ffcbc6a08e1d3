/** Commits changes of files, unless the files differ from what the operator has seen. */

import type { FilePage, StagedContent } from "../../../../runtime/api/files.js";
import { ask, part, Refusal, tell, upload } from "../../live/ask.js";
import { textbook } from "../../live/cluster.js";

/** Without a version, no file was at that path. */
export type Seen = { path: string; version?: string | undefined };

export async function see(path: string): Promise<Seen> {
  const { files } = await ask<FilePage>("v1/files", { prefix: path, limit: "1" }).catch((error: Refusal) => {
    if (error.code === "not-found") return { files: [] };
    throw error;
  });
  return { path, version: files.find((file) => file.path === path)?.version };
}

export async function changeFiles(operations: readonly object[], seen: readonly Seen[]): Promise<void> {
  const checks = seen.map(({ path, version }) => ({ path, is: version ? "version" : "absent", version }));
  try {
    await tell("v1/transactions", "files", { ...textbook(), operations, checks });
  } catch (error) {
    const { code, file } = error as Refusal;
    if (code !== "check-failed" || file === undefined) throw error;
    const state = seen.some(({ path, version }) => path === file && version)
      ? "has changed meanwhile"
      : "exists already";
    throw new Refusal(code, `${file} ${state}, so nothing was written`, "look at that file, and begin again");
  }
}

/** The content is staged first, because a browser may not send the type `text/plain` to the route for files. */
export async function writeFile(
  file: File,
  seen: Seen,
  signal: AbortSignal,
  sent: (bytes: number) => void,
): Promise<void> {
  const content = await upload<StagedContent>("v1/contents", file, signal, sent);
  try {
    await changeFiles([{ op: "writeFile", path: seen.path, content, ...(file.type && { type: file.type }) }], [seen]);
  } catch (error) {
    // Staged content also expires by itself, so only the first error matters.
    await tell(`v1/contents/${part(content.staged)}`, "files", {}, "DELETE").catch(() => undefined);
    throw error;
  }
}
