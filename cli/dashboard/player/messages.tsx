/** The lines between the cards, and the messages that travel on them. */

import { useMemo } from "preact/hooks";
import type { Scene } from "../../diagram/scene.js";
import { isAmong } from "../../diagram/shows/links.js";
import {
  LABEL,
  labelBox,
  type Pair,
  type Parcel,
  parcelsOf,
  type Stage,
  type Way,
  wayBetween,
} from "../../diagram/stage.js";
import { visible } from "../parts/text.js";
import { type Clicks, Target } from "./menu.js";

/** Shares of the way from one moment to the next: messages arrive, are written down, and others leave. */
const ARRIVE = 0.36;
const LEAVE = 0.56;
const REST = 0.9;

/** The picture between two frames. The cards show `shown`. */
export type Motion = { now: Scene; next: Scene; part: number; shown: Scene; isWriting: boolean };

/** `share` runs from 0 at the frame `now` to 1 at the frame `next`. */
export function motionBetween(now: Scene, next: Scene, share: number): Motion {
  const part = share / REST;
  return { now, next, part, shown: part > ARRIVE ? next : now, isWriting: part > ARRIVE && part < LEAVE };
}

type WaysProps = { stage: Stage; cuts?: readonly Pair[]; busy?: readonly Pair[] };

/** The lines on which most messages travel. A stream of messages flows along each line in `busy`. */
export function Ways({ stage, cuts = [], busy = [] }: WaysProps) {
  const pairs = [...stage.ways, ...[...cuts, ...busy].filter((pair) => !isAmong(stage.ways, ...pair))];
  return (
    <svg class="ways" width={stage.width} height={stage.height} aria-hidden="true">
      {pairs.map((pair) => {
        const way = wayBetween(...pair, stage);
        const look = isAmong(cuts, ...pair) ? "is-cut" : isAmong(busy, ...pair) ? "is-busy" : undefined;
        return way && <path key={pair.join(" ")} class={look} d={curve(way)} />;
      })}
    </svg>
  );
}

export function curve({ from, to, bend }: Way): string {
  return `M${from.x},${from.y}Q${bend.x},${bend.y} ${to.x},${to.y}`;
}

type MessagesProps = { motion: Motion; stage: Stage; clicks: Clicks | undefined };

export function Messages({ motion: { now, next, part }, stage, clicks }: MessagesProps) {
  const [here, later] = useMemo(() => [parcelsOf(now, stage), parcelsOf(next, stage)], [now, next, stage]);
  const moving =
    part > 0 ? movedBetween(here, later, part) : here.map((parcel) => ({ parcel, share: parcel.share, seen: 1 }));
  return (
    <>
      <svg class="ways used" width={stage.width} height={stage.height} aria-hidden="true">
        <defs>
          <marker id="head" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="8" markerHeight="8" orient="auto">
            <path d="M0,0.5L8,4L0,7.5Z" />
          </marker>
        </defs>
        {moving.map(({ parcel, seen }) => (
          <path key={parcel.id} d={curve(parcel.way)} style={{ opacity: seen }} marker-end="url(#head)" />
        ))}
      </svg>
      {moving.map(({ parcel, share, seen }) => (
        <Label key={parcel.id} parcel={parcel} share={share} seen={seen} stage={stage} clicks={clicks} />
      ))}
    </>
  );
}

type Moving = { parcel: Parcel; share: number; seen: number };

/** Messages that arrive come first, then those that the answers to them are. */
function movedBetween(here: readonly Parcel[], later: readonly Parcel[], part: number): Moving[] {
  const gone = eased(part / ARRIVE);
  const left = eased((part - LEAVE) / (1 - LEAVE));
  const going = here.flatMap((parcel): Moving[] => {
    const after = later.find(({ id }) => id === parcel.id);
    if (after) return [{ parcel, share: between(parcel.share, after.share, eased(part)), seen: 1 }];
    const isLost = parcel.flights.every(({ arrow }) => arrow.isLost);
    const seen = isLost ? 1 - gone : Math.min(1, (1 - gone) * 4);
    return seen > 0 ? [{ parcel, share: between(parcel.share, isLost ? 0.9 : 1, gone), seen }] : [];
  });
  const coming = later.filter(({ id }) => !here.some((parcel) => parcel.id === id));
  const begun = left > 0 ? coming : [];
  return [
    ...going,
    ...begun.map((parcel) => ({ parcel, share: between(0, parcel.share, left), seen: Math.min(1, left * 3) })),
  ];
}

function between(one: number, other: number, part: number): number {
  return one + (other - one) * part;
}

/** Begins and ends slowly. */
function eased(part: number): number {
  const within = Math.max(0, Math.min(1, part));
  return within * within * (3 - 2 * within);
}

function Label({ parcel, share, seen, stage, clicks }: Moving & Pick<MessagesProps, "stage" | "clicks">) {
  if (parcel.text === "") return null;
  const box = labelBox(parcel.way, share, parcel.width, stage);
  const { x, y, width } = box;
  const place = {
    transform: `translate(${x}px, ${y}px)`,
    width: `${width}px`,
    height: `${LABEL.high}px`,
    opacity: seen,
  };
  const { text, flights } = parcel;
  const choices = clicks?.messageChoices(flights) ?? [];
  const name = `${text} from ${flights[0]?.arrow.source} to ${flights[0]?.arrow.target}`;
  return (
    <span class={`parcel ${toneOf(parcel)}`} style={place} data-message={text} data-badge={clicks?.badge(flights)}>
      {visible(text)}
      <Target name={name} choices={choices} box={box} clicks={clicks} />
    </span>
  );
}

/** What a message means for the outcome. */
function toneOf({ flights }: Parcel): string {
  const [{ arrow } = {}] = flights;
  if (arrow?.isLost) return "is-lost";
  if (arrow?.body.kind === "vote") return arrow.body.vote === "no" ? "bad" : "good";
  if (arrow?.body.kind === "decide") return arrow.body.outcome === "committed" ? "good" : "bad";
  const state = arrow?.body.kind === "outcome" ? arrow.body.standing.state : "";
  return state === "committed" ? "good" : state === "aborted" ? "bad" : "";
}
