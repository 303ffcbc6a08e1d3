/** Names of branches fit into what databases allow, and nothing else is taken for one. */

import { branchIn, nameOf, tagOf } from "../../../../runtime/addons/databases/branch-name.js";
import { newId } from "../../../../runtime/encoding/ids.js";
import { t } from "../../../tap.js";

const branch = { scope: "0123456789abcdef", owner: "Ab-_12", txn: newId(), store: "orders" };

t.test("a name is read back, and has room at its longest", async (t) => {
  t.same(branchIn(nameOf(branch)), branch);
  const longest = { ...branch, store: "s".repeat(64) };
  t.same(branchIn(nameOf(longest)), longest);
  t.ok(nameOf(longest).length <= 199, "PostgreSQL takes 199 bytes");
  t.ok(nameOf(longest).lastIndexOf(":") <= 64, "XA takes 64 bytes for the part of the transaction");
});

t.test("a name with a database fits into XA, and its tag never changes", async (t) => {
  const tagged = { ...branch, databaseTag: tagOf("shop") };
  t.same(branchIn(nameOf(tagged)), tagged);
  t.equal(nameOf(tagged).lastIndexOf(":"), 64);
  t.equal(tagged.databaseTag, "jZAB0yxq", "a later release must recognize what this one has prepared");
});

t.test("names of others are none of ours", async (t) => {
  const name = nameOf(branch);
  const others = ["", "ayes", "ayes:a:b:c:d", `x${name}`, `${name} `, `${name}\n`, name.replace("ayes", "Ayes")];
  t.same(others.map(branchIn).filter(Boolean), []);
});
