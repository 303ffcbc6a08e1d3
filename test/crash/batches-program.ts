/** Counts in many pairs of keys at once until it is killed, so that the writes share batches. Each commit is reported. */

import { Pool } from "pg";
import { postgres } from "../../runtime/client.js";
import { join, open } from "../fixture.js";
import { report } from "./kill-loop.js";

const [callers = "", data = "", database] = process.argv.slice(2);

const app = await (database
  ? join({ db: postgres(new Pool(JSON.parse(database))) }, { aborts: "throw" })
  : open({ data, replicas: 2, aborts: "throw" }));
const count = async (_: unknown, caller: number) => {
  for (;;) {
    const { txn } = await app.transact(["left", "right"].map((side) => ({ op: "add", key: [side, caller], delta: 1 })));
    report({ caller, txn });
  }
};
await Promise.all(Array.from({ length: Number(callers) }, count));
