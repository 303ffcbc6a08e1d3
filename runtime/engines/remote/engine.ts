/** The engine of a cluster behind a connection. It chooses transaction ids itself, so that it can ask for the outcome after a lost response. */

import type { Cluster } from "../../api/cluster/cluster.js";
import type { ConnectOptions } from "../../api/connect-options.js";
import { ERRORS } from "../../api/error-codes.js";
import { AyesError, asAyesError } from "../../api/errors.js";
import { DEFAULT_DEADLINE_MS, LIMITS } from "../../api/limits.js";
import type { Result } from "../../api/operations.js";
import type { ChangesPage, ChangesQuery } from "../../api/watches.js";
import { commitUnlessAborted } from "../../async/abort-signals.js";
import { ofFreshId } from "../../encoding/results.js";
import { type CheckedTransaction, checkTransaction } from "../../validation/transactions.js";
import { DelegatingEngine } from "../calls/engine.js";
import { type Method, type Parts, partsFrom, rowOf } from "../calls/table.js";
import type { ClusterEngine } from "../engine.js";
import { SharedReads } from "../shared-reads.js";
import { readAnswer, writeArguments, writeTransaction } from "./arguments.js";
import { LinkCalls } from "./connection.js";
import { dialPatiently, parseUrl } from "./dial.js";
import { LiveCoordinators } from "./live-coordinators.js";
import { withWindows } from "./transfer-window.js";

/** How long to wait for a cluster that is being opened. */
const OPENING_MS = 15_000;
/** Millions of keys take longer than the default deadline, so a count without a deadline gets a second try of this length. */
const LARGE_COUNT_MS = 30_000;

/**
 * Connects to a running cluster. Rejects with `no-cluster` when none answers, `other-version` when it is not ours,
 * `unauthenticated` when it wants another token, and `unavailable` when it does not open in time.
 */
export async function connectRemote(
  url: string,
  options: ConnectOptions = {},
  openingMs = OPENING_MS,
): Promise<RemoteEngine> {
  const parsed = parseUrl(url, options);
  const link = await dialPatiently(parsed, options, openingMs);
  const engine = new RemoteEngine(new LinkCalls(parsed, options, link), 2 * link.delayMs);
  engine.protocol = link.protocol;
  return engine;
}

export class RemoteEngine extends DelegatingEngine implements ClusterEngine {
  constructor(calls: LinkCalls, commitDelayMs: number) {
    const parts = partsOver(calls);
    const coordinators = new LiveCoordinators(parts.cluster.status, () => calls.newId());
    const streams = {
      commit: (transaction: CheckedTransaction) => commit(calls, coordinators, transaction),
      backup: () => piecesOf(parts.backups),
      observe: () => onlyEmbedded("observe", "GET /v1/live"),
      record: () => onlyEmbedded("record", "POST /v1/recording"),
      close: async () => calls.close(),
    };
    super(parts, streams, {
      commitDelayMs,
      maxBatchEntries: () => LIMITS.lightOperations,
      outlookOf: (failed, transaction) => coordinators.outlookOf(failed, transaction),
      jobCalls: parts.jobs,
    });
  }
}

function partsOver(calls: LinkCalls): Parts {
  const parts = partsFrom((method, args) => ask(calls, method, args));
  const { changes, count } = parts.cluster;
  const cluster: Parts["cluster"] = {
    ...parts.cluster,
    snapshot: new SharedReads(parts.cluster.snapshot).snapshot,
    changes: (query) => changesOf(calls, changes, query),
    count: (prefix, options) =>
      count(prefix, options).catch((error: unknown) => {
        if (options?.deadlineMs !== undefined || asAyesError(error).code !== "timeout") throw error;
        return count(prefix, { ...options, deadlineMs: LARGE_COUNT_MS });
      }),
  };
  const decisions: Parts["decisions"] = {
    ...parts.decisions,
    foresee: async (operations, options) => {
      await ask(calls, "foresee", writeTransaction(checkTransaction(operations, options)));
    },
  };
  return { ...parts, cluster, decisions, traffic: withWindows(parts.traffic) };
}

function onlyEmbedded(method: string, route: string): never {
  const detail = `\`tracing.${method}()\` is available only in the process that opened the cluster`;
  throw new AyesError("invalid", detail, { next: `over HTTP, use ${route}` });
}

async function ask(calls: LinkCalls, method: Method, args: readonly unknown[], signal?: AbortSignal): Promise<unknown> {
  const crossing = writeArguments(method, args);
  const { deadlineMs = DEFAULT_DEADLINE_MS } = rowOf(method);
  const options = crossing.findLast((argument) => typeof argument === "object") as { deadlineMs: number };
  const waitMs = deadlineMs === "asked" ? options.deadlineMs : deadlineMs;
  return readAnswer(method, await calls.call(method, crossing, waitMs, signal));
}

async function commit(
  calls: LinkCalls,
  coordinators: LiveCoordinators,
  transaction: CheckedTransaction,
): Promise<Result> {
  const txn = transaction.id ?? coordinators.newId();
  const send = async (): Promise<Result> => {
    try {
      return (await ask(calls, "transact", writeTransaction(transaction, txn), transaction.signal)) as Result;
    } catch (error) {
      if (!(error instanceof AyesError) || ERRORS[error.code].class !== "unknown") throw error;
      return { outcome: "unknown", txn, why: error.why };
    }
  };
  const result = await commitUnlessAborted(transaction, () => txn, send);
  return transaction.id === undefined ? ofFreshId(result) : result;
}

/** A cluster that closes may be back soon: only a connection that was closed here is over. */
async function changesOf(calls: LinkCalls, changes: Cluster["changes"], query?: ChangesQuery): Promise<ChangesPage> {
  try {
    return await changes(query);
  } catch (error) {
    const { code, message } = asAyesError(error);
    throw code === "closed" && !calls.isClosed ? new AyesError("unavailable", message) : error;
  }
}

async function* piecesOf(backups: Parts["backups"]): AsyncGenerator<Uint8Array> {
  const id = await backups.open();
  try {
    for (;;) {
      const piece = await backups.read(id);
      if (piece.length === 0) return;
      yield piece;
    }
  } finally {
    await backups.close(id).catch(() => undefined);
  }
}
