/** Two programs read and write the same few keys at once, and the judge of histories finds an order for all that they saw. */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { checkHistory } from "../../../../cli/prove/history/check.js";
import { HistoryRecorder, type Micro, type Request } from "../../../../cli/prove/history/history.js";
import type { ReturningStore, Value } from "../../../../runtime/client.js";
import { nextRandom } from "../../../random.js";
import { rounds } from "../../../sample.js";
import { temporaryFolder } from "../../../storage/folder.js";
import { t } from "../../../tap.js";
import { SAMPLED_DATABASES } from "../jobs/joined.js";
import { everywhere } from "../jobs/shops.js";

const CLIENTS = 6;
const REQUESTS = rounds(25, 250);
const PREFIX = "k/";
const KEYS = ["a", "b", "c", "d"].map((name) => PREFIX + name);

function oneOf<T>(choices: readonly T[]): T {
  return choices[Math.floor(nextRandom() * choices.length)] as T;
}

/** Each value is written once, so that a read tells whose it is. */
function requestWith(value: number): Request {
  const [key, other] = [oneOf(KEYS), oneOf(KEYS)];
  const txn = (...steps: Micro[]): Request => ({ f: "txn", value: steps });
  return oneOf<Request>([
    { f: "get", key },
    { f: "put", key, value },
    txn(["r", other, null], ["w", key, value]),
    txn(["r", key, null], ["r", other, null]),
    txn(["w", key, -value], ["w", other, value]),
    txn(["scan", PREFIX, null], ["w", key, value]),
  ]);
}

/** Resolves with how it ended, and what it has read. */
async function send(shop: ReturningStore, request: Request): Promise<{ outcome: string; value?: unknown }> {
  if (request.f === "get") return { outcome: "committed", value: (await shop.get(request.key)).value };
  if (request.f === "put") return shop.put(request.key, request.value as Value);
  if (request.f === "delete") return shop.del(request.key);
  return shop.transaction(async (t) => {
    const done: Micro[] = [];
    for (const [kind, key, value] of request.value) {
      if (kind === "r") done.push([kind, key, (await t.get(key)).value ?? null]);
      else if (kind === "scan") {
        const { entries } = await t.scan({ prefix: key });
        done.push([kind, key, entries.map((entry) => [entry.key, entry.value])]);
      } else {
        t.put(key, value as Value);
        done.push([kind, key, value]);
      }
    }
    return done;
  });
}

everywhere(
  t,
  "keys are strictly serializable",
  async (t, [one, other]) => {
    const file = join(temporaryFolder(t), "history.jsonl");
    const recorder = new HistoryRecorder(file);
    let [written, committed] = [0, 0];
    const work = async (client: number) => {
      for (let count = 0; count < REQUESTS; count += 1) {
        written += 1;
        const request = requestWith(written);
        recorder.invoke(client, request);
        const { outcome, value } = await send(client % 2 ? one : other, request);
        if (outcome === "committed") {
          recorder.ok(client, value);
          committed += 1;
        } else if (outcome === "aborted") recorder.fail(client);
        else recorder.info(client);
      }
    };
    await Promise.all(Array.from({ length: CLIENTS }, (_, client) => work(client)));
    recorder.close();
    const lines = readFileSync(file, "utf8").trimEnd().split("\n");
    t.same(checkHistory(lines.map((line) => JSON.parse(line))).anomalies, []);
    t.ok(committed > written / 2, `${committed} of ${written} have committed`);
  },
  SAMPLED_DATABASES,
);
