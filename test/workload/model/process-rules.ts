/** What must hold for each process: it stays alive, makes progress, and keeps its sessions on the server within bounds. */

import { sendsOf } from "./model.js";
import { RECOVERY_MS } from "./queues.js";
import type { Rules } from "./rule.js";
import { sagasOf } from "./sagas.js";

/** A session outlives its socket for a moment, so only an excess in this many consecutive samples counts. */
const SAMPLES = 5;
/** The workload makes only valid calls, and no fault justifies these codes. */
const WRONG_CODES = ["assertion", "invalid"];

export const PROCESS_RULES: Rules = {
  *liveness(model) {
    for (const { what, tokens } of model.all("overdue")) yield [what, ...tokens.map((token) => ({ token }))];
  },

  *crash(model) {
    for (const { target, stderr } of model.all("crashed")) yield [`process ${target} has exited by itself: ${stderr}`];
  },

  *"wrong-error"(model) {
    for (const { name, code = "", error } of model.all("returned")) {
      const sends = sendsOf(model.calls.get(name) ?? { requests: [] });
      if (WRONG_CODES.includes(code)) yield [`call ${name} has failed with the code ${code}: ${error}`, ...sends];
    }
    for (const saga of sagasOf(model)) {
      const { code, error } = saga.runs.find(({ end }) => WRONG_CODES.includes(end?.code ?? ""))?.end ?? {};
      if (code) yield [`saga ${saga.token} has failed with the code ${code}: ${error}`, saga];
    }
  },

  *health(model) {
    for (const { at, why } of model.all("unhealthy")) {
      if (!model.isDisturbed({ from: at - RECOVERY_MS, to: at }))
        yield [`a worker was unhealthy without a cause: ${why}`];
    }
  },

  *sessions(model) {
    const samples = model.all("sessions");
    for (const name of new Set(samples.flatMap(({ counts }) => Object.keys(counts)))) {
      let streak = 0;
      const excess = samples.find(({ counts, allowed }) => {
        streak = (counts[name] ?? 0) > allowed ? streak + 1 : 0;
        return streak === SAMPLES;
      });
      if (!excess) continue;
      const most = Math.max(...samples.map(({ counts }) => counts[name] ?? 0));
      const fault = model.all("fault").findLast(({ at }) => at <= excess.at)?.fault;
      yield [`${name} had up to ${most} sessions, but may have ${excess.allowed}. The latest fault was ${fault}`];
    }
  },
};
