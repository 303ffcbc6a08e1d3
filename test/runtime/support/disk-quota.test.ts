/** An exceeded quota counts as a full disk, although Node has no name for that error. */

import { constants } from "node:os";
import { diskProblem, localProblem } from "../../../cli/terminal/local-problem.js";
import { onDisk } from "../../../runtime/addons/folders/layout.js";
import { asAyesError } from "../../../runtime/api/errors.js";
import { isOutOfSpace } from "../../../storage/system.js";
import { skipOnWindows } from "../../requirements.js";
import { t } from "../../tap.js";

/** Node gives an error without a name the first code in `writeSync`, and the second in most other calls. */
function unnamed(number: number): NodeJS.ErrnoException[] {
  return ["UNKNOWN", `Unknown system error -${number}`].map((code) =>
    Object.assign(new Error(`${code}: unknown error, write`), { code, errno: -number, syscall: "write", path: "a" }),
  );
}

t.test("an exceeded quota", { skip: skipOnWindows("EDQUOT") }, async (t) => {
  for (const error of unnamed(constants.errno.EDQUOT)) {
    t.ok(isOutOfSpace(error));
    t.throws(() => onDisk(error), { code: "disk-full" });
    t.equal(asAyesError(error).code, "storage-failed", "it is no broken assumption");
    for (const problem of [localProblem("a", error), diskProblem(error)])
      t.match(problem, { message: '"a": the disk quota is exceeded' });
  }
});

t.test("LMDB gives the text of the C library", async (t) => {
  const texts = { glibc: "Disk quota exceeded", macOS: "Disc quota exceeded", musl: "Quota exceeded" };
  for (const [library, text] of Object.entries(texts)) t.ok(isOutOfSpace(new Error(text)), library);
});

t.test("another error without a name is no full disk", { skip: skipOnWindows("ESTALE") }, async (t) => {
  for (const error of unnamed(constants.errno.ESTALE)) {
    t.notOk(isOutOfSpace(error));
    t.throws(() => onDisk(error), { code: "unavailable" });
  }
});
