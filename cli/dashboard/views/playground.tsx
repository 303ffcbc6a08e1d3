/** A live transaction on a temporary cluster: play it, pause it, kill and restart nodes, and drop or delay messages. */

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { settledText } from "../../diagram/captions.js";
import { diagramOf } from "../../diagram/diagram.js";
import { type Film, type Flight, filmOf } from "../../diagram/film.js";
import { sceneAt } from "../../diagram/scene.js";
import { inTextbookTerms } from "../../diagram/terms.js";
import type { Action, InFlight, PlaygroundState } from "../../lab/playground.js";
import { hrefOf } from "../parts/route.js";
import { Alert } from "../parts/text.js";
import type { Choice, Interaction } from "../player/menu.js";
import { Player } from "../player/player.js";
import { numberAt, type Playing, usePlaying } from "../player/playing.js";
import { usePlayground } from "../player/remote-playground.js";
import { Ending, Sequence } from "./drawn.js";

const PROTOCOLS = [
  ["2pc", "Two-phase"],
  ["3pc", "Three-phase"],
] as const;
/** How long a frame stands before the next step. A person can pause meanwhile, and its messages are still in flight. */
const REST_MS = 1200;

export function PlaygroundView() {
  const { state, isBusy, failure, act, startOver } = usePlayground();
  const protocol = state?.protocol ?? "2pc";
  return (
    <section class="playground" aria-busy={isBusy}>
      <div class="head">
        <h1>Playground</h1>
        <p class="faint">
          <code>put stock = 8</code> on a temporary cluster, not on your data
        </p>
        <p class="filters">
          {PROTOCOLS.map(([name, label]) => (
            <button
              key={name}
              type="button"
              aria-pressed={name === protocol}
              onClick={() => !isBusy && startOver(name)}
            >
              {label}
            </button>
          ))}
          <button type="button" onClick={() => !isBusy && startOver(protocol)}>
            Start over
          </button>
        </p>
      </div>
      <Alert>{failure}</Alert>
      {state && <Live key={state.id} state={state} isBusy={isBusy} hasFailed={failure !== undefined} act={act} />}
      {!state && !failure && <p class="empty">Starting a coordinator and three participants…</p>}
    </section>
  );
}

type LiveProps = { state: PlaygroundState; isBusy: boolean; hasFailed: boolean; act(action: Action): void };

function Live(props: LiveProps) {
  const { state, act } = props;
  const film = useMemo(() => filmOf(inTextbookTerms(diagramOf(state.trace))), [state]);
  const last = film.moments.length;
  const [playing, pause] = useLivePlaying(last, props);
  const number = numberAt(playing.at, last);
  const { end } = film.diagram;
  const isOver = state.isSettled && number === last;
  const hint = (
    <p class="hint" data-settled={isOver}>
      {isOver ? settledText(film) : "Click a node to kill or restart it. Click a message to drop or delay it."}{" "}
      <a href={hrefOf("lab")}>Guided tours</a>
    </p>
  );
  return (
    <>
      <Player
        film={film}
        playing={playing}
        number={number}
        interaction={interactionOf(film, state, act, pause)}
        hint={hint}
      />
      {isOver && (end.outcome !== "undecided" || end.blocked) && <Ending diagram={film.diagram} />}
      <Sequence diagram={film.diagram} moment={film.moments[number - 1]} />
    </>
  );
}

/** Plays the recorded frames. A step beyond the last frame asks the cluster for more, and shows only the first new frame. */
function useLivePlaying(last: number, { state, isBusy, hasFailed, act }: LiveProps): [Playing, () => void] {
  const playing = usePlaying(last, "live");
  const [isRunning, setRunning] = useState(false);
  const forward = () => playing.step(1);
  const hasAsked = useRef(false);
  useEffect(() => {
    if (isBusy) return;
    // A step of the cluster may add no frame, so the request is repeated until nothing more can happen.
    hasAsked.current = playing.isAhead && !(hasAsked.current && (state.isSettled || hasFailed));
    if (hasAsked.current) act({ action: "step" });
    else if (playing.isAhead) playing.go(last);
  }, [playing.isAhead, isBusy]);
  const isOver = state.isSettled && playing.at >= last;
  useEffect(() => {
    if (isOver || hasFailed) setRunning(false);
  }, [state, isOver, hasFailed]);
  useEffect(() => {
    if (!isRunning || isBusy || playing.isMoving) return;
    const timer = setTimeout(forward, REST_MS);
    return () => clearTimeout(timer);
  }, [isRunning, isBusy, playing.isMoving, playing.at, last]);
  const go = (to: number) => {
    setRunning(false);
    playing.go(to);
  };
  const step = (by: 1 | -1) => {
    setRunning(false);
    playing.step(by);
  };
  const toggle = () => {
    if (!isRunning) forward();
    setRunning(!isRunning);
  };
  return [{ ...playing, isPlaying: isRunning, go, step, toggle }, () => go(last)];
}

function interactionOf(film: Film, state: PlaygroundState, act: LiveProps["act"], pause: () => void): Interaction {
  const { members } = sceneAt(film, film.moments.length);
  const choice = (label: string, action: Action): Choice => ({ label, run: () => act(action) });
  const heldOf = (flights: readonly Flight[]) => flights.flatMap((flight) => inFlightOf(flight, film, state) ?? []);
  return {
    pause,
    nodeChoices(node) {
      const member = members.find(({ lane }) => lane === node);
      if (!member || member.role === "client") return [];
      if (member.state === "down") return [choice("Restart", { action: "restart", node })];
      const isAsked = state.inFlight.some(({ target, kind }) => target === node && kind === "prepare");
      const mayRefuse = isAsked && !state.refusing.includes(node);
      return [
        choice("Kill", { action: "kill", node }),
        ...(mayRefuse ? [choice("Vote no", { action: "vote-no", node })] : []),
      ];
    },
    messageChoices(flights) {
      const held = heldOf(flights);
      const messages = held.map(({ id }) => id);
      if (held.length === 0) return [];
      return [
        choice("Drop", { action: "drop", messages }),
        ...(held.some(({ isDelayed }) => isDelayed) ? [] : [choice("Delay", { action: "delay", messages })]),
        ...(held.some(({ isNext }) => isNext) ? [choice("Deliver now", { action: "deliver", messages })] : []),
      ];
    },
    badge(item) {
      if (!("lane" in item)) return heldOf(item).some(({ isDelayed }) => isDelayed) ? "delayed" : undefined;
      return state.refusing.includes(item.lane) && item.says === "idle" ? "will vote no" : undefined;
    },
  };
}

/** The film and the cluster list the messages of a link in the same order. */
function inFlightOf(flight: Flight, { flights }: Film, { inFlight }: PlaygroundState): InFlight | undefined {
  const { source, target, body } = flight.arrow;
  const open = flights.filter(({ arrow, arrives }) => {
    const isLike = arrow.source === source && arrow.target === target && arrow.body.kind === body.kind;
    return isLike && arrives === Number.POSITIVE_INFINITY;
  });
  const held = inFlight.filter((one) => one.source === source && one.target === target && one.kind === body.kind);
  return held[open.indexOf(flight)];
}
