/** Checks what Ayes has installed in a PostgreSQL database. */

import type { Check } from "./check.js";

export function databaseCheck(url: string): Check {
  return {
    name: "database",
    look: async () => {
      const { auditDatabase } = await import("../../../runtime/open-url.js");
      const problems = await auditDatabase(url);
      return problems.length > 0 ? [...problems] : [{ says: "the database has no unsafe function of Ayes" }];
    },
  };
}
