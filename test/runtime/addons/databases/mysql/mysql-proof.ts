/** Proves MariaDB by the contract of participants, over one kind of pool. */

import { createPool } from "mysql2/promise";
import { participantContract } from "../../../../../runtime/client.js";
import type { MariadbServer } from "../../../../servers/mariadb-server.js";
import type { Test } from "../../../../tap.js";
import { startProgram } from "../../../participants/promising-program.js";
import { asked, type Driver, open, read, TABLE, write } from "./mysql-entries.js";

const ENTRIES = new URL("./mysql-entries.js", import.meta.url);
/** The option by which a pool resets its connections. */
const RESETTING = { "mysql2/promise": "resetOnRelease", mysql2: "resetOnRelease", mariadb: "resetAfterUse" } as const;

export async function proveContract(t: Test, server: MariadbServer, driver: Driver): Promise<void> {
  const options = { driver, server: server.options };
  const outside = createPool(server.options);
  t.teardown(() => outside.end());
  await outside.query(TABLE);
  participantContract((name, work) => t.test(name, work), {
    open: () => open(options),
    write,
    read,
    outside: { write: (name, text) => write(outside, name, text), read: (name) => read(outside, name) },
    fail: (handle) => asked(handle).query("select nothing"),
    restart: () => server.restart(),
    start: (branch, name, text) => startProgram(ENTRIES, options, branch, name, text),
    unfit: async () => {
      const setting = RESETTING[driver];
      const { participant, close } = await open({ driver, server: { ...server.options, [setting]: true } });
      const findings = await participant.check();
      await close();
      return { findings, setting };
    },
  });
}
