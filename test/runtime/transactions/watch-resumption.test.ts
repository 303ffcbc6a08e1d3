/** Concurrent commits of a cluster can share the number in their position. A watch that resumes gets each later commit once. */

import { Random } from "../../../cli/prove/simulation/random.js";
import type { WatchEvent } from "../../../runtime/client.js";
import { withoutBatches } from "../../../runtime/transactions/public-store.js";
import { connect, GENEROUS, open, serve } from "../../fixture.js";
import { timeLimit } from "../../limits.js";
import { seed } from "../../sample.js";
import { t } from "../../tap.js";
import { take } from "./watching.js";

const random = new Random(seed, "watch resumption");
const cluster = await open({ temporary: true, replicas: 2, coordinators: 2, chaos: true });
const serving = await serve(cluster);
const link = await connect(serving.url);
t.teardown(async () => {
  await link.close();
  await serving.close();
  await cluster.close();
});

const numberOf = (event?: WatchEvent): string | undefined => event?.position.split(".").at(-1);
const keyOf = (event?: WatchEvent): string => String(event?.changes[0]?.key);
const events: WatchEvent[] = [];
/** The indexes of the events whose successor has the same number. */
const ties = (): number[] => [...events.keys()].filter((at) => numberOf(events[at]) === numberOf(events[at + 1]));
const resultPositions = new Map<string, string | undefined>();

async function write(key: string): Promise<void> {
  const options = random.pick([{}, { id: key }, { id: key }, { protocol: "2pc" }, { protocol: "3pc" }] as const);
  const result = await cluster.put(key, 1, options);
  if (result.outcome !== "committed") throw new Error(`${key} has not committed: ${JSON.stringify(result)}`);
  resultPositions.set(key, result.position);
}

withoutBatches(cluster);
// With these delays, the writes of the two coordinators reach the replicas in opposite orders.
await cluster.delay("c1", "n2", 40);
await cluster.delay("c2", "n1", 40);
const watch = cluster.watch();
await watch.started;
for (const inTime = timeLimit("commits have shared a number"); ties().length < 4 && inTime();) {
  await Promise.all([0, 1, 2, 3].map((index) => write(`key/${events.length + index}/`)));
  events.push(...(await take(watch, 4)));
}
await write("last");
events.push(...(await take(watch, 1)));

async function firstOverHttp(since: string): Promise<string | undefined> {
  const { body } = await fetch(`${serving.url}/v1/watch`, { headers: { "last-event-id": since } });
  let text = "";
  for await (const chunk of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    text += chunk;
    const id = /^data: .*\nid: (.*)\n/m.exec(text)?.[1];
    if (id) return id;
  }
  return undefined;
}

const NEXT_POSITION: Record<string, (since: string) => Promise<string | undefined>> = {
  watch: async (since) => (await take(cluster.watch({ since }), 1))[0]?.position,
  "a watch of one replica": async (since) => (await take(cluster.watch({ since, replica: "n2" }), 1))[0]?.position,
  "a watch over a connection": async (since) => (await take(link.watch({ since }), 1))[0]?.position,
  changes: async (since) => (await cluster.changes({ ...GENEROUS, since, limit: 1 })).events[0]?.position,
  "Last-Event-ID": firstOverHttp,
};

for (const [name, nextPosition] of Object.entries(NEXT_POSITION)) {
  t.test(`${name} continues with the next commit after any event`, async (t) => {
    const positions = events.map(({ position }) => position);
    t.same(await Array.fromAsync(positions.slice(0, -1), nextPosition), positions.slice(1));
    t.equal(new Set(positions).size, events.length);
  });
}

t.test("the result of a write has the position of its event", async (t) => {
  t.same(
    events.map((event) => resultPositions.get(keyOf(event))),
    events.map(({ position }) => position),
  );
});

t.test("a watch that resumes with another prefix misses nothing", async (t) => {
  t.ok(ties().length >= 4);
  for (const at of ties()) {
    const page = await cluster.changes({ ...GENEROUS, since: events[at]?.position, prefix: keyOf(events[at + 1]) });
    t.same(page.events, [events[at + 1]]);
  }
});

t.test("the position of a page follows all its commits", async (t) => {
  const paged: WatchEvent[] = [];
  for (let since = await watch.started; paged.length < events.length;) {
    const page = await cluster.changes({ ...GENEROUS, since, limit: 1 });
    paged.push(...page.events);
    since = page.position;
  }
  t.same(paged, events);
});

t.test("a position without a mark, as 0.12.0 gave it, continues after the first commit of its number", async (t) => {
  for (const event of events.slice(0, -1)) {
    const since = event.position.replace(/\.\w+\./, ".");
    const first = events.findIndex((other) => numberOf(other) === numberOf(event));
    t.same(await take(link.watch({ since }), 1), [events[first + 1]]);
  }
});
