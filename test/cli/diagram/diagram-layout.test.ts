/** No text of a picture touches another one, a lane or the edge: in files, on pages of any width, and as text. */

import type { Diagram } from "../../../cli/diagram/diagram.js";
import { drawingOf, LANE_LEAST, type Shape, TEXT_SIZE } from "../../../cli/diagram/drawing.js";
import { widthOf } from "../../../cli/diagram/fitting.js";
import { folded } from "../../../cli/diagram/folding.js";
import { textOf } from "../../../cli/diagram/text.js";
import { t } from "../../tap.js";
import { PROMISE, Story } from "./story.js";

const VETO = {
  code: "vetoed",
  node: "n2",
  detail: "the person at n2 said no: this is far too expensive for all of us",
};

/** All of them promise, then the coordinator dies, and they ask each other for long. */
function blocked(participants: readonly string[], rounds: number): Diagram {
  const story = new Story();
  for (const node of participants) {
    story.says("c1", node, { kind: "prepare", protocol: "2pc", participants });
    story.writes(node, { ...PROMISE, participants }).says(node, "c1", { kind: "vote", vote: "yes" });
  }
  story.writes("c1", { kind: "decided", outcome: "committed" }).becomes("c1", "down");
  for (let round = 0; round < rounds; round += 1) {
    for (const node of participants) {
      story.says(node, "c1", { kind: "inquire" }, false);
      for (const peer of participants) {
        if (peer === node) continue;
        story.says(node, peer, { kind: "inquire" }).says(peer, node, { kind: "undecided" });
      }
    }
  }
  return story.told("c1", "n1", "n2");
}

const NINE = Array.from({ length: 9 }, (_, index) => `n${index + 1}`);
const DIAGRAMS: Record<string, Diagram> = {
  "nodes, a database and a folder": blocked(["n1", "n2", "store orders", "folder /srv/www/invoices"], 20),
  "nine replicas": blocked(NINE, 3),
  "long reasons": new Story()
    .says("c1", "n2", { kind: "prepare", protocol: "3pc", participants: ["n2"] })
    .says("n2", "c1", { kind: "vote", vote: "no", why: VETO })
    .writes("c1", { kind: "decided", outcome: "aborted", why: VETO })
    .says("c1", "n2", { kind: "decide", outcome: "aborted", why: VETO }, false)
    .told("c1", "n1", "n2"),
};

type Box = { left: number; right: number; top: number; bottom: number };

function boxOf(shape: Shape): Box | undefined {
  if (shape.kind !== "text") return undefined;
  const width = widthOf(shape.text, TEXT_SIZE);
  const left = shape.anchor === "start" ? shape.x : shape.x - width;
  return { left, right: left + width, top: shape.y - 0.8 * TEXT_SIZE, bottom: shape.y + 0.2 * TEXT_SIZE };
}

function touch(one: Box, other: Box): boolean {
  return one.left < other.right && other.left < one.right && one.top < other.bottom && other.top < one.bottom;
}

for (const [name, whole] of Object.entries(DIAGRAMS)) {
  t.test(name, async (t) => {
    const diagram = folded(whole);
    for (const lane of [0, LANE_LEAST, 130, 200]) {
      const { figures, width, height, x } = drawingOf(diagram, lane);
      const shapes = figures.flatMap(({ shapes }) => shapes);
      const texts = shapes.filter(({ tone }) => tone !== "fold" && tone !== "on-blocked");
      const boxes = texts.flatMap((shape) => boxOf(shape) ?? []);
      const lanes = diagram.lanes.map(({ id }): Box => ({ left: x(id) - 4, right: x(id) + 4, top: 0, bottom: height }));
      const crossing = boxes.filter((box, index) =>
        [...boxes.slice(index + 1), ...lanes].some((one) => touch(box, one)),
      );
      t.same(crossing, [], `no text touches anything in lanes of ${lane}`);
      t.ok(
        boxes.every(({ left, right, bottom }) => left >= 0 && right <= width && bottom <= height),
        "all is inside",
      );
    }
    for (const columns of [40, 80, 100, 200]) {
      const lines = textOf(whole, columns).split("\n");
      const drawn = lines.slice(lines.indexOf("") + 1, lines.lastIndexOf(""));
      const isList = diagram.lanes.length * 14 + 9 > columns;
      t.ok(isList || drawn.every((line) => line.length <= columns), `drawn in ${columns} columns`);
      t.equal(
        drawn.some((line) => line.includes("→")),
        isList,
        "a list where lanes do not fit",
      );
    }
  });
}

t.test("who is blocked is seen, and what repeats is folded after its first round", async (t) => {
  const whole = blocked(["n1", "n2", "store orders"], 20);
  t.same(
    whole.lanes.map(({ id }) => id),
    ["c1", "n1", "n2", "store orders"],
    "a database is a lane like the others",
  );
  t.match(whole.end, { blocked: true, sentence: /^Blocked: n1, n2 and store orders are prepared/ });
  t.same(
    whole.waits.map(({ lane, missing, isOver }) => [lane, missing, isOver]),
    [
      ["n1", "c1", false],
      ["n2", "c1", false],
      ["store orders", "c1", false],
    ],
  );
  const { folds, arrows } = folded(whole);
  t.match(folds, [{ says: /^asked 171 more times in \d/ }]);
  t.equal(arrows.filter(({ body }) => body.kind === "inquire").length, 3 * 3, "one round");
  t.match(textOf(whole, 120), /█ BLOCKED +█ BLOCKED/);
});

t.test("one that learns the outcome from another was not blocked; one that had to wait was", async (t) => {
  const story = () =>
    new Story()
      .says("c1", "n1", { kind: "prepare", protocol: "2pc", participants: ["n1", "n2"] })
      .writes("n1", PROMISE)
      .becomes("c1", "down");
  const conclusion = { kind: "concluded", outcome: "committed" };
  const learned = story().says("n2", "n1", { kind: "decide", outcome: "committed" }).writes("n1", conclusion);
  t.same(learned.told("c1", "n1", "n2").waits, []);
  const waited = story()
    .becomes("c1", "up")
    .says("c1", "n1", { kind: "decide", outcome: "committed" })
    .writes("n1", conclusion);
  t.match(waited.told("c1", "n1", "n2").waits, [{ lane: "n1", isOver: true }]);
});

t.test("a node that is down is not blocked", async (t) => {
  const participants = ["n1", "n2"];
  const prepared = (protocol: string) => {
    const story = new Story();
    for (const node of participants)
      story.says("c1", node, { kind: "prepare", protocol, participants }).writes(node, PROMISE);
    return story;
  };
  const survivor = prepared("3pc").becomes("c1", "down").becomes("n1", "down");
  t.same(survivor.writes("n2", { kind: "concluded", outcome: "aborted" }).told("c1", ...participants).waits, []);
  const earlier = prepared("2pc").becomes("n1", "down").becomes("c1", "down");
  t.match(earlier.told("c1", ...participants).waits, [{ lane: "n2", isOver: false }]);
  const later = prepared("2pc").becomes("c1", "down").becomes("n1", "down");
  t.match(later.told("c1", ...participants).waits, [
    { lane: "n1", isOver: true },
    { lane: "n2", isOver: false },
  ]);
});

t.test("a message that arrives when its sender is down is not drawn from there", async (t) => {
  const story = new Story().says("c1", "n1", { kind: "prepare", protocol: "2pc", participants: ["n1"] });
  const told = { kind: "decide", outcome: "committed" };
  const late = story.says("c1", "n1", told, false).becomes("c1", "down").writes("n1", PROMISE);
  const { arrows, breaks } = late.says("n2", "n1", { kind: "inquire" }).told("c1", "n1", "n2");
  const sent = arrows.find(({ body }) => body.kind === "decide");
  t.match(sent, { part: "sent", takenAt: undefined });
  t.ok((sent?.row ?? 99) < (breaks[0]?.row ?? 0));
});

t.test("a database that says what it does, and shows no log, has phases too", async (t) => {
  const { lanes, phases, participants } = new Story()
    .says("program", "store orders", { kind: "prepare", protocol: "2pc", participants: [] })
    .says("store orders", "program", { kind: "vote", vote: "yes" })
    .says("c1", "n1", { kind: "prepare", protocol: "2pc", participants: ["n1"] })
    .writes("n1", PROMISE)
    .says("program", "store orders", { kind: "decide", outcome: "committed" })
    .told("c1", "n1");
  t.same(participants, ["n1"], "a program names no participants");
  t.ok(lanes.some(({ id }) => id === "store orders"));
  const own = phases.filter(({ lane }) => lane === "store orders").map(({ phase }) => phase);
  t.same(own, ["working", "prepared", "committed"]);
});
