/** The two reasons why a database that responds cannot take part: it is a standby, or it refuses writes. */

import { because, type Why } from "../api/errors.js";

const TO_PRIMARY = "try again when the failover is complete, or point the pool at the primary";
const TO_WRITABLE = "try again when the database accepts writes, or point the pool at the primary";

export const STANDBY: Why = {
  code: "unavailable",
  detail: "the database is a standby server, which can lag behind the primary",
  next: TO_PRIMARY,
  ...because("standby"),
};

export function readOnly(message: string): Why {
  return {
    code: "unavailable",
    detail: `the database is read-only: ${message}`,
    next: TO_WRITABLE,
    ...because("read-only"),
  };
}
