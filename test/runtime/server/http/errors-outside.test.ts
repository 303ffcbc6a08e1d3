/** Internal errors reach clients without paths, stacks or reasons: the log has them, under the id in the answer. */

import { existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { failureText } from "../../../../cli/statements/failure.js";
import { asAyesError } from "../../../../runtime/api/errors.js";
import type { LogEntry } from "../../../../runtime/api/log.js";
import { serve } from "../../../fixture.js";
import { type Test, t } from "../../../tap.js";
import { linked } from "../../engines/remote/link-session.js";
import { HttpSession } from "./http-session.js";

const http = await HttpSession.start();
const { data } = await http.cluster.status();
const SECRET = "the reason is /etc/secret";
const logged: LogEntry[] = [];
const fails = { method: "get", summary: "It fails", word: "fail" } as const;
const serving = await serve(http.cluster, {
  port: 0,
  chaos: false,
  log: (entry) => logged.push(entry),
  extras: [
    { ...fails, name: "throwError", path: "/v1/error", answer: () => Promise.reject(new TypeError(SECRET)) },
    { ...fails, name: "throwText", path: "/v1/text", answer: () => Promise.reject(SECRET) },
  ],
});
t.teardown(() => serving.close());

/** Nothing of the inside is told, and the log has it under the same id. */
function isTold(t: Test, said: object, reason: RegExp): void {
  const { errorId } = said as { errorId?: string };
  t.match(errorId, /^[0-9A-Z]{26}$/);
  t.notMatch(JSON.stringify(said), /secret|\.js|\.ts|staged|\/tmp|ENOTDIR|EEXIST/i, "no reason, path or stack");
  const entry = logged.find((one) => one.errorId === errorId);
  t.match(entry, { level: "error", event: "inside-error", says: reason });
}

t.test("a mistake in our own program", async (t) => {
  for (const path of ["/v1/error", "/v1/text"]) {
    const { status, body } = await http.send(path, {}, serving.port);
    t.equal(status, 503);
    t.match(body.error, { code: "assertion", next: /^search the server's log for [0-9A-Z]{26}/ });
    isTold(t, body.error as object, /the reason is/);
  }
  t.match(
    logged.find(({ stack }) => stack !== undefined),
    { stack: /TypeError[\s\S]*errors-outside/ },
  );
});

t.test("a disk that refuses", async (t) => {
  const link = await linked(t, serving.url);
  const body = Buffer.alloc(2 * 1024 * 1024);
  for (const node of readdirSync(join(data, "nodes")).map((name) => join(data, "nodes", name))) {
    if (!existsSync(join(node, "contents"))) continue;
    rmSync(join(node, "staged"), { recursive: true, force: true });
    writeFileSync(join(node, "staged"), "a file in the place of a folder");
  }
  const answer = await http.send("/v1/files/a", { method: "PUT", body }, serving.port);
  t.equal(answer.status, 503);
  t.match(answer.body.error, { code: "storage-failed" });
  isTold(t, answer.body.error as object, /could not be staged: .*\/staged/);
  const error = await link.files.write("a", body).then(() => asAyesError("it was written"), asAyesError);
  t.equal(error.code, "storage-failed");
  isTold(t, error.why, /could not be staged/);
  const view = { json: false, quiet: false, terminal: true, colour: false, prefix: "" };
  t.match(failureText(view, error), /^error: a disk read or write failed.*\. Search the server's log for [0-9A-Z]{26}/);
});

t.test("what was asked wrongly is told as it is", async (t) => {
  const { body } = await http.send("/v1/files/none", {}, serving.port);
  t.match(body.error, { code: "not-found", file: "none" });
  t.notOk("errorId" in (body.error as object));
});
