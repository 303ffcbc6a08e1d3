/** Sells one item, and kills its own process at the given step of the commit. */

import { disk } from "../../../../runtime/client.js";
import { openShop, type Place, participantsAt } from "./copied-shop.js";

export type Sale = { place: Place; step: string; id: number; uploads: { name: string; folder: string }; key: string };

const { place, step, id, uploads, key } = JSON.parse(String(process.argv[2])) as Sale;
const participants = participantsAt(place);
const counts = { prepare: 0, end: 0 };
let last: Promise<unknown> = Promise.resolve();

function reach(moment: string): void {
  if (moment === step) process.kill(process.pid, "SIGKILL");
}

/** The participants take turns, so that each step leaves a known number of them prepared. */
function inTurn(branch: object, method: string, call: keyof typeof counts): void {
  const original = Reflect.get(branch, method).bind(branch);
  Reflect.set(branch, method, (...given: unknown[]) => {
    last = last.then(async () => {
      counts[call] += 1;
      reach(`before ${call} ${counts[call]}`);
      const answer = await original(...given);
      reach(`after ${call} ${counts[call]}`);
      return answer;
    });
    return last;
  });
}

for (const store of Object.values(participants.stores)) {
  const begin = store.begin.bind(store) as (...given: unknown[]) => Promise<object>;
  Reflect.set(store, "begin", async (...given: unknown[]) => {
    const branch = await begin(...given);
    inTurn(branch, "prepare", "prepare");
    inTurn(branch, "end", "end");
    return branch;
  });
}

const { app } = await openShop(place, participants);
const pictures = app.uploads(uploads.name, disk(uploads.folder));
await app.transaction(async (t) => {
  await (await t.join("orders")).query(`insert into sold values (${id})`);
  await (await t.join("stock")).query(`insert into sold values (${id})`);
  await (await t.join("objects")).put(String(id), "sold");
  if (place.log === "cluster") await t.folder("site").write(String(id), "sold");
  await pictures.keep(key, { transaction: t });
  t.put(["sold", id], true);
});
throw new Error(`the commit has not reached the step "${step}"`);
