/** Joins an SQLite file, and dies before the statement with the given number. If it survives, it prints the number of statements. */

import { sqlite } from "../../../../../runtime/client.js";
import { join } from "../../../../fixture.js";
import { openSqlite } from "../../../../servers/sqlite-file.js";

const [file = "", fatal] = process.argv.slice(2);
let count = 0;

/** Counts the calls that run SQL, on a database and on its prepared statements. */
function counted<Target extends object>(target: Target): Target {
  return new Proxy(target, {
    get(_, name) {
      const member = Reflect.get(target, name);
      if (typeof member !== "function") return member;
      return (...args: unknown[]) => {
        if (["exec", "run", "all", "get"].includes(String(name)) && ++count === Number(fatal))
          process.kill(process.pid, "SIGKILL");
        const result = member.apply(target, args);
        return name === "prepare" || result === target ? counted(result) : result;
      };
    },
  });
}

const app = await join({ db: sqlite(() => counted(openSqlite(file))) });
process.stdout.write(String(count));
await app.close();
