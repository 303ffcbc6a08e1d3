/** The playground: after every action, the picture agrees with the real nodes, and every caption is true. */

import type { ProtocolName } from "../../actors/transaction.js";
import { captionOf, settledText } from "../../cli/diagram/captions.js";
import { diagramOf } from "../../cli/diagram/diagram.js";
import { isDuplicate } from "../../cli/diagram/duplicates.js";
import { filmOf } from "../../cli/diagram/film.js";
import { sceneAt } from "../../cli/diagram/scene.js";
import { type Action, Playground } from "../../cli/lab/playground.js";
import { PlaygroundDesk } from "../../cli/lab/playground-desk.js";
import { open } from "../../cli/terminal/engine.js";
import { type Test, t } from "../tap.js";
import { errorsIn } from "./diagram/frames.js";

/** `kill c1`, `drop c1 n2`, `step`, or `run`, which steps until nothing more happens. */
type Script = readonly string[];

function actionOf(line: string, { state }: Playground): Action {
  const [action, one = "", other] = line.split(" ");
  if (other === undefined) return { action, node: one } as Action;
  const messages = state.inFlight.filter(({ source, target }) => source === one && target === other);
  return { action, messages: messages.map(({ id }) => id) } as Action;
}

async function compareWithNodes(t: Test, { state, cluster }: Playground, after: string): Promise<void> {
  const film = filmOf(diagramOf(state.trace));
  const { members, underWay } = sceneAt(film, film.moments.length);
  const [{ nodes }, locks] = await Promise.all([cluster.status(), cluster.locks()]);
  const running = members.filter((member) => member.state !== "down");
  const duplicates = film.diagram.arrows.filter(
    (arrow) => arrow.arrives === undefined && isDuplicate(arrow, film.diagram),
  );
  const shown = {
    down: members.flatMap((member) => (member.state === "down" ? [member.lane] : [])),
    locking: running.flatMap(({ lane, locked }) => (locked.includes("stock") ? [lane] : [])),
    inFlight: [...underWay.map(({ arrow }) => arrow), ...duplicates]
      .flatMap(({ source, target, body, isLost }) => (isLost ? [] : [`${source} ${target} ${body.kind}`]))
      .sort(),
  };
  const real = {
    down: nodes.flatMap((node) => (node.state === "up" ? [] : [node.id])),
    locking: [...new Set(locks.map(({ node }) => node))].sort(),
    inFlight: state.inFlight.map(({ source, target, kind }) => `${source} ${target} ${kind}`).sort(),
  };
  t.strictSame(shown, real, `after ${after}`);
}

/** Returns the captions of all frames, and the sentence about the outcome. */
async function play(t: Test, protocol: ProtocolName, script: Script, outcome: string): Promise<string> {
  const playground = await Playground.start(open, protocol);
  t.teardown(() => playground.close());
  for (const line of script) {
    do {
      await playground.act(actionOf(line === "run" ? "step" : line, playground));
      await compareWithNodes(t, playground, line);
    } while (line === "run" && !playground.state.isSettled);
  }
  const film = filmOf(diagramOf(playground.state.trace));
  const captions = film.moments.map((_, index) => Object.values(captionOf(film, index + 1)).join(" ")).join("\n");
  t.same(errorsIn(film, outcome), [], "every frame is true", { captions });
  t.notMatch(captions, protocol === "2pc" ? /ACK to (c1(,| and) )?n\d/ : /The protocol blocks/);
  const { value } = await playground.cluster.get("stock", { replica: "n3" });
  t.equal(value, outcome === "committed" ? 8 : undefined);
  return `${captions}\n${film.diagram.end.sentence}\n${settledText(film)}`;
}

const CASES: readonly [name: string, ProtocolName, Script, outcome: string, told: RegExp][] = [
  [
    "the coordinator crashes after its decision",
    "2pc",
    ["step", "step", "kill c1", "run", "restart c1", "run"],
    "committed",
    /The protocol blocks.*c1 sends COMMIT again to n1, n2 and n3\..*Participants n1, n2 and n3 receive COMMIT from c1, flush a commit record and send ACK to c1\..*can forget/s,
  ],
  [
    "the coordinator crashes before its decision",
    "2pc",
    ["step", "kill c1", "run", "restart c1", "run"],
    "aborted",
    /write is dropped/,
  ],
  [
    "one participant knows the decision",
    "2pc",
    ["step", "step", "deliver c1 n1", "kill c1", "run"],
    "committed",
    /n2 and n3 receive COMMIT from n1/,
  ],
  [
    "a lost vote",
    "2pc",
    ["step", "drop n2 c1", "run"],
    "aborted",
    /loses YES from n2 to c1.*c1 times out, writes an abort.*n2's vote did not arrive/s,
  ],
  ["a lost decision", "2pc", ["step", "step", "drop c1 n3", "run"], "committed", /n3 times out and sends “OUTCOME\?”/],
  [
    "a delayed request arrives after the abort",
    "2pc",
    ["delay c1 n3", "run"],
    "aborted",
    /c1 times out.*n3 receives PREPARE/s,
  ],
  [
    "a no vote",
    "3pc",
    ["vote-no n2", "run"],
    "aborted",
    /n2 receives PREPARE from c1, writes an abort record and votes NO.*Aborted: n2 voted no\./s,
  ],
  [
    "the survivors commit",
    "3pc",
    ["step", "step", "deliver c1 n2", "kill c1", "run", "restart c1", "run"],
    "committed",
    /The survivors elect n1/,
  ],
  // The client asks on the real clock, so the frame of its reply varies. film.test.ts checks the explanation in a fixed trace.
  [
    "the client learns the outcome while participants still ask for it",
    "3pc",
    ["step", "kill c1", "run"],
    "aborted",
    /The client receives “aborted” from n1\./,
  ],
  [
    "the survivors abort",
    "3pc",
    ["step", "kill c1", "run"],
    "aborted",
    /No survivor is pre-committed.*The survivors finished without c1/s,
  ],
  [
    "a prepared participant restarts",
    "2pc",
    ["step", "step", "kill n2", "run", "restart n2", "run"],
    "committed",
    /n2 restarts.*can forget/s,
  ],
];

for (const [name, protocol, script, outcome, told] of CASES) {
  t.test(`${protocol}: ${name}`, async (t) => t.match(await play(t, protocol, script, outcome), told));
}

for (const [protocol, reason] of [
  ["2pc", /vote YES.*The reason: n2 went down before its vote arrived\./s],
  ["3pc", /vote YES.*a transaction that it is no longer running, so it aborts\./s],
] as const) {
  t.test(`${protocol}: a participant crashes while its vote is in flight`, async (t) => {
    const text = await play(t, protocol, ["step", "kill n2", "run"], "aborted");
    t.match(text, reason);
    t.match(text, /^Aborted: n2 went down before its vote arrived\./m);
  });
}

t.test("3pc: survivors do not block, even if they all fail later", async (t) => {
  const playground = await Playground.start(open, "3pc");
  t.teardown(() => playground.close());
  const filmAfter = async (...script: Script) => {
    for (const line of script) await playground.act(actionOf(line, playground));
    return filmOf(diagramOf(playground.state.trace));
  };
  const allDown = await filmAfter("step", "kill c1", "kill n1", "kill n2", "kill n3");
  t.same(errorsIn(allDown, "aborted"), []);
  t.match(settledText(allDown), /^Nothing more happens while c1, n1, n2 and n3 are down/);
});

t.test("wrong actions are refused, and leave the playground usable", async (t) => {
  const desk = new PlaygroundDesk(open);
  t.teardown(() => desk.close());
  await t.rejects(desk.start("4pc"), { code: "invalid" });
  const { id, inFlight } = await desk.start("2pc");
  await t.rejects(desk.act(id, { action: "explode" }), { code: "invalid" });
  await t.rejects(desk.act(id, { action: "kill", node: "n9" }), { code: "no-such-node" });
  await t.rejects(desk.act(id, { action: "drop", messages: "all" }), { code: "invalid" });
  await t.rejects(desk.act(id, { action: "drop", messages: [999] }), { code: "not-waiting" });
  t.same((await desk.act(id, { action: "read" })).inFlight, inFlight);
  t.match((await desk.act(id, { action: "step" })).inFlight, [{ kind: "vote" }, { kind: "vote" }, { kind: "vote" }]);
  await desk.act(id, { action: "end" });
  await t.rejects(desk.act(id, { action: "step" }), { code: "not-found" });
});
