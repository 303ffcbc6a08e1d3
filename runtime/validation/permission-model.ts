/** Node's permission model disables fsync, whatever the `--allow-*` flags say. Without fsync, Ayes cannot store data in a folder. */

import { fsyncSync } from "node:fs";
import { AyesError } from "../api/errors.js";
import { propertyOf } from "../support/thrown-values.js";

/** Throws `not-writable` if `error` is a refusal by the permission model. */
export function explainDeniedAccess(call: string, error: unknown): void {
  if (propertyOf(error, "code") !== "ERR_ACCESS_DENIED") return;
  const detail = `${call} cannot run under Node's permission model, which disables fsync. No data was written`;
  throw new AyesError("not-writable", detail, { next: "start Node without --permission or --experimental-permission" });
}

/** Node checks the permission before the file descriptor, so this flushes nothing. */
export function requireFsync(call: string): void {
  try {
    fsyncSync(-1);
  } catch (error) {
    explainDeniedAccess(call, error);
  }
}
