/** One transaction: its picture, its costs beside the theory, and the reason of its end. */

import { useEffect, useState } from "preact/hooks";
import type { Trace, TraceSummary } from "../../../runtime/api/cluster/tracing.js";
import { titleOf } from "../../../runtime/cluster/tracing/trace-title.js";
import { transactionOf } from "../../../runtime/encoding/batch-ids.js";
import { type Diagram, diagramOf } from "../../diagram/diagram.js";
import { ask, part } from "../live/ask.js";
import { cluster } from "../live/cluster.js";
import { usePolled } from "../live/polled.js";
import { may } from "../live/session.js";
import { countText } from "../parts/amounts.js";
import { Chips, filesAmong } from "../parts/key.js";
import { hrefOf } from "../parts/route.js";
import { Text } from "../parts/text.js";
import { Drawn } from "./drawn.js";
import { askToRestart } from "./node-actions.js";

const EVERY_MS = 1000;
/** The pause between requests once a transaction has ended. */
const SELDOM_MS = 20_000;
const AFTERMATH_MS = 5000;

export function TransactionView({ txn }: { txn: string }) {
  const read = async () => diagramOf(await ask<Trace>(`v1/traces/${part(txn)}`));
  const [ended, setEnded] = useState(false);
  const { answer: diagram, problem } = usePolled<Diagram>(read, txn, ended ? SELDOM_MS : EVERY_MS);
  useEffect(() => setEnded(diagram !== undefined && hasEnded(diagram)), [diagram]);
  const summary = useSummary(txn, diagram !== undefined);
  const title = diagram && titleOf(diagram.trace.steps).title;
  return (
    <section>
      <div class="head">
        <a href={hrefOf("transactions")}>Transactions</a>
        <h1>
          <Text>{title ?? (diagram || problem ? txn : "Transaction")}</Text>
        </h1>
        {title !== undefined && (
          <p class="faint">
            <Text>{txn}</Text>
          </p>
        )}
      </div>
      {problem && !diagram && (
        <p class="notice bad">
          <Text>{problem.message}</Text>
        </p>
      )}
      <Subject summary={summary} />
      {diagram && <RestartButtons diagram={diagram} />}
      {diagram && <Drawn diagram={diagram} isOurs />}
    </section>
  );
}

/** Reads the summary again when the trace has arrived, because a new transaction may not be listed at first. */
function useSummary(txn: string, isTraced: boolean): TraceSummary | undefined {
  const read = () => ask<{ traces: TraceSummary[] }>("v1/traces", { id: txn });
  const { answer } = usePolled(read, `${txn} ${isTraced}`, SELDOM_MS);
  return answer?.traces.find((trace) => trace.txn === transactionOf(txn));
}

/** The keys and files that the transaction is about. */
function Subject({ summary }: { summary: TraceSummary | undefined }) {
  const keys = summary?.keys ?? [];
  const files = filesAmong(summary?.files);
  const [most, setMost] = useState(NAMED_MOST);
  const more = Math.max(0, keys.length - most) + Math.max(0, files.length - most);
  if (keys.length + files.length === 0) return null;
  return (
    <p class="chips">
      <Chips keys={keys} files={files} most={most} />
      {more > 0 && (
        <button type="button" class="quiet" onClick={() => setMost(Number.POSITIVE_INFINITY)}>
          and {countText(more)} more
        </button>
      )}
    </p>
  );
}

const NAMED_MOST = 50;

function hasEnded({ end, startedAt, times }: Diagram): boolean {
  return end.outcome !== "undecided" && !end.blocked && Date.now() - startedAt - (times.at(-1) ?? 0) > AFTERMATH_MS;
}

/** For the nodes that a transaction of this cluster waits for. */
function RestartButtons({ diagram: { waits } }: { diagram: Diagram }) {
  const names = new Set(waits.filter(({ isOver }) => !isOver).map(({ missing }) => missing));
  const { nodes = [] } = cluster.value ?? {};
  const down = nodes.filter(({ id, state }) => names.has(id) && state !== "up");
  if (!may("restart") || down.length === 0) return null;
  return (
    <p class="filters">
      {down.map(({ id }) => (
        <button key={id} type="button" onClick={() => askToRestart(id)}>
          Restart {id}
        </button>
      ))}
    </p>
  );
}
