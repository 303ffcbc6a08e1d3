/** A coordinator is killed between its decision and telling it: participants show what they saw, and it shows all later. */

import { until } from "../../cli/terminal/polling.js";
import type { Trace } from "../../runtime/api/cluster/tracing.js";
import { connectLink } from "../../runtime/connect-link.js";
import { startParticipant } from "../../runtime/server/replica-server.js";
import { startAyes } from "../cli/ayes.js";
import { open } from "../fixture.js";
import { temporaryFolder } from "../storage/folder.js";
import { startsWith, t } from "../tap.js";

const received = ({ steps }: Trace, node: string) =>
  steps
    .filter((step) => step.node === node)
    .flatMap(({ inputs }) => inputs.map((event) => (event.kind === "message" ? event.body.kind : event.kind)));

t.test("its decision holds, and the trace has no gap", async (t) => {
  const folder = temporaryFolder(t);
  const start = (id: string) => startParticipant({ id, listen: "127.0.0.1:0", data: `${folder}/${id}` });
  const [b, c] = await Promise.all([start("B"), start("C")]);
  t.teardown(() => Promise.all([b.close(), c.close()]));
  const participants = { B: new URL(b.url).host, C: new URL(c.url).host };
  const places = `B=${participants.B},C=${participants.C}`;
  const words = ["coordinator", "--participants", places, "--data", "a", "--port", "0"];
  const first = await startAyes(folder, [...words, "--tell-delay-ms", "60000"]);
  const program = await connectLink(first.ready.trim().replace("ready ", ""));
  t.match(await program.put("balance", 700, { id: "TX4" }), { outcome: "committed" }, "it is decided on disk");
  await first.kill();
  await program.close();

  const atB = await connectLink(b.url);
  t.teardown(() => atB.close());
  await until("B asks C", async () =>
    (await atB.tracing.trace("TX4")).steps.some(({ messages }) => messages.some(({ body }) => body.kind === "inquire")),
  );
  const alone = await atB.tracing.trace("TX4");
  t.match(received(alone, "B"), startsWith(["prepare"]));
  t.match(alone.lives, startsWith([{ node: "c1", state: "silent", reason: /no connection to its machine/ }]));
  t.match(await atB.tracing.traces(), [{ txn: "TX4", outcome: "undecided" }]);

  const second = await open({ data: `${folder}/a`, participants, trace: true });
  t.teardown(() => second.close());
  await until("B has it", async () => (await second.get("balance", { replica: "B" })).value === 700);
  const whole = await second.tracing.trace("TX4");
  t.ok(received(whole, "c1").includes("begin"), "what the killed program has heard");
  const sent = whole.steps.filter(({ node }) => node === "B").flatMap(({ messages }) => messages);
  t.ok(
    sent.some(({ body }) => body.kind === "inquire"),
    "what happened without it",
  );
  t.match(
    whole.lives.filter(({ node }) => node === "c1").map(({ state }) => state),
    startsWith(["down", "starting", "up"]),
  );
  t.match(whole.lives.filter(({ node }) => node === "B").at(-1), { state: "up", reason: /was already running/ });
});
