/** A transaction that plays: its moments, what each participant knows after them, and labels that keep clear of each other. */

import { captionOf } from "../../../cli/diagram/captions.js";
import { type Diagram, diagramOf } from "../../../cli/diagram/diagram.js";
import { type Film, filmOf } from "../../../cli/diagram/film.js";
import { folded, outlined } from "../../../cli/diagram/folding.js";
import { sceneAt } from "../../../cli/diagram/scene.js";
import { type Box, labelBox, parcelsOf, stageOf } from "../../../cli/diagram/stage.js";
import { planOf } from "../../../cli/prove/simulation/plan.js";
import { simulate } from "../../../cli/prove/simulation/run.js";
import { type Seen, tracesIn } from "../../../cli/prove/traces.js";
import { summaryOf } from "../../../runtime/cluster/tracing/trace-summary.js";
import { contains, startsWith, t } from "../../tap.js";
import { PROMISE, Story } from "./story.js";

const YES = { kind: "vote", vote: "yes" };
const COMMIT = { kind: "decide", outcome: "committed" };
const WRITES = [{ key: "tea", value: "1", version: "order-1" }];

/** Until its coordinator has decided. */
function decided(participants: readonly string[], tells = true): Story {
  const prepare = { kind: "prepare", protocol: "2pc", participants };
  const begin = { kind: "begin", protocol: "2pc", operations: [], checks: [], deadlineMs: 5000 };
  const story = new Story().turn("c1", {
    takes: [["gateway", begin]],
    sends: participants.map((one) => [one, prepare]),
  });
  for (const node of participants) {
    const promise = { ...PROMISE, participants, writes: WRITES };
    story.turn(node, { takes: [["c1", prepare]], writes: [promise], sends: [["c1", YES]] });
  }
  // Votes come one by one, and are told as one moment.
  for (const node of participants.slice(1)) story.turn("c1", { takes: [[node, YES]] });
  const told = [...participants.map((one) => [one, COMMIT] as const), ["gateway", ANSWER] as const];
  return story.turn("c1", {
    takes: [[participants[0] ?? "", YES]],
    writes: [{ kind: "decided", outcome: "committed" }],
    sends: tells ? told : [],
  });
}

const ANSWER = { kind: "outcome", standing: { state: "committed" } };

function committed(participants: readonly string[]): Diagram {
  const story = decided(participants);
  const concluded = { kind: "concluded", outcome: "committed" };
  for (const node of participants) {
    story.turn(node, { takes: [["c1", COMMIT]], writes: [concluded], sends: [["c1", { kind: "ack" }]] });
  }
  for (const node of participants) story.turn("c1", { takes: [[node, { kind: "ack" }]] });
  return story.told("c1", ...participants);
}

function captionsOf(film: Film): string[] {
  return Array.from({ length: film.moments.length + 1 }, (_, number) => captionOf(film, number).says);
}

function saysAt(film: Film, number: number): Record<string, string> {
  return Object.fromEntries(sceneAt(film, number).members.map(({ lane, says }) => [lane, says]));
}

t.test("what does not follow from each other happens in one moment", async (t) => {
  const film = filmOf(committed(["n1", "n2", "n3"]));
  t.same(captionsOf(film), [
    "The client sends the transaction to c1.",
    "Coordinator c1 receives the transaction from the client and sends PREPARE to n1, n2 and n3.",
    "Participants n1, n2 and n3 receive PREPARE from c1, flush a prepare record and vote YES.",
    "Coordinator c1 receives YES from n1, n2 and n3, flushes a commit record, sends COMMIT to n1, n2 and n3, and sends “committed” to the client.",
    "The client receives “committed” from c1. Participants n1, n2 and n3 receive COMMIT from c1, flush a commit record and send ACK to c1.",
    "Coordinator c1 receives ACK from n1, n2 and n3.",
  ]);
});

t.test("each says what it knows, keeps locked and has written", async (t) => {
  const film = filmOf(committed(["n1", "n2"]));
  t.same(saysAt(film, 0), {
    client: "waiting for a reply",
    c1: "idle",
    n1: "idle",
    n2: "idle",
  });
  t.match(saysAt(film, 1), { c1: "waiting for votes" });
  const promised = sceneAt(film, 2);
  t.same(promised.underWay.map(({ arrow }) => `${arrow.source} ${arrow.note}`).sort(), ["n1 vote yes", "n2 vote yes"]);
  const [, , n1] = promised.members;
  t.match(n1, { says: "prepared: in doubt", locked: ["tea"], fresh: 1 });
  t.match(saysAt(film, 3), { c1: "committed", n1: "prepared: in doubt", client: "waiting for a reply" });
  t.match(sceneAt(film, 4).members[2], { says: "committed", locked: [], log: { length: 2 } });
});

t.test("who is down is dark, what is said to it is lost, and others cannot know", async (t) => {
  const story = decided(["n1", "n2"]).becomes("c1", "down");
  const asks = { kind: "inquire" };
  story
    .turn("n1", {
      sends: [
        ["c1", asks],
        ["n2", asks],
      ],
    })
    .turn("n2", { takes: [["n1", asks]] });
  const film = filmOf(story.told("c1", "n1", "n2"));
  const last = film.moments.length;
  t.equal(captionOf(film, last - 2).says, "Coordinator c1 crashes.");
  const { members, underWay } = sceneAt(film, last - 1);
  t.match(members[1], { lane: "c1", state: "down" });
  t.match(members[2], { state: "blocked", says: "in doubt: blocked", locked: ["tea"] });
  t.same(
    underWay.flatMap(({ arrow }) => (arrow.body.kind === "inquire" ? [[arrow.target, arrow.isLost]] : [])),
    [
      ["c1", true],
      ["n2", false],
    ],
  );
  t.equal(
    sceneAt(film, last).underWay.some(({ arrow }) => arrow.isLost),
    false,
    "it is gone in the next moment",
  );
});

const THREE = ["n1", "n2", "n3"];
const [INQUIRE, UNDECIDED, ACK] = [{ kind: "inquire" }, { kind: "undecided" }, { kind: "ack" }];

/** One after the other asks all, and is answered at once. */
function askAround(story: Story): void {
  for (const node of THREE) {
    const others = THREE.filter((other) => other !== node);
    story.turn(node, { sends: ["c1", ...others].map((other) => [other, INQUIRE]) });
    for (const other of others) {
      story.turn(other, { takes: [[node, INQUIRE]], sends: [[node, UNDECIDED]] });
      story.turn(node, { takes: [[other, UNDECIDED]] });
    }
  }
}

/** c1 dies after its decision, is missed for ten seconds, and works before it is heard to be up. */
function recovered(tellsBeforeDeath = false): Diagram {
  const story = decided(THREE, tellsBeforeDeath).becomes("c1", "down");
  for (let round = 0; round < 10; round += 1) {
    askAround(story);
    story.waits(1000);
  }
  story.becomes("c1", "starting").turn("c1", { sends: THREE.map((node) => [node, COMMIT]) });
  story.becomes("c1", "up");
  const concluded = { kind: "concluded", outcome: "committed" };
  for (const node of THREE) story.turn(node, { takes: [["c1", COMMIT]], writes: [concluded], sends: [["c1", ACK]] });
  story.says("n1", "n2", COMMIT).says("n2", "n1", ACK);
  story.turn("c1", { takes: THREE.map((node) => [node, ACK]), writes: [{ kind: "ended", outcome: "committed" }] });
  for (const node of THREE) story.says("c1", node, COMMIT).says(node, "c1", ACK);
  return story.told("c1", ...THREE);
}

t.test("each kind of message has its own verb", async (t) => {
  const story = decided(["n1", "n2"])
    .turn("n2", { sends: [["n1", UNDECIDED]] })
    .waits(1000);
  story.turn("n1", {
    takes: [
      ["c1", COMMIT],
      ["n2", UNDECIDED],
    ],
    writes: [{ kind: "concluded", outcome: "committed" }],
  });
  t.equal(
    captionsOf(filmOf(story.told("c1", "n1", "n2"))).at(-1),
    "Participant n1 receives COMMIT from c1, receives DON'T KNOW and flushes a commit record.",
  );
});

t.test("the reply to the client is explained before a question in the same frame", async (t) => {
  const story = decided(["n1", "n2"]).turn("n2", { sends: [["n1", INQUIRE]] });
  const film = filmOf(story.told("c1", "n1", "n2"));
  t.strictSame(captionOf(film, film.moments.length), {
    says: "The client receives “committed” from c1. Participant n2 sends “OUTCOME?”.",
    means: "The reply tells the client the outcome. It is final, even if a participant has not learned it yet.",
  });
});

t.test("a killed coordinator plays from the first message to the recovery, and no moment is idle", async (t) => {
  const film = filmOf(folded(recovered()));
  t.match(captionsOf(film).slice(4), [
    "Coordinator c1 crashes.",
    "Participants n1, n2 and n3 send “OUTCOME?”.",
    "Participants n1, n2 and n3 receive “OUTCOME?” and send DON'T KNOW.",
    "Participants n1, n2 and n3 receive DON'T KNOW.",
    /^n1, n2 and n3 send “OUTCOME\?” 81 more times in 8.* s, and nothing changes\.$/,
    "Coordinator c1 restarts and reads its write-ahead log.",
    "Coordinator c1 is up again.",
    "Coordinator c1 sends COMMIT to n1, n2 and n3.",
    "Participants n1, n2 and n3 receive COMMIT from c1, flush a commit record and send ACK to c1.",
    "Coordinator c1 receives ACK from n1, n2 and n3, and flushes an end record.",
  ]);
  t.equal(film.moments.length, 13);
  t.equal(saysAt(film, 7).client, "waiting for a reply");
  t.equal(saysAt(film, 13).client, "outcome unknown", "its deadline is over");
  t.match(film.diagram.end.sentence, contains("to commit. n1, n2 and n3 were blocked for 10 s, until c1 was back."));
  t.same(film.diagram.end.learned, [
    "n1, n2 and n3 asked for the outcome.",
    "n1, n2 and n3 did not know the outcome either.",
  ]);
});

function messagesOf({ arrows }: Diagram, ...kinds: string[]): string[] {
  return arrows.flatMap(({ body, source, target }) => (kinds.includes(body.kind) ? `${source} to ${target}` : []));
}

t.test("the outline of a crash has one question, one band, and one COMMIT for each replica", async (t) => {
  const outline = outlined(recovered());
  t.same(messagesOf(outline, "inquire"), ["n1 to c1", "n1 to n2", "n1 to n3"]);
  t.same(messagesOf(outline, "undecided"), ["n2 to n1", "n3 to n1"]);
  t.same(messagesOf(outline, "decide"), ["c1 to n1", "c1 to n2", "c1 to n3"]);
  t.same(messagesOf(outline, "ack"), ["n1 to c1", "n2 to c1", "n3 to c1"]);
  t.match(outline.folds, {
    length: 1,
    0: { says: /^asked 87 more times in 9/, row: (outline.breaks[1]?.row ?? 0) - 1 },
  });
});

t.test("an outline keeps the question and the copy of COMMIT that end a wait", async (t) => {
  const story = decided(THREE, false).becomes("c1", "down");
  askAround(story);
  story.becomes("c1", "up").turn("n2", { sends: [["c1", INQUIRE]] });
  story.turn("c1", { takes: [["n2", INQUIRE]], sends: [["n2", COMMIT]] });
  story.turn("n2", { takes: [["c1", COMMIT]], writes: [{ kind: "concluded", outcome: "committed" }] });
  story.says("c1", "n3", COMMIT).becomes("n3", "down").becomes("n3", "up");
  story.turn("n3", { sends: [["c1", INQUIRE]] }).turn("c1", { takes: [["n3", INQUIRE]], sends: [["n3", COMMIT]] });
  story.turn("n3", { takes: [["c1", COMMIT]], writes: [{ kind: "concluded", outcome: "committed" }] });
  const outline = outlined(story.told("c1", ...THREE));
  t.same(messagesOf(outline, "inquire", "decide").slice(3), ["c1 to n2", "c1 to n3", "n3 to c1", "c1 to n3"]);
  t.match(outline.folds, [{ says: /^asked 7 more times$/ }], "a short band names no time");
});

t.test("an outline keeps the ACK that a restarted coordinator needs again", async (t) => {
  const story = decided(THREE, false).says("c1", "n1", COMMIT).says("n1", "c1", ACK).becomes("c1", "down");
  story.becomes("c1", "up").says("c1", "n1", COMMIT).says("n1", "c1", ACK);
  t.same(messagesOf(outlined(story.told("c1", ...THREE)), "ack"), ["n1 to c1", "n1 to c1"]);
});

t.test("what a coordinator had not let go when it died is not on its way while others are blocked", async (t) => {
  const film = filmOf(folded(recovered(true)));
  const wait = captionsOf(film).findIndex((says) => says.endsWith("nothing changes."));
  t.same(sceneAt(film, wait).underWay, []);
});

t.test("where steps of a long wait are missing, its questions stay within it", async (t) => {
  const { trace } = recovered();
  const steps = trace.steps.filter((_, index) => index < 40 || index > 68);
  const { folds, breaks } = folded(diagramOf({ ...trace, steps, omitted: trace.steps.length - steps.length }));
  const asked = folds.filter(({ says }) => says.startsWith("asked"));
  t.match(asked, { length: 1, 0: { says: /^asked over / } });
  t.ok((asked[0]?.row ?? 0) < (breaks[1]?.row ?? 0), "before c1 starts");
});

t.test("a participant claims nothing about nodes that it does not see", async (t) => {
  const prepare = { kind: "prepare", protocol: "2pc", participants: ["n1", "n2"] };
  const story = new Story().turn("n1", { takes: [["c1", prepare]], writes: [PROMISE], sends: [["c1", YES]] });
  story.becomes("c1", "silent").turn("n1", { takes: [["n2", INQUIRE]], sends: [["n2", UNDECIDED]] });
  const film = filmOf(story.told("c1", "n1", "n2"));
  t.match(captionsOf(film), startsWith([/c1 sends PREPARE to n1/, /n1 receives PREPARE/, /c1 is unreachable/]));
  t.match(saysAt(film, film.moments.length), { c1: "unreachable", n2: "not traced here" });
  t.match(film.diagram.end.sentence, /because coordinator c1 is unreachable\. Its keys/);
  t.notOk(
    film.diagram.arrows.some(({ isLost }) => isLost),
    "c1 may have taken the vote",
  );
});

t.test("a crash comes before the reaction to it, even if its time was noted later", async (t) => {
  const { trace } = decided(THREE, false)
    .says("n1", "n2", INQUIRE)
    .becomes("c1", "down")
    .told("c1", ...THREE);
  const report = { kind: "peer", node: "c1", up: false, epoch: 1 } as const;
  const steps = trace.steps.map((step) =>
    step.messages[0]?.body.kind === "inquire" ? { ...step, inputs: [report] } : step,
  );
  t.match(captionsOf(filmOf(diagramOf({ ...trace, steps }))).slice(4), [
    /c1 crashes/,
    /n1 sends “OUTCOME\?”/,
    /n2 receives “OUTCOME\?”/,
  ]);
});

t.test("a node that was never away is not up again", async (t) => {
  t.same(decided(["n1", "n2"]).becomes("n1", "up").told("c1", "n1", "n2").breaks, []);
});

t.test("a message to a node that is back is not lost", async (t) => {
  const story = decided(["n1"]).becomes("n1", "down").becomes("n1", "up").says("c1", "n1", COMMIT, false);
  t.equal(story.told("c1", "n1").arrows.at(-1)?.isLost, false);
});

t.test("a vote for which a person is asked takes two message delays, too", async (t) => {
  const prepare = { kind: "prepare", protocol: "2pc", participants: ["n1"] };
  const story = new Story()
    .turn("c1", { sends: [["n1", prepare]] })
    .turn("n1", { takes: [["c1", prepare]], sends: [["gateway", { kind: "consider", operations: [] }]] })
    .turn("n1", { takes: [["gateway", { kind: "verdict", yes: true }]], writes: [PROMISE], sends: [["c1", YES]] })
    .turn("c1", { takes: [["n1", YES]], sends: [["gateway", ANSWER]] });
  t.equal(story.told("c1", "n1").costs.rounds.toAnswer, 2);
});

t.test("a transaction that was refused is not under way, until it is sent again", async (t) => {
  const begin = { kind: "begin", protocol: "2pc", operations: [], checks: [] };
  const refused = { code: "unavailable", node: "n1", detail: "n1 is down" };
  const answer = { kind: "outcome", standing: { state: "unseen" }, refused };
  const story = new Story().turn("c1", { takes: [["gateway", begin]], sends: [["gateway", answer]] });
  const listed = ({ txn, trace }: Diagram) => summaryOf(txn, trace.steps, trace.nodes).outcome;
  const first = story.told("c1", "n1");
  t.equal(listed(first), "aborted");
  t.match(first.end, { outcome: "aborted", sentence: /^Refused before it began: .*n1 is down\.$/ });
  t.same(saysAt(filmOf(first), 2), { client: "refused", c1: "refused it" });
  const again = story.turn("c1", { takes: [["gateway", begin]] }).told("c1", "n1");
  t.same([listed(again), again.end.outcome], ["undecided", "undecided"]);
});

t.test("each moment of a simulated run has something to tell", async (t) => {
  const plan = planOf(5, "2pc", {});
  const seen: Seen = { lines: [], lives: [] };
  simulate(plan, undefined, seen);
  const traces = tracesIn(seen, [...plan.coordinators, ...plan.replicas]).filter(({ steps }) => steps.length < 200);
  const mute = traces.filter((trace) =>
    captionsOf(filmOf(folded(diagramOf(trace))))
      .slice(1)
      .includes("The transaction has not begun."),
  );
  t.ok(traces.length > 0);
  t.same(
    mute.map(({ txn }) => txn),
    [],
  );
});

t.test("no label lies on a card or on another label", async (t) => {
  const nodes = Array.from({ length: 9 }, (_, index) => `n${index + 1}`);
  const cases: [width: number, participants: readonly string[]][] = [
    [324, nodes.slice(0, 3)],
    [700, nodes.slice(0, 3)],
    [1190, nodes.slice(0, 3)],
    [1190, nodes.slice(0, 7)],
  ];
  for (const [width, participants] of cases) {
    const film = filmOf(folded(committed(participants)));
    const stage = stageOf(film.diagram, width);
    for (let number = 0; number <= film.moments.length; number += 1) {
      const labels = parcelsOf(sceneAt(film, number), stage).map(({ way, share, width }) =>
        labelBox(way, share, width, stage),
      );
      const boxes = [...stage.boxes.values(), ...labels];
      const touching = boxes.filter((box, index) => boxes.slice(index + 1).some((other) => touch(box, other)));
      t.same(touching, [], `${participants.length} participants, ${width} pixels, moment ${number}`);
      t.ok(boxes.every((box) => box.x >= 0 && box.x + box.width <= width + 0.01 && box.y + box.height <= stage.height));
    }
  }
});

function touch(one: Box, other: Box): boolean {
  const isBeside = one.x + one.width <= other.x || other.x + other.width <= one.x;
  return !isBeside && one.y < other.y + other.height && other.y < one.y + one.height;
}
