/** The playground: after every action, the picture agrees with the real nodes, and every caption is true. */

import { isDuplicate } from "../../cli/diagram/duplicates.js";
import { PlaygroundShow } from "../../cli/diagram/shows/playground-show.js";
import { type Action, Playground, type PlaygroundProtocol } from "../../cli/lab/playground.js";
import { PlaygroundDesk } from "../../cli/lab/playground-desk.js";
import { timeLimit } from "../limits.js";
import { gateSample, sample } from "../sample.js";
import { type Test, t } from "../tap.js";
import { errorsIn } from "./diagram/frames.js";
import { errorsInShow } from "./diagram/shows.js";

/** `kill c1`, `drop c1 n2`, `cut c1 n2`, `step`, or `run`, which steps until nothing more happens. */
type Script = readonly string[];

function actionOf(line: string, { state }: Playground): Action {
  const [action, one = "", other] = line.split(" ");
  if (other === undefined) return { action, node: one } as Action;
  if (action === "cut" || action === "mend") return { action, between: [one, other] };
  const messages = state.inFlight.filter(({ source, target }) => source === one && target === other);
  return { action, messages: messages.map(({ id }) => id) } as Action;
}

async function compareWithNodes(t: Test, { state, cluster }: Playground, after: string): Promise<void> {
  const show = new PlaygroundShow(state);
  const { members, underWay } = show.sceneAt(show.length);
  const [{ nodes }, locks] = await Promise.all([cluster.status(), cluster.locks()]);
  const running = members.filter((member) => member.state !== "down");
  const duplicates = show.films.flatMap(({ diagram }) =>
    diagram.arrows.filter((arrow) => arrow.arrives === undefined && isDuplicate(arrow, diagram)),
  );
  const shown = {
    down: members.flatMap((member) => (member.state === "down" && member.role !== "client" ? [member.lane] : [])),
    locking: running.flatMap(({ lane, locked }) => locked.map((key) => `${lane} ${key}`)),
    inFlight: [...underWay.map(({ arrow }) => arrow), ...duplicates]
      .flatMap(({ source, target, body, isLost }) => (isLost ? [] : [`${source} ${target} ${body.kind}`]))
      .sort(),
  };
  const real = {
    down: nodes.flatMap((node) => (node.state === "up" ? [] : [node.id])),
    locking: locks.map(({ node, txn, writes }) => `${node} ${writes}${state.rival ? `: ${txn}` : ""}`).sort(),
    inFlight: state.inFlight.map(({ source, target, kind }) => `${source} ${target} ${kind}`).sort(),
  };
  t.strictSame(shown, real, `after ${after}`);
}

/** Returns the captions of all frames, and the sentences about the outcome. Two `outcomes`, as in `aborted committed`, make it a race. */
async function play(t: Test, protocol: PlaygroundProtocol, script: Script, outcomes: string): Promise<string> {
  const [outcome = "", rival] = outcomes.split(" ");
  const playground = await Playground.start(protocol, rival !== undefined);
  t.teardown(() => playground.close());
  const pauses: string[] = [];
  for (const line of script) {
    const inTime = timeLimit("the playground has settled");
    do {
      await playground.act(actionOf(line === "run" ? "step" : line, playground));
      await compareWithNodes(t, playground, line);
    } while (line === "run" && !playground.state.isSettled && inTime());
    if (line === "run") pauses.push(new PlaygroundShow(playground.state).settledText());
  }
  const show = new PlaygroundShow(playground.state);
  const captions = Array.from({ length: show.length }, (_, index) =>
    Object.values(show.captionAt(index + 1)).join(" "),
  ).join("\n");
  const errors = show.films.flatMap((film, index) => errorsIn(film, index === 0 ? outcome : (rival ?? "")));
  t.same([...errors, ...errorsInShow(show, playground.state)], [], "every frame is true", { captions });
  t.notMatch(captions, protocol === "2pc" ? /ACK to (c1(,| and) )?n\d/ : /The protocol blocks/);
  const { value } = await playground.cluster.get(rival ? "seat" : "stock", { replica: "n3" });
  t.equal(value, valueAfter(outcome, rival));
  return [captions, ...show.films.map(({ diagram }) => diagram.end.sentence), ...pauses].join("\n");
}

function valueAfter(outcome: string, rival: string | undefined): string | number | undefined {
  if (outcome === "committed") return rival ? "Alice" : 8;
  return rival === "committed" ? "Bob" : undefined;
}

const CASES: readonly [name: string, PlaygroundProtocol, Script, outcome: string, told: RegExp][] = [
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
  [
    "a partition blocks the participants until a link is mended",
    "2pc",
    ["step", "step", "cut c1 n1", "cut c1 n2", "cut c1 n3", "run", "mend c1 n2", "run"],
    "committed",
    /c1 and n3 is cut\. n1, n2 and n3 can reach no node.*loses COMMIT from c1 to n1, n2 and n3\..*is mended.*n1 and n3 receive COMMIT from n2.*n1, n2 and n3 wait with their locks/s,
  ],
  [
    "a participant that is cut off from everybody waits, while the others abort",
    "2pc",
    ["step", "cut c1 n3", "cut n1 n3", "cut n2 n3", "run", "mend n2 n3", "run"],
    "aborted",
    /n3 can reach no node.*loses YES from n3 to c1.*c1 times out.*n3 receives ABORT from n2.*n3 waits with its locks/s,
  ],
  [
    "nobody takes a cut link for a crash",
    "3pc",
    ["step", "step", "cut c1 n3", "run", "mend c1 n3", "run"],
    "committed",
    /loses PRE-COMMIT from c1 to n3\. Only the supervisor declares a node dead.*no node has crashed, so nobody takes over/s,
  ],
  [
    "the first request wins every replica",
    "2pc",
    ["run"],
    "committed aborted",
    /^Bob: Participants n1, n2 and n3 receive PREPARE from c2 and vote NO\. At n1, "seat" is locked by Alice.*Alice came first and committed/ms,
  ],
  [
    "the second request is delivered first",
    "2pc",
    ["deliver c2 n1", "deliver c2 n2", "deliver c2 n3", "run"],
    "aborted committed",
    /"seat" is locked by Bob.*Bob came first and committed, and Alice aborted/s,
  ],
  [
    "each request wins a replica",
    "2pc",
    ["deliver c1 n1", "deliver c2 n2", "run"],
    "aborted aborted",
    /Alice: Participant n1 receives PREPARE from c1, flushes.*Bob: Participant n2 receives PREPARE from c2, flushes.*both aborted/s,
  ],
  ["each request wins a replica", "3pc", ["deliver c1 n1", "deliver c2 n2", "run"], "aborted aborted", /both aborted/],
  [
    "a replica crashes in a race",
    "2pc",
    ["step", "step", "kill n2", "run", "restart n2", "run"],
    "committed aborted",
    /^Participant n2 crashes\..*^Participant n2 restarts/ms,
  ],
];

for (const [name, protocol, script, outcome, told] of gateSample(sample(CASES, { stride: 3 }), {
  stride: 3,
  outerStride: 3,
})) {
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

const COUNTED: readonly [Script, outcome: string, told: RegExp][] = [
  [
    ["step", "kill client", "run"],
    "committed",
    /^The client sends PREPARE.*even if the client crashes.*c1 receives YES.*flushes a commit/s,
  ],
  [["run"], "committed", /commit point.*The client receives YES from n1, n2 and n3, and sends COMMIT/s],
  [["deliver client n1", "kill client", "run"], "aborted", /n1 times out.*c1 receives ABORT.*flushes an abort/s],
  [["step", "drop n2 client", "run"], "aborted", /The client times out/],
  [["deliver client n1", "kill n2", "run"], "aborted", /The client gives up.*c1 receives .* flushes an abort/s],
  [["vote-no n2", "kill c1", "run", "restart c1", "run"], "aborted", /The client receives “aborted” from c1/],
];

for (const [script, outcome, told] of gateSample(sample(COUNTED), { stride: 3, outerStride: 2 })) {
  t.test(`the client counts the votes: ${script}`, async (t) =>
    t.match(await play(t, "counted", script, outcome), told),
  );
}

t.test("3pc: a partition splits the replicas only if a timeout means dead", async (t) => {
  const playground = await Playground.start("3pc");
  t.teardown(() => playground.close());
  const { cluster } = playground;
  const run = async (): Promise<string | undefined> => {
    const inTime = timeLimit("the playground has settled");
    while (!playground.state.isSettled && inTime()) {
      await playground.act({ action: "step" });
      await compareWithNodes(t, playground, "a step");
    }
    const show = new PlaygroundShow(playground.state);
    t.same(errorsInShow(show, playground.state), []);
    const values = new Set(show.sceneAt(show.length).members.flatMap(({ stored }) => stored?.text ?? []));
    if (show.splitTextAt(show.length)) t.same([...values].sort(), ["8", "not set"], "the cards show the split");
    return show.splitTextAt(show.length);
  };
  for (const line of ["step", "step", "cut c1 n3", "cut n1 n3", "cut n2 n3"])
    await playground.act(actionOf(line, playground));
  t.equal(await run(), undefined);
  t.equal((await cluster.locks()).length, 3);
  await playground.act({ action: "timeout-means-dead", on: true });
  t.match(await run(), /^Atomicity is broken: c1, n1 and n2 committed, but n3 aborted\./);
  t.match((await cluster.log("n1")).at(-1), { outcome: "committed" });
  t.match((await cluster.log("n3")).at(-1), { outcome: "aborted" });
  await t.rejects(playground.act(actionOf("mend c1 n3", playground)), { code: "invalid" });
});

t.test("3pc: the rounds of an election are added to those before the crash", async (t) => {
  const playground = await Playground.start("3pc");
  t.teardown(() => playground.close());
  for (const line of ["step", "step", "step", "step", "kill c1", "step", "step"])
    await playground.act(actionOf(line, playground));
  // PREPARE, YES, PRE-COMMIT and ACK come before the crash. STATE?, PRE-COMMITTED and COMMIT follow it.
  t.equal(new PlaygroundShow(playground.state).films[0].diagram.costs.rounds.inAll, 7);
});

t.test("3pc: survivors do not block, even if they all fail later", async (t) => {
  const playground = await Playground.start("3pc");
  t.teardown(() => playground.close());
  for (const line of ["step", "kill c1", "kill n1", "kill n2", "kill n3"])
    await playground.act(actionOf(line, playground));
  const allDown = new PlaygroundShow(playground.state);
  t.same(errorsIn(allDown.films[0], "aborted"), []);
  t.match(allDown.settledText(), /^Nothing more happens while c1, n1, n2 and n3 are down/);
});

t.test("wrong actions are refused, and leave the playground usable", async (t) => {
  const desk = new PlaygroundDesk();
  t.teardown(() => desk.close());
  await t.rejects(desk.start("4pc"), { code: "invalid" });
  await t.rejects(desk.start("2pc", "yes"), { code: "invalid" });
  const { id, inFlight } = await desk.start("2pc");
  await t.rejects(desk.start("counted", true), { code: "invalid" });
  await t.rejects(desk.act(id, { action: "timeout-means-dead", on: true }), { code: "invalid" });
  await t.rejects(desk.act(id, { action: "explode" }), { code: "invalid" });
  await t.rejects(desk.act(id, { action: "kill", node: "n9" }), { code: "no-such-node" });
  await t.rejects(desk.act(id, { action: "cut", between: ["c1", "n9"] }), { code: "no-such-node" });
  for (const between of ["c1", ["c1"], ["c1", "c1"]])
    await t.rejects(desk.act(id, { action: "cut", between }), { code: "invalid" });
  await t.rejects(desk.act(id, { action: "drop", messages: "all" }), { code: "invalid" });
  await t.rejects(desk.act(id, { action: "drop", messages: [999] }), { code: "not-waiting" });
  t.same((await desk.act(id, { action: "read" })).inFlight, inFlight);
  t.match((await desk.act(id, { action: "step" })).inFlight, [{ kind: "vote" }, { kind: "vote" }, { kind: "vote" }]);
  await desk.act(id, { action: "end" });
  await t.rejects(desk.act(id, { action: "step" }), { code: "not-found" });
});
