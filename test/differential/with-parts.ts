/** Opens the targets of all parts, with the databases and the etcd that this computer has. */

import { DATABASES } from "../runtime/addons/jobs/joined.js";
import { inDatabase, inEtcd, type Shop } from "../runtime/addons/jobs/shops.js";
import { NO_ETCD } from "../servers/etcd-server.js";
import { openParts } from "./parts.js";
import type { Part } from "./search.js";

export async function withParts(work: (parts: Record<string, Part>) => Promise<void>): Promise<void> {
  const shops: [string, Shop][] = NO_ETCD ? [] : [["etcd", await inEtcd()]];
  for (const name of ["PostgreSQL", "MariaDB", "SQLite"] as const)
    if (!DATABASES[name].skip) shops.push([name.toLowerCase(), await inDatabase(DATABASES[name])]);
  const { parts, close } = await openParts(
    Object.fromEntries(shops.map(([name, { programs }]) => [name, programs[0]])),
  );
  try {
    await work(parts);
  } finally {
    await close();
    for (const [, shop] of shops) await shop.close();
  }
}
