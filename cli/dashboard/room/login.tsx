/** Asks for a name and a part. */

import { useState } from "preact/hooks";
import type { Part } from "../../../runtime/server/room/scene.js";
import { visible } from "../parts/text.js";
import type { Refusal } from "./requests.js";

const PARTS: readonly { part: Part; title: string; does: string }[] = [
  { part: "participant", title: "Participant", does: "votes on what the coordinator proposes" },
  { part: "coordinator", title: "Coordinator", does: "proposes a text; one person at a time" },
];

type LoginProps = { enter(name: string, part: Part): void; problem: Refusal | undefined };

export function Login({ enter, problem }: LoginProps) {
  const [name, setName] = useState("");
  const [part, setPart] = useState<Part>("participant");
  const submit = (event: Event) => {
    event.preventDefault();
    enter(name, part);
  };
  return (
    <main class="login">
      <h1>The room</h1>
      <p class="faint">
        People decide together: a text is committed when all vote for it, and then everybody has it in a file.
      </p>
      <form onSubmit={submit}>
        <label class="field">
          Your name
          <input
            value={name}
            onInput={({ currentTarget }) => setName(currentTarget.value)}
            required
            maxLength={40}
            autocomplete="nickname"
            autocapitalize="none"
            spellcheck={false}
          />
        </label>
        <fieldset>
          <legend>You are</legend>
          {PARTS.map((one) => (
            <label key={one.part} class={part === one.part ? "part is-selected" : "part"}>
              <input type="radio" name="part" checked={part === one.part} onChange={() => setPart(one.part)} />
              <span>
                <b>{one.title}</b>
                <small class="faint">{one.does}</small>
              </span>
            </label>
          ))}
        </fieldset>
        {problem !== undefined && (
          <p class="notice bad" role="alert">
            {problem.code === "unauthenticated" ? <SignIn /> : visible(problem.message)}
          </p>
        )}
        <button type="submit" class="strong large">
          Log in
        </button>
      </form>
    </main>
  );
}

/** The cookie of the dashboard is good for the room, too. */
function SignIn() {
  return (
    <>
      This cluster asks for a token: <a href="./">sign in</a> first, and come back.
    </>
  );
}
