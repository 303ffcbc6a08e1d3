/** Lists keys with their values, and puts or deletes one. A cluster's own server compares its replicas instead. */

import type { Key } from "../../../runtime/api/operations.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { ask, tell } from "../live/ask.js";
import { textbook } from "../live/cluster.js";
import { usePolled } from "../live/polled.js";
import { may } from "../live/session.js";
import { many } from "../parts/amounts.js";
import { confirm } from "../parts/confirm.js";
import { keyText, type Shown, valueText } from "../parts/key.js";
import { hrefOf, refine, route } from "../parts/route.js";
import { Alert, Text, visible } from "../parts/text.js";
import { typedKey, typedValue } from "../parts/typed.js";

type Entry = Shown & { key: Key; version: string };
type Range = { prefix?: Key; start?: Key; end?: Key };
type Page = { entries: Entry[]; next?: Range };

const EVERY_MS = 3000;
const ROWS = 50;
const SHORT = 120;
const WHOLE_MOST = 100_000;

export function KeysView() {
  const { query } = route.value;
  const [prefix, from] = [query.get("prefix") ?? "", query.get("from") ?? ""];
  const { answer, problem, again } = usePolled(() => scan(prefix, from), JSON.stringify([prefix, from]), EVERY_MS);
  return (
    <section>
      <div class="head">
        <h1>Keys</h1>
        <p class="filters">
          <input
            type="search"
            placeholder="key prefix"
            aria-label="Prefix"
            value={prefix}
            onInput={({ currentTarget }) => refine({ prefix: currentTarget.value })}
          />
          {may("transact") && (
            <button type="button" onClick={() => askToPut(undefined, again)}>
              New key
            </button>
          )}
        </p>
      </div>
      {problem?.code === "not-found" ? <p class="empty">There are no keys.</p> : <Alert>{problem?.text}</Alert>}
      {answer?.entries.length === 0 && <p class="empty">There are no keys{prefix !== "" && " with this prefix"}.</p>}
      {answer?.entries.length ? <Entries entries={answer.entries} again={again} /> : null}
      {answer && <Paging page={answer} prefix={prefix} isFirst={from === ""} />}
    </section>
  );
}

/** `from` is the range of a later page as JSON. A damaged link leads to the first page. */
function scan(prefix: string, from: string): Promise<Page> {
  const first: Range = prefix === "" ? {} : { prefix: typedKey(prefix) };
  const range = tryOr(undefined, () => JSON.parse(from) as Range | null) ?? first;
  const [prefixJson, startJson, endJson] = [range.prefix, range.start, range.end].map((key) => JSON.stringify(key));
  return ask<Page>("v1/scan", { prefixJson, startJson, endJson, limit: String(ROWS) });
}

function Paging({ page: { entries, next }, prefix, isFirst }: { page: Page; prefix: string; isFirst: boolean }) {
  const href = (more: Record<string, string>): string =>
    hrefOf("data", undefined, { ...(prefix && { prefix }), ...more });
  return (
    <p class="filters under">
      {!isFirst && (
        <a class="button" href={href({})}>
          First
        </a>
      )}
      {next && (
        <a class="button" href={href({ from: JSON.stringify(next) })}>
          Next
        </a>
      )}
      {entries.length > 0 && <span class="faint">{many(entries.length, "key")} on this page</span>}
    </p>
  );
}

function Entries({ entries, again }: { entries: readonly Entry[]; again(): void }) {
  return (
    <div class="wide">
      <table class="key-table">
        <thead>
          <tr>
            <th scope="col">Key</th>
            <th scope="col">Value</th>
            {may("transact") && <th scope="col" aria-label="Actions" />}
          </tr>
        </thead>
        <tbody>
          {entries.map((entry) => (
            <tr key={JSON.stringify(entry.key)}>
              <th scope="row">
                <Text most={200}>{keyText(entry.key)}</Text>
              </th>
              <td>
                <Value text={valueText(entry)} />
              </td>
              {may("transact") && <Changes entry={entry} again={again} />}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

function Value({ text }: { text: string }) {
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

function Changes({ entry, again }: { entry: Entry; again(): void }) {
  const name = visible(keyText(entry.key));
  return (
    <td class="changes">
      {entry.bytes === undefined && (
        <button type="button" class="quiet" aria-label={`Edit ${name}`} onClick={() => askToPut(entry, again)}>
          Edit
        </button>
      )}
      <button type="button" class="quiet" aria-label={`Delete ${name}`} onClick={() => askToDelete(entry, again)}>
        Delete
      </button>
    </td>
  );
}

/** The check keeps a change from overwriting what the application has written since the page read the key. */
function change(operation: { op: string; key: Key; value?: unknown }, seen: Entry | undefined): Promise<unknown> {
  const check = seen ? { is: "version", version: seen.version } : { is: "absent" };
  return tell("v1/transactions", "keys", {
    ...textbook(),
    operations: [operation],
    checks: [{ key: operation.key, ...check }],
  });
}

function askToPut(seen: Entry | undefined, again: () => void): void {
  const typed = { key: "", value: seen ? JSON.stringify(seen.value, undefined, 2) : "" };
  const keep = (name: keyof typeof typed) => (event: { currentTarget: { value: string } }) => {
    typed[name] = event.currentTarget.value;
  };
  confirm({
    title: seen ? `Edit ${visible(keyText(seen.key))}` : "New key",
    body: (
      <div class="key-fields">
        {!seen && <input class="mono" aria-label="Key" placeholder="key" required onInput={keep("key")} />}
        <textarea
          class="mono"
          aria-label="Value"
          placeholder="value, as JSON"
          rows={8}
          required
          defaultValue={typed.value}
          onInput={keep("value")}
        />
        {seen && <p class="faint">If the key has a time to live, saving removes it.</p>}
      </div>
    ),
    yes: "Save",
    act: () =>
      change({ op: "put", key: seen?.key ?? typedKey(typed.key), value: typedValue(typed.value) }, seen).finally(again),
  });
}

function askToDelete(seen: Entry, again: () => void): void {
  confirm({
    title: `Delete ${visible(keyText(seen.key))}?`,
    body: <p>This cannot be undone.</p>,
    yes: "Delete",
    act: () => change({ op: "del", key: seen.key }, seen).finally(again),
  });
}
