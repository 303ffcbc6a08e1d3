/** Tries the cases in which a database fails, in one of its two roles, and compares both afterwards. */

import { sample } from "../../../sample.js";
import { NO_MARIADB } from "../../../servers/mariadb-server.js";
import { NO_POSTGRES } from "../../../servers/postgres-server.js";
import { t } from "../../../tap.js";
import { casesOf, FailingServer, type Kind, type Role } from "./failing-server.js";

export function failEverywhere(kind: Kind, role: Role): void {
  t.test(`${kind} ${role}`, { skip: NO_MARIADB || NO_POSTGRES }, async (t) => {
    const scene = await FailingServer.start(kind, role);
    t.teardown(() => scene.close());
    for (const one of sample(casesOf(kind, role), { stride: 13, first: 3 })) {
      t.equal(await scene.sell(one), "", `${one.step}: ${one.fault} ${one.moment}`);
    }
    t.equal(await scene.sellAndKill(), "", "killed after its answer");
    const isWarned = [...scene.warnings].some((says) => /binary log.*replication can stop/.test(says));
    t.equal(isWarned, (kind === "mariadb") === (role === "promises"), "MariaDB warns of its replicas if it promises");
    await scene.open();
    t.equal(await scene.sellAndKill(), "", "by the next program");
  });
}
