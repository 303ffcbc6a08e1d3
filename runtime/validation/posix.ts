/** Refuses on Windows what needs the signals or process groups of POSIX. */

import { AyesError } from "../api/errors.js";

/** `what` is the subject of the error's sentence. */
export function requirePosix(what: string): void {
  if (process.platform !== "win32") return;
  throw new AyesError("invalid", `${what} needs the signals of POSIX, which Windows lacks. Nothing was changed`, {
    next: "run Ayes in WSL 2, or on Linux or macOS",
  });
}
