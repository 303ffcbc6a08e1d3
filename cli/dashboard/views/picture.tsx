/** The picture of a transaction: a lane for each participant, time downward, and a row for each event. */

import { useRef, useState } from "preact/hooks";
import type { Diagram } from "../../diagram/diagram.js";
import { type Drawing, drawingOf, type Figure, type Item, type Shape } from "../../diagram/drawing.js";
import type { Moment } from "../../diagram/film.js";
import { spanText } from "../../diagram/spans.js";
import { Scroller } from "../parts/scroller.js";
import { visible } from "../parts/text.js";
import { useWidth } from "../parts/width.js";

type PictureProps = {
  diagram: Diagram;
  chosen: Item | undefined;
  choose(item: Item): void;
  /** Called after a click on a band of folded messages. */
  unfold?: (() => void) | undefined;
  /** The moment that a player is at: what comes later is pale. */
  moment?: Moment | undefined;
};

export function Picture({ diagram, chosen, choose, unfold, moment }: PictureProps) {
  const box = useRef<HTMLDivElement>(null);
  const width = useWidth(box);
  const [left, setLeft] = useState(0);
  // In a stepped trace, times only show how long a person waited between two steps.
  const labels = diagram.trace.stepped
    ? diagram.times.map((_, row) => `${row + 1}`)
    : diagram.times.map((ms) => `+${spanText(ms)}`);
  const gutter = gutterFor(labels);
  const drawing = drawingOf(diagram, (width - gutter) / diagram.lanes.length - 4);
  return (
    <div ref={box} class="picture" style={{ "--gutter": `${gutter}px` }}>
      {width > 0 && (
        <>
          <Names diagram={diagram} drawing={drawing} left={left} />
          <div class="ground">
            <Times labels={labels} drawing={drawing} gutter={gutter} />
            <Scroller moved={setLeft}>
              <svg width={drawing.width} height={drawing.height} aria-label="The transaction, from top to bottom">
                {drawing.figures.map((figure, index) => (
                  <Shown key={keyOf(figure, index)} figure={figure} chosen={chosen} choose={choose} unfold={unfold} />
                ))}
                {moment && <Marker moment={moment} drawing={drawing} />}
              </svg>
            </Scroller>
          </div>
        </>
      )}
    </div>
  );
}

type MarkerProps = { moment: Moment; drawing: Drawing };

/** Marks a moment, and covers what comes after it. */
function Marker({ moment: { first, last }, drawing: { y, width, height } }: MarkerProps) {
  const [begins, ends] = [y(first) + 1, y(last + 1) + 1];
  return (
    <g class="marker">
      <rect class="moment" x={0} y={begins} width={width} height={ends - begins} />
      <rect class="later" x={0} y={ends} width={width} height={Math.max(0, height - ends)} />
    </g>
  );
}

/** Stays in sight above a long picture. */
function Names({ diagram, drawing, left }: { diagram: Diagram; drawing: Drawing; left: number }) {
  const waits = (id: string) => diagram.waits.some(({ lane, isOver }) => lane === id && !isOver);
  const isDown = (id: string) => diagram.breaks.findLast(({ lane }) => lane === id)?.up === false;
  const [first, second] = diagram.lanes.map(({ id }) => drawing.x(id));
  const room = (second ?? drawing.width) - (first ?? 0) - 8;
  return (
    <div class="names">
      <div style={{ transform: `translateX(${-left}px)` }}>
        {diagram.lanes.map(({ id }) => (
          <span
            key={id}
            data-lane={id}
            class={`name ${waits(id) ? "is-blocked" : isDown(id) ? "is-down" : ""}`}
            style={{ left: `${drawing.x(id) - 8}px`, maxWidth: `${room}px` }}
            title={visible(id)}
          >
            {visible(id)}
          </span>
        ))}
      </div>
    </div>
  );
}

/** Room for the labels, in pixels, beside lanes of any width. */
function gutterFor(labels: readonly string[]): number {
  return Math.max(56, 16 + 6 * Math.max(...labels.map(({ length }) => length)));
}

/** A label stands beside a row when it differs from the one before. */
function Times({ labels, drawing, gutter }: { labels: readonly string[]; drawing: Drawing; gutter: number }) {
  return (
    <svg class="times" width={gutter} height={drawing.height} aria-hidden="true">
      {labels.map((text, row) =>
        text === labels[row - 1] ? null : (
          <text key={`${row}`} x={gutter - 8} y={drawing.y(row) + 17}>
            {text}
          </text>
        ),
      )}
    </svg>
  );
}

type ShownProps = { figure: Figure } & Pick<PictureProps, "chosen" | "choose" | "unfold">;

/** Can be chosen by a pointer, a finger or with Tab. */
function Shown({ figure: { item, shapes }, chosen, choose, unfold }: ShownProps) {
  const drawn = shapes.map((shape, index) => <Form key={`${index}`} shape={shape} />);
  if (!item) return <g>{drawn}</g>;
  const take = () => choose(item);
  const isChosen = isSame(item, chosen);
  const about = {
    tabIndex: 0,
    role: "img" as const,
    "aria-label": visible(saysOf(item)),
    onFocus: take,
    // An item that scrolls under a resting pointer must not replace the one that has the focus.
    onPointerMove: isChosen ? undefined : take,
    onClick: (item.is === "fold" && unfold) || take,
    ...dataOf(item),
  };
  return (
    <g class={`item ${isChosen ? "chosen" : ""}`} {...about}>
      {drawn}
    </g>
  );
}

function Form({ shape }: { shape: Shape }) {
  switch (shape.kind) {
    case "path":
      return (
        <>
          {(shape.tone === "message" || shape.tone === "lost") && <path class="touch" d={shape.d} />}
          <path class={shape.tone} d={shape.d} />
        </>
      );
    case "box": {
      const { x, y, width, height, tone } = shape;
      return <rect class={tone} x={x} y={y} width={width} height={height} rx={2} />;
    }
    case "text":
      return (
        <text class={shape.tone} x={shape.x} y={shape.y} text-anchor={shape.anchor}>
          {visible(shape.text)}
        </text>
      );
  }
}

/** What the tests and the styles know an item by. */
function dataOf(item: Item): Record<string, string> {
  if (item.is === "message") return { "data-kind": item.of.body.kind };
  if (item.is === "record") return { "data-record": item.of.record.kind };
  return { "data-is": item.is };
}

export function saysOf(item: Item): string {
  switch (item.is) {
    case "message": {
      const { note, source, target, takenAt } = item.of;
      return `${note}, from ${source} to ${target}${takenAt === undefined ? ", which did not arrive" : ""}`;
    }
    case "record":
      return `${item.of.lane} ${item.of.forced ? "flushed" : "wrote"} ${item.of.note}`;
    case "phase":
      return `${item.of.lane} is ${item.of.phase}`;
    case "wait":
      return `${item.of.lane} is blocked until ${item.of.missing} is back`;
    case "life":
      return `${item.of.lane}: ${item.of.note}`;
    case "fold":
      return item.of.says;
  }
}

/** Without the position, which changes when something is folded. */
function keyOf({ item }: Figure, index: number): string {
  return item ? `${saysOf(item)} ${index}` : `${index}`;
}

/** The picture is drawn anew all the time: what was chosen is found again by what it is. */
function isSame(item: Item, chosen: Item | undefined): boolean {
  return chosen !== undefined && item.is === chosen.is && JSON.stringify(item.of) === JSON.stringify(chosen.of);
}
