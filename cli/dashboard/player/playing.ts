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
  isSlow: boolean;
  toggle(): void;
  slow(isOn: boolean): void;
  step(by: 1 | -1): void;
  go(at: number): void;
};

/** By default the player stands at the last frame, and jumps to each new one. A `live` player plays new frames instead. */
export function usePlaying(last: number, begin: number | "play" | "live" = last): Playing {
  const playsAtOnce = begin === "play";
  const [at, setAt] = useState(playsAtOnce ? 0 : Math.min(begin === "live" ? last : begin, last));
  const [goal, setGoal] = useState<number | undefined>(playsAtOnce ? last : undefined);
  const [isPlaying, setPlaying] = useState(playsAtOnce);
  const [isSlow, slow] = useState(false);
  const known = useRef(last);
  const playToEnd = () => {
    // Without animation, the first new frame must not wait for a timer.
    const from = isStill() ? Math.floor(at) + 1 : at;
    setAt(from);
    setGoal(from < last ? last : undefined);
  };
  useEffect(() => {
    if (isPlaying) setGoal(last);
    else if (begin === "live" && last > at) playToEnd();
    else if (goal === undefined && at >= known.current) setAt(last);
    known.current = last;
  }, [last]);
  // It has to stop before the next frame, which would undo a jump.
  useLayoutEffect(() => {
    if (goal === undefined) return;
    return (isStill() ? leap : glide)(at, goal, isSlow ? SLOWER : 1, setAt, stop);
  }, [goal, isSlow]);
  const go = (to: number) => {
    stop();
    setAt(Math.max(0, Math.min(last, to)));
  };
  const toggle = () => {
    if (isPlaying) return stop();
    if (at >= last) setAt(0);
    setPlaying(true);
    setGoal(last);
  };
  const stop = () => {
    setGoal(undefined);
    setPlaying(false);
  };
  const step = (by: 1 | -1) => {
    if (by < 0) return go(Math.ceil(at) - 1);
    setPlaying(false);
    if (isStill()) go(Math.floor(at) + 1);
    else setGoal(Math.min(last, Math.floor(goal ?? at) + 1));
  };
  return { at, isPlaying, isMoving: goal !== undefined, isSlow, toggle, slow, step, go };
}

/** The moment that is told about while another one begins. */
export function numberAt(at: number, last: number): number {
  return Math.min(last, Math.floor(at + ABOUT_NEXT));
}

/** Whether the reader wants no movement. Then moments follow each other without any. */
function isStill(): boolean {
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
