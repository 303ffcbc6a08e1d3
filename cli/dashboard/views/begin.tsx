/** Where a newcomer begins: put something, watch it commit, break a commit. */

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import type { TraceSummary } from "../../../runtime/api/cluster/tracing.js";
import { explain } from "../../../runtime/api/errors.js";
import type { Result } from "../../../runtime/api/operations.js";
import { spanText } from "../../diagram/spans.js";
import { ask, type Refusal, tell } from "../live/ask.js";
import { refresh, textbook } from "../live/cluster.js";
import { may, mayWithChaos, session } from "../live/session.js";
import { LinesField } from "../parts/fields.js";
import { hrefOf } from "../parts/route.js";
import { Text } from "../parts/text.js";
import { typedKey, typedValue } from "../parts/typed.js";

type Done = { says: string; good: boolean };

/** What became of the last put here. */
const done = signal<Done | undefined>(undefined);

export function Begin() {
  return (
    <ol class="begin">
      <li class="card">
        <h2>Put something</h2>
        {may("transact") ? <Put /> : <p class="faint">Your token may only read.</p>}
      </li>
      <li class="card">
        <h2>Step through it</h2>
        <Watch />
      </li>
      <li class="card">
        <h2>Break a commit</h2>
        <Break />
      </li>
    </ol>
  );
}

function Put() {
  const [key, setKey] = useState(`${ownPrefix()}greeting`);
  const [value, setValue] = useState("hello");
  const [busy, setBusy] = useState(false);
  const put = async (event: Event) => {
    event.preventDefault();
    setBusy(true);
    done.value = await putText(key, value);
    setBusy(false);
    refresh();
    // On a phone, the picture in which the write travels lies above the screen.
    if (done.value.good) document.querySelector(".living")?.scrollIntoView({ block: "nearest" });
  };
  return (
    <form onSubmit={put}>
      <p class="line">
        <input aria-label="Key" required value={key} onInput={({ currentTarget }) => setKey(currentTarget.value)} />
        <LinesField aria-label="Value" value={value} change={setValue} />
        <button type="submit" class="strong" disabled={busy}>
          Put
        </button>
      </p>
      <p class={done.value ? (done.value.good ? "good" : "bad") : "faint"} role="status">
        {busy && "All replicas vote…"}
        {!busy && (done.value ? <Text>{done.value.says}</Text> : "Stored on all replicas, or on none.")}
      </p>
    </form>
  );
}

/** A token may be for some keys only. */
function ownPrefix(): string {
  const [prefix] = session.value?.prefixes ?? [];
  return typeof prefix === "string" ? prefix : "";
}

async function putText(key: string, value: string): Promise<Done> {
  const began = performance.now();
  try {
    const operations = [{ op: "put", key: typedKey(key), value: typedValue(value) }];
    const result = await tell<Result>("v1/transactions", "transaction", { ...textbook(), operations });
    const { outcome } = result;
    const took = spanText(performance.now() - began);
    if (outcome === "committed") return { says: `Committed at all replicas, in ${took}.`, good: true };
    return {
      says: `${outcome === "aborted" ? "Aborted" : "Not known yet"}: ${explain(result.why)}.`,
      good: false,
    };
  } catch (error) {
    return { says: refusalText(error as Refusal), good: false };
  }
}

function refusalText({ code, message, text }: Refusal): string {
  const [, node] = /(\S+) is down$/.exec(message) ?? [];
  if (code === "unavailable" && node !== undefined) {
    return `${node} is down, so nothing was written. Restart it, then try again.`;
  }
  return text;
}

function Watch() {
  const [none, setNone] = useState(false);
  const show = async () => {
    const txn = await latest();
    if (txn) location.hash = hrefOf("transactions", txn, { moment: "play" });
    else setNone(true);
  };
  return (
    <>
      <p>See every message, vote and log record of the last transaction.</p>
      <p class="filters">
        <button type="button" onClick={() => void show()}>
          Play the last one
        </button>
      </p>
      {none && <p class="warn">Nothing was put yet.</p>}
    </>
  );
}

async function latest(): Promise<string | undefined> {
  const { traces } = await ask<{ traces: TraceSummary[] }>("v1/traces", { limit: "1", internal: "false" });
  return traces[0]?.txn;
}

function Break() {
  if (!mayWithChaos("record")) return <p class="faint">Your token may not do that.</p>;
  return (
    <>
      <p>Kill a node, cut a link, or let two writes collide. It runs on a temporary cluster, not on your data.</p>
      <p class="filters">
        <a class="button" href={hrefOf("playground")}>
          Open the playground
        </a>
        <a class="button" href={hrefOf("playground", undefined, { protocol: "2pc", race: "1" })}>
          Race two writes
        </a>
      </p>
    </>
  );
}
