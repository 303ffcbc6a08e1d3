/** Reads of keys that share statements: each gets its own values, seen after it was asked for. */

import { AyesError } from "../../../runtime/api/errors.js";
import { SharedRuns } from "../../../runtime/async/shared-runs.js";
import { t } from "../../tap.js";

/** The next statement begins after those have heard whose reads have ended. */
const heard = () => new Promise((resolve) => setImmediate(resolve));

type Ended = { end(error?: Error): void; keys: readonly string[] };

/** Reads whose statements end when the test says so. */
function held(most: number): { reads: SharedRuns<{ values: string[]; at: number }>; statements: Ended[] } {
  const statements: Ended[] = [];
  const reads = new SharedRuns(
    (keys) => {
      const at = statements.length;
      return new Promise<{ values: string[]; at: number }>((resolve, reject) => {
        const end = (error?: Error) => (error ? reject(error) : resolve({ values: keys.map((key) => `${key}!`), at }));
        statements.push({ end, keys });
      });
    },
    { maxKeys: most, partOf: (seen, start, end) => ({ ...seen, values: seen.values.slice(start, end) }) },
  );
  return { reads, statements };
}

async function oneByOne(reads: ReturnType<typeof held>["reads"]) {
  const begun = [];
  for (const key of ["a", "b", "c", "d"]) {
    begun.push(reads.run([key]));
    await heard();
  }
  return begun;
}

t.test("reads that begin together share a statement", async (t) => {
  const { reads, statements } = held(3);
  for (const key of ["a", "b"]) void reads.run([key]);
  await heard();
  t.same(
    statements.map(({ keys }) => keys),
    [["a", "b"]],
  );
});

t.test("those that come while others are under way go together", async (t) => {
  const { reads, statements } = held(3);
  const first = await oneByOne(reads);
  const later = [["e"], ["f", "g"], ["h"], []].map((keys) => reads.run(keys));
  t.equal(statements.length, 4, "the first ones begin at once, side by side");
  statements[1]?.end();
  t.same(await first[1], { values: ["b!"], at: 1 });
  await heard();
  t.same(statements[4]?.keys, ["e", "f", "g"], "as many as one statement takes");
  statements[4]?.end();
  t.same(await Promise.all(later.slice(0, 2)), [
    { values: ["e!"], at: 4 },
    { values: ["f!", "g!"], at: 4 },
  ]);
  await heard();
  t.same(statements[5]?.keys, ["h"]);
  statements[5]?.end();
  t.same(await Promise.all(later.slice(2)), [
    { values: ["h!"], at: 5 },
    { values: [], at: 5 },
  ]);
});

t.test("an error is that of all who share the statement, and of no others", async (t) => {
  const { reads, statements } = held(3);
  const first = await oneByOne(reads);
  const later = ["e", "f"].map((key) => reads.run([key]));
  for (const { end } of statements.slice(0, 4)) end();
  await Promise.all(first);
  await heard();
  statements[4]?.end(new Error("away"));
  for (const read of later) await t.rejects(read, /away/);
  await heard();
  const next = reads.run(["g"]);
  await heard();
  statements[5]?.end();
  t.same((await next).values, ["g!"]);
});

t.test("a run that times out takes along only the callers that have waited since its start", async (t) => {
  const { reads, statements } = held(1);
  const failed: string[] = [];
  const read = (key: string) => void reads.run([key]).catch(() => failed.push(key));
  for (const key of "abcdefg") read(key);
  await heard();
  statements[0]?.end(new AyesError("too-large"));
  await heard();
  t.same(failed, ["a"], "another error concerns only its own callers");
  read("h");
  statements[1]?.end(new AyesError("unavailable"));
  await heard();
  t.same(failed, ["a", "b", "f", "g"]);
  t.equal(statements.map(({ keys }) => keys).join(""), "abcdeh");
});
