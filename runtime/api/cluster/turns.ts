/** Turns at keys for functions and writes that have lost them: `transaction`, `update`, `put` and the like use them by themselves. */

/** Describes a request that waits in the queue for a contended key. */
export type Place = {
  /** Other keys that the request also needs. */
  readonly others?: readonly string[];
  /** How long the request has already waited, in milliseconds. */
  readonly waitedMs?: number;
  /**
   * Whether the request reads the keys during its turn. Plain writes then wait until the turn ends. A request that only
   * writes goes ahead of waiting transaction functions.
   */
  readonly reads?: boolean;
  /** Whether the request only adds to the keys. Additions do not conflict with each other. */
  readonly adds?: boolean;
  /** The keys that the request only reads. Requests that only read a key have their turns there at the same time. */
  readonly shares?: readonly string[];
};

/** Queues for contended keys, which reduce retries. `transaction()`, `update()` and `put()` use them automatically. */
export interface Turns {
  /**
   * Waits in the queue for a key, and resolves with a ticket when it is this request's turn. Resolves with undefined
   * after `withinMs`, or if the queue is full. A turn is not a lock: other clients can still write the key.
   */
  take(key: string, withinMs: number, place?: Place): Promise<string | undefined>;
  /** Makes plain writes wait until this turn ends, as `reads` does, and optionally adds a key to the turn. */
  reserve(ticket: string, key?: string): Promise<void>;
  /** Ends a turn, and resolves with whether another request may have competed for the key. */
  end(ticket: string): Promise<boolean>;
}
