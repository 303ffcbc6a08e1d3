/** A scene of a film: a card for each participant, with its locks and its log, and messages on their way. */

import { useMemo, useRef, useState } from "preact/hooks";
import { CLIENT } from "../../diagram/causality.js";
import type { Diagram } from "../../diagram/diagram.js";
import type { Film } from "../../diagram/film.js";
import { type Member, type Scene, sceneAt } from "../../diagram/scene.js";
import {
  type Box,
  LABEL,
  labelBox,
  type Parcel,
  parcelsOf,
  type Stage,
  stageOf,
  type Way,
  wayBetween,
} from "../../diagram/stage.js";
import type { Suspicion } from "../../diagram/suspicions.js";
import { recordLabel, roleOf } from "../../diagram/terms.js";
import { visible } from "../parts/text.js";
import { useWidth } from "../parts/width.js";
import { type Choice, type Interaction, Menu, type OpenMenu } from "./menu.js";

/** Shares of the way from one moment to the next: messages arrive, are written down, and others leave. */
const ARRIVE = 0.36;
const LEAVE = 0.56;
const REST = 0.9;
const SQUARES_MOST = 4;

type StageProps = { film: Film; at: number; width: number; interaction: Interaction | undefined };

/** The interaction of a live transaction, and the function that opens a menu. */
type Clicks = Interaction & { open(title: string, choices: readonly Choice[], anchor: Box, event: Event): void };

export function StageView({ film, at, width, interaction }: StageProps) {
  const { diagram } = film;
  const stage = useMemo(() => stageOf(diagram, width), [diagram, width]);
  const number = Math.floor(at);
  const [now, next] = useMemo(() => [sceneAt(film, number), sceneAt(film, number + 1)], [film, number]);
  const part = (at - number) / REST;
  const shown = part > ARRIVE ? next : now;
  const isWriting = part > ARRIVE && part < LEAVE;
  const [menu, setMenu] = useState<OpenMenu | undefined>(undefined);
  const clicks: Clicks | undefined = interaction && {
    ...interaction,
    open(title, choices, anchor, { currentTarget }) {
      interaction.pause();
      setMenu({ title, choices, anchor, opener: currentTarget as HTMLElement });
    },
  };
  return (
    <div class={`stage ${stage.isNarrow ? "is-narrow" : ""}`} style={{ height: `${stage.height}px` }}>
      <Ways stage={stage} diagram={diagram} />
      {shown.members.map((member) => (
        <Card key={member.lane} member={member} stage={stage} isWriting={isWriting} clicks={clicks} />
      ))}
      {shown.cuts.map((cut) => (
        <Cut key={`${cut.lane} ${cut.suspect}`} cut={cut} stage={stage} />
      ))}
      <Messages now={now} next={next} part={part} stage={stage} clicks={clicks} />
      {menu && <Menu menu={menu} stage={stage} close={() => setMenu(undefined)} />}
    </div>
  );
}

/** Shows the nodes before any transaction. The first node is the coordinator. */
export function IdleStage({ nodes }: { nodes: readonly string[] }) {
  const box = useRef<HTMLDivElement>(null);
  const width = useWidth(box);
  const lanes = [CLIENT, ...nodes].map((id) => ({ id, isClient: id === CLIENT, isUnseen: false }));
  const diagram = { lanes, coordinator: nodes[0] };
  const stage = stageOf(diagram, width);
  const idle = { state: "up", phase: undefined, locked: [], otherLocks: [], log: [], fresh: 0, says: "idle" } as const;
  return (
    <div class="on-stage" ref={box}>
      {width > 0 && (
        <div class="stage" style={{ height: `${stage.height}px` }}>
          <Ways stage={stage} diagram={diagram} />
          {lanes.map(({ id }) => (
            <Card
              key={id}
              member={{ ...idle, lane: id, role: roleOf(id, diagram) }}
              stage={stage}
              isWriting={false}
              clicks={undefined}
            />
          ))}
        </div>
      )}
    </div>
  );
}

const CUT_WIDTH = 220;

/** Draws a barrier across the link between two nodes. */
function Cut({ cut: { lane, suspect }, stage }: { cut: Suspicion; stage: Stage }) {
  const way = wayBetween(lane, suspect, stage);
  if (!way) return null;
  const { x, y } = labelBox(way, 0.5, CUT_WIDTH, stage);
  return (
    <span class="cut-link" style={{ left: `${x}px`, top: `${y}px`, width: `${CUT_WIDTH}px` }}>
      link cut
    </span>
  );
}

/** The lines on which most messages travel. */
function Ways({ stage, diagram }: { stage: Stage; diagram: Pick<Diagram, "lanes" | "coordinator"> }) {
  const { coordinator } = diagram;
  const ways = diagram.lanes.flatMap(({ id }) => {
    return coordinator === undefined || id === coordinator ? [] : (wayBetween(coordinator, id, stage) ?? []);
  });
  return (
    <svg class="ways" width={stage.width} height={stage.height} aria-hidden="true">
      {ways.map((way) => (
        <path key={curve(way)} d={curve(way)} />
      ))}
    </svg>
  );
}

function curve({ from, to, bend }: Way): string {
  return `M${from.x},${from.y}Q${bend.x},${bend.y} ${to.x},${to.y}`;
}

type CardProps = { member: Member; stage: Stage; isWriting: boolean; clicks: Clicks | undefined };

function Card({ member, stage, isWriting, clicks }: CardProps) {
  const { lane, role, state, phase, locked, log, fresh, says } = member;
  const box = stage.boxes.get(lane);
  if (!box) return null;
  const looks = ["member", state === "up" ? (phase ?? "idle") : `is-${state}`, isWriting && fresh > 0 && "is-writing"];
  const place = { left: `${box.x}px`, top: `${box.y}px`, width: `${box.width}px`, height: `${box.height}px` };
  const choices = clicks?.nodeChoices(lane) ?? [];
  const name = `${role} ${lane}`;
  return (
    <div class={looks.filter(Boolean).join(" ")} style={place} data-member={lane} data-state={state}>
      <span class="identity">
        <strong title={visible(lane)}>{visible(lane)}</strong> {role !== lane && <span class="role">{role}</span>}
      </span>
      <span class="says">{visible(clicks?.badge(member) ?? says)}</span>
      {log.some(({ record }) => record.kind === "prepared") && (
        <span class="holds" title={visible(locked.join(", "))}>
          <Padlock isClosed={locked.length > 0} />
          {locked.length > 0 ? visible(locked.join(", ")) : "unlocked"}
        </span>
      )}
      {member.otherLocks.length > 0 && (
        <span class="holds by-other">
          <Padlock isClosed />
          {visible(member.otherLocks.join(", "))}
        </span>
      )}
      <Log member={member} />
      <Target name={name} choices={choices} box={box} clicks={clicks} />
    </div>
  );
}

/** A filled square is a flushed record. Only the latest record is named. */
function Log({ member: { log, fresh } }: { member: Member }) {
  const latest = log.at(-1);
  if (!latest) return null;
  const shown = log.slice(-SQUARES_MOST);
  return (
    <span class="log" title={log.map(({ record }) => recordLabel(record)).join(", ")}>
      <span class="role">write-ahead log</span>{" "}
      <span class="records">
        {shown.map(({ row, forced }, index) => (
          <i key={row} class={`${forced ? "on-disk" : "in-memory"} ${index >= shown.length - fresh ? "fresh" : ""}`} />
        ))}
        <span>{recordLabel(latest.record)}</span>
      </span>
    </span>
  );
}

function Padlock({ isClosed }: { isClosed: boolean }) {
  return (
    <svg class={isClosed ? "padlock closed" : "padlock"} width="12" height="14" viewBox="0 0 12 14" aria-hidden="true">
      <path d={isClosed ? "M3 6V4a3 3 0 0 1 6 0v2" : "M3 6V3.5a2.6 2.6 0 0 1 5.2 0"} />
      <rect x="1" y="6" width="10" height="7" rx="1.5" />
    </svg>
  );
}

type MessagesProps = { now: Scene; next: Scene; part: number; stage: Stage; clicks: Clicks | undefined };

function Messages({ now, next, part, stage, clicks }: MessagesProps) {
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

type TargetProps = { name: string; choices: readonly Choice[]; box: Box; clicks: Clicks | undefined };

/** The button that covers a node or a message, and opens its menu. */
function Target({ name, choices, box, clicks }: TargetProps) {
  if (!clicks || choices.length === 0) return null;
  return (
    <button
      type="button"
      class="target"
      aria-label={name}
      onClick={(event) => clicks.open(name, choices, box, event)}
    />
  );
}
