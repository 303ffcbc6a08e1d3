/** Checks the nodes of a running cluster in the background, for the operator's log and for `ayes doctor`. */

import type { Status } from "../../api/cluster/status.js";
import type { Life } from "../../api/cluster/tracing.js";
import type { Log } from "../../api/log.js";
import type { Tally } from "../../diagnostics/transaction-counts.js";
import { OperatorLog } from "../tracing/operator-log.js";
import { FailureFile } from "./failure-file.js";

type Check = () => Promise<Pick<Status, "nodes" | "inDoubt" | "forced">>;

export class Monitor {
  readonly failures: FailureFile;
  readonly #operatorLog: OperatorLog;
  #hasLostNode = false;

  constructor(folder: string, log: Log | undefined, tally: Tally, check: Check) {
    this.failures = new FailureFile(folder, log);
    this.#operatorLog = new OperatorLog(log ?? (() => undefined), async () => {
      const { unknown, aborted } = tally.traffic;
      const hasFailedWrites = unknown > 0 || "unavailable" in aborted || "disk-full" in aborted;
      // Without a log, the nodes are left alone until something has gone wrong.
      if (!log && !hasFailedWrites && !this.#hasLostNode && this.failures.isEmpty) return { nodes: [], inDoubt: [] };
      const seen = await check();
      this.failures.note(seen.nodes);
      return seen;
    });
  }

  begin(): void {
    this.failures.note([]);
    this.#operatorLog.begin();
  }

  life(life: Life): void {
    this.#hasLostNode ||= life.state !== "up" && life.state !== "starting";
    this.#operatorLog.life(life);
  }

  close(): Promise<void> {
    this.#operatorLog.close();
    return this.failures.close();
  }
}
