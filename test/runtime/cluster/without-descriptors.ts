/** An application that uses up its file descriptors before each call, and prints the code with which the call fails. */

import { closeSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { asAyesError } from "../../../runtime/api/errors.js";
import { tokensPath } from "../../../runtime/cluster/data-folder/token-file.js";
import { Examiner } from "../../../runtime/cluster/examiner/examiner.js";
import { offerCopy } from "../../../runtime/cluster/maintenance/copy-transfer.js";
import { addToken } from "../../../runtime/server/access/token-desk.js";
import { Tokens } from "../../../runtime/server/access/tokens.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { open } from "../../fixture.js";

const [data = ""] = process.argv.slice(2);

async function withoutDescriptors(name: string, call: () => unknown): Promise<void> {
  const take = (): number | undefined => tryOr(undefined, () => openSync(process.execPath, "r"));
  const taken: number[] = [];
  for (let file = take(); file !== undefined; file = take()) taken.push(file);
  let code = "no error";
  try {
    await call();
  } catch (error) {
    code = asAyesError(error).code;
  }
  for (const file of taken) closeSync(file);
  console.log(`${name}: ${code}`);
}

/** The background check closes its examiner before Node has reported that the process could not be created. */
function examine(): Promise<void> {
  const examiner = new Examiner();
  examiner.close();
  return examiner.ended;
}

await withoutDescriptors("the first examiner", examine);
const cluster = await open({ data, replicas: 1 });
await cluster.files.write("large", Buffer.alloc(300_000));
await withoutDescriptors("a later examiner", examine);
await withoutDescriptors("verify", () => cluster.verify());
await withoutDescriptors("read", () => cluster.files.read("large"));

// The line is lost before any piece was asked for, so the offer uses neither the line nor the store.
const copy = { folder: join(data, "copies"), identity: { cluster: "", node: "n2" }, epoch: 1 };
mkdirSync(join(copy.folder, "lmdb"), { recursive: true });
await withoutDescriptors("the removal of a copy", () => {
  offerCopy(undefined as never, undefined as never, copy).end();
  return setImmediate();
});

const tokens = new Tokens(tokensPath(data));
const { secret } = await addToken(data, { name: "ann", role: "admin" });
await withoutDescriptors("a changed token file", () => tokens.find(secret));
console.log(`the token afterwards: ${tokens.find(secret)?.name}`);

const interrupted = cluster.verify().then(
  ({ whole }) => `whole is ${whole}`,
  (error: unknown) => asAyesError(error).code,
);
await cluster.close();
console.log(`verify during close: ${await interrupted}`);
