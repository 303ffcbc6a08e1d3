/** Details of a record or message in the picture of a transaction. A message can be shown as an HTTP request. */

import { signal } from "@preact/signals";
import type { PhaseSpan } from "../../diagram/bars.js";
import type { Arrow, Diagram } from "../../diagram/diagram.js";
import type { Item } from "../../diagram/drawing.js";
import { meaningOf } from "../../diagram/meanings.js";
import { spanText } from "../../diagram/spans.js";
import { Lines, Text } from "../parts/text.js";

const asRequest = signal(false);

type DetailProps = { item: Item | undefined; diagram: Diagram; close(): void };

export function Detail({ item, diagram, close }: DetailProps) {
  if (!item) return <div class="card faint detail">Tap anything in the picture to see what it is.</div>;
  const content = contentOf(item, diagram);
  return (
    <div class="card detail" aria-live="polite">
      <button type="button" class="quiet close" onClick={close} aria-label="Close">
        ×
      </button>
      <p>
        <Text>{headline(item, diagram)}</Text>
      </p>
      <p class="faint">{meaningOf(item, diagram)}</p>
      {item.is === "message" && (
        <p class="buttons">
          <button type="button" aria-pressed={!asRequest.value} onClick={() => show(false)}>
            JSON
          </button>
          <button type="button" aria-pressed={asRequest.value} onClick={() => show(true)}>
            HTTP request
          </button>
        </p>
      )}
      {content !== undefined && (
        <div class="answer">
          <Lines>{content}</Lines>
        </div>
      )}
    </div>
  );
}

function show(on: boolean): void {
  asRequest.value = on;
}

function headline(item: Item, { times }: Diagram): string {
  const when = (row: number) => `at +${spanText(times[row] ?? 0)}`;
  switch (item.is) {
    case "message": {
      const { source, target, sentAt, takenAt, note } = item.of;
      const fate = takenAt === undefined ? "not received" : `received at +${spanText(takenAt)}`;
      return `${note}: ${source} to ${target}, sent at +${spanText(sentAt)}, ${fate}`;
    }
    case "record": {
      const { lane, row, forced, note } = item.of;
      return `${note}: ${lane} ${forced ? "flushed this record to its write-ahead log" : "wrote this record without flushing it"} ${when(row)}`;
    }
    case "phase":
      return phaseText(item.of, times);
    case "wait":
      return `${item.of.lane} is blocked ${when(item.of.begins)}, until ${item.of.missing} is back`;
    case "life":
      return `${item.of.lane} ${when(item.of.row)}: ${item.of.note}`;
    case "fold":
      return item.of.says;
  }
}

function phaseText({ lane, phase, begins, ends }: PhaseSpan, times: readonly number[]): string {
  const [from, to] = [begins, ends].map((row) => `+${spanText(times[row] ?? 0)}`);
  return phase === "working" ? `${lane} worked from ${from} to ${to}` : `${lane} was ${phase} from ${from} to ${to}`;
}

function contentOf(item: Item, diagram: Diagram): string | undefined {
  if (item.is === "message") return asRequest.value ? requestText(item.of, diagram) : pretty(item.of.body);
  if (item.is === "record") return pretty(item.of.record);
  return item.is === "phase" ? item.locks?.keys.join("\n") : undefined;
}

function pretty(value: object): string {
  return JSON.stringify(value, undefined, 2);
}

/** Nodes speak a denser language over links of their own; what they say is this. */
export function requestText({ body, source, target, epoch, sentAt }: Arrow, { startedAt }: Diagram): string {
  const content = JSON.stringify(body);
  const agent = epoch === undefined ? source : `${source} (epoch ${epoch})`;
  const headers = [
    `POST /${body.kind} HTTP/1.1`,
    `Host: ${target}`,
    `User-Agent: ayes ${agent}`,
    "Content-Type: application/json",
    `Content-Length: ${new TextEncoder().encode(content).length}`,
    `Date: ${new Date(startedAt + sentAt).toUTCString()}`,
  ];
  return `${headers.join("\n")}\n\n${content}`;
}
