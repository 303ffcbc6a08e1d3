/** Plays a transaction: its scene, what happens in it, and buttons and a slider for its time. */

import type { ComponentChildren } from "preact";
import { useEffect, useMemo, useRef } from "preact/hooks";
import type { Caption } from "../../diagram/captions.js";
import type { Show } from "../../diagram/shows/show.js";
import { spanText } from "../../diagram/spans.js";
import { visible } from "../parts/text.js";
import { useWidth } from "../parts/width.js";
import type { Interaction } from "./menu.js";
import type { Playing } from "./playing.js";
import { CopyLink, Save } from "./share.js";
import { StageView } from "./stage.js";

type PlayerProps = {
  show: Show;
  playing: Playing;
  /** The moment that is told about. */
  number: number;
  /** Whether the page's address leads to this transaction. */
  isOurs?: boolean;
  isSaved?: boolean;
  /** Present if the transaction is live, so that it can go on after its last frame. */
  interaction?: Interaction;
  /** Shown above the nodes. */
  hint?: ComponentChildren;
  /** Shown below the controls, and scrolled into view with them. */
  children?: ComponentChildren;
};

export function Player({
  show,
  playing,
  number,
  isOurs = false,
  isSaved = false,
  interaction,
  hint,
  children,
}: PlayerProps) {
  const box = useRef<HTMLDivElement>(null);
  const width = useWidth(box);
  const last = show.length;
  const captions = useMemo(() => Array.from({ length: last + 1 }, (_, frame) => show.captionAt(frame)), [show]);
  const whole = useRef<HTMLElement>(null);
  // On a phone its buttons lie below the first screen.
  useEffect(() => {
    if (playing.isPlaying && width > 0) whole.current?.scrollIntoView({ block: "nearest" });
  }, [playing.isPlaying, width > 0]);
  const says = captions[number]?.says ?? "";
  return (
    <section ref={whole} class="player" aria-label="Player" onKeyDown={(event) => takeKey(event, playing, last)}>
      {hint}
      <div class="on-stage" ref={box}>
        {width > 0 && <StageView show={show} at={Math.min(last, playing.at)} width={width} interaction={interaction} />}
      </div>
      <Captions captions={captions} number={number} />
      <Controls show={show} playing={playing} number={number} says={says} isLive={interaction !== undefined}>
        {isOurs && <CopyLink />}
        {!isSaved && <Save show={show} />}
      </Controls>
      {children}
    </section>
  );
}

/** The longest captions are laid out invisibly in the same place, so every caption fits and the controls never move. */
function Captions({ captions, number }: { captions: readonly Caption[]; number: number }) {
  const lengthOf = ({ says, means }: Caption) => says.length + means.length;
  const longest = useMemo(
    () => captions.toSorted((one, other) => lengthOf(other) - lengthOf(one)).slice(0, 8),
    [captions],
  );
  const lines = ({ says, means }: Caption) => (
    <>
      <span>{says.split("\n").map(visible).join("\n")}</span>
      <span class="faint">{visible(means)}</span>
    </>
  );
  return (
    <div class="captions">
      <p class="caption" role="status">
        {lines(captions[number] ?? { says: "", means: "" })}
      </p>
      {longest.map((caption, index) => (
        <p key={`${index}`} class="spacer" aria-hidden="true">
          {lines(caption)}
        </p>
      ))}
    </div>
  );
}

type ControlsProps = Pick<PlayerProps, "show" | "playing" | "number" | "children"> & { says: string; isLive: boolean };

function Controls({ show, playing, number, says, isLive, children }: ControlsProps) {
  const { at, isPlaying, isSlow } = playing;
  const [last, [film]] = [show.length, show.films];
  const ms = film.diagram.times[film.moments[number - 1]?.last ?? -1] ?? 0;
  // A button that is disabled would drop the focus, and the arrow keys with it.
  return (
    <div class="controls">
      <button type="button" class="strong play" onClick={playing.toggle}>
        {isPlaying ? "Pause" : "Play"}
      </button>
      <button type="button" onClick={() => playing.step(-1)} aria-disabled={at <= 0} aria-label="One step back">
        ‹
      </button>
      <button
        type="button"
        onClick={() => playing.step(1)}
        aria-disabled={at >= last && !isLive}
        aria-label="One step forward"
      >
        ›
      </button>
      <input
        type="range"
        min={0}
        max={last}
        step="any"
        value={at}
        aria-label="Moment"
        aria-valuetext={`${number} of ${last}: ${visible(says.replaceAll("\n", " "))}`}
        onInput={({ currentTarget }) => playing.go(Number(currentTarget.value))}
        onChange={({ currentTarget }) => playing.go(Math.round(Number(currentTarget.value)))}
      />
      <output>{film.diagram.trace.stepped ? `step ${number}` : `+${spanText(ms)}`}</output>
      <button type="button" aria-pressed={isSlow} onClick={() => playing.slow(!isSlow)}>
        Slow
      </button>
      <span class="share">{children}</span>
    </div>
  );
}

/** Arrows step, and the space bar plays, wherever the focus is in the player. */
function takeKey(event: KeyboardEvent, playing: Playing, last: number): void {
  const isOnButton = event.target instanceof HTMLButtonElement;
  const deeds: Record<string, () => void> = {
    ArrowRight: () => playing.step(1),
    ArrowLeft: () => playing.step(-1),
    Home: () => playing.go(0),
    End: () => playing.go(last),
    ...(!isOnButton && { " ": playing.toggle }),
  };
  const deed = event.ctrlKey || event.altKey || event.metaKey ? undefined : deeds[event.key];
  if (!deed) return;
  event.preventDefault();
  deed();
}
