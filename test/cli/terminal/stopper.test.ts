/** A command that is asked to end between two pauses ends. */

import { Stopper } from "../../../cli/terminal/signals.js";
import { t } from "../../tap.js";

const HOUR_MS = 3_600_000;

t.test("Ctrl-C ends a pause, also one that begins after it", async (t) => {
  const stop = new Stopper();
  t.teardown(() => stop.forget());
  const pausing = stop.pause(HOUR_MS);
  t.notOk(stop.asked);
  process.emit("SIGINT");
  await pausing;
  await stop.pause(HOUR_MS);
  t.ok(stop.asked);
});
