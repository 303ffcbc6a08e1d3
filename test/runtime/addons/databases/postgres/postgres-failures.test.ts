/** Errors of PostgreSQL as libraries wrap them: those due to others have a function run again, the rest is the caller's. */

import { explain, isRefusal, messageOf, stateOf } from "../../../../../runtime/addons/databases/postgres/errors.js";
import { t } from "../../../../tap.js";

const server = (code: string, message: string) => Object.assign(new Error(message), { code, severity: "ERROR" });
const busy = server("55P03", "canceling statement due to lock timeout");
const prisma = (cause: object) => ({
  code: "P2010",
  meta: { driverAdapterError: { name: "DriverAdapterError", cause } },
});

t.test("conflicts with others", async (t) => {
  const wrapped = {
    pg: busy,
    Drizzle: Object.assign(new Error("Failed query: update orders"), { cause: busy }),
    TypeORM: Object.assign(new Error(busy.message), { driverError: busy }),
    Prisma: prisma({ originalCode: "55P03", originalMessage: busy.message, kind: "postgres" }),
  };
  for (const [library, error] of Object.entries(wrapped)) {
    t.same(explain(error), { code: "conflict", detail: busy.message }, library);
  }
  for (const state of ["40001", "40P01"]) t.match(explain(server(state, "no")), { code: "conflict" }, state);
  t.match(explain({ code: "P2034", message: "write conflict" }), { code: "conflict" });
});

t.test("a connection that is lost", async (t) => {
  const errors = [
    server("57P01", "terminating connection due to administrator command"),
    Object.assign(new Error("connect"), { code: "ECONNREFUSED" }),
    Object.assign(new Error("write"), { code: "CONNECTION_CLOSED" }),
    new Error("Connection terminated unexpectedly"),
    new Error("timeout exceeded when trying to connect"),
    new Error("Query runner already released. Cannot run queries anymore."),
    prisma({ kind: "DatabaseNotReachable" }),
  ];
  for (const error of errors) {
    t.match(explain(error), { code: "unavailable" }, messageOf(error));
    t.notOk(isRefusal(error), "nobody knows what became of the statement");
  }
});

t.test("only the server's own ERROR is a refusal", async (t) => {
  const said = (severity: string | undefined, code: string) => Object.assign(new Error("no"), { code, severity });
  const unproved = {
    "a disk that fails in COMMIT": said("PANIC", "58030"),
    "a full disk in COMMIT": said("PANIC", "53100"),
    "a session that ends": said("FATAL", "57P01"),
    "a pooler that has lost its server": said("ERROR", "XX000"),
    "a server that speaks German": said("FEHLER", "23505"),
    "a library that leaves out the severity": prisma({ originalCode: "23505", originalMessage: "no" }),
    "a code of Node": said(undefined, "EPERM"),
  };
  for (const [what, error] of Object.entries(unproved)) t.notOk(isRefusal(error), what);
  t.ok(isRefusal(said("ERROR", "53100")));
  t.equal(stateOf(said(undefined, "EPERM")), undefined);
  t.equal(stateOf(prisma({ originalCode: "23505" })), "23505");
  t.match(explain(said("PANIC", "58030")), { code: "unavailable" });
  t.equal(explain(said("ERROR", "58P01")), undefined, "a file of an extension is missing");
});

t.test("all others are the caller's", async (t) => {
  for (const state of ["23505", "42703", "P0001"]) {
    t.equal(explain(server(state, "no")), undefined, state);
    t.ok(isRefusal(server(state, "no")));
  }
  const unfetched = new TypeError("fetch failed", { cause: { code: "ECONNREFUSED" } });
  for (const error of [unfetched, new TypeError("x is not a function"), "text", undefined, null]) {
    t.equal(explain(error), undefined);
    t.equal(stateOf(error), undefined);
  }
});
