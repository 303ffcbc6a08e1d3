/** The chunks that wait for their turn: during an outage, after the failure of a single chunk, and with a synchronous database. */

import { AyesError } from "../../../../runtime/api/errors.js";
import { deferred } from "../../../../runtime/async/deferred.js";
import { ChunkQueue } from "../../../../runtime/engines/files/chunk-queue.js";
import { t } from "../../../tap.js";

const DOWN = new AyesError("unavailable");

t.test("the waiting chunks fail with an outage, and later chunks are tried again", async (t) => {
  const queue = new ChunkQueue();
  let tries = 0;
  const fail = async (): Promise<never> => {
    tries += 1;
    throw DOWN;
  };
  const results = await Promise.allSettled(Array.from({ length: 40 }, () => queue.run(fail)));
  t.equal(results.filter(({ status }) => status === "rejected").length, 40);
  t.ok(tries <= 4);
  t.equal(await queue.run(async () => "sent"), "sent");
});

t.test("a chunk that fails while others succeed fails alone", async (t) => {
  const [queue, lost] = [new ChunkQueue(), deferred<string>()];
  const failing = t.rejects(
    queue.run(() => lost.promise),
    { code: "unavailable" },
  );
  const send = async (index: number): Promise<void> => {
    if (index === 5) lost.reject(DOWN);
  };
  await t.resolves(Promise.all(Array.from({ length: 40 }, (_, index) => queue.run(() => send(index)))));
  await failing;
});

t.test("the event loop turns before each chunk, and a closed queue sends no more", async (t) => {
  const queue = new ChunkQueue();
  let hasTurned = false;
  setImmediate(() => (hasTurned = true));
  t.equal(await queue.run(async () => hasTurned), true);
  const waiting = queue.run(async () => "sent");
  queue.close();
  await t.rejects(waiting, { code: "closed" });
});
