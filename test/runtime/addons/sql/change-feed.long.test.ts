/** From any position, a watch reports each later commit once and in order, whatever happens to the numbers of the change feed. */

import { Random } from "../../../../cli/prove/simulation/random.js";
import { until } from "../../../../cli/terminal/polling.js";
import type { ReturningStore, Stores, WatchEvent } from "../../../../runtime/client.js";
import { gateRounds, gateSample, rounds, seeds } from "../../../sample.js";
import { SKIP, sampledKinds, startSqlServer } from "../../../servers/sql-servers.js";
import { t } from "../../../tap.js";
import { type Counts, History } from "./change-feed-history.js";

const STEPS = 70;

const totalOf = (counts: Counts) => Object.values(counts).reduce((sum, count) => sum + count, 0);

/** Reads pages until one is empty. Each call has the shortest deadline, which must be enough to pass a gap. */
async function eventsSince(
  shop: ReturningStore<Stores>,
  position: string,
  limit: number,
  count: number,
): Promise<WatchEvent[]> {
  const events: WatchEvent[] = [];
  let since = position;
  await until(`${count} events have come`, async () => {
    const page = await shop.changes({ since, limit, deadlineMs: 1 });
    events.push(...page.events);
    since = page.position;
    return events.length >= count && page.events.length === 0;
  });
  return events;
}

/** The values that the events give each key, and those that they should give it. */
function valuesOf(events: readonly WatchEvent[], from: Counts, to: Counts): [object, object] {
  const changes = events.flatMap((event) => event.changes);
  const each = (values: (key: string) => unknown[]) =>
    Object.fromEntries(Object.keys(to).map((key) => [key, values(key)]));
  return [
    each((key) => changes.filter((change) => change.key === key).map(({ value }) => value)),
    each((key) =>
      Array.from({ length: (to[key] ?? 0) - (from[key] ?? 0) }, (_, index) => (from[key] ?? 0) + index + 1),
    ),
  ];
}

for (const kind of gateSample(sampledKinds("MariaDB"), { first: 1, outerStride: 2 })) {
  t.test(kind, { skip: SKIP[kind] }, async (t) => {
    const server = await startSqlServer(t, kind);
    for (const seed of seeds(gateRounds(1, rounds(kind === "PostgreSQL" ? 4 : 2, 30)))) {
      await t.test(`seed ${seed}`, async (t) => {
        const random = new Random(seed, kind);
        const history = new History(kind, await server.database(), await server.database(), random);
        await history.start();
        t.teardown(() => Promise.all(history.shops.map((shop) => shop.close())));
        const zero = { ...history.counts };
        const live = history.shops.map((shop) => ({ watch: shop.watch(), events: [] as WatchEvent[] }));
        await Promise.all(live.map(({ watch }) => watch.started));
        const following = live.map(async ({ watch, events }) => {
          for await (const event of watch) events.push(event);
        });
        for (let step = 0; step < STEPS; step += 1) await history.step();
        await history.finish();
        const total = totalOf(history.counts);
        await until("the watches have caught up", () => live.every(({ events }) => events.length >= total));
        await Promise.all([...live.map(({ watch }) => watch.return()), ...following]);

        const [order = [], other] = live.map(({ events }) => events.map(({ txn }) => txn));
        t.same(...valuesOf(live[0]?.events ?? [], zero, history.counts), "a live watch");
        t.same(other, order, "all processes see one order");
        for (const { how, position, counts } of history.starts) {
          const [shop, limit] = [random.pick(history.shops), random.pick([3, 256])];
          const events = await eventsSince(shop, position, limit, total - totalOf(counts));
          t.same(...valuesOf(events, counts, history.counts), `from ${position} (${how})`);
        }
        const place = random.whole(0, total - 1);
        const rest = await eventsSince(
          random.pick(history.shops),
          `${live[0]?.events[place]?.position}`,
          256,
          total - place - 1,
        );
        t.same(
          rest.map(({ txn }) => txn),
          order.slice(place + 1),
          "from the position of an event",
        );
      });
    }
  });
}
