/** Our threads and processes get none of Node's flags and roles, and their exits are understood on every system. */

import { childEnvironment, crashOf, hasAnyField, hasKilledItself } from "../../../runtime/support/child-programs.js";
import { t } from "../../tap.js";

t.test("a child inherits the environment without Node's own variables", async (t) => {
  const node = {
    NODE_OPTIONS: "--inspect",
    WATCH_REPORT_DEPENDENCIES: "1",
    NODE_TEST_CONTEXT: "child",
    NODE_UNIQUE_ID: "2",
  };
  t.intercept(process, "env", { value: { ...node, PATH: "/bin", NODE_ENV: "test" } });
  t.same(childEnvironment(), { PATH: "/bin", NODE_ENV: "test" });
});

t.test("a message that is not ours is recognized, whatever its type", async (t) => {
  const messages = [{ "watch:require": ["a.js"] }, "done", null, 7, { done: undefined }];
  t.same(
    messages.map((message) => hasAnyField(message, "ready", "done")),
    [false, false, false, false, true],
  );
});

t.test("Windows reports a crash by an exit code", async (t) => {
  t.intercept(process, "platform", { value: "win32" });
  t.equal(crashOf(3_221_225_477, null), "STATUS_ACCESS_VIOLATION");
  t.equal(crashOf(-1_073_741_818, null), "STATUS_IN_PAGE_ERROR", "also as a signed number");
  t.equal(crashOf(1, null), undefined, "an error or a kill is no damage");
  t.equal(crashOf(null, "SIGKILL"), undefined);
  t.ok(hasKilledItself({ code: 1, signal: null, stderr: "" }));
  t.notOk(hasKilledItself({ code: 1, signal: null, stderr: "error: the disk is full\n" }));
});

t.test("other systems report a crash by a signal", async (t) => {
  t.intercept(process, "platform", { value: "linux" });
  t.equal(crashOf(null, "SIGBUS"), "SIGBUS");
  t.equal(crashOf(3, null), undefined);
  t.ok(hasKilledItself({ code: null, signal: "SIGKILL", stderr: "" }));
  t.notOk(hasKilledItself({ code: 1, signal: null, stderr: "" }));
});
