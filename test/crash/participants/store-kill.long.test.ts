/** Programs are killed and stopped in commits over several stores: all stores agree, with each other and with what was told. */

import { gateRounds, gateSample, rounds, sample } from "../../sample.js";
import { NO_ETCD } from "../../servers/etcd-server.js";
import { NO_MARIADB } from "../../servers/mariadb-server.js";
import { NO_POSTGRES } from "../../servers/postgres-server.js";
import { NO_SQLITE } from "../../servers/sqlite-file.js";
import { type Test, t } from "../../tap.js";
import { killStores } from "./store-killer.js";
import type { Decider } from "./store-lane.js";

async function judge(t: Test, deciders: readonly Decider[], lives: number, crowd = 1): Promise<void> {
  const tally = await killStores({ lives, deciders, crowd, restartEvery: 7, waitEvery: 1000 });
  t.same(tally.flaws, [], "all stores agree, with each other and with what was told, and nothing is left over");
  t.equal(tally.lives, lives, JSON.stringify(tally));
}

t.test("a cluster in the program decides for PGlite, a folder and objects, or PGlite for them", (t) => {
  return judge(t, sample(["keys-notes", "local"]), gateRounds(1, rounds(2, 20)));
});

t.test("a cluster decides for databases, or one of them for all", { skip: NO_POSTGRES || NO_MARIADB }, (t) => {
  const sqlite: readonly Decider[] = NO_SQLITE ? [] : ["keys-till"];
  const deciders = sample<Decider>(["embedded", "connected", "keys-orders", "stock", ...sqlite]);
  return judge(t, gateSample(deciders, { first: 1, outerStride: 2 }), gateRounds(2, rounds(4, 50)));
});

t.test("many programs at the same time end what dead ones have promised", { skip: NO_POSTGRES || NO_MARIADB }, (t) => {
  const deciders: Decider[] = NO_ETCD ? ["orders"] : gateSample(["orders", "etcd"], { first: 1 });
  return judge(t, deciders, gateRounds(3, rounds(4, 100)), rounds(3, 5));
});
