/** What a pin concludes from the statements that a connection receives. */

import { inspect } from "node:util";
import { TransactionPin } from "../../../../runtime/addons/databases/transaction-pin.js";
import { t } from "../../../tap.js";

function pinned(connection: object): () => void {
  const pin = new TransactionPin("pg");
  pin.observe(connection, ["query"]);
  return () => pin.requireOpen();
}

t.test("a frozen wrapper of a connection is accepted", async (t) => {
  t.equal(pinned(Object.freeze({ query: String }))(), undefined);
});

t.test("a rollback to a savepoint destroys the later savepoints", async (t) => {
  const connection = { query: String };
  pinned(connection);
  connection.query("savepoint a");
  const requireOpen = pinned(connection);
  for (const text of ["savepoint b", "savepoint a", "rollback to b"]) connection.query(text);
  requireOpen();
  connection.query("rollback to a");
  t.throws(requireOpen, { code: "invalid" });
});

t.test("the history of a connection stops growing, and forgets no rollback", async (t) => {
  const connection = { query: String };
  const undone = pinned(connection);
  connection.query("rollback to first");
  const [size, laterSize] = [1, 2].map(() => {
    for (let round = 0; round < 1500; round += 1)
      for (const text of ["savepoint a", "rollback to a"]) connection.query(text);
    return inspect(connection, { showHidden: true, maxArrayLength: null }).length;
  });
  t.equal(laterSize, size);
  t.throws(undone, { code: "invalid" });
  pinned(connection)();
});
