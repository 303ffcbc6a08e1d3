/** Where a newcomer begins: put something, watch it commit, kill a node. */

import { signal } from "@preact/signals";
import { useState } from "preact/hooks";
import type { NodeStatus, Status } from "../../../runtime/api/cluster/status.js";
import type { TraceSummary } from "../../../runtime/api/cluster/tracing.js";
import { explain } from "../../../runtime/api/errors.js";
import type { Result } from "../../../runtime/api/operations.js";
import { spanText } from "../../diagram/spans.js";
import { ask, part, type Refusal, tell } from "../live/ask.js";
import { hurry } from "../live/cluster.js";
import { may, session } from "../live/session.js";
import { conditionOf } from "../live/states.js";
import { confirm } from "../parts/confirm.js";
import { hrefOf } from "../parts/route.js";
import { Text } from "../parts/text.js";
import { typedKey, typedValue } from "../parts/typed.js";
import { askToKill } from "./node-actions.js";

type Done = { says: string; good: boolean };

/** What became of the last put here. */
const done = signal<Done | undefined>(undefined);

export function Begin({ status }: { status: Status }) {
  return (
    <ol class="begin">
      <li class="card">
        <h2>Put something</h2>
        {may("transact") ? <Put /> : <p class="faint">Your token may only read.</p>}
      </li>
      <li class="card">
        <h2>Watch it commit</h2>
        <Watch chaos={status.chaos} />
      </li>
      <li class="card">
        <h2>Kill a node</h2>
        <Kill status={status} />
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
    hurry();
  };
  return (
    <form onSubmit={put}>
      <p class="line">
        <input aria-label="Key" required value={key} onInput={({ currentTarget }) => setKey(currentTarget.value)} />
        <input aria-label="Value" value={value} onInput={({ currentTarget }) => setValue(currentTarget.value)} />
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
    const result = await tell<Result>("v1/transactions", "transaction", { operations });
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

function Watch({ chaos }: { chaos: boolean }) {
  const [none, setNone] = useState(false);
  const show = async () => {
    const txn = await latest();
    if (txn) location.hash = hrefOf("transactions", txn, { moment: "play" });
    else setNone(true);
  };
  return (
    <>
      <p>Who asked whom, who promised what, and when it was on disk.</p>
      <p class="filters">
        <button type="button" onClick={() => void show()}>
          Play the last one
        </button>
        {chaos && <a href={hrefOf("step")}>or go message by message</a>}
      </p>
      {none && <p class="warn">Nothing was put yet.</p>}
    </>
  );
}

async function latest(): Promise<string | undefined> {
  const { traces } = await ask<{ traces: TraceSummary[] }>("v1/traces", { limit: "1" });
  return traces[0]?.txn;
}

function Kill({ status }: { status: Status }) {
  if (!status.chaos) {
    if (session.value?.chaos) return <p class="faint">Your token may not do that.</p>;
    return (
      <p>
        Start the cluster with <code>--chaos</code> to kill its nodes here. The tours below kill those of a cluster of
        their own.
      </p>
    );
  }
  const coordinator = status.nodes.find(({ role, state }) => role === "coordinator" && state === "up");
  return (
    <>
      <p>It starts again by itself, and has lost nothing that was committed.</p>
      <p class="filters">
        {status.nodes.map((node) => (
          <Victim key={node.id} node={node} status={status} />
        ))}
      </p>
      {coordinator && status.protocol === "2pc" && may("transact") && (
        <p>
          <button type="button" class="quiet plain" onClick={() => askToBlock(coordinator.id)}>
            Or at the worst moment, so that all others are blocked
          </button>
        </p>
      )}
    </>
  );
}

function Victim({ node, status }: { node: NodeStatus; status: Status }) {
  const { tone, word } = conditionOf(node, status);
  return (
    <button
      type="button"
      disabled={node.state !== "up"}
      onClick={() => askToKill(node)}
      title={`${node.id} is ${word}`}
    >
      <span class={`mark ${tone}`}>{node.id}</span>
    </button>
  );
}

/** Leaves a transaction in doubt, as only a coordinator that dies between its decision and its first message can. */
function askToBlock(coordinator: string): void {
  confirm({
    title: `Kill ${coordinator} in the middle of a commit?`,
    body: (
      <p>
        A transaction puts the key <code>tea</code>. All replicas promise to commit it, and {coordinator} dies before it
        can tell them its decision. It stays down until you restart it.
      </p>
    ),
    yes: "Kill it then",
    act: async () => {
      await tell(`v1/nodes/${part(coordinator)}/crash`, "chaos", { at: "after-decision", restart: false });
      const operations = [{ op: "put", key: "tea", value: new Date().toISOString() }];
      // Its answer comes after the restart, or never.
      void tell("v1/transactions", "transaction", { operations }).catch(() => undefined);
      hurry();
    },
  });
}
