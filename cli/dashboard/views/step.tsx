/** Steps through the protocol by hand: lists held messages and writes, each with a button that releases it. */

import { useRef, useState } from "preact/hooks";
import type { Held, HeldList } from "../../../runtime/api/cluster/stepping.js";
import type { Trace } from "../../../runtime/api/cluster/tracing.js";
import { type Diagram, diagramOf } from "../../diagram/diagram.js";
import type { Item as Shown } from "../../diagram/drawing.js";
import { ask, part, type Refusal, tell } from "../live/ask.js";
import { cluster, hurry } from "../live/cluster.js";
import { usePolled } from "../live/polled.js";
import { hrefOf } from "../parts/route.js";
import { Alert, Lines, Text } from "../parts/text.js";
import { typedKey, typedValue } from "../parts/typed.js";
import { Detail } from "./detail.js";
import { Legend } from "./drawn.js";
import { Picture } from "./picture.js";

const EVERY_MS = 400;
/** Sends what clients ask for. */
const GATEWAY = "gateway";
/** After a step its effects are on their way. */
const SOON_MS = 60;

export function StepView() {
  const status = cluster.value;
  if (!status) return <p class="faint">Asking the cluster…</p>;
  if (!status.chaos) {
    return (
      <section>
        <h1>Step</h1>
        <p class="empty">Only a cluster that was started with --chaos can be stepped.</p>
      </section>
    );
  }
  return <Desk />;
}

function Desk() {
  const { answer, problem, again } = usePolled(() => ask<HeldList>("v1/step"), "step", EVERY_MS);
  const [refused, setRefused] = useState<Refusal | undefined>(undefined);
  const send = async (method: string, body: object) => {
    try {
      await tell("v1/step", "chaos", body, method);
      setRefused(undefined);
    } catch (error) {
      setRefused(error as Refusal);
    }
    hurry();
    again();
    setTimeout(again, SOON_MS);
  };
  const begun = (refusal: Refusal | undefined) => {
    setRefused(refusal);
    setTimeout(again, SOON_MS);
  };
  const shown = refused ?? problem;
  return (
    <section>
      <div class="head">
        <h1>Step</h1>
        <p class="faint" role="status">
          {stateText(answer)}
        </p>
      </div>
      <p class="faint under-head">
        To hold a message or a write is to keep it waiting until you let it go. Time-outs wait too, so nothing is late.
      </p>
      <Alert>{shown?.text}</Alert>
      <Switch stepping={answer?.stepping} step={(body) => send("PUT", body)} />
      {answer?.stepping && <Beginning begun={begun} />}
      {answer && <Waiting list={answer} release={(id) => send("POST", { release: id })} />}
    </section>
  );
}

function stateText(list: HeldList | undefined): string {
  if (!list) return "asking…";
  if (!list.stepping) return "everything goes by itself";
  const { txn } = list.stepping;
  return `${txn === undefined ? "all transactions go" : `${txn} goes`} by hand; time stands still`;
}

type SwitchProps = { stepping: HeldList["stepping"]; step(body: object): void };

function Switch({ stepping, step }: SwitchProps) {
  const [txn, setTxn] = useState("");
  const one = (event: Event) => {
    event.preventDefault();
    if (txn.trim() !== "") step({ on: true, txn: txn.trim() });
  };
  return (
    <form class="filters" onSubmit={one}>
      <button
        type="button"
        aria-pressed={stepping !== undefined && stepping.txn === undefined}
        onClick={() => step({ on: true })}
      >
        Hold all
      </button>
      <input
        type="search"
        aria-label="Id of a transaction"
        placeholder="or one transaction"
        value={txn}
        onInput={({ currentTarget }) => setTxn(currentTarget.value)}
      />
      <button type="submit" aria-pressed={stepping?.txn !== undefined}>
        Hold one
      </button>
      <button type="button" disabled={!stepping} onClick={() => step({ on: false })}>
        Let everything go
      </button>
    </form>
  );
}

/** Form that begins a transaction to step through. */
function Beginning({ begun }: { begun(refused: Refusal | undefined): void }) {
  const [key, setKey] = useState("a");
  const [value, setValue] = useState("1");
  const begin = (event: Event) => {
    event.preventDefault();
    try {
      const operations = [{ op: "put", key: typedKey(key), value: typedValue(value) }];
      // Answers come only after the last step, so nothing waits for them here.
      void tell("v1/transactions", "transaction", { operations }).catch(() => undefined);
      begun(undefined);
    } catch (error) {
      begun(error as Refusal);
    }
  };
  const field = (label: string, text: string, change: (text: string) => void) => (
    <input
      class="mono"
      aria-label={label}
      required
      value={text}
      onInput={({ currentTarget }) => change(currentTarget.value)}
    />
  );
  return (
    <form class="filters under" onSubmit={begin}>
      <span class="faint">put</span>
      {field("Key", key, setKey)}
      {field("Value", value, setValue)}
      <button type="submit">Begin a transaction</button>
    </form>
  );
}

type WaitingProps = { list: HeldList; release(id: number | "next"): void };

function Waiting({ list: { stepping, held, more }, release }: WaitingProps) {
  const latest = useRef<string | undefined>(undefined);
  latest.current = held.find(({ txn }) => txn !== undefined)?.txn ?? latest.current;
  if (!stepping) return <p class="empty">Hold all, begin a transaction, and let its messages go one by one.</p>;
  const isOne = new Set(held.map(({ txn }) => txn)).size < 2;
  return (
    <div class="stepping">
      <div>
        <p class="filters under">
          <button type="button" class="strong" disabled={held.length === 0} onClick={() => release("next")}>
            Next step
          </button>
          <span class="faint">{held.length === 0 ? "Nothing waits." : `${held.length + more} wait`}</span>
        </p>
        <ol class="held">
          {held.map((item) => (
            <Item key={item.id} item={item} isOne={isOne} release={release} />
          ))}
        </ol>
      </div>
      {latest.current !== undefined && <Growing txn={latest.current} />}
    </div>
  );
}

/** Without the id of the transaction, if there is only one. */
function Item({ item, isOne, release }: { item: Held; isOne: boolean; release(id: number): void }) {
  const { id, node, says, txn, after } = item;
  const contents = item.kind === "message" ? item.body : { records: item.records, keys: item.keys };
  return (
    <li class="card" data-id={id} data-kind={item.kind}>
      <details>
        <summary>
          {item.kind === "message" && (
            <>
              <Text>{item.source === GATEWAY ? "client" : item.source}</Text> →{" "}
            </>
          )}
          <b>
            <Text>{node}</Text>
          </b>{" "}
          <span class={item.kind === "commit" ? "warn says-what" : "says-what"}>
            <Text>{txn === undefined ? says : says.replace(` ${txn}`, "")}</Text>
          </span>
        </summary>
        <Lines class="mono">{JSON.stringify(contents, undefined, 2)}</Lines>
      </details>
      <button type="button" disabled={after !== undefined} onClick={() => release(id)}>
        {after === undefined ? "Let go" : `after ${after}`}
      </button>
      {txn !== undefined && !isOne && (
        <a class="whose" href={hrefOf("transactions", txn)}>
          <Text most={40}>{txn}</Text>
        </a>
      )}
    </li>
  );
}

/** The picture of the transaction that is stepped through, which grows with each step. */
function Growing({ txn }: { txn: string }) {
  const read = async () => diagramOf(await ask<Trace>(`v1/traces/${part(txn)}`));
  const { answer: diagram } = usePolled<Diagram>(read, txn, EVERY_MS);
  const [chosen, choose] = useState<Shown | undefined>(undefined);
  if (!diagram) return null;
  return (
    <div class="growing">
      <div class="drawing">
        <Picture diagram={diagram} chosen={chosen} choose={choose} isCounted />
        <Legend diagram={diagram} />
      </div>
      <Detail item={chosen} diagram={diagram} close={() => choose(undefined)} />
    </div>
  );
}
