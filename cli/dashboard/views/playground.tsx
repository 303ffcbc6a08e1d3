/** Live transactions on a temporary cluster: play them, kill and restart nodes, cut links, and drop or delay messages. */

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { Flight } from "../../diagram/film.js";
import { cutsAfter, isAmong } from "../../diagram/shows/links.js";
import { PlaygroundShow } from "../../diagram/shows/playground-show.js";
import type { Action, InFlight, PlaygroundState } from "../../lab/playground.js";
import { hrefOf } from "../parts/route.js";
import { Alert } from "../parts/text.js";
import type { Choice, Interaction } from "../player/menu.js";
import { Player } from "../player/player.js";
import { numberAt, type Playing, usePlaying } from "../player/playing.js";
import { type Setup, usePlayground } from "../player/remote-playground.js";
import { Ending, Sequence } from "./drawn.js";

const PROTOCOLS = [
  ["2pc", "Two-phase"],
  ["3pc", "Three-phase"],
  ["counted", "The client counts the votes"],
] as const;
const CLIENTS = [
  [false, "One client"],
  [true, "Two clients"],
] as const;
const HINT = "Click a node to kill or restart it, a message to drop or delay it, or a link to cut it.";
const RACE_HINT =
  "Click a replica to choose which request reaches it first. Play delivers the rest, Alice's before Bob's.";
const COUNTED_HINT =
  "Applications commit this way. Click a PREPARE to deliver it, then kill the client or a replica, and press Play.";
const SPLIT_HINT = "Step until PRE-COMMIT is in flight. Then cut all three links of n3, and press Play.";
/** How long a frame stands before the next step. A person can pause meanwhile, and its messages are still in flight. */
const REST_MS = 1200;

export function PlaygroundView() {
  const { state, setup, isBusy, failure, act, startOver } = usePlayground();
  const choice = (label: string, change: Partial<Setup>, isPressed?: boolean) => {
    const { race, protocol } = { ...setup, ...change };
    const refusal = race && protocol === "counted" ? "A race needs two-phase or three-phase commit." : undefined;
    return (
      <button
        key={label}
        type="button"
        aria-pressed={isPressed}
        disabled={!!refusal}
        title={refusal}
        onClick={() => startOver(change)}
      >
        {label}
      </button>
    );
  };
  const isOn = state?.timeoutMeansDead === true;
  return (
    <section class="playground" aria-busy={isBusy}>
      <div class="head">
        <h1>Playground</h1>
        <p class="faint">
          {setup.race ? "Alice and Bob each put the key " : ""}
          <code>{setup.race ? "seat" : "put stock = 8"}</code> on a temporary cluster, not on your data. The replicas
          are the participants.
        </p>
        <p class="filters">
          <span class="segments">{CLIENTS.map(([race, label]) => choice(label, { race }, race === setup.race))}</span>
          <span class="segments">
            {PROTOCOLS.map(([protocol, label]) => choice(label, { protocol }, protocol === setup.protocol))}
          </span>
          {choice("Start over", {})}
          {setup.protocol === "3pc" && (
            <label>
              <input type="checkbox" checked={isOn} onChange={() => act({ action: "timeout-means-dead", on: !isOn })} />{" "}
              A timeout means dead
            </label>
          )}
        </p>
      </div>
      <Alert>{failure}</Alert>
      {state && <Live key={state.id} state={state} isBusy={isBusy} hasFailed={failure !== undefined} act={act} />}
      {!state && !failure && <p class="empty">Starting a temporary cluster…</p>}
    </section>
  );
}

type LiveProps = { state: PlaygroundState; isBusy: boolean; hasFailed: boolean; act(action: Action): void };

function Live(props: LiveProps) {
  const { state, act } = props;
  const show = useMemo(() => new PlaygroundShow(state), [state]);
  const last = show.length;
  const [playing, pause] = useLivePlaying(last, props);
  const number = numberAt(playing.at, last);
  const isOver = state.isSettled && number === last;
  const isAsking = state.inFlight.some(({ kind }) => kind === "prepare");
  const interaction = useMemo(() => interactionOf(show, state, act), [show]);
  const split = useMemo(() => show.splitTextAt(number), [show, number]);
  const advice = state.protocol === "counted" && isAsking ? COUNTED_HINT : state.timeoutMeansDead ? SPLIT_HINT : HINT;
  const hint = (
    <p class={split ? "hint is-split" : "hint"} data-settled={isOver}>
      {split ?? (isOver ? show.settledText() : state.rival && isAsking ? RACE_HINT : advice)}{" "}
      <a href={hrefOf("tours")}>Guided tours</a>
    </p>
  );
  return (
    <>
      <Player show={show} playing={playing} number={number} interaction={{ ...interaction, pause }} hint={hint} />
      {show.films.map(({ diagram, moments }, index) => (
        <div key={diagram.txn}>
          {state.rival && <h2>{diagram.txn}'s transaction</h2>}
          {isOver && (diagram.end.outcome !== "undecided" || diagram.end.blocked) && <Ending diagram={diagram} />}
          <Sequence diagram={diagram} moment={moments[(show.numbersAt(number)[index] ?? 0) - 1]} />
        </div>
      ))}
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

function interactionOf(
  show: PlaygroundShow,
  state: PlaygroundState,
  act: LiveProps["act"],
): Omit<Interaction, "pause"> {
  const { members } = show.sceneAt(show.length);
  const choice = (label: string, action: Action): Choice => ({ label, run: () => act(action) });
  const heldOf = (flights: readonly Flight[]) => flights.flatMap((flight) => inFlightOf(flight, show, state) ?? []);
  const isCut = (one: string, other: string) => isAmong(cutsAfter(state.links), one, other);
  return {
    toggleLink: (between) => act({ action: isCut(...between) ? "mend" : "cut", between }),
    nodeChoices(node) {
      const member = members.find(({ lane }) => lane === node);
      if (!member || (member.role === "client" && (state.protocol !== "counted" || member.state === "down"))) return [];
      if (member.state === "down") return [choice("Restart", { action: "restart", node })];
      const requests = state.inFlight.filter(({ target, kind }) => target === node && kind === "prepare");
      const kill = choice("Kill", { action: "kill", node });
      if (state.rival) {
        const deliver = ({ txn, id }: InFlight) =>
          choice(`Deliver ${txn}'s request`, { action: "deliver", messages: [id] });
        return [...requests.filter(({ source }) => !isCut(source, node)).map(deliver), kill];
      }
      const mayRefuse = requests.length > 0 && !state.refusing.includes(node);
      return [kill, ...(mayRefuse ? [choice("Vote no", { action: "vote-no", node })] : [])];
    },
    messageChoices(flights) {
      const held = heldOf(flights);
      const messages = held.map(({ id }) => id);
      if (held.length === 0) return [];
      return [
        choice("Drop", { action: "drop", messages }),
        ...(held.some(({ isDelayed }) => isDelayed) ? [] : [choice("Delay", { action: "delay", messages })]),
        ...(held.some(({ isNext, source, target }) => isNext && !isCut(source, target))
          ? [choice("Deliver now", { action: "deliver", messages })]
          : []),
      ];
    },
    badge(item) {
      if (!("lane" in item)) return heldOf(item).some(({ isDelayed }) => isDelayed) ? "delayed" : undefined;
      return state.refusing.includes(item.lane) && item.says === "idle" ? "will vote no" : undefined;
    },
  };
}

/** The film and the cluster list the messages of a link in the same order. */
function inFlightOf(flight: Flight, { films }: PlaygroundShow, { inFlight }: PlaygroundState): InFlight | undefined {
  const { source, target, body } = flight.arrow;
  const { diagram, flights } = films.find((film) => film.diagram.txn === flight.owner) ?? films[0];
  const open = flights.filter(({ arrow, arrives }) => {
    const isLike = arrow.source === source && arrow.target === target && arrow.body.kind === body.kind;
    return isLike && arrives === Number.POSITIVE_INFINITY;
  });
  const held = inFlight.filter((one) => {
    return one.txn === diagram.txn && one.source === source && one.target === target && one.kind === body.kind;
  });
  return held[open.findIndex(({ arrow }) => arrow === flight.arrow)];
}
