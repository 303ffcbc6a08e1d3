/** One request at a time on three replicas, beside three files that are flushed side by side: what the disk allows. */

import { fork } from "node:child_process";
import { once } from "node:events";
import { open } from "../../runtime/client.js";
import { atMost, type Row, ratio } from "./applications.js";
import { withDisk } from "./chain.js";
import { flushingThreads } from "./flushing-threads.js";
import { costOf, inTurn, type Measured, measure, medians } from "./in-turn.js";

const FIRST_SECOND = new URL("./first-second.js", import.meta.url);
const WARM_UP = 20_000;
const KEYS = 100_000;
const VALUE = "v".repeat(98);

export function aloneRows(rounds: number, forMs: number): Promise<Row[]> {
  return withDisk(async ({ sideBySide }) => {
    const cold: Measured[] = [];
    const beside: Measured[] = [];
    for (let round = 0; round < rounds; round += 1) {
      cold.push(await firstSecond());
      beside.push(await measure(sideBySide, 1, 1000));
    }
    const cluster = await open({ temporary: true, aborts: "throw" });
    const threads = flushingThreads();
    const keyOf = (count: number) => `key/${(count * 7919) % KEYS}`;
    const works = {
      disk: sideBySide,
      threads: threads.flush,
      put: (count: number) => cluster.put(keyOf(count), VALUE),
      change: (count: number) =>
        cluster.transaction(async (t) => t.put(keyOf(count), (await t.get(keyOf(count))).value ?? VALUE)),
    };
    const { disk, threads: bare, put, change } = await inTurn(works, { atOnce: 1, rounds, forMs, warmUp: WARM_UP });
    await Promise.all([cluster.close(), threads.close()]);
    const row = (name: string, ours: Measured, flushes: Measured, least: number) => {
      const rates = ratio(`${name} / three flushes`, ours.rate, flushes.rate, least);
      return { ...rates, of: `${rates.of}; ${costOf(ours)} beside ${costOf(flushes)}` };
    };
    return [
      row("a lone put", put, disk, 0.8),
      row("a lone put in the first second", medians(cold), medians(beside), 0.5),
      row("a function that changes a key", change, disk, 0.6),
      row("three threads that only flush", bare, disk, 0.8),
      atMost("p99 of a lone put / of three flushes", put.p99Ms, disk.p99Ms, 1.5),
    ];
  });
}

async function firstSecond(): Promise<Measured> {
  const program = fork(FIRST_SECOND);
  const ended = once(program, "exit");
  const [measured] = await once(program, "message");
  await ended;
  return measured as Measured;
}
