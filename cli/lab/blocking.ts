/** A tour: two-phase commit blocks when its coordinator dies at the wrong moment. */

import { asAyesError } from "../../runtime/api/errors.js";
import { areUp, ended, holdAll, idAt, isDown, type Lab, lostTo, NODES, NOTHING_IN_DOUBT, wait } from "./lab.js";

const ORDER = idAt("c1", "order", 2);
/** A transaction of the other coordinator, which is up all the time. */
const RIVAL = idAt("c2", "rival", 2);

export const BLOCKING: Lab = {
  name: "blocking",
  title: "Two-phase commit blocks",
  about: "If the coordinator crashes after all participants have voted yes, they stay in doubt until it returns.",
  cluster: { coordinators: 2, protocol: "2pc" },
  experiment: { says: "Kill the coordinator while COMMIT is in flight", protocol: "2pc" },
  steps: [
    {
      say:
        "Coordinator c1 asks three participants to prepare an order. All vote yes. c1 flushes its commit record, and " +
        "crashes before it sends COMMIT.",
      do: async ({ cluster, begin }) => {
        await cluster.crash("c1", { at: "after-decision", txn: ORDER, restart: false });
        begin(ORDER, [{ op: "put", key: "order", value: "paid" }]);
      },
      expect: [isDown("c1"), wait(ORDER, NODES, "c1")],
      picture: ORDER,
    },
    {
      say:
        "The participants are in doubt. Either decision could be wrong, so they keep the key locked. Now a second " +
        "coordinator, c2, runs a transaction on the same key.",
      do: async ({ begin }) => begin(RIVAL, [{ op: "put", key: "order", value: "cancelled" }]),
      expect: [
        lostTo(ORDER, RIVAL, `the second transaction aborts, because ${ORDER} holds the lock`),
        {
          that: "a read of the key waits, and then fails as blocked",
          holds: async ({ cluster }) => {
            const read = cluster.get("order", { deadlineMs: 300 });
            return read.then(() => false).catch((error: unknown) => asAyesError(error).code === "blocked");
          },
        },
      ],
      picture: RIVAL,
    },
    {
      say:
        "c1 restarts. It finds the commit record in its write-ahead log, and sends COMMIT until every participant has " +
        "acknowledged it.",
      do: ({ cluster }) => cluster.restart("c1"),
      expect: [areUp("c1"), ended(ORDER, "committed"), NOTHING_IN_DOUBT, holdAll(NODES, "order", "paid")],
      picture: ORDER,
    },
  ],
};
