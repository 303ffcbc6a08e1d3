/** Plays a transaction: its scene, what happens in it, and buttons and a slider for its time. */

import type { ComponentChildren } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { captionOf } from "../../diagram/captions.js";
import type { Film } from "../../diagram/film.js";
import { spanText } from "../../diagram/spans.js";
import { visible } from "../parts/text.js";
import { useWidth } from "../parts/width.js";
import type { Playing } from "./playing.js";
import { CopyLink, Save } from "./share.js";
import { StageView } from "./stage.js";

type PlayerProps = {
  film: Film;
  playing: Playing;
  /** The moment that is told about. */
  number: number;
  isOurs: boolean;
  isSaved: boolean;
};

export function Player({ film, playing, number, isOurs, isSaved }: PlayerProps) {
  const box = useRef<HTMLDivElement>(null);
  const width = useWidth(box);
  const last = film.moments.length;
  const { says, means } = captionOf(film, number);
  const whole = useRef<HTMLElement>(null);
  // On a phone its buttons lie below the first screen.
  useEffect(() => {
    if (playing.isPlaying && width > 0) whole.current?.scrollIntoView({ block: "nearest" });
  }, [playing.isPlaying, width > 0]);
  return (
    <section ref={whole} class="player" aria-label="Player" onKeyDown={(event) => takeKey(event, playing, last)}>
      <div class="on-stage" ref={box}>
        {width > 0 && <StageView film={film} at={Math.min(last, playing.at)} width={width} />}
      </div>
      <p class="caption" role="status">
        <span>{visible(says)}</span>
        <span class="faint">{means}</span>
      </p>
      <Controls film={film} playing={playing} number={number}>
        {isOurs && <CopyLink />}
        {!isSaved && <Save film={film} />}
      </Controls>
    </section>
  );
}

type ControlsProps = { film: Film; playing: Playing; number: number; children: ComponentChildren };

function Controls({ film, playing, number, children }: ControlsProps) {
  const { at, isPlaying, isSlow } = playing;
  const last = film.moments.length;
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
      <button type="button" onClick={() => playing.step(1)} aria-disabled={at >= last} aria-label="One step forward">
        ›
      </button>
      <input
        type="range"
        min={0}
        max={last}
        step="any"
        value={at}
        aria-label="Moment"
        aria-valuetext={`${number} of ${last}: ${visible(captionOf(film, number).says)}`}
        onInput={({ currentTarget }) => playing.go(Number(currentTarget.value))}
        onChange={({ currentTarget }) => playing.go(Math.round(Number(currentTarget.value)))}
      />
      <output>+{spanText(ms)}</output>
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
