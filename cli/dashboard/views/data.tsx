/** Keys and files of all replicas side by side, with differences marked, and a line for statements. */

import type { NodeStatus } from "../../../runtime/api/cluster/status.js";
import type { Key } from "../../../runtime/api/operations.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { cluster } from "../live/cluster.js";
import { usePolled } from "../live/polled.js";
import { isAdmin, may } from "../live/session.js";
import { wordFor } from "../live/states.js";
import { countText, many } from "../parts/amounts.js";
import { PrefixField } from "../parts/fields.js";
import { keyText } from "../parts/key.js";
import { hrefOf, refine, route } from "../parts/route.js";
import { Scroller } from "../parts/scroller.js";
import { Alert, Text, visible } from "../parts/text.js";
import { typedKey } from "../parts/typed.js";
import { FileText } from "./file-text.js";
import { EditButton, Value } from "./keys.js";
import { Transaction } from "./past.js";
import { type Compared, type ComparedRow, type Held, type PageStart, readFiles, readKeys } from "./replicas.js";
import { StatementLine } from "./statements.js";

const EVERY_MS = 2000;

export function ReplicasView() {
  const { query } = route.value;
  const prefix = query.get("prefix") ?? "";
  const files = query.get("of") === "files";
  return (
    <section>
      <div class="head">
        <h1>Data</h1>
        <p class="filters">
          <button type="button" aria-pressed={!files} onClick={() => refine({ prefix })}>
            Keys
          </button>
          <button type="button" aria-pressed={files} onClick={() => refine({ prefix, of: "files" })}>
            Files
          </button>
          <PrefixField hint="begins with" of={files ? "files" : ""} />
        </p>
      </div>
      {isAdmin() && may("transact") && <StatementLine />}
      <Pages key={`${files} ${prefix}`} files={files} prefix={prefix === "" ? undefined : typedKey(prefix)} />
    </section>
  );
}

/** The start of a later page, and how many rows come before it. */
type Turned = { place: PageStart; before: number };

/** The address has it, so a link leads to the same page; a broken one to the first. */
function turnedTo(from: string): Turned | undefined {
  return tryOr(undefined, () => (from === "" ? undefined : (JSON.parse(from) as Turned)));
}

/** A step in the history: the browser's button leads back. */
function turn(next: Turned | undefined): void {
  const { from: _, ...query } = Object.fromEntries(route.value.query);
  location.hash = hrefOf("data", undefined, next ? { ...query, from: JSON.stringify(next) } : query);
}

function Pages({ files, prefix }: { files: boolean; prefix: Key | undefined }) {
  const from = route.value.query.get("from") ?? "";
  const { place, before } = turnedTo(from) ?? { place: prefix === undefined ? {} : { prefix }, before: 0 };
  const replicas = (cluster.value?.nodes ?? []).filter(({ role }) => role !== "coordinator");
  const up = replicas.filter(({ state }) => state === "up").map(({ id }) => id);
  const read = () => (files ? readFiles : readKeys)(up, place);
  const { answer, problem, again } = usePolled<Compared>(read, JSON.stringify([up, place]), EVERY_MS);
  const next = answer?.next && { place: answer.next, before: before + answer.rows.length };
  const stored = files || prefix !== undefined ? undefined : replicas.find(({ id }) => id === up[0])?.details?.keys;
  return (
    <>
      <Alert>{problem?.text}</Alert>
      {answer && <Comparison rows={answer.rows} replicas={replicas} up={up} files={files} again={again} />}
      {answer && (
        <p class="filters under">
          <button type="button" disabled={from === ""} onClick={() => turn(undefined)}>
            First
          </button>
          <button type="button" disabled={!next} onClick={() => turn(next)}>
            Next
          </button>
          <Summary
            rows={answer.rows}
            range={rangeText({ before, shown: answer.rows.length, all: next && stored, isLast: !next }, files)}
            replicas={replicas}
          />
        </p>
      )}
    </>
  );
}

type Shown = { before: number; shown: number; all: number | undefined; isLast: boolean };

/** `3 keys`, `1-50 of 10,012 keys`, or `51-100 of the keys` when nobody has counted them. */
function rangeText({ before, shown, all, isLast }: Shown, files: boolean): string {
  const what = files ? "file" : "key";
  const last = before + shown;
  if (isLast && before === 0) return many(shown, what);
  const total = isLast ? last : all;
  const range = `${countText(before + 1)}-${countText(last)}`;
  return `${range} of ${total === undefined ? `the ${what}s` : many(Math.max(total, last), what)}`;
}

type SummaryProps = { rows: readonly ComparedRow[]; range: string; replicas: readonly NodeStatus[] };

/** Only replicas that are up were compared. */
function Summary({ rows, range, replicas }: SummaryProps) {
  const differing = rows.filter(({ differs }) => differs).length;
  const [up, away] = [true, false].map((isUp) => {
    return replicas.filter(({ state }) => (state === "up") === isUp).map(({ id }) => id);
  });
  const same = up && up.length > 1 ? `, the same on ${up.join(", ")}` : "";
  const without = away?.length ? `; not compared: ${away.join(", ")}` : "";
  if (differing === 0) {
    return (
      <span class="faint">
        {range}
        {visible(same + without)}
      </span>
    );
  }
  return (
    <span class="warn">
      {range}, of which {differing} differ{visible(without)}; what is just being committed differs for a moment
    </span>
  );
}

type ComparisonProps = {
  rows: readonly ComparedRow[];
  replicas: readonly NodeStatus[];
  up: readonly string[];
  files: boolean;
  again(): void;
};

function Comparison({ rows, replicas, up, files, again }: ComparisonProps) {
  const doubts = cluster.value?.inDoubt ?? [];
  const locked = new Set(doubts.flatMap((doubt) => (files ? (doubt.files ?? []) : doubt.keys.map(keyText))));
  return (
    <>
      <Scroller class="wide">
        <table class="compared">
          <thead>
            <tr>
              <th scope="col">{files ? "File" : "Key"}</th>
              {replicas.map(({ id, state }) => (
                <th key={id} scope="col">
                  <Text>{id}</Text> {state !== "up" && <span class="bad">{wordFor(state).word}</span>}
                </th>
              ))}
              <th scope="col">Written by</th>
            </tr>
          </thead>
          <tbody>
            {rows.map(({ name, held, differs }) => (
              <tr key={name} class={differs ? "differs" : "same"}>
                <th scope="row">
                  {files ? <FileText path={name} /> : <Text most={200}>{name}</Text>}
                  <EditButton entry={held[up[0] ?? ""]?.entry} again={again} />
                  {locked.has(name) && <span class="locked warn"> locked</span>}
                </th>
                {replicas.map(({ id }) => (
                  <td key={id} data-name={id} class={id === up[0] ? "first" : undefined}>
                    {up.includes(id) ? <Content of={held[id]} /> : <span class="faint">–</span>}
                  </td>
                ))}
                <td class="writer">
                  <Writer first={up.map((id) => held[id]).find(Boolean)} />
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      </Scroller>
      {rows.length === 0 && (
        <p class="empty">
          No {files ? "file" : "key"} here. <a href={hrefOf("cluster")}>Put something</a>
        </p>
      )}
    </>
  );
}

function Content({ of }: { of: Held | undefined }) {
  if (!of) return <span class="warn">not there</span>;
  return (
    <div title={`version ${of.version}`}>
      <Value text={of.text} most={80} />
    </div>
  );
}

/** The transaction that wrote it last. */
function Writer({ first }: { first: Held | undefined }) {
  return first ? <Transaction id={first.version} /> : null;
}
