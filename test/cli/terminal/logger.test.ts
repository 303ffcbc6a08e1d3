/** A line of the log is one line, whoever had a say in it, and says no secret. */

import { LOG_FORMATS } from "../../../cli/commands/server/log.js";
import { type LogOptions, loggerOf } from "../../../cli/terminal/logger.js";
import { viewOf } from "../../../cli/terminal/view.js";
import type { LogEntry } from "../../../runtime/api/log.js";
import { temporaryFolder } from "../../storage/folder.js";
import { t } from "../../tap.js";
import { Shell } from "../shell.js";

const SECRET = `ayes_${"x".repeat(43)}`;
/** An end of a line with a forged one behind it, a cursor that goes up, and a text that reads backwards. */
const HOSTILE = 'a\r\n2026-12-19 error forged=1\n\u001b[1A\u009b2J\u2028\u202eevil "quoted"';

function logged(entry: LogEntry, options: Partial<LogOptions> = {}): string {
  let written = "";
  const write = (line: string) => {
    written += line;
  };
  loggerOf({ level: "info", format: "json", view: viewOf({}, {}, ""), write, ...options })(entry);
  return written;
}

t.test("as JSON for programs, as text for people", async (t) => {
  const entry: LogEntry = { level: "warn", event: "node-down", says: "n1 is down", node: "n1", waitingFor: ["n2"] };
  const { time, ...line } = JSON.parse(logged(entry)) as Record<string, unknown>;
  t.same(line, { level: "warn", event: "node-down", node: "n1", waitingFor: ["n2"], says: "n1 is down" });
  t.match(time, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);
  t.match(
    logged(entry, { format: "text" }),
    /^\S+Z warn {2}n1 is down {2}event=node-down node=n1 waitingFor=\["n2"\]\n$/,
  );
});

t.test("levels", async (t) => {
  const entry = (level: LogEntry["level"]): LogEntry => ({ level, event: "e", says: "s" });
  t.equal(logged(entry("debug")), "");
  t.not(logged(entry("debug"), { level: "debug" }), "");
  t.equal(logged(entry("warn"), { level: "error" }), "");
  t.equal(logged(entry("error"), { level: "silent" }), "");
});

for (const format of LOG_FORMATS) {
  t.test(`${format}: secrets are left out`, async (t) => {
    const fields = {
      token: "t0p",
      headers: { authorization: "t0p", other: "t0p" },
      about: { value: "t0p", secret: "t0p" },
    };
    const says = `refused ${SECRET}, sent as Bearer t0p`;
    const line = logged({ level: "error", event: "e", says, ...fields, url: `/?token=${SECRET}` }, { format });
    t.notMatch(line, /t0p|xxx/, line);
    t.match(line, /\[hidden\]/);
  });

  t.test(`${format}: nobody can forge a line or steer a terminal`, async (t) => {
    const line = logged({ level: "warn", event: "e", says: HOSTILE, node: HOSTILE, [HOSTILE]: 1 }, { format });
    t.equal(line.split("\n").length, 2, "one line");
    // biome-ignore lint/suspicious/noControlCharactersInRegex: there must be none
    t.notMatch(line.trimEnd(), /[\u0000-\u001f\u007f-\u009f\u2028\u202e]/);
    if (format === "json") t.match(JSON.parse(line), { says: HOSTILE, node: HOSTILE }, "a program gets it as it was");
  });
}

t.test("a server whose log nobody reads any more goes on", async (t) => {
  const shell = new Shell(t, temporaryFolder(t));
  const [, server] = await shell.serve("--chaos");
  server.stderr?.destroy();
  t.match(await shell.run(["crash", "n1", "stay"]), { code: 0 }, "which it tells its log");
  t.match(await shell.run(["restart", "n1"]), { code: 0 });
  t.match(await shell.run(["put", "a", "1"]), { code: 0 });
  await shell.stop();
  t.equal(server.exitCode, 0);
});
