/** Keeps this page in the room: logs in, follows what happens, and comes back when the connection was lost. */

import { useEffect, useRef, useState } from "preact/hooks";
import type { Line, News, Part } from "../../../runtime/server/room/scene.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { follow, type Place, post, Refusal } from "./requests.js";

export type Presence = {
  /** Undefined until this person is in the room. */
  news: (News & { heardAt: number }) | undefined;
  /** Why the last attempt to log in failed. */
  problem: Refusal | undefined;
  isLost: boolean;
  enter(name: string, part: Part): void;
  leave(): void;
  /** Sends something, and rejects with a `Refusal`. */
  send(what: string, body: object): Promise<unknown>;
};

const STORED = "ayes-room";
const PAUSE_MS = 1000;
const LINES_MOST = 300;

export function useRoom(): Presence {
  const [place, setPlace] = useState<Place | undefined>(remembered);
  const [news, setNews] = useState<Presence["news"]>(undefined);
  const [problem, setProblem] = useState<Refusal | undefined>(undefined);
  const [isLost, setLost] = useState(false);
  const lines = useRef<Line[]>([]);
  const seat = useRef<string | undefined>(undefined);

  const move = (next: Place | undefined) => {
    remember(next);
    lines.current = [];
    setPlace(next);
    if (!next) setNews(undefined);
  };
  const hear = ({ scene, lines: more }: News) => {
    const known = remembered();
    if (known && known.part !== scene.me.part) remember({ ...known, part: scene.me.part });
    lines.current = [...lines.current, ...more].slice(-LINES_MOST);
    setNews({ scene, lines: lines.current, heardAt: performance.now() });
    setLost(false);
  };
  const enter = (name: string, part: Part) => {
    setProblem(undefined);
    void post<{ seat: string }>("people", { name, part }).then(({ seat }) => move({ seat, name, part }), setProblem);
  };

  useEffect(() => {
    seat.current = place?.seat;
    if (!place) return undefined;
    const leaving = new AbortController();
    const refuse = (reason: Refusal) => {
      move(undefined);
      setProblem(reason);
    };
    void stay(place, leaving.signal, { hear, move, refuse, lines, lose: () => setLost(true) });
    return () => leaving.abort();
  }, [place]);

  const send = (what: string, body: object) => post(what, body, seat.current);
  return { news, problem, isLost, enter, leave: () => move(undefined), send };
}

type Listener = {
  hear(news: News): void;
  move(place: Place): void;
  refuse(reason: Refusal): void;
  lines: { current: Line[] };
  lose(): void;
};

/** Follows until the signal comes, and tries again while the server is away. */
async function stay(place: Place, signal: AbortSignal, listener: Listener): Promise<void> {
  const { hear, lines, lose } = listener;
  while (!signal.aborted) {
    try {
      await follow(place.seat, lines.current.at(-1)?.number ?? 0, signal, hear);
    } catch (error) {
      const isForgotten = error instanceof Refusal && ["not-found", "unauthenticated"].includes(error.code);
      if (isForgotten && !signal.aborted && (await comeBack(remembered() ?? place, listener))) return;
    }
    if (!signal.aborted) lose();
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

/** Logs in again under the same name: the server has restarted, or this page was away for long. */
async function comeBack({ name, part }: Place, { move, refuse }: Listener): Promise<boolean> {
  try {
    const { seat } = await post<{ seat: string }>("people", { name, part });
    move({ seat, name, part });
  } catch (error) {
    if (!(error instanceof Refusal) || error.isPassing) return false;
    refuse(error);
  }
  return true;
}

/** A page that is loaded again goes on; another window is another person. */
function remembered(): Place | undefined {
  return tryOr(undefined, () => (JSON.parse(sessionStorage.getItem(STORED) ?? "null") as Place | null) ?? undefined);
}

function remember(place: Place | undefined): void {
  try {
    if (place) sessionStorage.setItem(STORED, JSON.stringify(place));
    else sessionStorage.removeItem(STORED);
  } catch {
    // A browser that keeps nothing asks for the name again.
  }
}
