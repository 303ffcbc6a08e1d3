/** Lists keys with their values, and puts or deletes one. A cluster's own server compares its replicas instead. */

import type { Key, Operation } from "../../../runtime/api/operations.js";
import type { Snapshot } from "../../../runtime/api/reads.js";
import { tryOr } from "../../../runtime/support/thrown-values.js";
import { tell } from "../live/ask.js";
import { textbook } from "../live/cluster.js";
import { usePolled } from "../live/polled.js";
import { may } from "../live/session.js";
import { many } from "../parts/amounts.js";
import { confirm } from "../parts/confirm.js";
import { PageLink, PrefixField } from "../parts/fields.js";
import { keyText, valueText } from "../parts/key.js";
import { route } from "../parts/route.js";
import { Alert, Text, visible } from "../parts/text.js";
import { typedKey, typedValue } from "../parts/typed.js";
import { type Entry, type Page, type PageStart, scan } from "./replicas.js";

const EVERY_MS = 3000;
const SHORT = 120;
const WHOLE_MOST = 100_000;

export function KeysView() {
  const { query } = route.value;
  const [prefix, from] = [query.get("prefix") ?? "", query.get("from") ?? ""];
  const { answer, problem, again } = usePolled(() => read(prefix, from), JSON.stringify([prefix, from]), EVERY_MS);
  return (
    <section>
      <div class="head">
        <h1>Keys</h1>
        <p class="filters">
          <PrefixField hint="key prefix" />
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
      {answer && <Paging page={answer} isFirst={from === ""} />}
    </section>
  );
}

/** `from` is the range of a later page as JSON. A damaged link leads to the first page. */
function read(prefix: string, from: string): Promise<Page> {
  const first = prefix === "" ? {} : { prefix: typedKey(prefix) };
  return scan(undefined, tryOr(undefined, () => JSON.parse(from) as PageStart | null) ?? first);
}

function Paging({ page: { entries, next }, isFirst }: { page: Page; isFirst: boolean }) {
  return (
    <p class="filters under">
      {!isFirst && <PageLink text="First" />}
      {next && <PageLink text="Next" from={JSON.stringify(next)} />}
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

export function Value({ text, most = SHORT }: { text: string; most?: number }) {
  if (text.length <= most) return <Text>{text}</Text>;
  return (
    <details>
      <summary>
        <Text most={most}>{text}</Text>
      </summary>
      <Text most={WHOLE_MOST}>{text}</Text>
    </details>
  );
}

function Changes({ entry, again }: { entry: Entry; again(): void }) {
  const name = visible(keyText(entry.key));
  return (
    <td class="changes">
      <EditButton entry={entry} again={again} />
      <button type="button" class="quiet" aria-label={`Delete ${name}`} onClick={() => askToDelete(entry, again)}>
        Delete
      </button>
    </td>
  );
}

/** A field for JSON cannot hold bytes. */
export function EditButton({ entry, again }: { entry: Entry | undefined; again(): void }) {
  if (!entry || entry.bytes !== undefined || !may("transact")) return null;
  const label = `Edit ${visible(keyText(entry.key))}`;
  return (
    <button type="button" class="quiet edit" aria-label={label} onClick={() => askToPut(entry, again)}>
      Edit
    </button>
  );
}

/** The check keeps a change from overwriting what the application has written since the page read the key. */
function change(operation: Operation<unknown> & { key: Key }, seen: Entry | undefined): Promise<unknown> {
  const check = { key: operation.key, is: seen ? "version" : "absent", version: seen?.version };
  return tell("v1/transactions", "keys", { ...textbook(), operations: [operation], checks: [check] });
}

/** Only a write changes an expiry, so the check of the version covers the expiry too. */
async function put(key: Key, value: unknown, seen: Entry | undefined): Promise<unknown> {
  const read = seen && (await tell<Snapshot>("v1/snapshot", "keys", { keys: [key], expiries: true }));
  const expiresAt = read?.expiries?.[0];
  return change({ op: "put", key, value, ...(expiresAt && { expiresAt }) }, seen);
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
      </div>
    ),
    yes: "Save",
    act: () => put(seen?.key ?? typedKey(typed.key), typedValue(typed.value), seen).finally(again),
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
