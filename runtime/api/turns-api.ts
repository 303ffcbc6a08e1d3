/** Turns at keys for functions and writes that have lost them: `transaction`, `update`, `put` and the like use them by themselves. */

export type Place = {
  /** Keys that it wants as well. */
  readonly others?: readonly string[];
  /** How long it has waited before. */
  readonly waitedMs?: number;
  /**
   * Whether it reads the keys in its turn: plain writes wait for the end of that, since they would change what it has read. One that
   * only writes comes next, before the functions that wait.
   */
  readonly reads?: boolean;
  /** Whether it only adds to the keys. Additions do not conflict, so they are no rivals of each other. */
  readonly adds?: boolean;
};

export interface Turns {
  /**
   * Waits in line for a key, behind all that have waited longer, and resolves with a ticket when the turn has come; without one
   * after `withinMs`, or when too many wait. It locks nothing: others write the key meanwhile.
   */
  take(key: string, withinMs: number, place?: Place): Promise<string | undefined>;
  /** Has plain writes wait for the end of this turn, as `reads` does, and adds a key to it. */
  reserve(ticket: string, key?: string): Promise<void>;
  /** Lets the next one go on, and resolves with whether it may have met a rival in line. */
  end(ticket: string): Promise<boolean>;
}
