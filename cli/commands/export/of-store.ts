/** Keys of etcd or a database as the lines that an export of a cluster has. */

import type { Capabilities } from "../../../runtime/engines/engine.js";

/** The format of `exporter.ts`, which loads the storage. */
const FORMAT = 1;

export async function* exportedFrom(store: Required<Capabilities>["export"]): AsyncGenerator<string> {
  const takenAt = new Date().toISOString();
  yield line({ export: { format: FORMAT, cluster: await store.scope(), takenAt } });
  let keys = 0;
  for await (const { key, value, ...expires } of store.entries()) {
    keys += 1;
    const held = value instanceof Uint8Array ? { bytes: Buffer.from(value).toString("base64") } : { value };
    yield line({ key, ...held, ...expires });
  }
  yield line({ end: { keys, files: 0 } });
}

function line(entry: object): string {
  return `${JSON.stringify(entry)}\n`;
}
