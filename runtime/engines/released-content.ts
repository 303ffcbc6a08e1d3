/** Answers a transaction whose staged content is no longer available, which is normal for the repetition of a transaction that has committed. */

import type { FileRow } from "../../actors/data/file.js";
import type { Why } from "../api/errors.js";
import type { Result } from "../api/operations.js";
import type { Content } from "../encoding/file-contents.js";
import { compact } from "../support/defined-properties.js";
import type { ContentOf } from "../validation/file-operations.js";
import type { CheckedTransaction } from "../validation/transactions.js";
import type { Engine } from "./engine.js";

/** The reason of the outcome `unknown` for an id that has committed, but perhaps with another request. */
export const NOT_COMPARABLE = {
  code: "no-content",
  detail:
    "a transaction has committed under this id, but Ayes cannot tell whether it was this request, because the staged content is no longer available. This call has written nothing",
  next: "stage the content again and repeat the call, which then reports the commit or id-reused",
} as const satisfies Why;

/**
 * Answers a request whose id has committed. The fingerprint of a request covers the rows of its files. So `resend` gets the contents of the
 * stored files, and the engine compares the request like any other repetition.
 */
export async function compareWithCommit(
  engine: Pick<Engine, "snapshot">,
  txn: string,
  { staged: files = new Map() }: CheckedTransaction,
  resend: (contentOf: ContentOf) => Promise<Result>,
): Promise<Result> {
  const contents = new Map<string, Content>();
  for (const [key, { staged, digest }] of files) {
    if (contents.has(staged)) continue;
    const reading = engine.snapshot({ keys: [key] });
    // An error would tell the caller that the transaction has not committed.
    const row = (await reading.catch(() => undefined))?.entries[0]?.value as FileRow | undefined;
    if (!row || row.digest !== digest) return { outcome: "unknown", txn, why: NOT_COMPARABLE };
    contents.set(staged, { size: row.size, digest, ...compact({ inline: row.inline, chunks: row.chunks }) });
  }
  return resend((staged) => contents.get(staged) as Content);
}
