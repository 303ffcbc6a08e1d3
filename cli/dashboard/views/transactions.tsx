/** The latest transactions, filtered, as they come; each opens as a picture. */

import { useEffect, useState } from "preact/hooks";
import type { TraceSummary } from "../../../runtime/api/cluster/tracing.js";
import { reasonText } from "../../../runtime/api/errors.js";
import { heuristicsText } from "../../../runtime/cluster/tracing/trace-heuristics.js";
import { spanText } from "../../diagram/spans.js";
import { summaryText } from "../../diagram/terms.js";
import { cluster } from "../live/cluster.js";
import { type Filter, type TransactionList, useTransactions } from "../live/transactions.js";
import { countText, many } from "../parts/amounts.js";
import { filesAmong, keyText } from "../parts/key.js";
import { hrefOf, refine, route } from "../parts/route.js";
import { Text } from "../parts/text.js";
import { Windowed } from "../parts/windowed.js";
import { TransactionView } from "./transaction.js";

export function TransactionsView({ subject }: { subject: string | undefined }) {
  return subject === undefined ? <List /> : <TransactionView txn={subject} />;
}

function List() {
  const filter: Filter = Object.fromEntries(route.value.query);
  const seen = useTransactions(filter);
  const { list, newer, stopped, stop, point } = useStanding(seen.list, JSON.stringify(filter));
  return (
    <section class="tall">
      <div class="head">
        <h1>Transactions</h1>
        <p class="faint" role="status">
          {list ? many(list.length, "transaction") : "asking…"}
          {newer > 0 && `; stands still, ${countText(newer)} newer`}
          {seen.share < 1 && `; too many to be looked at: about ${Math.max(1, Math.round(seen.share * 100))} % of all`}
        </p>
        <button type="button" aria-pressed={stopped} onClick={() => stop(!stopped)}>
          {stopped ? "Resume" : "Pause"}
        </button>
      </div>
      <Filters filter={filter} change={(changed) => refine({ ...filter, ...changed })} />
      {seen.problem && (
        <p class="notice bad">
          <Text>{seen.problem.message}</Text>
        </p>
      )}
      <p class="titles" aria-hidden="true">
        <span>begun</span>
        <span>outcome</span>
        <span>what it did, and why it was aborted</span>
        <span>id</span>
        <span class="number">took</span>
        <span class="number">messages</span>
        <span class="number">flushed writes</span>
      </p>
      <Windowed
        items={list ?? []}
        rowHeight={matchMedia("(max-width: 900px)").matches ? 64 : 34}
        row={Row}
        attended={point}
      />
      {list?.length === 0 && <Nothing isFiltered={Object.keys(filter).length > 0} />}
    </section>
  );
}

/** Lets a list stand still while it is stopped by its button or pointed at; another filter ends that. */
function useStanding(latest: TransactionList["list"], about: string) {
  const [stopped, stop] = useState<TransactionList["list"]>(undefined);
  const [pointed, point] = useState<TransactionList["list"]>(undefined);
  useEffect(() => {
    stop(undefined);
    point(undefined);
  }, [about]);
  const held = stopped ?? pointed;
  return {
    list: held ? asTheyAre(held, latest ?? []) : latest,
    newer: held ? (latest ?? []).findIndex(({ txn }) => txn === held[0]?.txn) : 0,
    stopped: stopped !== undefined,
    stop: (isOn: boolean) => stop(isOn ? latest : undefined),
    point: (isOn: boolean) => point(isOn ? latest : undefined),
  };
}

/** The rows of a list that stands still, with what is known of them by now. */
function asTheyAre(held: readonly TraceSummary[], latest: readonly TraceSummary[]): readonly TraceSummary[] {
  const known = new Map(latest.map((trace) => [trace.txn, trace]));
  return held.map((trace) => known.get(trace.txn) ?? trace);
}

function Nothing({ isFiltered }: { isFiltered: boolean }) {
  if (isFiltered) {
    return (
      <p class="empty">
        No transaction matches. <a href={hrefOf("transactions")}>Clear the filter</a>
      </p>
    );
  }
  if (cluster.value?.over !== undefined) return <p class="empty">None.</p>;
  return (
    <p class="empty">
      None yet. <a href={hrefOf("cluster")}>Put something</a>
    </p>
  );
}

const TONES = { committed: "good", aborted: "bad", undecided: "warn" } as const;
const KEYS_SHOWN = 3;

function Row(summary: TraceSummary) {
  const { txn, title, outcome, why, forced, keys, files, startedAt, tookMs, messages, forcedWrites } = summary;
  const [word, reason] = [summaryText(summary), forced ? heuristicsText(forced, outcome) : why && reasonText(why)];
  const names = [...keys.map(keyText), ...filesAmong(files).map((path) => `file ${path}`)];
  const more = names.length > KEYS_SHOWN ? ` and ${names.length - KEYS_SHOWN} more` : "";
  return (
    <a key={txn} class="row" href={hrefOf("transactions", txn)} data-txn={txn}>
      <span class="at faint">{timeText(startedAt)}</span>
      <span class={`mark ${word === "mismatch" ? "bad" : TONES[outcome]}`}>{word}</span>
      <span class="about">
        <span class="clip keys">
          <Text>{title ?? names.slice(0, KEYS_SHOWN).join(", ") + more}</Text>
        </span>
        <span class="clip reason faint">{reason && <Text>{reason}</Text>}</span>
      </span>
      <span class="clip id faint">
        <Text>{txn}</Text>
      </span>
      <span class="number faint">{tookMs === undefined ? "" : spanText(tookMs)}</span>
      <span class="number faint cost">{messages}</span>
      <span class="number faint cost">{forcedWrites}</span>
    </a>
  );
}

const CLOCK = { hour: "2-digit", minute: "2-digit", second: "2-digit", fractionalSecondDigits: 3 } as const;

function timeText(at: number): string {
  return at === 0 ? "" : new Date(at).toLocaleTimeString("en-GB", CLOCK);
}

type FiltersProps = { filter: Filter; change(changed: Filter): void };

const AGES: readonly [string, string][] = [
  ["", "any age"],
  ["1000", "older than 1 s"],
  ["10000", "older than 10 s"],
  ["60000", "older than 1 min"],
  ["600000", "older than 10 min"],
];
const OUTCOMES: readonly [string, string][] = [
  ["", "any outcome"],
  ["committed", "committed"],
  ["aborted", "aborted"],
  ["undecided", "in doubt or in progress"],
];

export function Filters({ filter, change }: FiltersProps) {
  const nodes = (cluster.value?.nodes ?? []).map(({ id }): [string, string] => [id, id]);
  const text = (name: string, placeholder: string) => (
    <input
      type="search"
      placeholder={placeholder}
      aria-label={placeholder}
      value={filter[name] ?? ""}
      onInput={({ currentTarget }) => change({ [name]: currentTarget.value })}
    />
  );
  const choice = (name: string, label: string, options: readonly [string, string][]) => (
    <select
      aria-label={label}
      value={filter[name] ?? ""}
      onChange={({ currentTarget }) => change({ [name]: currentTarget.value })}
    >
      {options.map(([value, says]) => (
        <option key={value} value={value}>
          {says}
        </option>
      ))}
    </select>
  );
  return (
    <p class="filters">
      {text("id", "id")}
      {text("key", "key or file")}
      {choice("node", "Node", [["", "any node"], ...nodes])}
      {choice("outcome", "Outcome", OUTCOMES)}
      {text("reason", "reason")}
      {choice("olderThanMs", "Age", AGES)}
      <label hidden={cluster.value?.over !== undefined} title="Heartbeats and claims of workers, and expiries">
        <input
          type="checkbox"
          checked={filter.internal === "true"}
          onChange={({ currentTarget }) => change({ internal: currentTarget.checked ? "true" : "" })}
        />{" "}
        internal
      </label>
    </p>
  );
}
