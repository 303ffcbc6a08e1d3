/** Reaches the connections of an adapter, which its public type hides. */

import type { Connections } from "../../../../runtime/addons/databases/connections.js";

export function connectionsOf(adapter: object): Connections {
  return Reflect.get(Reflect.get(adapter, "decider") ?? adapter, "connections");
}
