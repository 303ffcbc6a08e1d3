/** `ayes bench`: measures a running cluster, or one of its own, under load. */

import { LIMITS } from "../../../runtime/api/limits.js";
import { reportText } from "../../prove/bench/report.js";
import type { BenchOptions } from "../../prove/bench/run.js";
import { jsonLine } from "../../statements/json.js";
import { shellPrinter } from "../../statements/printer.js";
import type { Command } from "../../terminal/command.js";
import { count, fraction, notNegative, positive, protocol, type RemoteFlags, remote } from "../../terminal/options.js";
import { placeOf } from "../../terminal/place.js";
import { Problem } from "../../terminal/problem.js";
import { Stopper } from "../../terminal/signals.js";

type BenchFlags = RemoteFlags & Omit<BenchOptions, "functions"> & { functions?: boolean };

export function addBench(program: Command): void {
  remote(program.command("bench"))
    .summary("measure throughput and latency under load")
    .description(
      "Without a URL, the benchmark runs on a temporary cluster, which is removed afterwards. " +
        "With a URL, it writes keys named bench/N to that cluster.",
    )
    .argument("[url]", "URL of the cluster to measure")
    .option("--clients <n>", "number of concurrent clients", count, 64)
    .option("--seconds <s>", "how long to measure", positive, 10)
    .option("--warmup <s>", "seconds of load before measuring starts", notNegative, 1)
    .option("--keys <n>", "number of distinct keys", count, 100_000)
    .option("--reads <fraction>", "fraction of requests that are reads, from 0 to 1", fraction, 0)
    .option("--operations <n>", "operations per transaction", count, 1)
    .option("--functions", "use transaction functions that read their keys before writing them")
    .option("--value-bytes <n>", "size of each value in bytes", count, 100)
    .option("--preload", "write all keys before measuring")
    .option("--history <file>", "record the clients' operations for `ayes check`, using new keys")
    .choice("--hosts <kind>", "run the temporary cluster's nodes in threads or processes", ["threads", "processes"])
    .option("--replicas <n>", "number of replicas in the temporary cluster (default: 3)", count)
    .addOption(protocol("commit protocol"))
    .examples("ayes bench", "ayes bench --clients 256 --reads 0.9", "ayes bench --json")
    .runs(bench);
}

/** Ctrl-C ends it early, with what was measured until then. */
async function bench(url: string | undefined, flags: BenchFlags): Promise<number> {
  const named = url ?? flags.url;
  const place = named === undefined ? undefined : placeOf(named);
  requireSense(flags, place);
  const printer = shellPrinter(flags);
  const { runBenchmark } = await import("../../prove/bench/run.js");
  const stop = new Stopper();
  const { functions = false } = flags;
  const report = await runBenchmark(place, { ...flags, functions }, stop.signal, (line) => printer.say(line)).finally(
    stop.forget,
  );
  process.stdout.write(`${flags.json ? jsonLine(report) : reportText(printer.view, report)}\n`);
  return stop.code;
}

function requireSense(flags: BenchFlags, place: string | undefined): void {
  if (place !== undefined && (flags.hosts ?? flags.replicas) !== undefined) {
    throw new Problem("--hosts and --replicas apply only to a temporary cluster. Remove them, or remove the URL");
  }
  if (flags.preload && flags.history !== undefined) {
    throw new Problem("--preload cannot be used with --history, because a history must contain every write");
  }
  if (flags.operations > LIMITS.operations) {
    throw new Problem(`--operations must be at most ${LIMITS.operations}, the limit for one transaction`);
  }
  if (flags.operations > flags.keys) throw new Problem("--operations must not be greater than --keys");
}
