/** A lent connection works like the driver's own until it is taken back, and errors are found in what wraps them. */

import { lend } from "../../../../runtime/addons/databases/lent-connection.js";
import { TOKENS } from "../../../../runtime/addons/databases/postgres/dialect.js";
import { causesOf } from "../../../../runtime/participants/error-causes.js";
import { Gate } from "../../../../runtime/participants/sql-branch/statement-gate.js";
import { t } from "../../../tap.js";

class Connection {
  readonly sent: string[] = [];
  releases = 0;
  readonly #name = "first";
  /** The same connection with callbacks, as mysql2 has it. */
  inner: Connection | undefined;

  get name() {
    return this.#name;
  }

  async query(text: string) {
    this.sent.push(`${this.#name} ${text}`);
    return this.sent.length;
  }

  release(done?: () => void) {
    this.releases += 1;
    done?.();
  }

  async prepare() {
    return { execute: () => this.query("execute") };
  }

  escape(text: string) {
    return `'${text}'`;
  }

  other() {
    return this.inner;
  }
}

t.test("it has the driver's methods, fields and class", async (t) => {
  const connection = new Connection();
  const handle = lend(connection, { gate: new Gate(TOKENS), ignored: ["release"] });
  t.equal(await handle.query("select 1"), 1);
  t.same(connection.sent, ["first select 1"]);
  t.equal(handle.name, "first");
  t.ok(handle instanceof Connection);
  t.equal(handle.constructor, Connection);
});

t.test("the function cannot give it back", async (t) => {
  const connection = new Connection();
  const handle = lend(connection, { gate: new Gate(TOKENS), ignored: ["release"] });
  await handle.release();
  await new Promise<void>((resolve) => handle.release(resolve));
  t.equal(connection.releases, 0);
});

t.test("once taken back, it refuses every call, in each of its forms", async (t) => {
  const connection = new Connection();
  connection.inner = new Connection();
  const gate = new Gate(TOKENS);
  const handle = lend(connection, { gate, ignored: [], forms: ["inner", "other"], statements: ["prepare"] });
  const [inner, other] = [handle.inner, handle.other()];
  t.equal(await other?.query("select 1"), 1);
  const statement = await handle.prepare();
  t.equal(gate.wasCalledLate, false);
  gate.close();
  for (const form of [handle, inner, other]) await t.rejects(async () => form?.query("select 2"), { code: "invalid" });
  await t.rejects(statement.execute(), { code: "invalid" }, "one that was prepared before");
  t.equal(gate.wasCalledLate, true);
  t.equal(handle.escape("a"), "'a'", "what sends nothing goes on");
  handle.query("select 3");
  t.same([connection.sent, connection.inner.sent], [[], ["first select 1"]]);
});

t.test("causes are found behind each other, and in circles", async (t) => {
  const deadlock = Object.assign(new Error("deadlock"), { errno: 1213 });
  const wrapped = new Error("query failed", { cause: Object.assign(new Error("driver"), { driverError: deadlock }) });
  Object.assign(deadlock, { parent: wrapped });
  t.ok(causesOf(wrapped).includes(deadlock));
  t.same(causesOf("text"), []);
});
