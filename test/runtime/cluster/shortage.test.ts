/** A shortage of file descriptors does not end the application, is not reported as damage, and leaves nothing broken. */

import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";

const PROGRAM = fileURLToPath(new URL("./without-descriptors.js", import.meta.url));

t.test("calls fail with transient errors", { skip: process.platform === "win32" }, async (t) => {
  const words = ["-c", 'ulimit -n 256; exec "$@"', "sh", process.execPath, PROGRAM, temporaryFolder(t)];
  // A signal to the application's process group must not reach the test.
  const application = spawn("sh", words, { detached: true, stdio: ["ignore", "pipe", "inherit"] });
  t.teardown(() => application.kill("SIGKILL"));
  t.same((await text(application.stdout)).trim().split("\n"), [
    "the first examiner: no error",
    "a later examiner: no error",
    "verify: overloaded",
    "read: unavailable",
    "the removal of a copy: no error",
    "a changed token file: no error",
    "the token afterwards: ann",
    "verify during close: closed",
  ]);
});
