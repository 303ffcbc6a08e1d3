/** The trace of each crash point agrees with the nodes' logs, and later questions do not change the times of its phases. */

import type { LogRecord } from "../../../actors/record.js";
import { type Diagram, diagramOf } from "../../../cli/diagram/diagram.js";
import { outlined } from "../../../cli/diagram/folding.js";
import { inTextbookTerms } from "../../../cli/diagram/terms.js";
import { textOf } from "../../../cli/diagram/text.js";
import { statementDesk } from "../../../cli/statements/desk.js";
import { PATIENCE_MS, poll } from "../../../cli/terminal/polling.js";
import type { CrashPoint } from "../../../runtime/api/cluster/crash-points.js";
import { givenUpWhen, isHeld, open, settled } from "../../fixture.js";
import { pauseFor, withGrowingDeadline } from "../../limits.js";
import { gateSample } from "../../sample.js";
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

/** The decisions and acknowledgements that have arrived between the coordinator and each replica. */
function deliveredIn({ arrows }: Diagram): string[] {
  const taken = arrows.filter(({ body, source, target, takenAt }) => {
    return (
      takenAt !== undefined && ((body.kind === "decide" && source === "c1") || (body.kind === "ack" && target === "c1"))
    );
  });
  return [...new Set(taken.map(({ body, source, target }) => `${source} ${body.kind} ${target}`))].sort();
}

/** Puts a copy that never arrives in front of each message, as a crash does only now and then. */
function withStragglers(diagram: Diagram): Diagram {
  const copies = diagram.arrows.map(({ takenAt: _taken, arrives: _arrives, ...arrow }) => {
    return { ...arrow, row: arrow.row - 0.5, leaves: arrow.leaves - 0.5, isLost: false };
  });
  return { ...diagram, arrows: [...copies, ...diagram.arrows] };
}

async function drawn(id: string): Promise<Diagram> {
  return diagramOf(await cluster.tracing.trace(id));
}

for (const scenario of gateSample(SCENARIOS, { stride: 3, first: 1 })) {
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
    for (const diagram of [whole, withStragglers(whole)])
      t.same(deliveredIn(outlined(diagram)), deliveredIn(whole), "the folded diagram keeps a copy that arrived");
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
    if (whole.end.outcome === "undecided") return;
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
  await cluster.put("other", 1, { protocol: "3pc" });
  await settled(cluster);
  const after = await drawn(txn);
  t.same([after.costs.spans, after.rows], [before.costs.spans, before.rows]);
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

await t.test(
  "a heuristic decision and its mismatch outlast a long outage, and no advice suggests a retry",
  async (t) => {
    await using cluster = await open({ temporary: true, chaos: true, trace: true, settings: { inquireAfterMs: 20 } });
    const drawn = async () => diagramOf(await cluster.tracing.trace("h2"));
    const omitted = async () => (await cluster.tracing.trace("h2")).omitted ?? 0;
    const run = async (text: string) => ((await statementDesk(cluster).answer({ text })) as { text: string }).text;
    await cluster.crash("c1", { at: "before-decision", restart: false });
    await givenUpWhen(
      () => isHeld(cluster, "c1"),
      (options) => cluster.put("stock", 60, { ...options, id: "h2", protocol: "2pc" }),
    );
    const before = await poll(omitted, (count) => count > 0);
    await cluster.doubt.resolve("h2", "commit", { reason: "c1 is lost" });
    await poll(omitted, (count) => count > before + 400);
    const forced = await drawn();
    t.match(forced.end, {
      blocked: false,
      sentence: /^Heuristic decision: an operator forced n1, n2 and n3 to commit.*not known yet/,
    });
    t.same(
      forced.locks.map(({ ends }) => forced.marks.find(({ row }) => row === ends)?.record.kind),
      Array(3).fill("forced"),
    );
    t.match(await run("outcome h2"), /Heuristic decision/);

    await cluster.restart("c1");
    const whole = await poll(
      drawn,
      ({ marks }) => marks.filter(({ record }) => record.kind === "mismatched").length === 3,
    );
    for (const node of REPLICAS) {
      const logged = ((await cluster.log(node)) as LogRecord[]).filter(
        (record) => "txn" in record && record.txn === "h2",
      );
      const marks = outlined(whole).marks.filter(({ lane }) => lane === node);
      t.same(
        marks.map(({ record }) => record.kind),
        logged.map(({ kind }) => kind),
        `the records of ${node}`,
      );
    }
    const mismatch = {
      detail: /^Heuristic mismatch: an operator forced n1, n2 and n3 to commit/,
      next: /^do not repeat/,
    };
    t.match(await cluster.outcome("h2"), { outcome: "aborted", why: mismatch });
    t.match(await cluster.put("stock", 60, { id: "h2" }), { outcome: "unknown", why: mismatch });
    t.match(await run("trace"), /h2 +mismatch/);
    for (const statement of ["trace h2", "outcome h2", "tx --id h2 put stock 60", "doubt forget h2; outcome h2"]) {
      const text = await run(statement);
      t.match(text, /Heuristic mismatch: .* but the transaction aborted/, statement);
      t.notMatch(text, /retry|nothing was written/i);
    }
  },
);

await t.test("the list finds a vote by the words that it shows", async (t) => {
  await cluster.validate("n2", { rule: "no-next" });
  await cluster.put("stock", 1, { id: "refused", protocol: "2pc", retry: false });
  await poll(
    () => cluster.tracing.traces({ id: "refused" }),
    ([found]) => found?.why !== undefined,
  );
  t.match(await cluster.tracing.traces({ id: "refused", reason: "n2 voted no" }), [{ txn: "refused" }]);
});
