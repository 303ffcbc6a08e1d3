/** What becomes of a node that ends again and again: some reasons pass, and others need a person. */

import { fateOf } from "../../../../runtime/nodes/supervisor/restart-policy.js";
import { t } from "../../../tap.js";

/** One that has ended twenty times in twenty seconds. */
const often = {
  hold: undefined,
  wasUp: false,
  everUp: true,
  history: Array.from({ length: 20 }, (_, index) => index * 1000),
};

t.test("a computer that has no more files or processes to give has some later", async (t) => {
  for (const reason of ["spawn /usr/bin/node EMFILE", "spawn EAGAIN", "it cannot be opened: Too many open files"]) {
    t.match(fateOf({ ...often, code: "overloaded", reason }), { restartAfterMs: 1000 }, reason);
  }
  t.match(fateOf({ ...often, code: "assertion", reason: "a bug" }), { state: "gave-up", reason: /failed 20 times/ });
});
