/** The trace of each crash point agrees with the nodes' logs, and later questions do not change the times of its phases. */

import type { LogRecord } from "../../../actors/record.js";
import { type Diagram, diagramOf } from "../../../cli/diagram/diagram.js";
import { outlined } from "../../../cli/diagram/folding.js";
import { inTextbookTerms } from "../../../cli/diagram/terms.js";
import { textOf } from "../../../cli/diagram/text.js";
import { PATIENCE_MS, poll } from "../../../cli/terminal/polling.js";
import type { CrashPoint } from "../../../runtime/api/cluster/crash-points.js";
import { isHeld, open, settled } from "../../fixture.js";
import { pauseFor, withGrowingDeadline } from "../../limits.js";
import { t } from "../../tap.js";
import { headingOf, openCluster, SCENARIOS, type Scenario } from "./crash-stories.js";

type Received = { kind: string; source?: string; target: string };

const REPLICAS = ["n1", "n2", "n3"];
/** The message that a node is handling when it crashes at this point. No log has a record of that turn. */
const INTERRUPTED: Partial<Record<CrashPoint, string>> = {
  "before-vote": "prepare",
  "before-precommit": "vote",
  "before-precommit-ack": "precommit",
  "before-ack": "decide",
};

const cluster = await openCluster();
t.teardown(() => cluster.close());
let writes = 0;

function crashedWrite({ protocol, node, ...plan }: Scenario): Promise<string> {
  return withGrowingDeadline(protocol === "2pc" && node === "c1" ? 500 : PATIENCE_MS, async (deadlineMs) => {
    const id = `sale${++writes}`;
    await cluster.crash(node, { ...plan, txn: id, restart: false });
    await cluster.put("stock", 9, { id, protocol, retry: false, deadlineMs });
    return (await pauseFor(() => isHeld(cluster, node), Boolean, PATIENCE_MS / 4)) ? id : undefined;
  });
}

function receivedAtCrash({ protocol, node: target, at }: Scenario): Received[] {
  const first = target === "c1" ? "begin" : "prepare";
  const last = protocol === "2pc" ? "vote" : "precommit-ack";
  const kind = { ...INTERRUPTED, "before-commit": first, "before-decision": last }[at];
  if (kind === undefined) return [];
  return kind === "vote" || kind === last ? REPLICAS.map((source) => ({ kind, source, target })) : [{ kind, target }];
}

async function recordsOf(node: string, id: string): Promise<LogRecord[]> {
  return ((await cluster.log(node)) as LogRecord[]).filter((record) => "txn" in record && record.txn === id);
}

async function provenByLogs(id: string): Promise<Received[]> {
  const proven: Received[] = [];
  for (const target of REPLICAS) {
    if ((await recordsOf(target, id)).some(({ kind }) => kind === "prepared")) proven.push({ kind: "prepare", target });
  }
  const hasAllVotes = (record: LogRecord) =>
    record.kind === "precommitted" || (record.kind === "decided" && record.outcome === "committed");
  if ((await recordsOf("c1", id)).some(hasAllVotes))
    proven.push(...REPLICAS.map((source) => ({ kind: "vote", source, target: "c1" })));
  return proven;
}

/** The messages whose first copy is missing from the diagram, or is not drawn as received. */
function misdrawn(received: readonly Received[], { arrows }: Diagram): Received[] {
  return received.filter(({ kind, source, target }) => {
    const first = arrows.find(
      (one) => one.body.kind === kind && one.target === target && one.source === (source ?? one.source),
    );
    return first?.takenAt === undefined || first.isLost;
  });
}

async function drawn(id: string): Promise<Diagram> {
  return diagramOf(await cluster.tracing.trace(id));
}

for (const scenario of SCENARIOS) {
  await t.test(headingOf(scenario).slice("## ".length), async (t) => {
    const { protocol, node } = scenario;
    const id = await crashedWrite(scenario);
    await cluster.restart(node);
    await settled(cluster);
    const received = [...receivedAtCrash(scenario), ...(await provenByLogs(id))];
    // A node reports a turn after it has logged it, so the trace can be behind the logs for a moment.
    const hasEveryRecord = async (diagram: Diagram): Promise<boolean> => {
      for (const lane of ["c1", ...REPLICAS]) {
        const kinds = (await recordsOf(lane, id)).map(({ kind }) => kind);
        const isDrawn = (kind: string) => diagram.marks.some((one) => one.lane === lane && one.record.kind === kind);
        if (
          !kinds.every(isDrawn) ||
          (kinds.includes("decided") && diagram.end.outcome === "committed" && !isDrawn("ended"))
        )
          return false;
      }
      return true;
    };
    const { whole } = await poll(
      async () => {
        const whole = await drawn(id);
        return { whole, isComplete: await hasEveryRecord(whole) };
      },
      ({ isComplete }) => isComplete,
    );
    const dashboard = inTextbookTerms(outlined(whole));
    t.same(misdrawn(received, dashboard), [], "the dashboard draws what was received as received");
    const [voting, crash] = [whole.costs.spans[0], whole.breaks[0]];
    if (received.some(({ kind }) => kind === "vote") && node === "c1")
      t.ok(
        voting && crash && voting.ms <= (whole.times[crash.row] ?? 0),
        "voting ends before the coordinator's outage",
      );
    const lines = textOf(whole, 0).split("\n");
    const hasLegend = lines.some((line) => line.startsWith("survivors: "));
    t.equal(
      hasLegend,
      dashboard.marks.some(({ note }) => note === "survivors"),
      "the legend explains the record",
    );
    const messages = dashboard.arrows.map(({ source, target, note, isLost, part }) => {
      return `${source} ${isLost ? "─✗" : part === "sent" ? "─…" : "→"} ${target}  ${note}`;
    });
    t.same(
      lines.flatMap((line) => /\S+ (?:→|─✗|─…) .*/.exec(line) ?? []),
      messages,
      "the terminal draws the same messages",
    );

    await cluster.outcome(id);
    // A request of which no log knows would run now for the first time.
    if (whole.end.outcome !== "undecided")
      t.match(await cluster.put("stock", 9, { id, protocol, retry: false }), { outcome: whole.end.outcome });
    const later = await poll(
      () => drawn(id),
      ({ arrows }) => arrows.length > whole.arrows.length,
    );
    t.same(later.costs.spans, whole.costs.spans, "a question and a repetition leave the phases as they were");
    await settled(cluster);
  });
}

await t.test("a question does not change the phases of a write whose client counts the votes", async (t) => {
  await using cluster = await open({ temporary: true, trace: true });
  const drawn = async (id: string) => diagramOf(await cluster.tracing.trace(id));
  const { txn } = await cluster.put("stock", 1);
  const before = await poll(
    () => drawn(txn),
    ({ marks }) => marks.length === 2 * REPLICAS.length,
  );
  t.equal(before.costs.way, "counted");
  await cluster.outcome(txn);
  const after = await poll(
    () => drawn(txn),
    ({ arrows }) => arrows.length > before.arrows.length,
  );
  t.same(after.costs.spans, before.costs.spans);
});

await t.test("a node that is killed while stepping holds its commit has received the message", async (t) => {
  await cluster.step({ txn: "held" });
  const write = cluster.put("stock", 2, { id: "held", protocol: "2pc", retry: false });
  const isCommitOfN1 = (one: { node: string; kind: string }) => one.node === "n1" && one.kind !== "message";
  await poll(
    async () => ((await cluster.held()).held.some(isCommitOfN1) ? true : (await cluster.release("next")) && false),
    Boolean,
  );
  await cluster.crash("n1", { restart: false });
  await cluster.step("off");
  await write;
  await cluster.restart("n1");
  t.same(misdrawn([{ kind: "prepare", target: "n1" }], await drawn("held")), []);
});
