/** Planted leaks, in the main thread and in the thread of a node. An idle server has both, so every seed finds them. */

import type { Mutant } from "./mutants.js";

const CONTROL = "runtime/nodes/control.js";
const test = "test/storm/leaks.long.test.js";

export const LEAK_MUTANTS: readonly Mutant[] = [
  {
    name: "leaks: each call races with the exit of its node",
    test,
    patches: [
      { file: CONTROL, find: "exited.catch(", put: "(this.exited = exited).catch(" },
      {
        file: CONTROL,
        find: "const { promise, resolve, reject } = deferred();",
        put: "const { promise, resolve, reject } = deferred(); Promise.race([promise, this.exited]).catch(() => {});",
      },
    ],
  },
  {
    name: "leaks: a node keeps the id of each call",
    test,
    patches: [
      {
        file: CONTROL,
        find: "expose(control, endpoint(port));",
        put: "const ids = new Set(); port.listen(({ id }) => ids.add(id)); expose(control, endpoint(port));",
      },
    ],
  },
];
