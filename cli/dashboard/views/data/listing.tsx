/** One page of keys or files. A cluster has a column for each replica, and the rows in which they differ are marked. */

import type { ComponentChildren } from "preact";
import type { NodeStatus } from "../../../../runtime/api/cluster/status.js";
import type { Key } from "../../../../runtime/api/operations.js";
import { tryOr } from "../../../../runtime/support/thrown-values.js";
import { Refusal } from "../../live/ask.js";
import { cluster } from "../../live/cluster.js";
import { type Polled, usePolled } from "../../live/polled.js";
import { has, may } from "../../live/session.js";
import { wordFor } from "../../live/states.js";
import { countText, many } from "../../parts/amounts.js";
import { keyText } from "../../parts/key.js";
import { hrefOf, route } from "../../parts/route.js";
import { Scroller } from "../../parts/scroller.js";
import { Alert, Text, visible } from "../../parts/text.js";
import { Transaction } from "../past.js";
import { type Compared, type ComparedRow, type PageStart, THE_DATABASE } from "../replicas.js";

const EVERY_MS = 2000;
const SHORT = 80;
const WHOLE_MOST = 100_000;

type Kind = "key" | "file";
/** The start of a later page, and how many rows come before it. */
type Turned = { place: PageStart; before: number };
type Listed<Item> = Polled<Compared<Item>> & Turned & { kind: Kind };

type ListingProps<Item> = {
  listed: Listed<Item>;
  /** The title and the cell of the column after the values. */
  extra: { title: string; of(item: Item): string };
  name(name: string, item: Item): ComponentChildren;
  actions(item: Item): ComponentChildren;
};

function replicas(): NodeStatus[] {
  return (cluster.value?.nodes ?? []).filter(({ role }) => role !== "coordinator");
}

function sources(): string[] {
  return has("nodes") ? replicas().flatMap(({ id, state }) => (state === "up" ? id : [])) : [THE_DATABASE];
}

/** The address has the page, so a link leads to the same page, and a broken link to the first. */
export function useListing<Item>(
  kind: Kind,
  prefix: Key,
  read: (sources: readonly string[], place: PageStart) => Promise<Compared<Item>>,
): Listed<Item> {
  const turned = tryOr(undefined, () => JSON.parse(route.value.query.get("from") ?? "") as Turned | null);
  const { place, before } = turned?.place ? turned : { place: prefix === "" ? {} : { prefix }, before: 0 };
  const up = sources();
  const look = async (): Promise<Compared<Item> | undefined> => {
    if (has("nodes") && !cluster.value) return undefined;
    if (up.length === 0)
      throw new Refusal("unavailable", `No replica is up, so the ${kind}s cannot be read`, "restart one");
    return read(up, place).catch((error: Refusal) => {
      // The database has no tables of Ayes yet.
      if (error.code === "not-found" && !has("nodes")) return { rows: [], next: undefined };
      throw error;
    });
  };
  return { ...usePolled(look, JSON.stringify([up, place, !cluster.value]), EVERY_MS), kind, place, before };
}

/** A step in the history: the browser's button leads back. */
function turn(next: Turned | undefined): void {
  const { from: _, ...query } = Object.fromEntries(route.value.query);
  location.hash = hrefOf(route.value.view, undefined, next ? { ...query, from: JSON.stringify(next) } : query);
}

export function Listing<Item>(props: ListingProps<Item>) {
  const { answer, problem, kind, before } = props.listed;
  if (problem) return <Alert>{problem.text}</Alert>;
  if (!answer) return <p class="faint">Loading…</p>;
  const { rows, next } = answer;
  if (rows.length === 0 && before === 0)
    return (
      <p class="empty">
        There are no {kind}s{route.value.query.get("prefix") && " with this prefix"}.
      </p>
    );
  return (
    <>
      <Table {...props} rows={rows} />
      <p class="filters under">
        <button type="button" disabled={before === 0} onClick={() => turn(undefined)}>
          First
        </button>
        <button
          type="button"
          disabled={!next}
          onClick={() => turn(next && { place: next, before: before + rows.length })}
        >
          Next
        </button>
        <Summary differing={rows.filter(({ differs }) => differs).length} range={rangeText(props.listed, answer)} />
      </p>
    </>
  );
}

/** `3 keys`, `1-50 of 10,012 keys`, or `51-100 of the keys` when nobody has counted them. */
function rangeText<Item>({ before, kind }: Listed<Item>, { rows, next }: Compared<Item>): string {
  const last = before + rows.length;
  if (!next && before === 0) return many(last, kind);
  const isAll = kind === "key" && !route.value.query.get("prefix");
  const stored = isAll ? replicas().find(({ state }) => state === "up")?.details?.keys : undefined;
  const total = next ? stored : last;
  const range = `${countText(before + 1)}-${countText(last)}`;
  return `${range} of ${total === undefined ? `the ${kind}s` : many(Math.max(total, last), kind)}`;
}

/** Only replicas that are up were compared. */
function Summary({ differing, range }: { differing: number; range: string }) {
  const up = sources();
  const away = replicas().flatMap(({ id }) => (up.includes(id) ? [] : id));
  const same = up.length > 1 ? `, the same on ${up.join(", ")}` : "";
  const without = away.length > 0 ? `; not compared: ${away.join(", ")}` : "";
  if (differing === 0) return <span class="faint">{visible(range + same + without)}</span>;
  return (
    <span class="warn">
      {range}, of which {differing} differ{visible(without)}; what is just being committed differs for a moment
    </span>
  );
}

function Table<Item>({ rows, ...props }: ListingProps<Item> & { rows: readonly ComparedRow<Item>[] }) {
  const isFiles = props.listed.kind === "file";
  const doubts = cluster.value?.inDoubt ?? [];
  const locked = new Set(doubts.flatMap((doubt) => (isFiles ? (doubt.files ?? []) : doubt.keys.map(keyText))));
  return (
    <Scroller class="wide">
      <table class="compared">
        <thead>
          <tr>
            <th scope="col">{isFiles ? "File" : "Key"}</th>
            {!has("nodes") && <th scope="col">{isFiles ? "Content" : "Value"}</th>}
            {replicas().map(({ id, state }) => (
              <th key={id} scope="col">
                <Text>{id}</Text> {state !== "up" && <span class="bad">{wordFor(state).word}</span>}
              </th>
            ))}
            <th scope="col">{props.extra.title}</th>
            {may("traces") && <th scope="col">Written by</th>}
            <th scope="col" aria-label="Actions" />
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <Row key={row.name} {...props} row={row} isLocked={locked.has(row.name)} />
          ))}
        </tbody>
      </table>
    </Scroller>
  );
}

function Row<Item>({
  row,
  isLocked,
  extra,
  name,
  actions,
}: ListingProps<Item> & { row: ComparedRow<Item>; isLocked: boolean }) {
  const up = sources();
  const first = Object.values(row.held)[0];
  if (!first) return null;
  return (
    <tr class={row.differs ? "differs" : "same"}>
      <th scope="row">
        {name(row.name, first.item)}
        {isLocked && <span class="locked warn"> locked</span>}
      </th>
      {(has("nodes") ? replicas().map(({ id }) => id) : up).map((id) => (
        <td key={id} data-name={id} class={id === up[0] ? "first" : undefined}>
          {up.includes(id) ? <Value text={row.held[id]?.text} /> : <span class="faint">–</span>}
        </td>
      ))}
      <td class="fact" data-title={extra.title}>
        {extra.of(first.item)}
      </td>
      {may("traces") && (
        <td class="fact writer" data-title="Written by">
          <Transaction id={first.version} />
        </td>
      )}
      <td class="changes">{actions(first.item)}</td>
    </tr>
  );
}

function Value({ text }: { text: string | undefined }) {
  if (text === undefined) return <span class="warn">not there</span>;
  if (text.length <= SHORT) return <Text>{text}</Text>;
  return (
    <details>
      <summary>
        <Text most={SHORT}>{text}</Text>
      </summary>
      <Text most={WHOLE_MOST}>{text}</Text>
    </details>
  );
}

/** A button in a row. It is absent if the session may not write. */
export function Change({ label, of, ask }: { label: string; of: string; ask(): void }) {
  return may("transact") ? (
    <button type="button" class="quiet" aria-label={`${label} ${visible(of)}`} onClick={ask}>
      {label}
    </button>
  ) : null;
}
