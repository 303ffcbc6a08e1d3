/** The form of every system that can be explored: its first states, its events, equality of states, and invariants. */

import type { Shape } from "./coverage.js";

export type Transition<State, Label> = { label: Label; state: State };

export type Invariant<State> = { name: string; holds(state: State): boolean };

/** States are never changed once they were given out. */
export interface TransitionSystem<State, Label = string> {
  initial(): Iterable<State>;
  next(state: State): Iterable<Transition<State, Label>>;
  /** Two states with the same key have the same future: one of them is explored. */
  key(state: State): string;
  /** A state with this key, where keys tell so much: then states that wait need no room of their own. */
  state?(key: string): State;
  /** With this, a state is not explored if another one has the same nodes and more letters. */
  shape?(state: State): Shape;
  readonly invariants: readonly Invariant<State>[];
}

/** There are more states than fit into memory. */
export class TooManyStates extends Error {
  override readonly name = "TooManyStates";
  constructor(count: number, what = "states") {
    super(`there are more than ${count} ${what}. Explore a smaller configuration, or allow more memory`);
  }
}
