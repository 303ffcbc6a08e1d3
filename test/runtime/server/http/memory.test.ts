/** Clients that do not read their answers take no memory from small requests, and are cut off when others need it. */

import { Writable } from "node:stream";
import {
  countUnread,
  MEMORY_BYTES,
  requireMemory,
  requireRoomToAnswer,
} from "../../../../runtime/server/http/protocol/memory.js";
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

t.test("unread answers", async (t) => {
  let now = 1000;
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
