/** Clients that do not read their answers take no memory from small requests, and are cut off when others need it. */

import { Writable } from "node:stream";
import {
  countUnread,
  MEMORY_BYTES,
  requireMemory,
  requireRoomToAnswer,
  Share,
} from "../../../../runtime/server/http/protocol/memory.js";
import { open } from "../../../fixture.js";
import { t } from "../../../tap.js";

const MIB = 1024 * 1024;

/** An answer of which a client reads nothing. */
function unreadAnswer(bytes: number): Writable {
  const answer = new Writable({ write: () => undefined });
  const piece = Buffer.alloc(MIB);
  for (let length = 0; length < bytes; length += MIB) answer.write(piece);
  countUnread(answer);
  return answer;
}

t.test("a backlog has some room while stalled streams have taken all of theirs", async (t) => {
  const [stalled, recording] = [new Share(), new Share()];
  t.teardown(() => [stalled, recording].map((share) => share.end()));
  stalled.hold(0.75 * MEMORY_BYTES);
  t.notOk(new Share().tryAdd(MIB));
  t.ok(recording.tryQueue(0.1 * MEMORY_BYTES));
  t.notOk(recording.tryQueue(0.1 * MEMORY_BYTES));
});

t.test("a backlog can take half of the budget", async (t) => {
  const recording = new Share();
  t.teardown(() => recording.end());
  let bytes = 0;
  while (recording.tryQueue(MIB)) bytes += MIB;
  t.equal(bytes / MIB, Math.ceil(MEMORY_BYTES / MIB / 2));
});

t.test("unread streams of a mounted dashboard take no room from other requests", async (t) => {
  await using app = await open({ temporary: true, replicas: 1 });
  await app.put("large", "x".repeat(500_000));
  const [dashboard, others] = [app.dashboard(), new Share()];
  t.teardown(() => others.end());
  others.hold(0.75 * MEMORY_BYTES - 2 * MIB);
  const get = (path: string, headers = {}) => dashboard(new Request(`http://localhost/v1/${path}`, { headers }));
  const unread: Response[] = [];
  while (unread.length < 8)
    unread.push(await get("scan", { accept: "application/x-ndjson" }), await get("watch?since=begin"));
  t.equal((await get("keys/large")).status, 200);
  await Promise.all(unread.map(({ body }) => body?.cancel()));
});

t.test("unread answers", async (t) => {
  let now = performance.now() + 1000;
  t.intercept(performance, "now", { value: () => now });
  const answers = Array.from({ length: 3 }, () => unreadAnswer(MEMORY_BYTES / 4));
  t.throws(() => requireRoomToAnswer(MIB), { code: "overloaded" }, "large answers have their part");
  t.doesNotThrow(() => requireRoomToAnswer(1000));
  t.doesNotThrow(() => requireMemory(MIB), "what is left is for requests");
  now += 4000;
  t.throws(() => requireRoomToAnswer(MIB), { code: "overloaded" });
  t.notOk(
    answers.some(({ destroyed }) => destroyed),
    "a slow client has some time",
  );
  answers[0]?.write(Buffer.alloc(1));
  now += 2000;
  t.throws(() => requireRoomToAnswer(MIB), { code: "overloaded" });
  t.same(
    answers.map(({ destroyed }) => destroyed),
    [false, true, true],
  );
  await new Promise(setImmediate);
  now += 1000;
  t.doesNotThrow(() => requireRoomToAnswer(MIB));
  answers[0]?.destroy();
});
