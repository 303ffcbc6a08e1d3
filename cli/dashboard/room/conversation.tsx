/** What people said and did, each with the HTTP request that it came as. */

import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Line } from "../../../runtime/server/room/scene.js";
import { Alert, Lines, visible } from "../parts/text.js";
import type { Presence } from "./presence.js";
import type { Refusal } from "./requests.js";

type ConversationProps = { lines: readonly Line[]; send: Presence["send"] };

export function Conversation({ lines, send }: ConversationProps) {
  const [text, setText] = useState("");
  const [problem, setProblem] = useState("");
  const list = useRef<HTMLOListElement>(null);
  const last = lines.at(-1)?.number;
  useLayoutEffect(() => list.current?.scrollTo(0, list.current.scrollHeight), [last]);
  const submit = (event: Event) => {
    event.preventDefault();
    setText("");
    setProblem("");
    send("messages", { text }).catch((error: Refusal) => {
      setProblem(error.message);
      setText((typed) => typed || text);
    });
  };
  return (
    <section class="talk">
      <h2>Messages</h2>
      <ol ref={list} aria-live="polite">
        {lines.map((line) => (
          <Entry key={line.number} line={line} />
        ))}
      </ol>
      <Alert class="bad">{problem}</Alert>
      <form class="say" onSubmit={submit}>
        <input
          aria-label="Message to all"
          placeholder="Message to all"
          value={text}
          onInput={({ currentTarget }) => setText(currentTarget.value)}
          maxLength={1000}
          required
          autocomplete="off"
          enterkeyhint="send"
        />
        <button type="submit">Send</button>
      </form>
    </section>
  );
}

function Entry({ line }: { line: Line }) {
  const says = <bdi>{visible(textOf(line))}</bdi>;
  if (line.request === undefined) return <li class={line.kind}>{says}</li>;
  return (
    <li class={line.kind}>
      <details>
        <summary title="Show it as an HTTP request">{says}</summary>
        <Lines class="request">{line.request}</Lines>
      </details>
    </li>
  );
}

/** As `[ann] 19:20:05: hi`. */
function textOf({ kind, name, at, text }: Line): string {
  if (name === undefined) return text;
  const says = { asked: `asks for votes on: ${text}`, voted: `votes ${text}` }[kind as "asked" | "voted"] ?? text;
  return `[${name}] ${new Date(at).toLocaleTimeString("en-GB")}: ${says}`;
}
