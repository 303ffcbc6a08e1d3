/** Reads the key of the last write from each replica, so that the cards show what the replicas really hold. */

import { useEffect, useState } from "preact/hooks";
import type { NodeStatus, Status } from "../../../../runtime/api/cluster/status.js";
import type { Key } from "../../../../runtime/api/operations.js";
import type { Stored } from "../../../diagram/scene.js";
import { NO_VALUE } from "../../../diagram/shows/values.js";
import { readKey } from "../replicas.js";

type Values = ReadonlyMap<string, Stored>;

/** A replica that is unavailable, or that refuses the read, has no entry. */
export function useStored({ nodes }: Status, key: Key | undefined): Values {
  const [read, setRead] = useState<{ name: string; values: Values } | undefined>(undefined);
  const name = JSON.stringify(key);
  const replicas = nodes.filter(({ role, state }) => role !== "coordinator" && state === "up");
  // A value can change only with a log record or a restart.
  const changes = replicas.map(({ id, epoch, details, unansweredMs }) => [id, epoch, details?.logTail, !unansweredMs]);
  useEffect(() => {
    if (key === undefined) return;
    let isCurrent = true;
    void Promise.all(replicas.map((node) => entryOf(node, key))).then((entries) => {
      if (isCurrent) setRead({ name, values: new Map(entries.flat()) });
    });
    return () => {
      isCurrent = false;
    };
  }, [name, JSON.stringify(changes)]);
  return read && read.name === name ? read.values : new Map();
}

/** A replica that is late with its status is not asked, because it would delay the values of the others. */
async function entryOf({ id, unansweredMs }: NodeStatus, key: Key): Promise<[string, Stored][]> {
  if (unansweredMs !== undefined) return [];
  return readKey(id, key).then(
    (text) => [[id, { key, text: text ?? NO_VALUE }]],
    () => [],
  );
}
