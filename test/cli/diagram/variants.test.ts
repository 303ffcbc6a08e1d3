/** A traced write takes the variant that it takes without tracing, and its picture shows that variant. Statements run the textbook's. */

import { captionOf } from "../../../cli/diagram/captions.js";
import { type Diagram, diagramOf } from "../../../cli/diagram/diagram.js";
import { filmOf } from "../../../cli/diagram/film.js";
import { sceneAt } from "../../../cli/diagram/scene.js";
import { textOf } from "../../../cli/diagram/text.js";
import { embedded } from "../../../cli/statements/link.js";
import { parse } from "../../../cli/statements/parsing/parse.js";
import { type Request, Session } from "../../../cli/statements/session.js";
import { poll, until } from "../../../cli/terminal/polling.js";
import { fileReader } from "../../../cli/terminal/values.js";
import type { Step } from "../../../runtime/api/cluster/tracing.js";
import type { ReturningCluster } from "../../../runtime/client.js";
import { isQuestion } from "../../../runtime/cluster/tracing/trace-summary.js";
import { connect, NO_RESENDS, open, serve, settled } from "../../fixture.js";
import { withGrowingDeadline } from "../../limits.js";
import { contains, t } from "../../tap.js";

const cluster = await open({ temporary: true, trace: true, replicas: 2, settings: NO_RESENDS });
const served = await serve(cluster);
const link = await connect(served.url);
t.teardown(async () => {
  await link.close();
  await served.close();
  await cluster.close();
});

/** Waits until this many nodes have reported a record of the outcome. */
function finished(txn: string, nodes: number, { tracing }: ReturningCluster = cluster): Promise<Diagram> {
  const read = async () => diagramOf(await tracing.trace(txn));
  return poll(
    read,
    ({ marks, source }) => source === "journal" && marks.filter(({ record }) => "outcome" in record).length >= nodes,
  );
}

function captionsOf(diagram: Diagram): string[] {
  const film = filmOf(diagram);
  return film.moments.map((_, index) => Object.values(captionOf(film, index + 1)).join(" "));
}

t.test(
  "a write over connect: the client counts the votes, and the last prepare record is the commit point",
  async (t) => {
    const { txn } = await link.put("a", 1);
    const diagram = await finished(txn, 2);
    t.same(
      diagram.lanes.map(({ id }) => id),
      ["client", "n1", "n2"],
    );
    t.match(diagram.costs, { way: "counted", messages: 6, forcedWrites: 4, formula: { messages: 6, forcedWrites: 4 } });
    t.match(await link.tracing.traces({ id: txn }), [
      { way: "counted", outcome: "committed", messages: 6, tookMs: Number },
    ]);
    t.match(textOf(diagram), /client counts the votes.*PREPARE.*■ prepare.*YES.*COMMIT/s);
    const film = filmOf(diagram);
    const points = captionsOf(diagram).flatMap((text, index) => (text.includes("commit point") ? index + 1 : []));
    t.equal(points.length, 1);
    const phasesAt = (number: number) => sceneAt(film, number).members.map(({ phase }) => phase);
    t.same(phasesAt(points[0] ?? 0), [undefined, "prepared", "prepared"]);
    t.same(phasesAt(film.moments.length), ["committed", "committed", "committed"]);
  },
);

t.test("after a no, the coordinator logs the abort", async (t) => {
  await cluster.validate("n1", { rule: "no-next" });
  const { txn, outcome } = await link.put("b", 1);
  t.equal(outcome, "aborted");
  // n1 writes no record, so `finished` does not wait for its report.
  const diagram = await poll(
    () => finished(txn, 2),
    ({ arrows }) => arrows.some(({ source }) => source === "n1"),
  );
  t.match(diagram, { coordinator: "c1", end: { outcome: "aborted", sentence: "Aborted: n1 voted no." } });
  t.match(captionsOf(diagram).join("\n"), /n1 .*votes NO.*Coordinator c1 .*flushes an abort record/s);
  t.notMatch(captionsOf(diagram).join("\n"), contains("commit point"));
});

t.test("a client that only asks for the outcome has not given up", async (t) => {
  // The trace of a finished transaction leaves such a question out, but the journal has it.
  const lines: Step[] = [];
  await using asked = await open({ temporary: true, trace: true, replicas: 2, journal: (line) => lines.push(line) });
  const { txn } = await asked.put("asked", 1);
  const { trace } = await finished(txn, 2, asked);
  await asked.outcome(txn);
  const read = async () =>
    captionsOf(diagramOf({ ...trace, steps: [...trace.steps, ...lines.filter(isQuestion)] })).join("\n");
  const captions = await poll(read, (text) => text.includes("“committed”"));
  t.notMatch(captions, /gives up|The client has no reply/);
});

t.test("after a timeout, the abort is on its way to a stalled replica before that replica votes", async (t) => {
  await using stalling = await open({ temporary: true, trace: true, replicas: 2, hosts: "processes", watchdogMs: 0 });
  const pid = (await stalling.status()).nodes.find(({ id }) => id === "n2")?.pid as number;
  // If the coordinator is too slow, the outcome is unknown and the client sends no abort.
  const { txn, outcome } = await withGrowingDeadline(1000, async (deadlineMs) => {
    await settled(stalling);
    process.kill(pid, "SIGSTOP");
    const put = await stalling.put("a", 1, { deadlineMs, retry: false }).finally(() => process.kill(pid, "SIGCONT"));
    return put.outcome === "unknown" ? undefined : put;
  });
  t.equal(outcome, "aborted");
  const { arrows } = await finished(txn, 3, stalling);
  const abort = arrows.find(({ target, body }) => target === "n2" && body.kind === "decide");
  const vote = arrows.find(({ source, body }) => source === "n2" && body.kind === "vote");
  t.ok(abort && vote && abort.leaves < vote.leaves);
});

t.test("each addition of a batch has the trace of the batch", async (t) => {
  const add = () => cluster.transact([{ op: "add", key: "sum", delta: 1 }]);
  const results = await Promise.all(Array.from({ length: 5 }, add));
  await settled(cluster);
  const diagram = await finished(results.at(-1)?.txn ?? "", 2);
  t.match(textOf(diagram), /for a batch of [2-5] transactions.*PREPARE.*YES.*COMMIT/s);
});

t.test("statements name the protocol, in this process and over a connection", async (t) => {
  for (const side of [cluster, link]) {
    const session = new Session(embedded(side), fileReader(undefined));
    for (const line of ["put c 1", "begin; put c 2; commit", 'write f.txt --text "x"', "rm f.txt"]) {
      await settled(cluster);
      for (const statement of parse(line)) await session.run(statement as Request);
      t.equal((await finished(session.txns[0] ?? "", 3)).costs.way, "led", line);
    }
    t.equal(session.txns.length, 4);
  }
});

t.test("a recording has the textbook protocol", async (t) => {
  const stop = cluster.tracing.record(() => undefined);
  const { txn } = await link.put("d", 1).finally(stop);
  t.equal((await finished(txn, 3)).costs.way, "led");
});

t.test("the only replica is asked directly", async (t) => {
  await using single = await open({ temporary: true, trace: true, replicas: 1 });
  const { txn } = await single.put("a", 1);
  await until("it has replied", async () => (await single.tracing.traces())[0]?.tookMs !== undefined);
  const diagram = await finished(txn, 1, single);
  t.same(
    diagram.arrows.map(({ source, target }) => `${source} ${target}`),
    ["client n1", "n1 client"],
  );
  t.match(textOf(diagram), /One-phase commit\.\nCommitted: with one replica, n1 decided alone/);
  t.match(captionsOf(diagram).join("\n"), /n1 .*flushes a commit record.*commit point/);
});
