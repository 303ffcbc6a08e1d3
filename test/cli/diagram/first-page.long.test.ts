/** The nodes are the judge of the first page: in generated situations, each frame and headline must agree with what they had. */

import { poll, until } from "../../../cli/terminal/polling.js";
import { CRASH_POINTS, type CrashPoint } from "../../../runtime/api/cluster/crash-points.js";
import type { JournalLine } from "../../../runtime/api/cluster/journal.js";
import type { Result, Status } from "../../../runtime/client.js";
import { answeredStatus, open, settled } from "../../fixture.js";
import { gateSample, sample } from "../../sample.js";
import { type Test, t } from "../../tap.js";
import { type Page, pageAfter } from "./first-page.js";
import { lockedAfter, presentErrors, storyErrors, type Truth } from "./first-page-judge.js";

/** `counted` names no protocol, as an application does. An injected fault makes such a write take the textbook variant. */
type Variant = "counted" | "2pc" | "3pc";
/** A node that `hang`s is stopped without the cluster's knowledge. */
type Fault =
  | { kind: "none" }
  | { kind: "veto" | "pause" | "hang"; node: string }
  | { kind: "cut"; node: string }
  | { kind: "crash"; node: string; at: CrashPoint };
type Situation = { variant: Variant; writers: number; fault: Fault; timesOut?: boolean };

const VARIANTS: readonly Variant[] = ["counted", "2pc", "3pc"];
const LED = ["2pc", "3pc"] as const;
const AT_REPLICA: readonly string[] = ["vote", "precommit-ack", "ack", "turn"];
/** The page has a headline for a transaction from this age on. */
const OLD_MS = 1000;
/** Nodes report their steps independently, so a page can be ahead of the journals for a moment. A false claim stays false. */
const REPORT_MS = 10_000;

const lines: JournalLine[] = [];
const cluster = await open({
  temporary: true,
  hosts: "processes",
  chaos: true,
  trace: true,
  journal: (line) => lines.push(line),
});
t.teardown(() => cluster.close());

function situations(): Situation[] {
  const calm = VARIANTS.flatMap((variant): Situation[] => [
    ...[1, 2, 3].map((writers) => ({ variant, writers, fault: { kind: "none" } as const })),
    { variant, writers: 1, fault: { kind: "veto", node: "n2" } },
  ]);
  const hangs = [false, true].map(
    (timesOut): Situation => ({ variant: "counted", writers: 1, fault: { kind: "hang", node: "n3" }, timesOut }),
  );
  const faults: Fault[] = [
    { kind: "pause", node: "n2" },
    { kind: "cut", node: "n1" },
    { kind: "pause", node: "c1" },
  ];
  const disturbed = LED.flatMap((variant) =>
    faults.flatMap((fault) => [1, 2].map((writers): Situation => ({ variant, writers, fault }))),
  );
  const crashes = LED.flatMap((variant) =>
    Object.entries(CRASH_POINTS).flatMap(([at, { on, says }]): Situation[] => {
      const fault = { kind: "crash", node: AT_REPLICA.includes(on) ? "n2" : "c1", at: at as CrashPoint } as const;
      return /^\dpc:/.test(says) && !says.startsWith(variant) ? [] : [{ variant, writers: 1, fault }];
    }),
  );
  // Once a crash point has been set, every write takes the textbook variant.
  return [...calm, ...sample(hangs), ...sample(disturbed, { stride: 3 }), ...sample(crashes, { stride: 3 })];
}

/** Returns the function that ends the fault. */
async function inject(fault: Fault, { nodes }: Status): Promise<() => unknown> {
  switch (fault.kind) {
    case "none":
      return () => undefined;
    case "veto":
      await cluster.validate(fault.node, { rule: "no-next" });
      return () => undefined;
    case "pause":
      await cluster.pause(fault.node);
      return () => cluster.resume(fault.node);
    case "hang": {
      const pid = nodes.find(({ id }) => id === fault.node)?.pid as number;
      process.kill(pid, "SIGSTOP");
      return () => process.kill(pid, "SIGCONT");
    }
    case "cut":
      await cluster.cut("c1", fault.node);
      return () => cluster.cut("c1", fault.node, false);
    case "crash":
      await cluster.crash(fault.node, {
        at: fault.at,
        restart: false,
        ...(/^partial/.test(fault.at) && { targets: ["n1"] }),
      });
      return () => cluster.restart(fault.node);
  }
}

function txnsOn(key: string): string[] {
  const bodies = lines.flatMap(({ inputs }) => inputs.flatMap((event) => (event.kind === "message" ? event.body : [])));
  return bodies.flatMap((body) =>
    "operations" in body && body.operations.some((one) => one.key === key) ? body.txn : [],
  );
}

async function judge(t: Test, what: string, before: Status, key: string, truth: Truth): Promise<Page> {
  const look = async () => {
    const page = await pageAfter(before, await cluster.status(), (txn) => cluster.tracing.trace(txn));
    const errors = [
      ...presentErrors(page, txnsOn(key), truth),
      ...page.stories.flatMap((story) => storyErrors(story, truth)),
    ];
    return { page, errors };
  };
  const { page, errors } = await poll(look, (seen) => seen.errors.length === 0, REPORT_MS);
  t.same(errors, [], what);
  return page;
}

/** Waits until the writes have ended or are stuck, and checks the page while the fault lasts. */
async function judgeFault(
  t: Test,
  { fault, timesOut }: Situation,
  before: Status,
  key: string,
  isOver: () => boolean,
): Promise<Truth> {
  const node = "node" in fault ? fault.node : "";
  const down = new Set(fault.kind === "crash" ? [node] : []);
  const hung = new Set(fault.kind === "pause" || fault.kind === "hang" ? [node] : []);
  await until("the cluster stands still", async () => {
    const { nodes, inDoubt } = await cluster.status();
    const hasStruck = nodes.every(({ id, state }) => down.has(id) === (state === "held"));
    const isStuck = !timesOut && inDoubt.length > 0 && inDoubt.every(({ ageMs }) => ageMs >= OLD_MS);
    return hasStruck && (isStuck || isOver() || (node === "c1" && inDoubt.length === 0));
  });
  const crashed = new Map(before.nodes.flatMap(({ id, epoch = 0 }) => (down.has(id) ? [[id, epoch] as const] : [])));
  await judge(t, "during the fault", before, key, { lines, crashed, down, hung });
  if (hung.size === 0) await until("the judge knows the locks that the replicas report", areLocksAsJudged(down));
  return { lines, crashed, down: new Set(), hung: new Set() };
}

function areLocksAsJudged(down: ReadonlySet<string>): () => Promise<boolean> {
  return async () => {
    const locks = await cluster.locks();
    return ["n1", "n2", "n3"].every((id) => {
      const reported = locks.flatMap(({ node, writes }) => (node === id ? writes : []));
      return down.has(id) || String(reported) === String(lockedAfter(lines.filter(({ node }) => node === id)));
    });
  };
}

let races = 0;
for (const [number, situation] of gateSample([...situations().entries()])) {
  await t.test(JSON.stringify(situation), async (t) => {
    const { variant, writers, fault, timesOut } = situation;
    const [key, before] = [`key${number}`, await cluster.status()];
    const end = await inject(fault, before);
    const options = {
      retry: false,
      ...(variant !== "counted" && { protocol: variant }),
      ...(timesOut && { deadlineMs: 500 }),
      // Nobody repeats a request for a vote, so the write ends only at its deadline.
      ...(fault.kind === "cut" && { deadlineMs: 3 * OLD_MS }),
    };
    let results: Result[] | undefined;
    const writing = Promise.all(Array.from({ length: writers }, (_, value) => cluster.put(key, value, options)));
    void writing.then((ended) => (results = ended));
    const truth = await judgeFault(t, situation, before, key, () => results !== undefined).finally(end);
    const winners = (await writing).map((result) => (result.outcome === "aborted" ? result.why.winner : undefined));
    await settled(cluster);
    const { stories } = await judge(t, "afterwards", before, key, truth);
    if (fault.kind !== "crash") t.ok(stories.length > 0, "the page replays it");
    for (const [index, winner] of winners.entries()) {
      const story = stories.find(({ txns }) => txns.includes(results?.[index]?.txn ?? ""));
      if (winner === undefined || !story) continue;
      races += 1;
      t.equal(story.txns[0], winner, "a race is one story, which the winner leads");
    }
  });
}
t.ok(races > 0, `${races} writes have lost a race`);

t.test("a replica that waits for its disk is not called idle", async (t) => {
  const now = await cluster.status();
  const reason = "it has been flushing to disk for 2.0 s";
  const status = { ...now, nodes: now.nodes.map(({ details: _, ...node }) => ({ ...node, reason })) };
  const { cards } = await pageAfter(status, status, (txn) => cluster.tracing.trace(txn));
  t.match(
    cards.find(({ lane }) => lane === "n2"),
    { state: "up", says: "waits for its disk" },
  );
});

t.test("a replica with other data is not said to wait for its disk", async (t) => {
  const now = await answeredStatus(cluster);
  const reason = "it has data that differs from the other replicas";
  const status = { ...now, nodes: now.nodes.map((node) => ({ ...node, reason })) };
  const { cards } = await pageAfter(status, status, (txn) => cluster.tracing.trace(txn));
  t.equal(cards.find(({ lane }) => lane === "n2")?.says, "idle");
});

t.test("a replica that catches up is not said to replay its log", async (t) => {
  const now = await cluster.status();
  const nodes = now.nodes.map((node) => ({ ...node, state: node.id === "n2" ? "catching-up" : "up" }) as const);
  const status = { ...now, nodes };
  const { headlines } = await pageAfter(status, status, (txn) => cluster.tracing.trace(txn));
  t.match(headlines.join("\n"), /n2 is coming back\. It is copying the commits/);
});
