/**
 * Followers of a replica: each gets the changes after a position as soon as there are some.
 *
 * Only changes that were certain to be complete when the turn began are sent (POS4), and only when they are on disk. So
 * followers are never ahead of a crash, and miss nothing up to the position that comes with the changes.
 */

import { isHiddenKey, isOwnKey } from "../data/key-order.js";
import type { ChangesReport, Follow } from "../message.js";
import type { Env, Outgoing } from "../protocol.js";
import type { Address, Change, Millis, Position } from "../transaction.js";

/** A follower that waits for changes. */
export type Following = { client: Address; follow: Follow; since: Position; until: Millis };

/** Limits of one answer. */
const LIMIT = 1000;
const BYTES = 1024 * 1024;

export class Followers {
  #waiting: Following[] = [];

  /**
   * Answers at once where the replica stands, if no position is given. Otherwise the follower waits until the end of
   * the turn.
   */
  onFollow(client: Address, follow: Follow, { now, frontier }: Env): Outgoing[] {
    if (follow.since === undefined) return [answer(client, follow, { changes: [], upTo: frontier })];
    this.#waiting.push({ client, follow, since: follow.since, until: now + follow.deadlineMs });
    return [];
  }

  /** Answers followers for whom there are changes, or whose time is over. */
  wake(env: Env): Outgoing[] {
    if (this.#waiting.length === 0) return [];
    const answers: Outgoing[] = [];
    this.#waiting = this.#waiting.flatMap((following) => {
      const step = look(following, env);
      if ("since" in step) return [step];
      answers.push(answer(following.client, following.follow, step));
      return [];
    });
    return answers;
  }

  /** `frontier` is that after the turn: what was committed in it goes out in the next one. */
  deadline(frontier: Position): Millis | undefined {
    if (this.#waiting.length === 0) return undefined;
    if (this.#waiting.some(({ since }) => since < frontier)) return 0;
    return this.#waiting.reduce((earliest, { until }) => Math.min(earliest, until), Number.POSITIVE_INFINITY);
  }

  get size(): number {
    return this.#waiting.length;
  }

  snapshot(): Following[] {
    return [...this.#waiting];
  }

  restore(waiting: readonly Following[]): void {
    this.#waiting = [...waiting];
  }
}

type Told = Pick<ChangesReport, "changes" | "upTo" | "begin">;

/** The answer for a follower; or the follower, moved on past changes that do not concern it. */
function look(following: Following, env: Env): Told | Following {
  const { follow, since, until } = following;
  const waits = env.now < until;
  if (since >= env.frontier) return waits ? following : { changes: [], upTo: since };
  const limit = Math.min(follow.limit, LIMIT);
  const found = env.changes({ since, upTo: env.frontier, limit, bytes: BYTES });
  if ("begin" in found) return found;
  const changes = found.changes.flatMap((change) => visible(change, follow.prefix ?? ""));
  if (changes.length === 0 && waits && !follow.eager) return { ...following, since: found.upTo };
  return { changes, upTo: found.upTo };
}

/** Leaves out the cluster's own keys, unless they were asked for, and those without the prefix. */
function visible(change: Change, prefix: string): Change[] {
  const writes = change.writes.filter(({ key }) => key.startsWith(prefix) && (!isOwnKey(key) || isHiddenKey(prefix)));
  if (writes.length === change.writes.length) return [change];
  return writes.length > 0 ? [{ ...change, writes }] : [];
}

function answer(target: Address, { request }: Follow, told: Told): Outgoing {
  return { target, body: { kind: "changes", request, ...told }, shows: true };
}
