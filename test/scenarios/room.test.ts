/** The rows on people who vote. The guests send the requests of the room's page, which `browser/` tests with a browser. */

import { until } from "../../cli/terminal/polling.js";
import { startAyes } from "../cli/ayes.js";
import { Guest } from "../runtime/server/room/room-guest.js";
import { temporaryFolder } from "../storage/folder.js";
import { contains, t } from "../tap.js";
import { wordsOf } from "./served.js";
import { requirement } from "./table.js";

const top = t;
const folder = temporaryFolder(t);
type Room = {
  server: Awaited<ReturnType<typeof startAyes>>;
  ann: Guest;
  bob: Guest;
  cara: Guest;
  dan: Guest;
  eve: Guest;
};
const rooms = new Map<string, Room>();
const committed: string[] = [];

/** The rows with the same command share one room. Its cluster has three replicas, so ann and eve vote at the same node. */
async function roomOf(command: string): Promise<Room> {
  const running = rooms.get(command);
  if (running) return running;
  const server = await startAyes(folder, [...wordsOf(command), "--port", "0", "--json"]);
  top.teardown(() => server.kill());
  const { room: url } = JSON.parse(server.ready);
  const [ann, bob] = [await Guest.enter(url, "ann"), await Guest.enter(url, "bob")];
  const [dan, eve] = [await Guest.enter(url, "dan"), await Guest.enter(url, "eve")];
  const room = { server, ann, bob, dan, eve, cara: await Guest.enter(url, "cara", "coordinator") };
  rooms.set(command, room);
  return room;
}

async function propose(
  { ann, bob, cara, dan, eve }: Room,
  proposal: { text: string; seconds?: number },
): Promise<void> {
  const { status, body } = await cara.post("proposals", proposal);
  if (status !== 200) throw new Error(JSON.stringify(body));
  await Promise.all(
    [ann, bob, dan, eve].map((guest) =>
      until("the proposal arrives", () => guest.scene?.round?.text === proposal.text),
    ),
  );
}

async function agree(...guests: Guest[]): Promise<void> {
  for (const guest of guests) await guest.post("votes", { vote: "commit" });
}

requirement("People log in", async (t, next) => {
  const room = await roomOf(next());
  const { ann, bob, cara, dan, eve } = room;
  await ann.post("messages", { text: "hello" });
  for (const guest of [bob, cara]) t.match(await guest.hears("hello"), { name: "ann" });
  for (const [text, vote, state] of [
    ["tea", "commit", "committed"],
    ["gin", "abort", "aborted"],
  ] as const) {
    await propose(room, { text });
    await agree(ann, bob, dan);
    await eve.post("votes", { vote });
    for (const guest of [ann, bob, cara])
      t.match(await guest.sees(state, text), { sentence: contains(`Global ${vote}`) });
  }
  committed.push("tea");
});

requirement("A missing vote", async (t, next) => {
  const room = await roomOf(next());
  // The coordinator chooses the time for each proposal.
  await propose(room, { text: "rum", seconds: 2 });
  await agree(room.ann, room.dan, room.eve);
  t.match(await room.ann.sees("aborted", "rum"), { sentence: /^Global abort: .*bob.* did not arrive in time/ });
});

requirement("After the coordinator's crash", async (t, next) => {
  const room = await roomOf(next());
  const { ann, bob, cara } = room;
  await propose(room, { text: "milk" });
  await agree(ann, room.dan, room.eve);
  t.match(await cara.post("crash", { at: "partial-decision" }), { status: 200 });
  await bob.post("votes", { vote: "commit" });
  await bob.sees("committed", "milk");
  committed.push("milk");
  await until("bob learns it from a participant", () =>
    /n[13].* told n2 \(bob\) .*committed/.test(`${bob.scene?.round?.learned}`),
  );
});

requirement("A person's committed texts", async (t, next) => {
  const command = next();
  const room = await roomOf(command);
  // The rows above have committed two texts, unless this row runs alone.
  for (const text of ["cake", "jam"].slice(committed.length)) {
    await propose(room, { text });
    await agree(room.ann, room.bob, room.dan, room.eve);
    await room.ann.sees("committed", text);
    committed.push(text);
  }
  await room.server.kill();
  rooms.delete(command);
  const { ann, bob } = await roomOf(command);
  await until("the texts have arrived", () => Boolean(ann.scene?.file && bob.scene?.file));
  t.same([ann.scene?.file, bob.scene?.file], Array(2).fill(`${committed.join("\n")}\n`));
});
