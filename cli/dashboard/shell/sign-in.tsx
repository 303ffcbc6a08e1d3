/** Asks for a token, if the cluster needs one. */

import { useState } from "preact/hooks";
import type { Refusal } from "../live/ask.js";
import { hurry } from "../live/cluster.js";
import { signIn } from "../live/session.js";
import { Alert } from "../parts/text.js";

export function SignIn() {
  const [token, setToken] = useState("");
  const [problem, setProblem] = useState<Refusal | undefined>(undefined);
  const submit = (event: Event) => {
    event.preventDefault();
    void signIn(token).then(hurry, setProblem);
  };
  return (
    <section class="sign-in">
      <div class="head">
        <h1>Sign in</h1>
        <p class="faint">
          This server requires a token. <code>ayes token add</code> creates one. If the server has no tokens, its owner
          finds one in <code>~/.ayes-tokens</code>.
        </p>
      </div>
      <form class="line" onSubmit={submit}>
        <input
          type="password"
          class="mono"
          aria-label="Token"
          placeholder="ayes_…"
          autocomplete="current-password"
          required
          value={token}
          onInput={({ currentTarget }) => setToken(currentTarget.value)}
        />
        <button type="submit" class="strong">
          Sign in
        </button>
      </form>
      <Alert>{problem?.message}</Alert>
    </section>
  );
}
