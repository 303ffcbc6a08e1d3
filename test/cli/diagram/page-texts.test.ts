/** What the dashboard's banners, cards and plots show for a given status. */

import { poll } from "../../../cli/terminal/polling.js";
import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import { answeredStatus, open, settled } from "../../fixture.js";
import { t } from "../../tap.js";
import { type Page, pageAfter, views } from "./first-page.js";

const cluster = await open({ temporary: true, replicas: 2, trace: true });
t.teardown(() => cluster.close());
const well = await answeredStatus(cluster);

function statusWith(changes: Record<string, Partial<NodeStatus>>, others: Partial<Status> = {}): Status {
  return { ...well, ...others, nodes: well.nodes.map((node) => ({ ...node, ...changes[node.id] })) };
}

function bannerOf(status: Status): string {
  const [{ says, so } = { says: "", so: "" }] = views.headlinesOf(status, []);
  return `${says} ${so}`;
}

t.test("a banner says what an unavailable node means for writes", async (t) => {
  const refused = "Every write needs n2, so writes are refused. Reads work.";
  t.equal(bannerOf(statusWith({ n2: { state: "gave-up" } })), `n2 is down. ${refused}`);
  t.equal(
    bannerOf(statusWith({ n2: { state: "down" } })),
    "n2 is down. Writes wait for n2 until they time out. Reads work.",
  );
  t.equal(
    bannerOf(statusWith({ c1: { state: "down" }, n2: { state: "held" } })),
    `c1 and n2 are unavailable. ${refused}`,
  );
  const full = { reason: "its disk is full", next: "free some space" };
  t.match(views.headlinesOf(statusWith({ n2: full }, { membership: "up-set" }), []), [{ isOutage: true }]);
  const upSet = { membership: "up-set" } as const;
  t.match(bannerOf(statusWith({ n2: { state: "held" } }, upSet)), /Reads and writes continue on the other nodes\.$/);
  t.match(bannerOf(statusWith({ n1: { state: "held" }, n2: { state: "held" } }, upSet)), /writes are refused\.$/);
  t.match(bannerOf({ ...well, nodes: well.nodes.slice(-1) }), /^All is well: 1 node is up\./);
});

t.test("a cut link is an outage only if commits use it", async (t) => {
  const cut = (...between: [string, string]) => {
    return views.headlinesOf({ ...well, links: [{ between, cut: true, delayMs: 0 }] }, []);
  };
  t.match(cut("c1", "n1"), [{ isOutage: true, cuts: [{ between: ["c1", "n1"] }] }]);
  t.match(cut("n1", "n2"), [{ isOutage: false, cuts: [{ between: ["n1", "n2"] }] }]);
});

t.test("a node that waits for a vote is not called idle", async (t) => {
  const details = { ...well.nodes[1]?.details, considering: 1 } as NonNullable<NodeStatus["details"]>;
  const status = statusWith({ n1: { details }, n2: { details, validator: { rule: "person" } } });
  const cards = views.presentCards(status, undefined, undefined).filter(({ role }) => role === "replica");
  t.match(cards, [{ says: "waits for its validator" }, { says: "waits for a person to vote" }]);
  t.match(bannerOf(status), /^n2 waits for a person to vote\./);
});

/** The card of n1 in the first and in the last frame of a write's replay. */
async function replayed(write: () => Promise<unknown>): Promise<unknown[]> {
  const before = await answeredStatus(cluster);
  await write();
  await settled(cluster);
  const read = async () => pageAfter(before, await answeredStatus(cluster), (txn) => cluster.tracing.trace(txn));
  const cardsOf = ({ stories }: Page) =>
    stories.at(-1)?.frames.flatMap(({ cards }) => cards.filter(({ lane }) => lane === "n1")) ?? [];
  const cards = cardsOf(await poll(read, (page) => cardsOf(page).at(-1)?.says === "committed"));
  return [cards[0]?.stored, cards.at(-1)?.stored];
}

t.test("a replay names the key or file, and shows a value only where it is known", async (t) => {
  const changes = (key: string, ...texts: string[]) => texts.map((text) => ({ key, text }));
  t.same(await replayed(() => cluster.put("stock", 10)), changes("stock", "", "10"));
  t.same(await replayed(() => cluster.put("stock", 7)), changes("stock", "10", "7"));
  t.same(await replayed(() => cluster.files.write("docs/a.txt", "a")), changes("docs/a.txt", "", "✓"));
  t.same(await replayed(() => cluster.put("stock", 5)), changes("stock", "", "5"));
});

t.test("the coordinator's small card says only once that it waits for votes", async (t) => {
  const before = await answeredStatus(cluster);
  await cluster.put("tea", 1, { protocol: "2pc" });
  const read = async (): Promise<string[]> => {
    const { stories } = await pageAfter(before, await answeredStatus(cluster), (txn) => cluster.tracing.trace(txn));
    const cards = stories.at(-1)?.frames.flatMap((frame) => frame.cards) ?? [];
    return cards.flatMap(({ lane, says }) => (lane === "c1" && says.includes("waits for") ? says : []));
  };
  t.match((await poll(read, (texts) => texts.length > 0))[0], /^waits for n1, n2; [^\n]+$/);
});

t.test("a plot draws its first series on top, no other line of zeros, and three times", async (t) => {
  const [times, committed] = [
    [1, 2, 3, 4],
    [0, 0, 0, 5],
  ];
  const drawn = views.drawnPoints([times, committed, [2, 0, 0, 0], [0, 0, 0, 0]]);
  t.same(drawn, [times, [null, null, null, null], [2, 0, null, null], committed]);
  t.same(views.labelledTimes(0, 300), [50, 150, 250]);
});
