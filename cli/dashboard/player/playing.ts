/** Time of a film: it plays, pauses, steps, and goes where a slider puts it. */

import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";

/** A moment and the way to the next one, in milliseconds. */
const MOMENT_MS = 1500;
const SLOWER = 4;
/** From here on the caption is about what comes, not about what was. */
const ABOUT_NEXT = 0.7;

export type Playing = {
  /** Moments that are over, and the part of the next one. */
  at: number;
  isPlaying: boolean;
  /** Whether the picture is on its way to a later frame. */
  isMoving: boolean;
  /** Whether a step has asked a live player for a frame that does not exist yet. */
  isAhead: boolean;
  isSlow: boolean;
  toggle(): void;
  slow(isOn: boolean): void;
  step(by: 1 | -1): void;
  go(at: number): void;
};

/** By default the player stands at the last frame, and jumps to each new one. A `live` player plays new frames instead, as far as steps have asked for them. */
export function usePlaying(last: number, begin: number | "play" | "live" = last, playsFrom = 0): Playing {
  const playsAtOnce = begin === "play";
  const [at, setAt] = useState(playsAtOnce ? playsFrom : Math.min(begin === "live" ? last : begin, last));
  const [goal, setGoal] = useState<number | undefined>(playsAtOnce ? last : undefined);
  const [isPlaying, setPlaying] = useState(playsAtOnce);
  const [isSlow, slow] = useState(false);
  const [stepTarget, setStepTarget] = useState<number | undefined>(undefined);
  const known = useRef(last);
  useEffect(() => {
    if (isPlaying) setGoal(last);
    else if (begin === "live" && stepTarget !== undefined) moveTo(Math.min(last, stepTarget));
    else if (begin === "live" && last > at) playToEnd(at, last, setAt, setGoal);
    else if (goal === undefined && at >= known.current) setAt(last);
    known.current = last;
  }, [last]);
  // It has to stop before the next frame, which would undo a jump.
  useLayoutEffect(() => {
    if (goal === undefined) return;
    return (isStill() ? leap : glide)(at, goal, isSlow ? SLOWER : 1, setAt, stop);
  }, [goal, isSlow]);
  const moveTo = (to: number) => {
    if (isStill()) setAt(to);
    setGoal(isStill() || to === at ? undefined : to);
  };
  const go = (to: number) => {
    stop();
    setStepTarget(undefined);
    setAt(Math.max(0, Math.min(last, to)));
  };
  const toggle = () => {
    if (isPlaying) return stop();
    go(at >= last ? 0 : at);
    setPlaying(true);
    setGoal(last);
  };
  const stop = () => {
    setGoal(undefined);
    setPlaying(false);
  };
  const step = (by: 1 | -1) => {
    // A click that comes before the previous step has ended counts from the target of that step.
    const to = by < 0 ? Math.max(0, Math.ceil(at) - 1) : Math.max(stepTarget ?? 0, numberAt(at, last)) + 1;
    setPlaying(false);
    if (by < 0) go(to);
    else moveTo(Math.min(last, to));
    setStepTarget(begin === "live" ? to : Math.min(last, to));
  };
  const isAhead = stepTarget !== undefined && stepTarget > last;
  return { at, isPlaying, isMoving: goal !== undefined, isAhead, isSlow, toggle, slow, step, go };
}

function playToEnd(at: number, last: number, setAt: (at: number) => void, setGoal: (goal?: number) => void): void {
  // Without animation, the first new frame must not wait for a timer.
  const from = isStill() ? Math.floor(at) + 1 : at;
  setAt(from);
  setGoal(from < last ? last : undefined);
}

/** The moment that is told about while another one begins. */
export function numberAt(at: number, last: number): number {
  return Math.min(last, Math.floor(at + ABOUT_NEXT));
}

/** Whether the reader wants no movement. Then moments follow each other without any. */
export function isStill(): boolean {
  return matchMedia("(prefers-reduced-motion: reduce)").matches;
}

type Move = (change: (at: number) => number) => void;

function glide(from: number, goal: number, slower: number, move: Move, arrived: () => void): () => void {
  let [at, before] = [from, performance.now()];
  const turn = (now: number) => {
    at = Math.min(goal, at + Math.max(0, now - before) / (MOMENT_MS * slower));
    before = now;
    move(() => at);
    if (at < goal) frame = requestAnimationFrame(turn);
    else arrived();
  };
  let frame = requestAnimationFrame(turn);
  return () => cancelAnimationFrame(frame);
}

function leap(from: number, goal: number, slower: number, move: Move, arrived: () => void): () => void {
  let at = Math.floor(from);
  const timer = setInterval(() => {
    at += 1;
    move(() => at);
    if (at >= goal) arrived();
  }, MOMENT_MS * slower);
  return () => clearInterval(timer);
}
