/** The keys and files of etcd or a database, as the lines that an export of a cluster has. */

import { type FileRow, pathIn } from "../../../actors/data/file.js";
import { escapeValue } from "../../../runtime/encoding/values.js";
import type { Capabilities, CopiedEntry } from "../../../runtime/engines/engine.js";
import { base64 } from "../../statements/json.js";
import { exportLine, headerOf } from "./header.js";

type Source = Required<Capabilities>["export"];

export async function* exportedFrom(store: Source): AsyncGenerator<string> {
  yield exportLine(headerOf(await store.scope(), Date.now()));
  const counts = { keys: 0, files: 0 };
  for await (const entry of store.entries()) {
    counts[entry.content ? "files" : "keys"] += 1;
    if (entry.content) yield* fileLines(pathIn(String(entry.key)) ?? "", entry.value as FileRow, entry.content);
    else yield exportLine(keyLine(entry));
  }
  yield exportLine({ end: counts });
}

/** The lines of the keys, for a table. */
export async function* keysFrom(store: Source): AsyncGenerator<object[]> {
  for await (const entry of store.entries()) if (!entry.content) yield [keyLine(entry)];
}

function keyLine({ key, value, expiresAt }: CopiedEntry): object {
  return {
    key,
    ...(value instanceof Uint8Array ? { bytes: base64(value) } : { value: escapeValue(value) }),
    expiresAt,
  };
}

async function* fileLines(file: string, row: FileRow, content: AsyncIterable<Uint8Array>): AsyncGenerator<string> {
  const { type, modified: modifiedAt, inline, size, digest } = row;
  yield exportLine({ file, type, modifiedAt, ...(inline === undefined ? { size, digest } : { bytes: inline }) });
  if (inline === undefined) for await (const chunk of content) yield exportLine({ more: base64(chunk) });
}
