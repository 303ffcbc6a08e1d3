/** Listens for notifications over one connection of a pool, however many instances of Ayes use that pool. */

import type { Listening } from "../../database/adapter.js";

/** Opens a connection that calls `hear` for each notification, and once more when the connection is lost. */
type Open = (hear: () => void) => Promise<Listening>;
type Shared = { opening: Promise<Listening>; listeners: Set<() => void>; connection?: Listening };

/** Global, because a hot reload loads this module again and keeps the pool. */
const REGISTRY = Symbol.for("ayes.listeners");
const holder = globalThis as { [REGISTRY]?: WeakMap<object, Shared> };

/** The connection is closed with its last listener. All callers for one pool must listen to the same channel. */
export async function listenOn(pool: object, open: Open, hear: () => void): Promise<Listening> {
  holder[REGISTRY] ??= new WeakMap();
  const registry = holder[REGISTRY];
  const known = registry.get(pool);
  const shared = known && !known.connection?.isOver ? known : share(open);
  registry.set(pool, shared);
  shared.listeners.add(hear);
  const leave = () => {
    if (!shared.listeners.delete(hear) || shared.listeners.size > 0) return;
    if (registry.get(pool) === shared) registry.delete(pool);
    shared.connection?.close();
  };
  try {
    const connection = await shared.opening;
    shared.connection = connection;
    return {
      get isOver() {
        return connection.isOver || !shared.listeners.has(hear);
      },
      close: leave,
    };
  } catch (error) {
    leave();
    throw error;
  }
}

function share(open: Open): Shared {
  const listeners = new Set<() => void>();
  const opening = open(() => {
    for (const hear of listeners) hear();
  });
  return { opening, listeners };
}
