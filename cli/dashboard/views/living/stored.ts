/** Reads the key or file of the last write from each replica, so that the cards show what the replicas really hold. */

import { useEffect, useState } from "preact/hooks";
import { pathIn } from "../../../../actors/data/file.js";
import type { NodeStatus, Status } from "../../../../runtime/api/cluster/status.js";
import { shownKey } from "../../../../runtime/encoding/user-keys.js";
import type { Stored } from "../../../diagram/scene.js";
import { FILE_EXISTS, NO_VALUE, storedAs } from "../../../diagram/shows/values.js";
import { hasFile, readKey } from "../replicas.js";

type Values = ReadonlyMap<string, Stored>;

/** A replica that is unavailable, or that refuses the read, has no entry. */
export function useStored({ nodes }: Status, key: string | undefined): Values {
  const [read, setRead] = useState<{ key: string; values: Values } | undefined>(undefined);
  const replicas = nodes.filter(({ role, state }) => role !== "coordinator" && state === "up");
  // A value can change only with a log record or a restart.
  const changes = replicas.map(({ id, epoch, details, unansweredMs }) => [id, epoch, details?.logTail, !unansweredMs]);
  useEffect(() => {
    if (key === undefined) return;
    let isCurrent = true;
    void Promise.all(replicas.map((node) => entryOf(node, key))).then((entries) => {
      if (isCurrent) setRead({ key, values: new Map(entries.flat()) });
    });
    return () => {
      isCurrent = false;
    };
  }, [key, JSON.stringify(changes)]);
  return read && read.key === key ? read.values : new Map();
}

/** A replica that is late with its status is not asked, because it would delay the values of the others. */
async function entryOf({ id, unansweredMs }: NodeStatus, key: string): Promise<[string, Stored][]> {
  if (unansweredMs !== undefined) return [];
  const path = pathIn(key);
  const reading =
    path === undefined ? readKey(id, shownKey(key)) : hasFile(id, path).then((has) => (has ? FILE_EXISTS : NO_VALUE));
  return reading.then(
    (text) => [[id, storedAs(key, text ?? NO_VALUE)]],
    () => [],
  );
}
