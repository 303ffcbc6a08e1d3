/** Lets a rollback end the streams of the libraries that hide their connection. */

import type { Gate } from "../../../../participants/sql-branch/statement-gate.js";

type TakeRows = (rows: unknown) => unknown;

/** Kysely closes its cursor when its generator returns. */
export async function* guardKyselyStream(
  rows: AsyncIterableIterator<unknown>,
  gate: Gate,
  onCutOff: () => void,
): AsyncIterableIterator<unknown> {
  let failure: unknown;
  const ended = gate.streams.add(async (error) => {
    failure = error;
    try {
      await rows.return?.();
    } finally {
      onCutOff();
    }
  });
  try {
    yield* rows;
  } finally {
    ended();
  }
  if (failure) throw failure;
}

/** postgres.js waits for `cursorFn` after each batch of rows, and closes the cursor if that fails. An iterator replaces it for each batch. */
export function guardCursor(query: object, gate: Gate): void {
  let take: TakeRows | undefined = Reflect.get(query, "cursorFn");
  const guarded: TakeRows = (rows) => {
    // Only the last batch has a command tag. The connection is free by then, and version 3 would leave a rejection unhandled.
    if (Object(rows).command) return take?.(rows);
    return new Promise((resolve, reject) => {
      Promise.resolve(take?.(rows)).finally(gate.streams.add(reject)).then(resolve, reject);
    });
  };
  Object.defineProperty(query, "cursorFn", { get: () => take && guarded, set: (next: TakeRows) => (take = next) });
}

/** In postgres.js 3, a loop over a cursor ends normally if the query fails between two batches. This makes the loop throw. */
export function reportCursorFailure(query: object): void {
  const open: (...given: unknown[]) => AsyncIterable<unknown> = Reflect.get(query, "cursor");
  const cursor = (...given: unknown[]): unknown => {
    const batches = open.apply(query, given);
    if (Reflect.getPrototypeOf(batches) !== Object.prototype || "next" in batches) return batches;
    let failure: unknown;
    // The iterator replaces `reject` for each batch.
    let reject: (error: unknown) => unknown = Reflect.get(query, "reject");
    const noting = (error: unknown): unknown => {
      failure ??= error;
      return reject.call(query, error);
    };
    Object.defineProperty(query, "reject", { get: () => noting, set: (next: typeof reject) => (reject = next) });
    return {
      async *[Symbol.asyncIterator](): AsyncIterator<unknown> {
        yield* batches;
        if (failure) throw failure;
      },
    };
  };
  if (typeof open === "function") Object.assign(query, { cursor });
}
